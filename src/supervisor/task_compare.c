/*-------------------------------------------------------------------------
 *
 * task_compare.c
 *      Has this member WAL that the leader does not have?
 *
 *-------------------------------------------------------------------------
 */
#include "supervisor/task_work.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <libpq-fe.h>

#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

/* What the leader says of itself; the histories are allocated. */
bool
task_ask_leader(TaskWork *work, DivergenceFacts *facts, Error *error)
{
	PGconn *conn = task_connect(work, &work->settings->replication, "true", error);
	char text[128];
	PGresult *result;
	TimelineHistory *history;
	bool ok = false;
	unsigned high;
	unsigned low;

	if (conn == NULL)
		return error_wrap(error, "could not connect to leader \"%s\"", work->request->member);
	facts->is_standby_cluster = work->settings->is_standby_cluster;
	facts->was_primary = facts->is_standby_cluster && work->request->is_former_primary;
	result = PQexec(conn, "IDENTIFY_SYSTEM");
	if (PQresultStatus(result) == PGRES_TUPLES_OK && PQntuples(result) == 1 &&
		PQnfields(result) >= 3 && sscanf(PQgetvalue(result, 0, 2), "%X/%X", &high, &low) == 2)
	{
		facts->leader_system_identifier = strtoull(PQgetvalue(result, 0, 0), NULL, 10);
		facts->leader_timeline = (uint32_t) strtoul(PQgetvalue(result, 0, 1), NULL, 10);
		facts->leader_lsn = ((Lsn) high << 32) | low;
		ok = true;
	}
	else
		error_set(error, "leader \"%s\" did not identify itself: %.800s", work->request->member,
				  PQresultErrorMessage(result));
	PQclear(result);
	if (ok && PQparameterStatus(conn, "in_hot_standby") != NULL)
		facts->leader_is_in_recovery = strcmp(PQparameterStatus(conn, "in_hot_standby"), "on") == 0;
	else if (ok)
	{
		/* before PostgreSQL 14 it does not say so by itself */
		PGconn *sql = task_connect(work, task_rewind_user(work->settings), NULL, error);

		ok = sql != NULL && task_query_value(sql, "SELECT pg_catalog.pg_is_in_recovery()", text,
											 sizeof(text), error);
		if (ok)
			facts->leader_is_in_recovery = text[0] == 't';
		PQfinish(sql);
	}
	if (ok && facts->leader_timeline > 1)
	{
		snprintf(text, sizeof(text), "TIMELINE_HISTORY %u", facts->leader_timeline);
		result = PQexec(conn, text);
		history = calloc(DIVERGENCE_HISTORY_MAX, sizeof(*history));
		if (history == NULL || PQresultStatus(result) != PGRES_TUPLES_OK ||
			PQntuples(result) != 1 || PQnfields(result) < 2 ||
			(facts->n_leader_history =
				 history_parse(PQgetvalue(result, 0, 1), history, DIVERGENCE_HISTORY_MAX)) < 0)
			ok = error_set(error, "leader \"%s\" did not send the history of timeline %u",
						   work->request->member, facts->leader_timeline);
		facts->leader_history = history;
		PQclear(result);
	}
	PQfinish(conn);
	return ok;
}

/* A WAL position as SQL shows it; 0: it is none. */
static Lsn
lsn_of(const char *text)
{
	unsigned high;
	unsigned low;

	return sscanf(text, "%X/%X", &high, &low) == 2 ? ((Lsn) high << 32) | low : 0;
}

/*
 * A running standby knows better than its files.  What it has received counts
 * as far as there are whole records: nobody has the rest of one that a primary
 * was sending when it died.  0: it does not answer.
 */
static Lsn
ask_self(TaskWork *work, const ControlFile *control, DivergenceFacts *facts)
{
	const Settings *settings = work->settings;
	char conninfo[CONNINFO_MAX];
	char text[64];
	Lsn replayed = 0;
	Lsn received = 0;
	Lsn whole;
	uint32_t timeline;
	Error error;
	PGconn *conn = task_connect_local(settings, &settings->superuser, "postgres", conninfo,
									  sizeof(conninfo), NULL);

	if (conn == NULL)
		return 0;
	if (task_query_value(conn, "SELECT pg_catalog.pg_last_wal_receive_lsn()", text, sizeof(text),
						 NULL))
		received = lsn_of(text);
	if (task_query_value(conn, "SELECT pg_catalog.pg_last_wal_replay_lsn()", text, sizeof(text),
						 NULL))
		replayed = lsn_of(text);
	PQfinish(conn);
	/* these may be of a timeline that it has reached since the engine has looked */
	timeline = task_ask_timeline(&settings->superuser, conninfo);
	if (timeline > facts->local_timeline)
		facts->local_timeline = timeline;
	if (replayed != 0 && received > replayed)
	{
		error_clear(&error);
		if (!wal_last_end(settings->data_dir, facts->local_timeline,
						  replayed - replayed % control->wal_block_size, received, control, &whole,
						  &error))
			task_report("L1 could not find the last whole record before %X/%X: %s",
						(unsigned) (received >> 32), (unsigned) received, error.message);
		else if (whole != received)
		{
			task_report("L1 WAL was received up to %X/%X, whole records up to %X/%X",
						(unsigned) (received >> 32), (unsigned) received, (unsigned) (whole >> 32),
						(unsigned) whole);
			received = whole;
		}
	}
	facts->local_replayed = replayed;
	if (replayed != 0 || received != 0)
		facts->local_lsn = received > replayed ? received : replayed;
	return received > replayed ? received : replayed;
}

