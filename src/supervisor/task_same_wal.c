/*-------------------------------------------------------------------------
 *
 * task_same_wal.c
 *      Is the last WAL of this member the leader's, byte for byte?
 *
 * Two promotions from one position that knew nothing of each other have the same
 * timeline id and the same history file.  Their WAL tells them apart: the first
 * record has the time, as every commit and checkpoint has.  It is fetched as a
 * standby does it (PostgreSQL manual, "Streaming Replication Protocol").
 *
 * A standby that has tried to stream has the leader's bytes in the place of those it
 * has replayed: its receiver begins at the start of a file (RequestXLogStreaming()).
 * Then its replay stands still, most often in the middle of a record.  If it was
 * started again after that, nothing is left to tell.
 *-------------------------------------------------------------------------
 */
#include "supervisor/task_work.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#include <libpq-fe.h>

#include "base/clock.h"
#include "postgres/unused_history.h"

#define SAMPLE_MAX	65536
#define SAMPLE_MIN	8192 /* less may be records without a time, of two idle servers */
#define DATA_HEADER 25	 /* of XLogData: 'w', start, end, time */
#define PATIENCE_MS 5000

/* The first "size" bytes that are streamed.  False: the leader has them no more, or is slow. */
static bool
receive(PGconn *conn, unsigned char *bytes, size_t size)
{
	int64_t until_ms = clock_now_ms() + PATIENCE_MS;

	while (size > 0 && clock_now_ms() < until_ms)
	{
		struct pollfd socket = { .fd = PQsocket(conn), .events = POLLIN };
		char *message = NULL;
		int length = PQgetCopyData(conn, &message, true);

		if (length < 0 || (length == 0 && (poll(&socket, 1, 100) < 0 || !PQconsumeInput(conn))))
			return false;
		if (length > DATA_HEADER && message[0] == 'w')
		{
			size_t part = (size_t) length - DATA_HEADER;

			part = part < size ? part : size;
			bytes = mempcpy(bytes, message + DATA_HEADER, part);
			size -= part;
		}
		PQfreemem(message);
	}
	return size == 0;
}

static bool
fetch(const TaskWork *work, uint32_t timeline, Lsn start, unsigned char *bytes, size_t size)
{
	Error error;
	PGconn *conn = task_connect(work, &work->settings->replication, "true", &error);
	char command[80];
	PGresult *result;
	bool ok;

	if (conn == NULL)
		return false;
	snprintf(command, sizeof(command), "START_REPLICATION %X/%X TIMELINE %u",
			 (unsigned) (start >> 32), (unsigned) start, timeline);
	result = PQexec(conn, command);
	ok = PQresultStatus(result) == PGRES_COPY_BOTH && receive(conn, bytes, size);
	PQclear(result);
	PQfinish(conn);
	return ok;
}

/* Of at most SAMPLE_MAX bytes in one file. */
static WalSample
compare(const TaskWork *work, const ControlFile *control, uint32_t timeline, Lsn start, Lsn end)
{
	static unsigned char own[SAMPLE_MAX];
	static unsigned char leaders[SAMPLE_MAX];
	Error error;

	if (!wal_read(work->settings->data_dir, timeline, start, control, own, end - start, &error) ||
		!fetch(work, timeline, start, leaders, end - start))
		return WAL_SAMPLE_NONE;
	return memcmp(own, leaders, end - start) == 0 ? WAL_SAMPLE_EQUAL : WAL_SAMPLE_DIFFERS;
}

/*
 * Compare the shutdown checkpoint, or what is before facts->local_replayed, where divergence_wants_sample().  Never fails:
 * what cannot be had, or proves nothing, is WAL_SAMPLE_NONE.  In a task's process.
 */
WalSample
task_sample_wal(const TaskWork *work, const DivergenceFacts *facts)
{
	const char *dir = work->settings->data_dir;
	Lsn fork = facts->local_history[facts->n_local_history - 1].switch_lsn;
	bool is_shut_down = facts->local_wal == LOCAL_WAL_SHUT_DOWN;
	Lsn end = is_shut_down ? facts->local_checkpoint_end : facts->local_replayed;
	WalSample sample;
	Lsn start;
	Lsn whole;
	ControlFile control;
	Error error;

	/* after a switch of files replay is at the end of one, the rest of which may not have come */
	if (!control_file_load(dir, &control, &error) || control.wal_segment_size == 0 ||
		end % control.wal_segment_size == 0)
		return WAL_SAMPLE_NONE;
	/* it may replay this timeline from the next one's first file, out of an archive */
	if (history_newest_segment(dir) != facts->local_timeline)
		return WAL_SAMPLE_NONE;
	start = end - end % control.wal_segment_size;
	if (is_shut_down)
		return facts->local_lsn < start
				   ? WAL_SAMPLE_NONE
				   : compare(work, &control, facts->local_timeline, facts->local_lsn, end);
	if (start < fork)
		start = fork;
	if (end - start > SAMPLE_MAX)
		start = end - SAMPLE_MAX;
	sample = compare(work, &control, facts->local_timeline, start, end);
	if (sample != WAL_SAMPLE_EQUAL)
		return sample;
	if (!wal_last_end(dir, facts->local_timeline,
					  end - end % control.wal_segment_size + control.wal_block_size, end, &control,
					  &whole, &error))
		return WAL_SAMPLE_NONE;
	if (whole != end)
		return WAL_SAMPLE_DIFFERS;
	if (facts->local_lsn != end || (start != fork && end - start < SAMPLE_MIN))
		return WAL_SAMPLE_NONE;
	task_report("L1 the last %d bytes of WAL here are those of \"%s\"", (int) (end - start),
				work->request->member);
	return WAL_SAMPLE_EQUAL;
}
