/*-------------------------------------------------------------------------
 *
 * drop_names.h
 *      Writes the names of dropped and truncated relations to the WAL.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_DROP_NAMES_H
#define PATRONI_BACKEND_DROP_NAMES_H

extern void drop_names_init(void);

#endif /* PATRONI_BACKEND_DROP_NAMES_H */
