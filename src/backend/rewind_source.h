/*-------------------------------------------------------------------------
 *
 * rewind_source.h
 *      Keeps a member's pg_rewind from copying WAL that it does not need.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_REWIND_SOURCE_H
#define PATRONI_BACKEND_REWIND_SOURCE_H

extern void rewind_source_init(void);

#endif /* PATRONI_BACKEND_REWIND_SOURCE_H */
