/*-------------------------------------------------------------------------
 *
 * apply.c
 *      Subscriptions confirm to their publisher only what the next primary
 *      has.
 *
 * A publisher never sends again what its subscriber has confirmed.  The
 * server's apply workers confirm what is flushed here, and with the default
 * synchronous_commit = off of a subscription no commit waits for a standby.
 * What the standbys lack when this primary is lost would be gone.
 *
 * So the commits go on as they are, and the confirmation is kept back.  Apply
 * workers talk to the publisher through WalReceiverFunctions (walreceiver.h);
 * here stands a function in front of each that matters:
 *
 *  - a status message (worker.c, send_feedback()) says up to which position of
 *    the publisher everything is flushed here.  All of that is before our own
 *    end of flushed WAL at that moment.  When the next primary has the WAL up
 *    to there, the position may be confirmed;
 *  - until then the worker, when it has nothing else to do, looks again and
 *    again, and sends the message that is due;
 *  - streaming does not begin before this node holds its leader lease, and the
 *    worker ends when the lease is over.
 *
 * It does not matter who has committed: this process, a parallel apply worker,
 * or COMMIT PREPARED, which no hook sees.
 *
 * Invariants:
 *  (1) No position is confirmed as flushed or applied that the next primary
 *      may lack, also not by a worker that begins behind a commit whose
 *      confirmation another one has kept back.
 *  (2) Nothing is confirmed, or begun, after the lease's end.
 *  (3) Applying never waits for a confirmation.
 *  (4) A worker ends in order, without an error: that could disable the
 *      subscription (disable_on_error).
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/subscriber/apply.h"

#include <string.h>

#include "backend/compat.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "port/pg_bswap.h"
#include "postmaster/interrupt.h"
#include "replication/logicalworker.h"
#include "replication/walreceiver.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "utils/timestamp.h"

#include "base/clock.h"
#include "backend/disk_full.h"
#include "backend/fence.h"
#include "backend/next_primary.h"
#include "backend/shared.h"
#include "backend/subscriber/table_sync.h"
#include "backend/wal_sent.h"

/*
 * A status message: kind, positions that are written, flushed and applied,
 * time, whether an answer is wanted ("Standby status update" in "Streaming
 * Replication Protocol" of PostgreSQL's manual).
 */
#define STATUS_UPDATE	  'r'
#define STATUS_FLUSHED_AT (1 + 8)
#define STATUS_APPLIED_AT (1 + 2 * 8)
#define STATUS_TIME_AT	  (1 + 3 * 8)
#define STATUS_ANSWER_AT  (1 + 4 * 8)
#define STATUS_BYTES	  (STATUS_ANSWER_AT + 1)

/* How long to sleep between two looks: at first, and when it takes longer. */
#define LOOK_MS			 1
#define LOOK_PATIENT_MS	 20
#define PATIENT_AFTER_MS 200

/* So long at most; then the worker looks after its connection. */
#define STAY_MS 1000

/*
 * A publisher that stops waits until a subscriber has flushed everything, but
 * not for one that does not say what it has flushed (walsender.c,
 * WalSndDone()).  So after that time we do not say it.
 */
#define SILENT_AFTER_MS 1000

#define FENCE_LOOK_MS 10

/* Everything up to a position of the publisher is in our own WAL up to another one. */
typedef struct Flushed
{
	XLogRecPtr remote; /* invalid: nothing */
	XLogRecPtr local;
} Flushed;

/* What the server's functions are; NULL: not replaced (yet). */
static const WalReceiverFunctionsType *server;
static WalReceiverFunctionsType own;

static XLogRecPtr confirmed; /* position of the publisher that may be confirmed */
static Flushed awaited;		 /* the next primary shall have this first */
static Flushed latest;		 /* and then this */
static int64 awaited_since_ms;
static char last_status[STATUS_BYTES];

/* --- which position may be confirmed --- */

static XLogRecPtr
read_position(const char *message, int at)
{
	uint64 value;

	memcpy(&value, message + at, sizeof(value));
	return (XLogRecPtr) pg_ntoh64(value);
}

static void
write_position(char *message, int at, uint64 value)
{
	value = pg_hton64(value);
	memcpy(message + at, &value, sizeof(value));
}

/*
 * Does this server promise that a failover loses nothing, or as little as can
 * be?  With asynchronous replication patroni.wal_send_wait says so.
 */
bool
apply_is_protected(void)
{
	return COMPAT_SYNC_STANDBYS_DEFINED() || wal_send_wait_ms > 0;
}

/* Look what may be confirmed by now; true: more than before. */
static bool
look(void)
{
	XLogRecPtr before = confirmed;
	XLogRecPtr has = apply_is_protected() ? next_primary_lsn() : NEXT_PRIMARY_HAS_ALL;

	while (awaited.remote != InvalidXLogRecPtr && awaited.local <= has)
	{
		confirmed = awaited.remote;
		awaited = latest;
		awaited_since_ms = clock_now_ms();
		latest = (Flushed){ InvalidXLogRecPtr, InvalidXLogRecPtr };
	}
	return confirmed > before;
}

