/*-------------------------------------------------------------------------
 *
 * shared.c
 *      Shared memory of backends and worker: its making, and the backends'
 *      side of the snapshot and of the command queue.
 *
 * Invariants:
 *  (1) A slot's owner is told by its state (CommandState); every change of
 *      state happens under the lock.
 *  (2) A backend never leaves a slot behind: on error and on exit it frees
 *      the slot, or abandons it to the worker that works on it.
 *  (3) Waiting ends: by the worker's answer, by the time limit, by a worker
 *      that stays away, or by cancelling.
 *
 * The worker's side is shared_worker.c, in the other library.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/shared.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "storage/shmem.h"

#include "base/clock.h"
#include "backend/compat.h"
#include "backend/long_text.h"
#include "backend/worker_wakeup.h"

#define SHARED_NAME			"patroni"

/* How often a waiting backend looks whether the worker is still there. */
#define WAIT_STEP_MS		1000

/* How long the worker may be away: it is restarted after one second. */
#define WORKER_ABSENCE_MS	5000

/* How long after the worker's own time limit a backend gives up by itself. */
#define WAIT_GRACE_MS		2000

static PatroniShared *shared;

static shmem_request_hook_type previous_request_hook;
static shmem_startup_hook_type previous_startup_hook;

/* The memory shared with the worker; NULL when the library was not preloaded. */
PatroniShared *
patroni_shared_memory(void)
{
	return shared;
}

static void
request_memory(void)
{
	if (previous_request_hook)
		previous_request_hook();
	RequestAddinShmemSpace(MAXALIGN(sizeof(PatroniShared)));
	RequestNamedLWLockTranche(SHARED_NAME, 1);
}

static void
make_memory(void)
{
	bool		found;

	if (previous_startup_hook)
		previous_startup_hook();
	server_layout_check("patroni_bgw");
	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	shared = ShmemInitStruct(SHARED_NAME, sizeof(PatroniShared), &found);
	if (!found)
	{
		memset(shared, 0, sizeof(PatroniShared));
		shared->version = SHARED_VERSION;
		shared->lock = &GetNamedLWLockTranche(SHARED_NAME)->lock;
		shared->next_command_id = 1;
		/* until the worker has looked */
		shared->slots.n_candidates = 1;
		shared->slots.candidates[0].pid = SLOT_CANDIDATE_AWAY;
		sync_report_init_memory(&shared->sync);
	}
	LWLockRelease(AddinShmemInitLock);
}

/* Ask for the memory, of a server whose own we know; for _PG_init() in the postmaster. */
void
shared_init(void)
{
	server_layout_check("patroni_bgw");
	previous_request_hook = shmem_request_hook;
	shmem_request_hook = request_memory;
	previous_startup_hook = shmem_startup_hook;
	shmem_startup_hook = make_memory;
}

/* The worker's process id; 0 when it does not run. */
pid_t
shared_worker_pid(void)
{
	pid_t		pid;

	LWLockAcquire(shared->lock, LW_SHARED);
	pid = shared->worker_latch != NULL ? shared->worker_pid : 0;
	LWLockRelease(shared->lock);
	return pid;
}

/*
 * Set the worker's latch, if it runs.  Never fails, and takes no lock, which a stalled worker could
 * hold.  If the worker has just exited, another process may wake up once without a reason.
 */
void
shared_wake_worker(void)
{
	Latch *latch = *(Latch *volatile *) &shared->worker_latch;

	if (latch != NULL)
		SetLatch(latch);
}

/*
 * A palloc'ed copy of a current snapshot, or NULL when the worker has made
 * none yet.  *number and *taken_ms (CLOCK_BOOTTIME) say which one it is.
 */
char *
shared_snapshot(uint64 *number, int64 *taken_ms)
{
	char	   *text = NULL;

	worker_wakeup_for_snapshot();
	LWLockAcquire(shared->lock, LW_SHARED);
	*number = patroni_socket_path()[0] != '\0' ? shared->snapshot_number : 0;
	*taken_ms = shared->snapshot_taken_ms;
	if (*number != 0 && shared->snapshot[0] == '{')
		text = pnstrdup(shared->snapshot, Min(shared->snapshot_length, SNAPSHOT_MAX));
	else if (*number != 0)
		text = long_texts.get(shared->snapshot);
	LWLockRelease(shared->lock);
	return text;
}

static void
raise_no_worker(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("the patroni worker is not running"),
			 patroni_socket_path()[0] == '\0' ?
			 errdetail("This server is standalone: no supervisor is attached.") :
			 errdetail("It is restarted one second after it exits."),
			 patroni_socket_path()[0] == '\0' ?
			 errhint("SELECT * FROM patroni.check() lists what it needs.") :
			 errhint("Check the server log for the reason, then try again.")));
}

