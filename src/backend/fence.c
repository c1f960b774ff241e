/*-------------------------------------------------------------------------
 *
 * fence.c
 *      Refuses to acknowledge writes once the leader lease may be over, and
 *      what else a client must not be told.
 *
 * Whoever holds the node's baton keeps a deadline in the lease page.  Here,
 * in every backend, stands what happens after it:
 *
 *  - a transaction that wrote is refused before its commit record exists: an
 *    ERROR, so the client knows that nothing happened;
 *  - a transaction whose commit record exists already is not acknowledged:
 *    the session ends and the client sees a lost connection;
 *  - the same holds for what promises something without writing (a number, a
 *    lock: refuse.c) and for notifications, which tell of other sessions' commits;
 *  - a client that looks for a server that takes writes is told that this is
 *    none, so that it tries the next host (standby_report.c).
 *
 * The same places serve what else keeps an answer from a client:
 *
 *  - a commit whose wait for synchronous standbys was cut off is not
 *    acknowledged either; the client hears why (synchronous.c);
 *  - while the node is isolated, commits wait before they are made and
 *    answers before they are sent (isolation.c);
 *  - an answer waits until the WAL of its commit is on its way to a standby
 *    (wal_sent.c);
 *  - after a crash, clients wait outside (exposure.c);
 *  - when the postmaster is killed, what is still committed is told to nobody:
 *    no standby will get it;
 *  - with Citus, a withheld commit does not reach the other nodes either, and
 *    their part of a transaction is fenced too (citus_fence.c).
 *
 * What all of that means for a commit and its client is judged by
 * commit_gate.c; here are the means.
 *
 * Invariants:
 *  (1) No message that follows a commit is handed to the kernel after the
 *      deadline, until the client has been told that the session is ready
 *      again.  The clock is read right before each send.
 *  (2) What is withheld once stays withheld: nothing leaves the session any
 *      more, and it ends at the next CHECK_FOR_INTERRUPTS().
 *  (3) A transaction that only reads is refused by nothing but
 *      patroni.consistent_failover (consistency.c).
 *  (4) Who hears of a commit by a notification hears it no later than the client
 *      may: what is withheld here signals no listener, and what a listener is
 *      sent is fenced as well.
 *  (5) While the server ends all its processes, nothing here waits (quickdie()).
 *
 * (1) needs the wrapper around PqCommMethods: between the commit and the send
 * the process may be stopped, and a client that does not read may hold up
 * the send for any time.  The wrapper is put around a session's methods when
 * it first commits a write; sessions that only read have no part in this.
 *
 * Autovacuum and background workers get no error, but wait (lease_wait.c).
 * Parallel workers are not asked, their leader is.
 *
 * Renewing the lease is the business of src/ha and src/dcs; this file only
 * keeps the promise.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/fence.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "backend/compat.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "commands/async.h"
#include "executor/executor.h"
#include "nodes/parsenodes.h"
#include "replication/walsender.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/pmsignal.h"
#include "tcop/dest.h"
#include "tcop/pquery.h"
#include "tcop/tcopprot.h"
#include "tcop/utility.h"

#include "base/clock.h"
#include "base/lease_page.h"
#include "node/commit_gate.h"
#include "backend/subscriber/apply.h"
#include "backend/citus/citus_fence.h"
#include "backend/citus/citus_signal.h"
#include "backend/consistency.h"
#include "backend/disconnect.h"
#include "backend/disk_full.h"
#include "backend/exposure.h"
#include "backend/fence_shared.h"
#include "backend/foreign.h"
#include "backend/isolation.h"
#include "backend/late_interrupt.h"
#include "backend/lease_wait.h"
#include "backend/outgoing.h"
#include "backend/refuse.h"
#include "backend/sequences.h"
#include "backend/shared.h"
#include "backend/slot_commands.h"
#include "backend/standby_report.h"
#include "backend/synchronous.h"
#include "backend/wal_sent.h"
#include "backend/walsender.h"
#include "backend/worker_wakeup.h"

/* What pqcomm.c collects before it sends, and what a message adds to its text. */
#define SEND_BUFFER_BYTES		8192
#define MESSAGE_HEADER_BYTES	5

/* The longest wait for a client's socket before the clock is read again. */
#define SOCKET_WAIT_MAX_MS		1000

/* Messages of the protocol that matter here. */
#define MESSAGE_READY			'Z'
#define MESSAGE_ERROR			'E'
#define MESSAGE_PARAMETER		'S'
#define MESSAGE_NOTICE			'N'
#define MESSAGE_NOTIFICATION	'A'

/* What a client hears, who is not told of its commit: fields of an ErrorResponse. */
#define CUT_OFF_MESSAGE \
	"the wait for a synchronous standby was interrupted, the outcome of the transaction is not known"
#define CUT_OFF_DETAIL \
	"The transaction is committed on this server, but a failover may lose it."