/* The server says that everything up to here is flushed. */
static void
note_flushed(XLogRecPtr remote)
{
	Flushed flushed = { remote, GetFlushRecPtr(NULL) };

	if (remote <= Max(confirmed, Max(awaited.remote, latest.remote)))
		return;
	if (awaited.remote == InvalidXLogRecPtr)
	{
		awaited = flushed;
		awaited_since_ms = clock_now_ms();
	}
	else
		latest = flushed;
}

/* --- the end of the lease --- */

/* End this worker, in order; another one is started and waits for the lease. */
static void
end_when_closed(void)
{
	if (!fence_is_closed())
		return;
	ereport(
		LOG,
		(errmsg(
			 "cannot apply the publisher's changes: the leader lease of this server has expired"),
		 errdetail("The publisher resends unconfirmed changes, to this server or to the "
				   "next primary.")));
	proc_exit(0);
}

/* It writes without statements, which disk_full.c could reject.  PostgreSQL starts it again. */
static void
end_when_full(void)
{
	if (!disk_full_rejects_writes())
		return;
	ereport(LOG, (errmsg("cannot apply the publisher's changes: a volume of this server is full"),
				  errdetail("The subscription continues when there is space."),
				  errhint("Show what uses the space: patroni_ctl list")));
	proc_exit(0);
}

/* --- in the place of the server's functions --- */

static bool
start_streaming(WalReceiverConn *connection, const WalRcvStreamOptions *options)
{
	while (fence_is_closed())
	{
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, FENCE_LOOK_MS,
						 PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
	}
	table_sync_clean_up(connection);
	confirmed = InvalidXLogRecPtr;
	awaited = latest = (Flushed){ InvalidXLogRecPtr, InvalidXLogRecPtr };
	return (server->walrcv_startstreaming)(connection, options);
}

/* Send the last status message with the positions that may be confirmed. */
static void
send_status(WalReceiverConn *connection)
{
	char message[STATUS_BYTES];
	bool is_silent =
		awaited.remote != InvalidXLogRecPtr && clock_now_ms() - awaited_since_ms > SILENT_AFTER_MS;

	memcpy(message, last_status, sizeof(message));
	write_position(message, STATUS_FLUSHED_AT,
				   is_silent ? InvalidXLogRecPtr
							 : Min(read_position(message, STATUS_FLUSHED_AT), confirmed));
	write_position(message, STATUS_APPLIED_AT,
				   Min(read_position(message, STATUS_APPLIED_AT), confirmed));
	(server->walrcv_send)(connection, message, sizeof(message));
}

static void
send_message(WalReceiverConn *connection, const char *message, int length)
{
	end_when_closed();
	if (length != STATUS_BYTES || message[0] != STATUS_UPDATE)
	{
		(server->walrcv_send)(connection, message, length);
		return;
	}
	memcpy(last_status, message, sizeof(last_status));
	note_flushed(read_position(message, STATUS_FLUSHED_AT));
	(void) look();
	send_status(connection);
	if (awaited.remote != InvalidXLogRecPtr)
		SetLatch(MyLatch); /* come to receive() instead of sleeping */
}

/*
 * Nothing has come from the publisher: wait here for what the next primary
 * has, and confirm it.  Returns when something else is to be done.
 */
static void
confirm_in_time(WalReceiverConn *connection, pgsocket socket)
{
	int64 began_ms = clock_now_ms();
	int happened = 0;

	while (awaited.remote != InvalidXLogRecPtr && (happened & ~WL_TIMEOUT) == 0 &&
		   clock_now_ms() - began_ms < STAY_MS)
	{
		if (look())
		{
			write_position(last_status, STATUS_TIME_AT, (uint64) GetCurrentTimestamp());
			last_status[STATUS_ANSWER_AT] = 0;
			send_status(connection);
			continue;
		}
		happened = WaitLatchOrSocket(
			MyLatch, WL_LATCH_SET | WL_SOCKET_READABLE | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, socket,
			clock_now_ms() - awaited_since_ms < PATIENT_AFTER_MS ? LOOK_MS : LOOK_PATIENT_MS,
			PG_WAIT_EXTENSION);
		end_when_closed();
	}
}

static int
receive(WalReceiverConn *connection, char **buffer, pgsocket *socket)
{
	int length;

	end_when_closed();
	end_when_full();
	length = (server->walrcv_receive)(connection, buffer, socket);
	if (length != 0 || awaited.remote == InvalidXLogRecPtr)
		return length;
	confirm_in_time(connection, *socket);
	return (server->walrcv_receive)(connection, buffer, socket);
}

static void
replace_functions(void)
{
	server = WalReceiverFunctions;
	own = *server;
	own.walrcv_startstreaming = start_streaming;
	own.walrcv_send = send_message;
	own.walrcv_receive = receive;
	table_sync_begin(server, &own);
	WalReceiverFunctions = &own;
}

/*
 * A background worker is about to commit.  The first commit of an apply worker
 * is that of its connection to the database, when the server's functions are
 * loaded and not yet used.  Others have no part in this.
 */
void
apply_before_commit(void)
{
	if (!IsLogicalWorker())
		return;
	if (server == NULL && WalReceiverFunctions != NULL && patroni_is_attached())
	{
		end_when_full();
		replace_functions();
	}
	if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
		end_when_closed();
	table_sync_before_commit();
}