/* Take a free slot and give it to the worker.  Inlined, gcc fears for it where its caller catches errors. */
static pg_noinline CommandSlot *
give_command(const char *kind, const char *arguments)
{
	CommandSlot *slot = NULL;
	char		reference[LONG_TEXT_REFERENCE_SIZE] = "";
	int			limit = strcmp(kind, "edit_config") == 0 || strcmp(kind, "replace_config") == 0 ?
		COMMAND_PATCH_MAX : COMMAND_ARGUMENTS_MAX;

	if (strlen(kind) >= COMMAND_KIND_MAX || strlen(arguments) >= (size_t) limit)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("arguments of command \"%s\" are too long", kind),
				 errdetail("They have %zu bytes; the maximum is %d.",
						   strlen(arguments), limit - 1)));
	if (shared_worker_pid() == 0 && patroni_socket_path()[0] == '\0')
		raise_no_worker();
	if (strlen(arguments) >= COMMAND_ARGUMENTS_MAX && !long_texts.put(arguments, reference))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_RESOURCES),
				 errmsg("too many dynamic shared memory segments"),
				 errhint("Try again later.")));
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	for (int i = 0; i < COMMAND_SLOTS && slot == NULL; i++)
		if (shared->commands[i].state == COMMAND_FREE)
			slot = &shared->commands[i];
	if (slot == NULL)
	{
		LWLockRelease(shared->lock);
		long_texts.clear(reference);
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("too many commands are in progress"),
				 errdetail("At most %d commands can wait for the patroni worker.", COMMAND_SLOTS),
				 errhint("Wait until one of them finishes, or cancel a waiting session.")));
	}
	slot->id = shared->next_command_id++;
	slot->backend_latch = MyLatch;
	strlcpy(slot->kind, kind, sizeof(slot->kind));
	strlcpy(slot->arguments, reference[0] != '\0' ? reference : arguments, sizeof(slot->arguments));
	slot->result[0] = '\0';
	slot->state = COMMAND_WAITING;
	if (shared->worker_latch != NULL)
		SetLatch(shared->worker_latch);
	LWLockRelease(shared->lock);
	return slot;
}

/* Leave a slot, however the wait for it ends. */
static void
leave_command(int code, Datum argument)
{
	CommandSlot *slot = (CommandSlot *) DatumGetPointer(argument);

	/* an error in long_texts.get() leaves the lock held */
	if (LWLockHeldByMe(shared->lock))
	{
		HOLD_INTERRUPTS();
		LWLockRelease(shared->lock);
	}
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	long_texts.clear(slot->arguments);
	long_texts.clear(slot->result);
	slot->backend_latch = NULL;
	slot->state = slot->state == COMMAND_RUNNING ? COMMAND_ABANDONED : COMMAND_FREE;
	LWLockRelease(shared->lock);
}

/* Look at the slot once. */
static CommandState
look_at_command(CommandSlot *slot, char **result, bool *has_worker)
{
	CommandState state;

	LWLockAcquire(shared->lock, LW_SHARED);
	state = slot->state;
	*has_worker = shared->worker_pid != 0 && shared->worker_latch != NULL;
	if (state == COMMAND_DONE)
		*result = long_texts.get(slot->result);
	LWLockRelease(shared->lock);
	return state;
}

static void
raise_too_late(const char *kind, CommandState state, int64 timeout_ms)
{
	ereport(ERROR,
			(errcode(ERRCODE_QUERY_CANCELED),
			 errmsg("command \"%s\" did not finish within %lld ms", kind, (long long) timeout_ms),
			 state == COMMAND_RUNNING ?
			 errdetail("The patroni worker has started it.") :
			 errdetail("The patroni worker has not started it."),
			 state == COMMAND_RUNNING ?
			 errhint("It may still take effect: see patroni.event and patroni.member.") :
			 errhint("It will not take effect; check the server log, then try again.")));
}

static char *
wait_for_command(CommandSlot *slot, const char *kind, int64 timeout_ms)
{
	int64		begin_ms = clock_now_ms();
	int64		worker_seen_ms = begin_ms;

	for (;;)
	{
		bool		has_worker;
		char	   *result = NULL;
		CommandState state = look_at_command(slot, &result, &has_worker);
		int64		now_ms = clock_now_ms();
		int64		left_ms = begin_ms + timeout_ms + WAIT_GRACE_MS - now_ms;

		if (state == COMMAND_DONE)
			return result;
		if (has_worker)
			worker_seen_ms = now_ms;
		if (now_ms - worker_seen_ms > WORKER_ABSENCE_MS)
			raise_no_worker();
		if (left_ms <= 0)
			raise_too_late(kind, state, timeout_ms);
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 (long) Min(left_ms, WAIT_STEP_MS), PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * Have the worker do something, and wait until it says that it is done or
 * refused.  Returns the worker's answer, a JSON object, palloc'ed.
 */
char *
shared_run_command(const char *kind, const char *arguments, int64 timeout_ms)
{
	char	   *volatile result = NULL;
	CommandSlot *slot = give_command(kind, arguments);

	PG_ENSURE_ERROR_CLEANUP(leave_command, PointerGetDatum(slot));
	{
		result = wait_for_command(slot, kind, timeout_ms);
	}
	PG_END_ENSURE_ERROR_CLEANUP(leave_command, PointerGetDatum(slot));
	leave_command(0, PointerGetDatum(slot));
	return result;
}
