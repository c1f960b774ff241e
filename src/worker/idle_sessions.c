/*-------------------------------------------------------------------------
 *
 * idle_sessions.c
 *      Closes idle sessions before a switchover stops the primary.
 *
 * A fast shutdown writes its checkpoint only after all backends have exited
 * (PM_WAIT_BACKENDS in PostgreSQL's postmaster.c), which takes a few milliseconds
 * of CPU time for each.  So sessions that have long been idle are terminated
 * while the others still work, with the error that the shutdown would send them.
 *
 * This happens when the switchover can no longer be refused or canceled, just
 * before the worker hands the HA loop to the supervisor.
 *
 * These are left to the shutdown:
 *  - sessions in a transaction, or with an advisory lock, which others rely on;
 *  - sessions of Citus and of the members;
 *  - all sessions if PgBouncer is configured: its clients must see no error.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/idle_sessions.h"

#include <limits.h>
#include <signal.h>

#include "miscadmin.h"
#include "pgstat.h"
#include "storage/lock.h"
#include "utils/backend_status.h"
#include "utils/timestamp.h"

#include "backend/compat.h"
#include "base/clock.h"

#define IDLE_MIN_MS	 5000 /* since the session's last statement */
#define SESSIONS_MIN 50	  /* fewer do not delay a shutdown much */
#define DELAY_MAX_MS 5000 /* of the shutdown */

/* Only so many exit at a time, so that the active sessions keep their share of the CPUs. */
#define BATCH_MAX	   8
#define CHECK_EVERY_MS 5

static struct
{
	int64 started_ms; /* 0 = no sessions are being closed */
	int n_closed;
	int batch[BATCH_MAX]; /* PIDs that were signalled and may still exist */
	int n_batch;
} closing;

static bool
holds_lock(const LockData *locks, int pid)
{
	for (int i = 0; i < locks->nelements; i++)
		if (locks->locks[i].pid == pid)
			return true;
	return false;
}

static bool
is_long_idle(const PgBackendStatus *session, TimestampTz now)
{
	return session->st_backendType == B_BACKEND && session->st_state == STATE_IDLE &&
		   TimestampDifferenceExceeds(session->st_state_start_timestamp, now, IDLE_MIN_MS) &&
		   pg_strncasecmp(session->st_appname, "citus", strlen("citus")) != 0 &&
		   pg_strncasecmp(session->st_appname, "patroni", strlen("patroni")) != 0;
}

/* Store the PIDs of up to "limit" sessions that can be closed, and return their number. */
static int
find_sessions(int *pids, int limit)
{
	TimestampTz now = GetCurrentTimestamp();
	const LockData *locks = NULL;
	int n_entries;
	int n_found = 0;

	pgstat_clear_backend_activity_snapshot();
	n_entries = pgstat_fetch_stat_numbackends();
	for (int i = 1; i <= n_entries && n_found < limit; i++)
	{
		const LocalPgBackendStatus *entry = COMPAT_BACKEND_ENTRY(i);

		if (entry == NULL || !is_long_idle(&entry->backendStatus, now))
			continue;
		if (locks == NULL)
			locks = GetLockStatusData();
		if (!holds_lock(locks, entry->backendStatus.st_procpid))
			pids[n_found++] = entry->backendStatus.st_procpid;
	}
	pgstat_clear_backend_activity_snapshot();
	return n_found;
}

/* Terminate the next sessions if the previous ones have exited.  False: none is left. */
static bool
close_next_batch(void)
{
	for (; closing.n_batch > 0; closing.n_batch--)
		if (kill(closing.batch[closing.n_batch - 1], 0) == 0)
			return true;
	closing.n_batch = find_sessions(closing.batch, BATCH_MAX);
	for (int i = 0; i < closing.n_batch; i++)
		closing.n_closed += kill(closing.batch[i], SIGTERM) == 0;
	return closing.n_batch > 0;
}

/*
 * A switchover is about to stop this primary.  True: sessions are still being closed, and
 * idle_sessions_turn() will call act_yield() again.  Never waits; may raise an ERROR.
 */
bool
idle_sessions_close(const Worker *worker)
{
	bool has_supervisor = worker->end.is_connected && !worker->end.misses_supervisor;
	int pids[SESSIONS_MIN];
	int64 spent_ms;

	if (closing.started_ms == 0)
	{
		if (!has_supervisor || host_settings(worker->host)->n_pgbouncers > 0)
			return false;
		memset(&closing, 0, sizeof(closing));
		closing.started_ms = clock_now_ms(); /* so that the time limit covers an ERROR */
		if (find_sessions(pids, SESSIONS_MIN) < SESSIONS_MIN)
		{
			closing.started_ms = 0;
			return false;
		}
	}
	spent_ms = clock_now_ms() - closing.started_ms;
	if (has_supervisor && spent_ms < DELAY_MAX_MS && close_next_batch())
		return true;
	closing.started_ms = 0;
	ereport(LOG, (errmsg("closed %d idle sessions in %lld ms to shorten the switchover",
						 closing.n_closed, (long long) spent_ms)));
	return false;
}

/* A WorkerStep: continue what idle_sessions_close() has started. */
void
idle_sessions_turn(Worker *worker, void *argument)
{
	(void) argument;
	if (closing.started_ms == 0)
		return;
	if (baton_is_held(worker->host) && ha_goal(host_node(worker->host)) == HA_GOAL_SWITCHOVER)
		act_yield(worker, "a switchover is in progress");
	else
		closing.started_ms = 0;
}

/* Milliseconds until idle_sessions_turn() has to be called again; INT_MAX = no need. */
int
idle_sessions_timeout_ms(void)
{
	return closing.started_ms != 0 ? CHECK_EVERY_MS : INT_MAX;
}
