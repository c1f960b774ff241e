/*-------------------------------------------------------------------------
 *
 * standalone.h
 *      A server that has loaded the library and is not a member of a cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_STANDALONE_H
#define PATRONI_BACKEND_STANDALONE_H

#include "postgres.h"

/* standalone.c: the entry point of the background worker */
#define STANDALONE_LIBRARY	"patroni_bgw"
#define STANDALONE_FUNCTION "patroni_await_supervisor"
extern PGDLLEXPORT void patroni_await_supervisor(Datum argument);

/* standalone_advice.c */
extern char *standalone_status_json(void);
extern char *standalone_check_json(void);

#endif /* PATRONI_BACKEND_STANDALONE_H */
