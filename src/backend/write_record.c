/*-------------------------------------------------------------------------
 *
 * write_record.c
 *      Records which clients write, and when the server stops them.
 *
 * This covers the causes that no probe knows.  A failure counts only for a client that has committed
 * a write since the server started, and any client's next commit cancels it.  So a stray client, or
 * one application's fault beside others that work, is not taken for a fault of the server.
 *
 * libpq tries no further host after a refused login (PQconnectPoll()), so a writer may get no
 * further than a standby.  There, any client that has logged in counts, and only its logins do.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/write_record.h"

#include "backend/compat.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_database.h"
#include "catalog/pg_db_role_setting.h"
#include "common/hashfn.h"
#include "postmaster/postmaster.h"

#include "base/clock.h"

static object_access_hook_type previous_access_hook;
static WriteRecord *record;

static bool is_ordinary; /* an application that has not logged in as a superuser */
static bool has_written;
static bool changes_database; /* in this transaction */

static uint32
hash_of(const char *text)
{
	return text != NULL ? hash_bytes((const unsigned char *) text, (int) strlen(text)) : 0;
}

static uint32
login_hash(void)
{
	return hash_combine(hash_of(MyProcPort->user_name), hash_of(MyProcPort->database_name));
}

/* The clients of a standby are no writers after its promotion. */
static uint32
for_present_role(uint32 hash)
{
	return RecoveryInProgress() ? ~hash : hash;
}

static bool
is_writer(uint32 hash)
{
	hash = for_present_role(hash);
	return hash != 0 && atomic_load(&record->writers[hash % WRITERS_REMEMBERED]) == hash;
}

static void
remember_writer(void)
{
	uint32 login = for_present_role(login_hash());
	uint32 address = for_present_role(hash_of(MyProcPort->remote_host));

	atomic_store(&record->writers[login % WRITERS_REMEMBERED], login);
	atomic_store(&record->writers[address % WRITERS_REMEMBERED], address);
}

/*
 * This writer works, so another one whose logins are refused was locked out individually.  That one
 * does not count until it has written again, or it would be reported in each pause of the others.
 */
static void
forget_refused_login(void)
{
	uint32 refused = atomic_load(&record->refused_login);

	if (!is_ordinary || refused == 0)
		return;
	atomic_store(&record->refused_login, 0);
	if (refused == for_present_role(login_hash()))
		return;
	atomic_store(&record->writers[refused % WRITERS_REMEMBERED], 0);
	lease_failures_clear(&record->failures);
}

static void
record_commit(XactEvent event, void *argument)
{
	if ((event != XACT_EVENT_COMMIT && event != XACT_EVENT_PREPARE) ||
		!TransactionIdIsValid(GetTopTransactionIdIfAny()))
		return;
	if (changes_database)
		atomic_fetch_add(&record->n_database_changes, 1);
	changes_database = false;
	if (MyProcPort == NULL)
		return;
	if (GetCurrentStatementStartTimestamp() - atomic_load(&record->commit_at) > USECS_PER_SEC)
		atomic_store(&record->commit_at, GetCurrentStatementStartTimestamp());
	forget_refused_login();
	lease_failures_clear(&record->failures);
	if (!has_written)
		remember_writer();
	has_written = true;
}

static void
record_access(ObjectAccessType access, Oid catalog, Oid object, int column, void *argument)
{
	changes_database |= catalog == DatabaseRelationId || catalog == DbRoleSettingRelationId;
	if (previous_access_hook != NULL)
		previous_access_hook(access, catalog, object, column, argument);
}

static bool
contains(const char *text, const char *part)
{
	return text != NULL && strstr(text, part) != NULL;
}

/*
 * Anybody can fail to authenticate under a writer's name, so of those failures only an expired
 * password counts (get_role_password() in crypt.c).
 */
static bool
is_login_refused(const ErrorData *error)
{
	if (ClientAuthInProgress)
		return contains(error->detail_log, "has an expired password");
	return error->sqlerrcode != ERRCODE_ADMIN_SHUTDOWN &&
		   ERRCODE_TO_CATEGORY(error->sqlerrcode) != ERRCODE_CONNECTION_EXCEPTION;
}

/* Is the server's state the cause, and not the statement? */
static bool
is_statement_refused(const ErrorData *error)
{
	/* their errors share SQLSTATEs with a client's mistakes (errcode_for_file_access()) */
	static const char *const storage_files[] = { "md.c", "slru.c", "multixact.c" };

	/* RAISE, postgres_fdw and dblink can report any SQLSTATE, with a user's text */
	if (error->message_id == NULL || strcmp(error->message_id, "%s") == 0 ||
		!contains(error->domain, "postgres-"))
		return false;
	for (size_t i = 0; error->filename != NULL && i < lengthof(storage_files); i++)
		if (strcmp(error->filename, storage_files[i]) == 0)
			return true;
	switch (error->sqlerrcode)
	{
		case ERRCODE_DISK_FULL:
		case ERRCODE_OUT_OF_MEMORY:
		case ERRCODE_INSUFFICIENT_RESOURCES:
		case ERRCODE_IO_ERROR:
		case ERRCODE_DATA_CORRUPTED:
		case ERRCODE_INDEX_CORRUPTED:
			return true;
		case ERRCODE_READ_ONLY_SQL_TRANSACTION:
			return strcmp(GetConfigOptionResetString("default_transaction_read_only"), "on") == 0;
		default:
			return contains(error->message_id, "too many notifications");
	}
}

static bool
stops_writer(const ErrorData *error)
{
	/* the client has rejected the handshake, before it could name its role */
	if (error->elevel == COMMERROR)
		return contains(error->message_id, "could not accept SSL connection") &&
			   contains(error->message, " alert ") && is_writer(hash_of(MyProcPort->remote_host));
	if (error->elevel < ERROR || !is_writer(login_hash()))
		return false;
	/* PostgresMain() installs its handler when the session is ready, after any login trigger */
	if (PG_exception_stack == NULL)
		return is_login_refused(error);
	return !RecoveryInProgress() && is_statement_refused(error);
}

/* Call this with each message of an application's session.  It allocates nothing. */
void
write_record_message(const ErrorData *error)
{
	int64 now_ms;

	if (!stops_writer(error))
		return;
	now_ms = clock_now_ms();
	if (now_ms - atomic_load(&record->failures.last_ms) >= WRITE_FAILURES_GAP_MS)
		lease_failures_clear(&record->failures);
	atomic_store(&record->refused_login,
				 error->elevel == FATAL ? for_present_role(login_hash()) : 0);
	lease_failures_add(&record->failures, now_ms, error->message);
}

/* Call this when the process has completed InitPostgres(). */
void
write_record_started(bool is_application)
{
	if (is_application && RecoveryInProgress())
		remember_writer();
	is_ordinary =
		is_application && strcmp(GetConfigOption("is_superuser", false, false), "on") != 0;
	if (is_ordinary)
		atomic_store(&record->login_at, MyStartTimestamp);
	if (is_ordinary && is_writer(login_hash()))
		forget_refused_login();
	atomic_store(&record->started_pids[(MyProc - ProcGlobal->allProcs) % WRITE_RECORD_PROCS],
				 MyProcPid);
}

/* Install the hooks, in the postmaster.  "shared" is zeroed memory that its children inherit. */
void
write_record_init(WriteRecord *shared)
{
	record = shared;
	previous_access_hook = object_access_hook;
	object_access_hook = record_access;
	RegisterXactCallback(record_commit, NULL);
}
