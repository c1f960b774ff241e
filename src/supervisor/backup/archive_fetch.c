/*-------------------------------------------------------------------------
 *
 * archive_fetch.c
 *      Fetches the segments that a new primary has to archive, but does not have.
 *
 * That happens if it was cloned, or had no slot, while archiving failed.  A child
 * process copies them from any other member into pg_wal, where the worker finds them
 * (postgres/backup/archive_backlog.c).  It reads as the user for pg_rewind.
 *-------------------------------------------------------------------------
 */
#include "supervisor/backup/archive_fetch.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <libpq-fe.h>

#include "base/clock.h"
#include "postgres/backup/archive_backlog.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"
#include "postgres/session.h"

#define AGAIN_MS		 1000
#define CHUNK_BYTES		 (1024 * 1024) /* the smallest wal_segment_size */
#define SEGMENT_SECONDS	 120
#define PAGEADDR_OFFSET	 8 /* XLogPageHeaderData.xlp_pageaddr in access/xlog_internal.h */
#define TEMPORARY_IN_WAL "pg_wal/xlogtemp.patroni" /* crash recovery removes such files */

typedef struct Segment
{
	char name[ARCHIVE_NAME_MAX];
	char path[PATH_MAX];
	uint32_t timeline;
	uint32_t size;
	Lsn start;
} Segment;

/* Describe the segment at "lsn".  Returns whether a former primary wrote it. */
static bool
find_inherited(const Settings *settings, const HaPostgres *postgres, uint32_t size, Lsn lsn,
			   Segment *segment)
{
	segment->size = size;
	segment->start = lsn;
	segment->timeline = archive_segment_name(postgres, size, lsn / size, segment->name);
	snprintf(segment->path, sizeof(segment->path), "%s/pg_wal/%s", settings->data_dir,
			 segment->name);
	return segment->timeline != postgres->timeline;
}

/* Is the member beyond the segment, in this server's history?  Else its file is not complete. */
static bool
has_passed(const Member *member, const HaPostgres *postgres, const Segment *segment)
{
	bool is_related = member->timeline == postgres->timeline;

	for (int i = 0; i < postgres->n_history; i++)
		is_related |= member->timeline == postgres->history[i].timeline;
	return is_related && member->state == MEMBER_RUNNING && member->timeline >= segment->timeline &&
		   member->xlog_location >= segment->start + segment->size;
}

static bool
copy_chunk(PGconn *conn, const Segment *segment, uint32_t offset, int fd)
{
	char query[200];
	PGresult *result;
	Lsn address = 0;
	bool ok;

	snprintf(query, sizeof(query),
			 "SELECT pg_catalog.pg_read_binary_file('pg_wal/%s', %" PRIu32 ", %d, true)",
			 segment->name, offset, CHUNK_BYTES);
	result = PQexecParams(conn, query, 0, NULL, NULL, NULL, NULL, 1);
	ok = PQresultStatus(result) == PGRES_TUPLES_OK && PQntuples(result) == 1 &&
		 PQgetlength(result, 0, 0) == CHUNK_BYTES;
	if (ok)
		memcpy(&address, PQgetvalue(result, 0, 0) + PAGEADDR_OFFSET, sizeof(address));
	ok = ok && (offset != 0 || address == segment->start) &&
		 write(fd, PQgetvalue(result, 0, 0), CHUNK_BYTES) == CHUNK_BYTES;
	PQclear(result);
	return ok;
}

static bool
copy_from(const Settings *settings, const Member *member, const Segment *segment)
{
	const Credentials *user = settings->rewind.exists ? &settings->rewind : &settings->superuser;
	char conninfo[CONNINFO_MAX];
	char temporary[PATH_MAX];
	PGconn *conn;
	bool ok;
	int fd;

	if (!conninfo_for_tool(settings, user, member->conn_url, NULL, conninfo, sizeof(conninfo),
						   NULL) ||
		!path_join(temporary, sizeof(temporary), settings->data_dir, TEMPORARY_IN_WAL))
		return false;
	fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
			  data_directory_file_mode(settings->data_dir));
	if (fd < 0)
		return false;
	alarm(SEGMENT_SECONDS);
	conn = session_open(&(SessionTarget){ .conninfo = conninfo, .password = user->password }, NULL);
	ok = conn != NULL;
	for (uint32_t offset = 0; ok && offset < segment->size; offset += CHUNK_BYTES)
		ok = copy_chunk(conn, segment, offset, fd);
	PQfinish(conn);
	ok = ok && fsync(fd) == 0;
	ok = close(fd) == 0 && ok && rename(temporary, segment->path) == 0;
	if (!ok)
		(void) unlink(temporary);
	return ok;
}

/* A segment that no member has does not keep the later ones from being fetched. */
static void
fetch_all(const Settings *settings, const HaPostgres *postgres, const ClusterView *view,
		  Segment *segment)
{
	do
	{
		for (int i = 0; i < view->n_members && access(segment->path, F_OK) != 0; i++)
			if (strcmp(view->members[i].name, settings->name) != 0 &&
				has_passed(&view->members[i], postgres, segment))
				(void) copy_from(settings, &view->members[i], segment);
	} while (
		find_inherited(settings, postgres, segment->size, segment->start + segment->size, segment));
}

static void
on_exit_of_child(void *context, pid_t pid, int wait_status)
{
	ArchiveFetch *fetch = context;

	(void) pid;
	(void) wait_status;
	fetch->child = 0;
	fetch->not_before_ms = clock_now_ms() + AGAIN_MS;
}

/*
 * Start a child if the next segment to archive is missing, and end it when the server is no
 * longer a primary.  "postgres" and "view" may be NULL.  A failure is not reported here: the
 * worker reports the gap that remains.
 */
void
archive_fetch_turn(ArchiveFetch *fetch, ProcessTable *processes, const Settings *settings,
				   const HaPostgres *postgres, const ClusterView *view)
{
	bool is_primary =
		postgres != NULL && postgres->server == HA_SERVER_RUNNING && !postgres->is_in_recovery;
	ControlFile control;
	Segment segment;
	pid_t child;

	if (fetch->child != 0 && !is_primary)
		kill(fetch->child, SIGKILL);
	if (fetch->child != 0 || !is_primary || view == NULL || postgres->n_history == 0 ||
		postgres->archive.timeline != postgres->timeline ||
		postgres->archive.lsn >= postgres->history[postgres->n_history - 1].switch_lsn ||
		clock_now_ms() < fetch->not_before_ms)
		return;
	fetch->not_before_ms = clock_now_ms() + AGAIN_MS;
	if (!control_file_load(settings->data_dir, &control, NULL) ||
		!find_inherited(settings, postgres, control.wal_segment_size, postgres->archive.lsn,
						&segment) ||
		access(segment.path, F_OK) == 0)
		return;
	child = process_fork();
	if (child == 0)
	{
		process_child_init(-1);
		prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
		fetch_all(settings, postgres, view, &segment);
		_exit(0);
	}
	if (child > 0 && process_watch(processes, child, on_exit_of_child, fetch))
		fetch->child = child;
	else if (child > 0)
		kill(child, SIGKILL);
}
