/*-------------------------------------------------------------------------
 *
 * stop_patience.c
 *      A server that stops does not wait for a standby that hangs.
 *
 * Before its last checkpoint a server waits until each walsender has handed
 * over the WAL there is, after it until each standby has confirmed that it has
 * all.  One that is frozen holds it up for wal_sender_timeout, and with it the
 * switchover and all clients.  So a walsender ends with the server whose standby
 * hangs; it begins again where it was, at whoever is primary then.
 *
 * From 19 on wal_sender_shutdown_timeout does that.  A fixed value would not do:
 * it counts from the beginning of the stop (walsender.c,
 * WalSndCheckShutdownTimeout()), so a long checkpoint would cut off those that
 * are well, and the next primary would lack its end.  So each walsender sets it
 * for itself: to 0, "at once", while its standby hangs; else to "no limit".  A
 * value of the operator stays.  Before 19 the walsender ends by itself.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/stop_patience.h"

#include "backend/compat.h"

#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/ipc.h"
#include "tcop/dest.h"
#include "utils/timeout.h"

#include "base/clock.h"
#include "backend/shared.h"
#include "backend/synchronous.h"

/* A standby that owes an answer and has not moved for so long hangs. */
#define PATIENCE_MS 10000

#define NO_LIMIT (-1)

static TimeoutId wake_up;
static int limit_ms = NO_LIMIT; /* as set here */
static int64 moved_ms;
static XLogRecPtr sent;
static XLogRecPtr confirmed;

/* The signal itself wakes the walsender, which looks then. */
static void
wake(void)
{
}

/* A session is a physical walsender. */
void
stop_patience_begin(void)
{
	wake_up = RegisterTimeout(USER_TIMEOUT, wake);
}

/* As the server's WalSndShutdown(): the standby does not read what we would say. */
static void
end_session(void)
{
	ereport(LOG,
			(errmsg("terminating the connection of a stalled standby: the server is shutting down"),
			 errdetail("It has confirmed the WAL up to %X/%X, and %X/%X was sent.",
					   LSN_FORMAT_ARGS(confirmed), LSN_FORMAT_ARGS(sent)),
			 errhint("The standby will continue from the next primary.")));
	whereToSendOutput = DestNone;
	proc_exit(0);
}

/*
 * The shutdown checkpoint waits until each walsender promises to write no more WAL, which a
 * physical one never does.  But it makes that promise only when its send buffer is empty
 * (XLogSendPhysical() in walsender.c).
 */
static void
allow_checkpoint(void)
{
	if ((MyWalSnd->state == WALSNDSTATE_CATCHUP || MyWalSnd->state == WALSNDSTATE_STREAMING) &&
		synchronous_server_is_stopping())
		WalSndSetState(WALSNDSTATE_STOPPING);
}

/*
 * It has sent what it could; this is done each time round.  What it reads of
 * MyWalSnd only this process writes.
 */
void
stop_patience_look(bool is_send_pending)
{
	int *timeout_ms = compat_shutdown_timeout();
	int64 now_ms = clock_now_ms();
	int64 left_ms;
	XLogRecPtr was_sent = sent;
	XLogRecPtr was_confirmed = confirmed;
	bool hangs;

	if (MyWalSnd == NULL || !patroni_is_attached())
		return;
	if (is_send_pending)
		allow_checkpoint();
	if (timeout_ms != NULL && *timeout_ms != limit_ms && *timeout_ms != NO_LIMIT)
		return;
	sent = MyWalSnd->sentPtr;
	/* pg_receivewal says only what it has written */
	confirmed = XLogRecPtrIsInvalid(MyWalSnd->flush) ? MyWalSnd->write : MyWalSnd->flush;
	if (moved_ms == 0 || (!is_send_pending && confirmed >= sent) || sent != was_sent ||
		confirmed != was_confirmed)
		moved_ms = now_ms;
	left_ms = moved_ms + PATIENCE_MS - now_ms;
	hangs = left_ms <= 0;
	if ((is_send_pending || confirmed < sent) && !get_timeout_active(wake_up))
		enable_timeout_after(wake_up, hangs ? PATIENCE_MS : (int) left_ms);
	if (timeout_ms != NULL)
		*timeout_ms = limit_ms = hangs ? 0 : NO_LIMIT;
	else if (hangs && synchronous_server_is_stopping())
		end_session();
}
