/*-------------------------------------------------------------------------
 *
 * session.h
 *      A connection to the local server whose queries are not waited for.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_CITUS_SESSION_H
#define PATRONI_SUPERVISOR_CITUS_SESSION_H

#include <libpq-fe.h>

#include "config/settings.h"

/* All zero is a closed session. */
typedef struct CitusSession
{
	PGconn *conn;		 /* NULL: closed */
	bool is_busy;		 /* a query was sent, and its end has not been reported */
	int64_t deadline_ms; /* of that query */
	PGresult *rows;		 /* the last rows that it returned; owned */
	Error error;		 /* why it failed */

	int n_failures;			   /* in a row */
	int64_t retry_ms;		   /* not to be used before this time */
	char said[ERROR_TEXT_MAX]; /* the failure that is in the log */
} CitusSession;

typedef enum CitusOutcome
{
	CITUS_PENDING, /* nothing has ended */
	CITUS_DONE,
	CITUS_FAILED, /* the session is closed */
} CitusOutcome;

extern bool citus_session_open(CitusSession *session, const Settings *settings,
							   const char *database) MUST_CHECK;
extern void citus_session_close(CitusSession *session);
extern void citus_session_send(CitusSession *session, int64_t limit_ms, const char *format, ...)
	PRINTF_LIKE(3, 4);
extern void citus_session_send_secret(CitusSession *session, int64_t limit_ms, const char *sql,
									  const char *secret);
extern CitusOutcome citus_session_poll(CitusSession *session);

#endif /* PATRONI_SUPERVISOR_CITUS_SESSION_H */
