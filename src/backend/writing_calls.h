/*-------------------------------------------------------------------------
 *
 * writing_calls.h
 *      Measures what function calls write to a full volume.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_WRITING_CALLS_H
#define PATRONI_BACKEND_WRITING_CALLS_H

#include "postgres.h"

/* Only while this is true do writing_calls_count() and writing_calls_end() have anything to do. */
extern bool writing_calls_are_measured;

extern void writing_calls_init(void);
extern uint64 writing_calls_add(Oid function);
extern void writing_calls_count(void);
extern void writing_calls_end(void);

#endif /* PATRONI_BACKEND_WRITING_CALLS_H */
