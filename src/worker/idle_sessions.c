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
 * This happens when the HA loop has accepted the candidate and asks for the
 * checkpoint of the switchover.  That checkpoint is requested afterwards, and the
 * HA loop waits for it.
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
#include "worker/wal_switch.h"

#define IDLE_MIN_MS	 5000 /* since the session's last statement */
#define SESSIONS_MIN 50	  /* fewer do not delay a shutdown much */
#define DELAY_MAX_MS 5000 /* of the checkpoint */

/* Only so many exit at a time, so that the active sessions keep their share of the CPUs. */
#define BATCH_MAX	   8
#define CHECK_EVERY_MS 5

static struct
{
	uint64 version; /* of the request; 0 = no sessions are being closed */
	int64 started_ms;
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

/* The version of the key "failover" if it requests a switchover from this member, else 0. */
static uint64
request_version(const Worker *worker)
{
	const ClusterView *view = host_view(worker->host);

	if (view == NULL || !host_is_driving(worker->host) || !view->failover.exists ||
		strcmp(view->failover.leader, host_settings(worker->host)->name) != 0)
		return 0;
	return view->failover.version;
}

/*
 * The HA loop asks for the checkpoint of a switchover.  True: sessions are closed
 * first, and idle_sessions_turn() will call wal_switch_begin().  May raise an ERROR.
 */
bool
idle_sessions_begin(const Worker *worker)
{
	int pids[SESSIONS_MIN];

	memset(&closing, 0, sizeof(closing));
	if (request_version(worker) == 0 || host_settings(worker->host)->n_pgbouncers > 0 ||
		find_sessions(pids, SESSIONS_MIN) < SESSIONS_MIN)
		return false;
	closing.version = request_version(worker);
	closing.started_ms = clock_now_ms();
	return true;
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

/* A WorkerStep: continue what idle_sessions_begin() has started.  Never waits. */
void
idle_sessions_turn(Worker *worker, void *argument)
{
	int64 spent_ms;

	(void) argument;
	if (closing.version == 0)
		return;
	spent_ms = clock_now_ms() - closing.started_ms;
	if (closing.version == request_version(worker) && spent_ms < DELAY_MAX_MS && close_next_batch())
		return;
	closing.version = 0;
	ereport(LOG, (errmsg("closed %d idle sessions in %lld ms to shorten the switchover",
						 closing.n_closed, (long long) spent_ms)));
	wal_switch_begin(worker);
}

/* Milliseconds until idle_sessions_turn() has to be called again; INT_MAX = no need. */
int
idle_sessions_timeout_ms(void)
{
	return closing.version != 0 ? CHECK_EVERY_MS : INT_MAX;
}