#define CUT_OFF_HINT \
	"Reconnect and check whether the transaction committed before you repeat it. " \
	"A visible row can still be lost until a later write on that server is acknowledged. " \
	"To repeat it safely, have it upsert a unique request ID, and skip the work if that exists."
#define CUT_OFF_RESPONSE \
	"SFATAL\0" "VFATAL\0" "C08007\0" "M" CUT_OFF_MESSAGE "\0" \
	"D" CUT_OFF_DETAIL "\0" "H" CUT_OFF_HINT "\0"

bool		fence_is_enabled = true;

/* Of this session; only its own process reads and writes them. */
static bool is_ack_pending;		/* a write is committed, its client not told yet */
static bool is_promise_pending; /* this transaction answers with promises: refuse.c */
static bool has_promised;		/* it did, even if an error has ended that since */
static bool has_write_query;	/* it has run one, with patroni.consistent_failover */
static bool is_notification_pending;	/* one is buffered */
static bool is_committing_anyway;	/* it is too late to refuse this transaction */
static bool has_told_all;		/* all commits before the statement under way */
static bool is_quitting;		/* quickdie() is on the stack */
static XLogRecPtr wanted_lsn;	/* to be on its way to a standby before, or invalid */
static bool is_ready_buffered;	/* and the message that ends the telling is buffered */
static bool is_withheld;		/* invariant 2 */
static bool is_commit_withheld; /* and not only a promise or a notification */
static bool is_orphaned;		/* withheld as the postmaster is gone */
static bool is_cut_off;			/* withheld as no synchronous standby has the commit */
static bool is_cut_off_told;	/* and the client has got CUT_OFF_RESPONSE */
static bool is_flushing;		/* flush_while_open() is on the stack */
static bool has_exit_callback;
static int64 withheld_deadline_us;
static size_t n_buffered_bytes; /* at most that much is in the send buffer */

/* What the session sent with before the fence; NULL = not wrapped. */
static const PQcommMethods *base_methods;
static PQcommMethods fence_methods;

static void wrap_session(void);

static ClientAuthentication_hook_type previous_authentication_hook;
static ProcessUtility_hook_type previous_utility_hook;
static ExecutorStart_hook_type previous_executor_hook;
static ExecutorRun_hook_type previous_run_hook;
static ExecutorFinish_hook_type previous_finish_hook;

/*
 * Is the lease over?  False on a server nobody manages and while the fence
 * is switched off.  Costs one atomic load and one reading of the clock.
 */
bool
fence_is_closed(void)
{
	LeasePage  *page = patroni_lease_page();

	return page != NULL && fence_is_enabled && !lease_page_is_open(page);
}

/* Is the postmaster gone?  Walsenders see it first. */
static bool
is_server_dying(void)
{
	return (!PostmasterIsAlive() || wal_sent_is_over()) && patroni_is_attached();
}

/* What commit_gate.c has to know.  Costs three loads more than the fence. */
static GateFacts
gate_facts(bool lacks_standbys)
{
	return (GateFacts) {
		.is_closed = fence_is_closed(),
		.is_dying = is_server_dying(),
		.lacks_standbys = lacks_standbys,
		.is_held = isolation_holds(),
	};
}

static GateVerdict
ask_gate(bool lacks_standbys)
{
	GateFacts	facts = gate_facts(lacks_standbys);

	return commit_gate_look(&facts);
}

/*
 * A number or a lock is promised to a client.  What it rests on may be WAL of
 * others, whose transactions have not ended (a sequence logs its numbers ahead):
 * all that a crash would leave now counts as told.  "own_end" is of this
 * transaction, or invalid.
 */
static void
note_promise(const GateFacts *facts, XLogRecPtr own_end)
{
	XLogRecPtr	flushed = GetFlushRecPtr(NULL);

	if (own_end > flushed)
		commit_gate_unflushed(patroni_lease_page(), own_end);
	commit_gate_made(patroni_lease_page(), facts, Max(own_end, flushed));
}

/* May what is buffered be sent? */
static GateVerdict
ask_before_sending(void)
{
	GateFacts	facts = gate_facts(false);

	if (is_promise_pending)
		note_promise(&facts, InvalidXLogRecPtr);
	return commit_gate_look(&facts);
}

/*
 * End the session if the postmaster is gone, as the server does when it reads the
 * next command.  Before a statement: it could see commits that no standby has.
 */
static void
leave_dead_server(void)
{
	if (is_server_dying())
		ereport(FATAL,
				(errcode(ERRCODE_ADMIN_SHUTDOWN),
				 errmsg("terminating connection due to unexpected postmaster exit")));
}

#define CLOCK_TOLERANCE_US	100000