/*
 * A base backup that no server was started from?  Then it is no crashed
 * primary, although pg_control says so: it is the copy of one that ran.
 */
static bool
is_fresh_copy(const char *dir)
{
	char path[PATH_MAX];
	uint32_t timeline;

	return path_join(path, sizeof(path), dir, "backup_label") && access(path, F_OK) == 0 &&
		   path_join(path, sizeof(path), dir, "standby.signal") && access(path, F_OK) == 0 &&
		   !data_former_primary_get(dir, &timeline);
}

static bool
look_at_self(TaskWork *work, DivergenceFacts *facts, Error *error)
{
	const char *dir = work->settings->data_dir;
	ControlFile control;
	PostmasterFile file;
	TimelineHistory *history;
	bool runs;

	if (!control_file_load(dir, &control, error))
		return false;
	runs = postmaster_file_read(dir, &file) && postmaster_is_alive(dir, file.pid);
	divergence_look(facts, &control, is_fresh_copy(dir), runs ? work->request->timeline : 0);
	if (facts->local_wal == LOCAL_WAL_IN_RECOVERY && runs)
		work->lsn = ask_self(work, &control, facts);
	else if (facts->local_wal == LOCAL_WAL_SHUT_DOWN &&
			 !wal_record_end(dir, control.checkpoint_timeline, control.checkpoint_lsn, &control,
							 &facts->local_checkpoint_end, error))
	{
		task_report("L2 %s", error->message);
		facts->local_checkpoint_end = 0;
	}
	/* nothing came after it: there is no more of what a former primary wrote */
	if (facts->local_wal == LOCAL_WAL_SHUT_DOWN)
		work->lsn = facts->local_checkpoint_end;
	/* promoted, then crashed before the first checkpoint: pg_control is behind */
	if (facts->local_wal == LOCAL_WAL_CRASHED)
		facts->local_timeline = history_newest_timeline(dir, facts->local_timeline);
	history = calloc(DIVERGENCE_HISTORY_MAX, sizeof(*history));
	if (history == NULL)
		return error_set(error, "out of memory");
	facts->local_history = history;
	facts->has_local_history = history_file_read(
		dir, facts->local_timeline, history, DIVERGENCE_HISTORY_MAX, &facts->n_local_history, NULL);
	return true;
}

/* Gather and decide; true: *result is meaningful. */
bool
task_find_divergence(TaskWork *work, DivergenceResult *result, DivergenceFacts *facts, Error *error)
{
	const char *dir = work->settings->data_dir;

	memset(result, 0, sizeof(*result));
	memset(facts, 0, sizeof(*facts));
	if (work->request->conn_url[0] == '\0')
		return error_set(error, "there is no leader to compare with");
	facts->is_half_rewound = data_mark_get(dir) == DATA_MARK_REWIND;
	facts->rewound_from = data_mark_timeline(dir);
	if ((!facts->is_half_rewound && !look_at_self(work, facts, error)) ||
		!task_ask_leader(work, facts, error))
		return false;
	divergence_decide(facts, result);
	return true;
}

void
task_compare(TaskWork *work)
{
	DivergenceResult result;
	DivergenceFacts facts;
	Error error;

	error_clear(&error);
	if (!task_find_divergence(work, &result, &facts, &error))
	{
		task_redact(work->settings, error.message);
		task_leave(work, HA_TASK_FAILED, error.message);
	}
	if (divergence_wants_sample(&facts, &result))
		divergence_sampled(&facts, task_sample_wal(work, &facts), &result);
	/* whatever comes next, its WAL is not kept for long */
	if (result.divergence != HA_DIVERGENCE_UNKNOWN && !facts.is_half_rewound)
		task_archive(work);
	work->divergence = result.divergence;
	task_leave(work, result.is_other_cluster ? HA_TASK_IMPOSSIBLE : HA_TASK_OK, result.reason);
}
