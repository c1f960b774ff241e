/*-------------------------------------------------------------------------
 *
 * session_timeouts.h
 *      The server's timeouts that all our sessions, and the tools that we run, turn off.
 *
 * They are meant for applications, and would end a rewind or a bootstrap script halfway.  A
 * session that needs a limit sets its own afterwards.  A server refuses a parameter that it does
 * not know, so each function takes a version as in server_version_num; 0 means any version.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_SESSION_TIMEOUTS_H
#define PATRONI_POSTGRES_SESSION_TIMEOUTS_H

#define SESSION_TIMEOUTS_15(X) \
	X("statement_timeout") \
	X("lock_timeout") \
	X("idle_in_transaction_session_timeout") \
	X("idle_session_timeout")

/* transaction_timeout comes first, because it is already running while the others are set. */
#define SESSION_TIMEOUTS_17(X) X("transaction_timeout") SESSION_TIMEOUTS_15(X)

#define SESSION_TIMEOUTS(version_num, X) \
	((version_num) >= 170000 ? SESSION_TIMEOUTS_17(X) : SESSION_TIMEOUTS_15(X))

#define SESSION_TIMEOUT_STATEMENT(name) "SET " name " = 0;"
#define SESSION_TIMEOUT_OPTION(name)	" -c " name "=0"
#define SESSION_TIMEOUT_ITEM(name)		name "\0"

/* SQL for an open connection; static. */
static inline const char *
session_timeouts_sql(int version_num)
{
	return SESSION_TIMEOUTS(version_num, SESSION_TIMEOUT_STATEMENT);
}

/* For libpq's "options" and PGOPTIONS; static. */
static inline const char *
session_timeouts_options(int version_num)
{
	return SESSION_TIMEOUTS(version_num, SESSION_TIMEOUT_OPTION);
}

/* The names, each terminated by a NUL, and an empty one at the end; static. */
static inline const char *
session_timeouts_names(int version_num)
{
	return SESSION_TIMEOUTS(version_num, SESSION_TIMEOUT_ITEM);
}

#endif /* PATRONI_POSTGRES_SESSION_TIMEOUTS_H */