/* Why the lease is over; an errdetail(). */
static int
lease_detail(int64 deadline_us)
{
	int64		late_us = clock_now_us() - deadline_us;

	if (deadline_us == LEASE_CLOSED_US || lease_page_is_open(patroni_lease_page()))
		return errdetail(
			"This server does not hold the leader lock, or is not yet ready to use it.");
	/* the cycle counter and the clock never agree exactly */
	if (late_us < 0 && late_us > -CLOCK_TOLERANCE_US)
		late_us = 0;
	if (late_us < 0)
		return errdetail("The system clock was suspended: according to the CPU cycle counter the lease has expired, %lld.%03lld seconds earlier than the clock indicates.",
						 (long long) (-late_us / 1000000), (long long) (-late_us / 1000 % 1000));
	return errdetail("The lease expired %lld.%03lld seconds ago.",
					 (long long) (late_us / 1000000), (long long) (late_us / 1000 % 1000));
}

/* FATAL makes a pool replace the connection; worker/fenced_writers.c decides when. */
static int
refusal_level(void)
{
	FenceShared *shared = patroni_fence_shared();

	if (MyBackendType != B_BACKEND || shared == NULL)
		return ERROR;
	return pg_atomic_read_u32(&shared->disconnects_writers) != 0 ? FATAL : ERROR;
}

/*
 * Raise an error when the lease is over.  "what" is what this would have done
 * ("commit").  Not for standbys, whose fence is closed, too.  A process without
 * a client waits instead, and returns when the lease is back.
 */
void
fence_refuse(const char *what)
{
	LeasePage  *page = patroni_lease_page();
	const char *left_behind = refuse_left_behind();
	int64		deadline_us;
	int level;

	if (!fence_is_closed() || (lease_wait_applies() && lease_wait_before(what)))
		return;
	is_promise_pending = false; /* the client shall hear of the error */
	if (left_behind != NULL && has_told_all)
		is_ack_pending = false; /* and the error says what was committed */
	deadline_us = lease_page_deadline_us(page);
	atomic_fetch_add_explicit(&page->refused_commits, 1, memory_order_relaxed);
	level = refusal_level();
	ereport(level,
			(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
			 errmsg("cannot %s: the leader lease of this server has expired", what),
			 lease_detail(deadline_us),
			 left_behind == NULL ?
			 errhint("Connect to the current primary of the cluster.") :
			 errhint("Connect to the current primary of the cluster. %s", left_behind)));
}

/* Say in the log, when the session ends, why it did. */
static void
log_withheld(int code, Datum argument)
{
	if (!is_withheld)
		return;
	if (is_cut_off)
	{
		ereport(LOG,
				(errmsg("withheld the acknowledgement of a commit: its wait for a synchronous standby was interrupted"),
				 errdetail(CUT_OFF_DETAIL)));
		return;
	}
	if (is_orphaned)
	{
		ereport(LOG,
				(errmsg("withheld a response: the postmaster has exited"),
				 errdetail("A commit made after its exit has not reached any standby.")));
		return;
	}
	ereport(LOG,
			(is_commit_withheld ?
			 errmsg("withheld the acknowledgement of a commit: the leader lease of this server has expired") :
			 errmsg("withheld a response: the leader lease of this server has expired"),
			 lease_detail(withheld_deadline_us),
			 is_commit_withheld ?
			 errhint("Check on the current primary whether the transaction committed, by a unique key that it wrote. pg_xact_status() can be wrong after a failover.") :
			 errhint("It was a notification, or the result of a function that takes effect without a commit.")));
}

/*
 * A session without a destination, as after a terminated wait for a standby,
 * prints the prompt of single-user mode before it exits (ReadCommand() in
 * postgres.c).  Its standard output is the server log.
 */
static void
discard_prompt(void)
{
	int			fd = open("/dev/null", O_WRONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	(void) dup2(fd, STDOUT_FILENO);
	close(fd);
}

/*
 * End this session without another byte to its client.
 *
 * As the server does when the wait for a synchronous standby is cut off, and
 * the socket is shut as well: what is buffered must not leave either with
 * whatever is sent last.  A wrapped session drops all messages by itself;
 * DestNone would have it read its next command from the server's own input.
 * Allocates nothing and cannot fail, so it may be called right after the
 * commit record.
 */
static void
withhold(bool is_commit)
{
	LeasePage  *page = patroni_lease_page();

	if (is_withheld)
		return;
	is_withheld = true;
	is_orphaned = !fence_is_closed() && is_server_dying();
	is_commit_withheld = is_commit;
	withheld_deadline_us = lease_page_deadline_us(page);
	atomic_fetch_add_explicit(&page->withheld_acks, 1, memory_order_relaxed);
	if (base_methods == NULL)
		whereToSendOutput = DestNone;
	if (MyProcPort != NULL && MyProcPort->sock != PGINVALID_SOCKET)
		(void) shutdown(MyProcPort->sock, SHUT_RDWR);
	if (whereToSendOutput != DestRemote)
		discard_prompt();
	ProcDiePending = true;
	InterruptPending = true;
}

/*
 * End this session because its wait for a synchronous standby was cut off.
 *
 * The lease may well hold, so the client is told: when the session ends, at
 * the next CHECK_FOR_INTERRUPTS(), its last words are replaced by ours (see
 * fence_putmessage()).  As withhold(), this cannot fail.
 */
static void
withhold_cut_off(void)
{
	if (is_withheld)
		return;
	is_withheld = is_cut_off = true;
	atomic_fetch_add_explicit(&patroni_lease_page()->withheld_acks, 1, memory_order_relaxed);
	wrap_session();
	if (base_methods != NULL)
		whereToSendOutput = DestRemote; /* a terminated session has none any more */
	ProcDiePending = true;
	InterruptPending = true;
}

/* Until the socket takes more, something happens, or the deadline is over. */
static void
wait_for_socket(void)
{
	WaitEvent	event;
	int64		left_ms;

	left_ms = (lease_page_deadline_us(patroni_lease_page()) - clock_now_us()) / 1000 + 1;
	left_ms = Max(Min(left_ms, SOCKET_WAIT_MAX_MS), 1);
	ModifyWaitEvent(FeBeWaitSet, FeBeWaitSetSocketPos, WL_SOCKET_WRITEABLE, NULL);
	if (WaitEventSetWait(FeBeWaitSet, (long) left_ms, &event, 1, WAIT_EVENT_CLIENT_WRITE) < 1)
		return;

	/* From here as secure_write(). */
	if (event.events & WL_POSTMASTER_DEATH)
		leave_dead_server();
	if (event.events & WL_LATCH_SET)
	{
		ResetLatch(MyLatch);
		ProcessClientWriteInterrupt(true);
	}
}

/* Must the session look at the clock before it sends? */
static bool
is_telling(void)
{
	return is_ack_pending || is_promise_pending || is_notification_pending;
}

/* Send what is buffered, with a look at the clock before each send. */
static int
flush_while_open(void)
{
	if (is_quitting)
		return EOF;				/* invariant 5 */
	if (!XLogRecPtrIsInvalid(wanted_lsn))
		wal_sent_wait(wanted_lsn);
	wanted_lsn = InvalidXLogRecPtr;
	for (;;)
	{
		GateVerdict verdict = ask_before_sending();

		if (verdict == GATE_WAIT)
		{
			isolation_pause();
			ProcessClientWriteInterrupt(true);
			if (is_withheld)
				return EOF;
			continue;
		}
		if (verdict != GATE_OPEN)
		{
			withhold(is_ack_pending);
			return EOF;
		}
		if (base_methods->flush_if_writable() != 0)
			return EOF;
		if (!base_methods->is_send_pending())
			return 0;
		wait_for_socket();
		if (is_withheld)
			return EOF;
	}
}

/* All is sent: has the client been told of its commits? */
static void
note_flushed(void)
{
	n_buffered_bytes = 0;
	is_notification_pending = false;
	if (is_ready_buffered)
		is_ack_pending = is_ready_buffered = false;
}

static void
fence_comm_reset(void)
{
	is_flushing = false;
	base_methods->comm_reset();
}

static int
fence_flush(void)
{
	int			result;

	if (is_withheld)
		return is_cut_off_told && !fence_is_closed() ? base_methods->flush() : EOF;
	if (is_flushing)
		return 0;				/* as the server's own: the outer call goes on */
	if (!is_telling())
		result = base_methods->flush();
	else
	{
		is_flushing = true;
		result = flush_while_open();
		is_flushing = false;
		/* as the server's own leaves it: secure_read() may be on the stack */
		MyProcPort->noblock = false;
	}
	if (result == 0 && !base_methods->is_send_pending())
		note_flushed();
	return result;
}

static int
fence_flush_if_writable(void)
{
	int			result;

	if (is_withheld)
		return EOF;
	if (is_telling())
	{
		GateVerdict verdict = ask_before_sending();

		if (verdict == GATE_WAIT)
			return 0;			/* as when the socket takes no more */
		if (verdict != GATE_OPEN)
		{
			withhold(is_ack_pending);
			return EOF;
		}
	}
	result = base_methods->flush_if_writable();
	if (result == 0 && !base_methods->is_send_pending())
		note_flushed();
	return result;
}

static bool
fence_is_send_pending(void)
{
	return !is_withheld && base_methods->is_send_pending();
}

/*
 * Is quickdie() sending the last message?  Only there SIGQUIT is blocked; the
 * server's other critical places leave it open (pqsignal.c, BlockSig).
 */
static bool
server_ends_session(void)
{
	sigset_t	blocked;

	return sigprocmask(SIG_SETMASK, NULL, &blocked) == 0 && sigismember(&blocked, SIGQUIT) == 1;
}

static int
fence_putmessage(char type, const char *text, size_t length)
{
	static const char cut_off[] = CUT_OFF_RESPONSE;

	if (is_cut_off && !is_cut_off_told && type == MESSAGE_ERROR && !fence_is_closed())
	{
		is_cut_off_told = true;
		return base_methods->putmessage(type, cut_off, sizeof(cut_off));
	}
	if (is_withheld)
		return EOF;
	if (type == MESSAGE_ERROR && is_ack_pending && !is_ready_buffered)
		late_interrupt_rewrite(&text, &length);
	if (unlikely(standby_report_outstanding != 0) && type == MESSAGE_READY)
		standby_report_withdraw();
	if (type == MESSAGE_PARAMETER)
		standby_report_rewrite(&text, &length);
	else if (type == MESSAGE_NOTICE)
		is_quitting = server_ends_session();
	else if (type == MESSAGE_NOTIFICATION)
		is_notification_pending = true;
	else if (type == MESSAGE_ERROR)
		is_promise_pending = false; /* the transaction fails, and its promises */

	/* A full buffer is sent without asking us: empty it before. */
	if (is_telling() && base_methods->is_send_pending() &&
		n_buffered_bytes + length + MESSAGE_HEADER_BYTES >= SEND_BUFFER_BYTES &&
		fence_flush() != 0)
		return EOF;
	if (is_ack_pending && type == MESSAGE_READY)
		is_ready_buffered = true;
	n_buffered_bytes += length + MESSAGE_HEADER_BYTES;
	return base_methods->putmessage(type, text, length);
}

/* This one only buffers. */
static void
fence_putmessage_noblock(char type, const char *text, size_t length)
{
	if (is_withheld)
		return;
	if (is_ack_pending && type == MESSAGE_READY)
		is_ready_buffered = true;
	n_buffered_bytes += length + MESSAGE_HEADER_BYTES;
	base_methods->putmessage_noblock(type, text, length);
}

/* Put the fence between this session and its client, once. */
static void
wrap_session(void)
{
	if (base_methods != NULL || MyProcPort == NULL)
		return;
	base_methods = PqCommMethods;
	memcpy(&fence_methods, base_methods, sizeof(fence_methods));
	fence_methods.comm_reset = fence_comm_reset;
	fence_methods.flush = fence_flush;
	fence_methods.flush_if_writable = fence_flush_if_writable;
	fence_methods.is_send_pending = fence_is_send_pending;
	fence_methods.putmessage = fence_putmessage;
	fence_methods.putmessage_noblock = fence_putmessage_noblock;
	PqCommMethods = &fence_methods;
	/* How full the buffer is already, we cannot know. */
	n_buffered_bytes = base_methods->is_send_pending() ? SEND_BUFFER_BYTES : 0;
}

/* The session says in the log why it ends, if it withholds something. */
static void
watch_exit(void)
{
	if (!has_exit_callback)
		on_proc_exit(log_withheld, (Datum) 0);
	has_exit_callback = true;
}

/*
 * Before the end of a transaction: refuse, or wait until somebody answers.  What
 * writes nothing ("is_promise") needs no standby.
 */
static void
refuse_or_wait(const char *what, bool is_promise)
{
	bool is_lonely =
		!is_committing_anyway && !is_promise && synchronous_is_lonely() && !lease_wait_applies();

	for (;;)
	{
		switch (ask_gate(is_lonely))
		{
			case GATE_OPEN:
				return;
			case GATE_WAIT:
				isolation_wait(fence_is_closed);
				break;
			case GATE_NO_LEASE:
				if (is_committing_anyway)
					return;
				fence_refuse(what);
				break;
			case GATE_NO_SERVER:
				if (is_committing_anyway)
					return;
				leave_dead_server();
				break;
			case GATE_NO_STANDBY:
				synchronous_refuse_lonely(what);
				is_lonely = false;	/* they are back */
				break;
		}
	}
}

/*
 * Before a transaction becomes durable: refuse, or make ready for
 * acknowledge().  May raise an error.  A write to a temporary or unlogged table
 * needs no standby; Citus writes its WAL only in a later callback.
 */
static void
before_durable(const char *what, bool needs_standby)
{
	if (patroni_lease_page() == NULL)
		return;
	refuse_or_wait(what, !needs_standby);
	worker_wakeup_for_commit();
	wrap_session();
	watch_exit();
}

/*
 * What this transaction answers from now on is told before the deadline or not
 * at all, though it may write nothing.  On a primary only.
 */
void
fence_promise(void)
{
	wrap_session();
	watch_exit();
	is_promise_pending = has_promised = true;
}

/*
 * This transaction has done what no ROLLBACK brings back.  When the lease ends
 * before its commit, it is made all the same, but not told.
 */
void
fence_let_commit(void)
{
	is_committing_anyway = true;
}

/* Another server is about to commit its part of this transaction: now or never. */
void
fence_before_remote_commit(void)
{
	refuse_or_wait("commit", !TransactionIdIsValid(GetTopTransactionIdIfAny()));
	fence_let_commit();
}

/*
 * Another server may have committed this transaction already, so an error would
 * be wrong.  Without the lease, end the session: the outcome is not known.
 */
void
fence_after_remote_commit(void)
{
	fence_let_commit();
	fence_promise();
	if (!fence_is_closed() || lease_wait_after_commit())
		return;
	withhold(true);
	CHECK_FOR_INTERRUPTS();
}

/* The end of a transaction that only promised. */
static void
tell_promise(void)
{
	GateFacts	facts = gate_facts(false);
	GateVerdict verdict = commit_gate_look(&facts);

	/* it may have written WAL without a transaction id; else that is an older commit */
	note_promise(&facts, XactLastCommitEnd);
	if (verdict == GATE_NO_LEASE && lease_wait_after_commit())
		return;
	if (verdict != GATE_OPEN && verdict != GATE_WAIT)
		withhold(false);
	else
	{
		is_ack_pending = true;
		is_ready_buffered = false;
	}
}

/*
 * A transaction whose WAL ends at "end_lsn" is durable, here and, if
 * "is_replicated", as synchronous replication asks, and its client waits to
 * hear it.  Must not fail.
 *
 * A background worker has no client of ours but may confirm what it has
 * committed elsewhere (logical replication does, to the publisher), so it
 * waits for the lease, or ends as well.  Autovacuum tells nobody.
 */
static void
acknowledge(XLogRecPtr end_lsn, bool is_replicated)
{
	LeasePage  *page = patroni_lease_page();
	GateFacts	facts;
	bool is_flushed;

	if (page == NULL)
		return;
	is_replicated = is_replicated || !patroni_is_attached();
	facts = gate_facts(!is_replicated);
	/* RecordTransactionCommit() also omits the flush if the commit record is all of the WAL */
	is_flushed = synchronous_commit != SYNCHRONOUS_COMMIT_OFF && !XLogNeedsFlush(end_lsn);
	if (!is_flushed)
		commit_gate_unflushed(page, end_lsn);
	commit_gate_made(page, &facts, end_lsn);
	if (AmAutoVacuumWorkerProcess())
		return;
	/* whether or not the lease is over: the next start may show it */
	if (!is_replicated)
		exposure_note_cut_off();
	else if (facts.is_closed && lease_wait_after_commit())
		facts.is_closed = false;
	switch (commit_gate_look(&facts))
	{
		case GATE_NO_LEASE:
		case GATE_NO_SERVER:
			withhold(true);
			break;
		case GATE_NO_STANDBY:
			withhold_cut_off();
			break;
		case GATE_WAIT:			/* before it is sent */
		case GATE_OPEN:
			if (MyProcPort == NULL)
				break;
			/* NOTIFY and ON COMMIT get their transaction id after PRE_COMMIT. */
			wrap_session();
			is_ack_pending = true;
			is_ready_buffered = false;
			if (is_flushed && wal_sent_is_wanted())
				wanted_lsn = Max(wanted_lsn, end_lsn);
			break;
	}
	if (is_withheld)
		AtAbort_Notify();		/* forget its notifications: nobody is signalled */
}

/*
 * The callback of Citus runs next and sends COMMIT PREPARED, and no error can stop
 * it.  If the next primary lacks this commit, it rolls back the parts that this
 * one did not reach.  So all parts stay prepared, for recovery.
 */
static void
withhold_from_citus(bool is_replicated)
{
	outgoing_shut_down(NULL);
	if (!is_replicated && synchronous_wrote_in_callback())
		citus_signal_unconfirmed_decision();
}

/* A transaction with an id has committed. */
static void
after_commit(void)
{
	bool		is_replicated = synchronous_has_commit(XactLastCommitEnd);

	acknowledge(XactLastCommitEnd, is_replicated);
	if (is_withheld && citus_is_loaded)
		withhold_from_citus(is_replicated);
}

/* Wait until the synchronous standbys have the WAL of this transaction's sequence values. */
static void
wait_for_sequences(void)
{
	XLogRecPtr lsn;

	if (MyProcPort == NULL || !patroni_is_attached() || !synchronous_is_required())
		return;
	lsn = sequences_lsn();
	if (XLogRecPtrIsInvalid(lsn) || synchronous_standbys_have(lsn))
		return;
	refuse_or_wait("return a sequence value", false);
	worker_wakeup_for_commit();
	if (synchronous_wait(lsn))
		return;
	if (is_committing_anyway)
	{
		withhold_cut_off();
		return;
	}
	CHECK_FOR_INTERRUPTS();
	ereport(ERROR, (errcode(ERRCODE_QUERY_CANCELED),
					errmsg("canceling the wait for synchronous replication of a sequence")));
}

/* As RecordTransactionCommit() in xact.c decides it, whatever synchronous_commit is. */
static bool
commit_would_wait(void)
{
	return XactLastRecEnd != InvalidXLogRecPtr && TransactionIdIsValid(GetTopTransactionIdIfAny());
}

/* A transaction has ended, one way or the other. */
static void
forget_transaction(bool is_committed)
{
	if (citus_is_loaded)
		citus_end_transaction();
	is_promise_pending = has_promised = is_committing_anyway = has_write_query = false;
	sequence_use = SEQUENCES_UNUSED;
	consistency_end_transaction();
	refuse_transaction_is_over(is_committed);
	synchronous_end(is_committed);
}

static void
fence_transaction(XactEvent event, void *argument)
{
	switch (event)
	{
		case XACT_EVENT_PRE_COMMIT:
			is_promise_pending = has_promised;
			if (MyBackendType == B_BG_WORKER)
				apply_before_commit();
			if (citus_is_loaded)
				citus_before_commit();
			if (sequence_use != SEQUENCES_UNUSED && !commit_would_wait())
				wait_for_sequences();
			if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
				before_durable("commit", commit_would_wait() || citus_is_loaded);
			else if (is_promise_pending || has_write_query)
				refuse_or_wait("commit", true);
			synchronous_begin();
			break;
		case XACT_EVENT_PRE_PREPARE:
			before_durable("prepare transaction", true);
			synchronous_begin();
			break;
		case XACT_EVENT_COMMIT:
			if (TransactionIdIsValid(GetTopTransactionIdIfAny()))
				after_commit();
			else if (is_promise_pending)
				tell_promise();
			forget_transaction(true);
			break;
		case XACT_EVENT_PREPARE:
			acknowledge(GetFlushRecPtr(NULL), synchronous_has_prepare());
			forget_transaction(true);
			break;
		case XACT_EVENT_ABORT:
			forget_transaction(false);
			break;
		default:
			break;
	}
}

/* Does this statement end a prepared transaction, without an own id? */
static const char *
prepared_end(const Node *node)
{
	if (!IsA(node, TransactionStmt))
		return NULL;
	switch (((const TransactionStmt *) node)->kind)
	{
		case TRANS_STMT_COMMIT_PREPARED:
			return "commit prepared transaction";
		case TRANS_STMT_ROLLBACK_PREPARED:
			return "roll back prepared transaction";
		default:
			return NULL;
	}
}

/* Is this how older clients ask whether the session takes writes? */
static bool
asks_for_read_only(const Node *node)
{
	return IsA(node, VariableShowStmt) &&
		pg_strcasecmp(((const VariableShowStmt *) node)->name, "transaction_read_only") == 0;
}

static bool
ends_transaction(const Node *node)
{
	TransactionStmtKind kind;

	if (!IsA(node, TransactionStmt))
		return false;
	kind = ((const TransactionStmt *) node)->kind;
	if (kind == TRANS_STMT_ROLLBACK_TO)
		return !is_promise_pending; /* it ends a subtransaction that has failed */
	return kind == TRANS_STMT_COMMIT || kind == TRANS_STMT_ROLLBACK || kind == TRANS_STMT_PREPARE;
}

/*
 * A transaction that has promised something cannot commit without the lease;
 * say so at its next statement, before what that answers has to be withheld.
 *
 * That also holds after ROLLBACK TO SAVEPOINT.  PL/pgSQL prepares an expression
 * once in a transaction, so refuse.c would not see its next call.
 */
static void
refuse_to_go_on(void)
{
	is_promise_pending = has_promised;
	if (is_promise_pending)
		fence_refuse("continue this transaction");
}

/*
 * In a transaction block, a client can use a sequence value without ever committing.  So can a
 * client of the extended protocol that sends Flush instead of Sync; only the portal of a simple
 * query is invisible (exec_simple_query() in postgres.c).  This is called after a statement that
 * returns rows.  It must not be called for nested statements, because each call examines all locks
 * of the transaction.
 */
static void
after_rows_for_client(SequenceUse least_use)
{
	if (unlikely(sequence_use >= least_use) &&
		(IsTransactionBlock() || (ActivePortal != NULL && ActivePortal->visible)))
		wait_for_sequences();
}

static void
fence_utility(PlannedStmt *statement, const char *query, bool read_only_tree,
			  ProcessUtilityContext context, ParamListInfo params,
			  QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	Node	   *node = statement->utilityStmt;
	const char *prepared = prepared_end(node);

	/* a ROLLBACK can free the statement: see pgss_ProcessUtility() in pg_stat_statements.c */
	bool names_tables = foreign_names_tables(node);
	bool copies_query = IsA(node, CopyStmt) && ((CopyStmt *) node)->query != NULL;

	leave_dead_server();
	if (consistency_is_enabled)
		consistency_start_utility(node, context);
	/* A standby's fence is closed as well, and the server says why it reads only. */
	if (prepared != NULL && !RecoveryInProgress())
	{
		before_durable(prepared, true);
		synchronous_begin();
	}
	else if (asks_for_read_only(node) && fence_is_closed())
		XactReadOnly = true;	/* until the transaction ends */
	if (!ends_transaction(node))
		refuse_to_go_on();
	if (context == PROCESS_UTILITY_TOPLEVEL)
		has_told_all = !is_ack_pending;
	refuse_statement(node, context);
	foreign_refuse_statement(node);
	if (citus_is_loaded)
		citus_start_statement(node);
	if (!lease_wait_applies())
		synchronous_refuse_statement(node);
	disk_full_refuse_statement(node);

	if (previous_utility_hook)
		previous_utility_hook(statement, query, read_only_tree, context, params, environment, dest,
							  completion);
	else
		standard_ProcessUtility(statement, query, read_only_tree, context, params, environment, dest,
								completion);

	if (context == PROCESS_UTILITY_TOPLEVEL)
		refuse_statement_is_over();
	/* rows of EXECUTE, FETCH and CALL pass through a tuplestore: FillPortalStore() in pquery.c */
	if (context == PROCESS_UTILITY_TOPLEVEL && (copies_query || dest->mydest == DestTuplestore))
		after_rows_for_client(copies_query ? SEQUENCES_USED : SEQUENCES_SELECTED);
	if (names_tables)
		foreign_note_statement(node);
	if (prepared != NULL)
	{
		acknowledge(GetFlushRecPtr(NULL),
					synchronous_has_prepared_end(((TransactionStmt *) node)->kind ==
												 TRANS_STMT_COMMIT_PREPARED));
		synchronous_end(true);
	}
}

/*
 * A write that finds nothing to do, such as ON CONFLICT DO NOTHING, gets no transaction ID.  It may
 * have waited for a commit that a demotion then interrupted, so its success needs the lease too.
 */
static void
fence_executor_start(QueryDesc *query, int flags)
{
	leave_dead_server();
	if (consistency_is_enabled)
	{
		consistency_start_query(query);
		if (query->operation != CMD_SELECT || query->plannedstmt->hasModifyingCTE)
			has_write_query |= (flags & EXEC_FLAG_EXPLAIN_ONLY) == 0;
	}
	refuse_to_go_on();
	if (!lease_wait_applies())
		synchronous_refuse_plan(query, flags);
	disk_full_refuse_plan(query, flags);
	foreign_refuse_plan(query, flags);
	if (citus_is_loaded)
		citus_start_query(query, flags);
	refuse_start_query(query, flags,
					   previous_executor_hook ? previous_executor_hook : standard_ExecutorStart);
}

static void
fence_executor_run(COMPAT_RUN_PARAMETERS)
{
	if (previous_run_hook)
		previous_run_hook(COMPAT_RUN_ARGUMENTS);
	else
		standard_ExecutorRun(COMPAT_RUN_ARGUMENTS);
	if (unlikely(sequence_use != SEQUENCES_UNUSED) && query->operation == CMD_SELECT &&
		(query->dest->mydest == DestRemote || query->dest->mydest == DestRemoteExecute))
		after_rows_for_client(SEQUENCES_SELECTED);
}

/* It has run, its triggers have not. */
static void
fence_executor_finish(QueryDesc *query)
{
	foreign_note_query(query);
	if (citus_is_loaded)
		citus_finish_query();
	if (previous_finish_hook)
		previous_finish_hook(query);
	else
		standard_ExecutorFinish(query);
}

/* Sessions that begin while the fence is closed: see standby_report.c. */
static void
fence_authentication(Port *port, int status)
{
	if (previous_authentication_hook)
		previous_authentication_hook(port, status);
	if (status != STATUS_OK)
		return;
	exposure_refuse_client(port);
	consistency_admit_login();
	disconnect_allow();
	if (am_walsender)
		slot_commands_begin();
	if (fence_is_closed())
		wrap_session();
}

/* The server starts, or starts again after a crash; in the postmaster. */
static void
begin_server(FenceShared *shared)
{
	lease_page_begin_server(patroni_lease_page(), MyProcPid, (int64) MyStartTime);
	exposure_begin(shared);
}

/* Put up the fence; for _PG_init() in the postmaster. */
void
fence_init(void)
{
	fence_shared_init(begin_server);
	walsender_init();
	citus_init();
	RegisterXactCallback(fence_transaction, NULL);
	previous_executor_hook = ExecutorStart_hook;
	ExecutorStart_hook = fence_executor_start;
	previous_run_hook = ExecutorRun_hook;
	ExecutorRun_hook = fence_executor_run;
	previous_finish_hook = ExecutorFinish_hook;
	ExecutorFinish_hook = fence_executor_finish;
	refuse_init();
	previous_utility_hook = ProcessUtility_hook;
	ProcessUtility_hook = fence_utility;
	previous_authentication_hook = ClientAuthentication_hook;
	ClientAuthentication_hook = fence_authentication;
}
