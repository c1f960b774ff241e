/*-------------------------------------------------------------------------
 *
 * space_users.c
 *      Finds and stops the sessions and the scratch data that use a full volume.
 *
 * The name of a temporary file, or of the directory that a parallel query shares, begins with the
 * PID of its owner (OpenTemporaryFileInTablespace() in fd.c, FileSetPath() in fileset.c).  A canceled
 * backend finds itself in the lease page, and reports SQLSTATE 53100 (backend/disk_full.c).
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/space_users.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/transam.h"
#include "common/file_utils.h"
#include "common/relpath.h"
#include "storage/fd.h"
#include "storage/procarray.h"
#include "utils/backend_status.h"
#include "utils/guc.h"
#include "utils/timestamp.h"

#include "backend/compat.h"
#include "config/backup_settings.h"

#define SCAN_MAX_MS		 100 /* a hash join can have a million files */
#define STAT_BLOCK_BYTES 512
#define CANCEL_AGAIN_MS	 1000
#define TERMINATE_MS	 5000 /* an idle session keeps the files of its cursors */
#define WRITER_MIN_MS	 100  /* a shorter statement is about to end */

typedef struct Owner
{
	pid_t pid;
	int64 bytes;
} Owner;

typedef struct TempScan
{
	dev_t device;
	int64 deadline_ms;
	List *owners; /* of Owner */
	bool is_incomplete;
} TempScan;

/* The session for which a process works; 0 if it has exited. */
static pid_t
session_of(pid_t pid)
{
	const volatile PGPROC *process = pid > 0 ? BackendPidGetProc(pid) : NULL;
	const PGPROC *leader = process != NULL ? process->lockGroupLeader : NULL;

	if (process == NULL)
		return 0;
	return leader != NULL ? leader->pid : pid;
}

static Owner *
owner_of(TempScan *scan, pid_t pid)
{
	const ListCell *cell;
	Owner *owner;

	foreach (cell, scan->owners)
		if (((Owner *) lfirst(cell))->pid == pid)
			return lfirst(cell);
	owner = palloc0(sizeof(Owner));
	owner->pid = pid;
	scan->owners = lappend(scan->owners, owner);
	return owner;
}

/* Count the files in a directory for "owner", or with NULL for the owners that their names show. */
static void
scan_directory(TempScan *scan, const char *path, Owner *owner)
{
	DIR *dir = AllocateDir(path);
	const struct dirent *entry;

	while (dir != NULL && !scan->is_incomplete &&
		   (entry = ReadDirExtended(dir, path, DEBUG1)) != NULL)
	{
		size_t prefix = strlen(PG_TEMP_FILE_PREFIX);
		Owner *its = owner;
		struct stat status;

		if (its == NULL && strncmp(entry->d_name, PG_TEMP_FILE_PREFIX, prefix) == 0)
			its = owner_of(scan, (pid_t) strtol(entry->d_name + prefix, NULL, 10));
		if (its == NULL || fstatat(dirfd(dir), entry->d_name, &status, 0) != 0 ||
			status.st_dev != scan->device)
			continue;
		if (S_ISREG(status.st_mode))
			its->bytes += (int64) status.st_blocks * STAT_BLOCK_BYTES;
		else if (owner == NULL)
			scan_directory(scan, psprintf("%s/%s", path, entry->d_name), its);
		scan->is_incomplete |= clock_now_ms() > scan->deadline_ms;
	}
	FreeDir(dir);
}

/*
 * Measure the temporary files on a volume.  If there are too many to count in time, they are taken
 * to be of any size.  May raise an ERROR.
 */
TempFiles
space_users_temp_files(const Worker *worker, dev_t device)
{
	TempScan scan = { .device = device, .deadline_ms = clock_now_ms() + SCAN_MAX_MS };
	DIR *dir = AllocateDir("pg_tblspc");
	const struct dirent *entry;
	const ListCell *cell;
	TempFiles files = { 0 };

	scan_directory(&scan, "base/" PG_TEMP_FILES_DIR, NULL);
	while ((entry = ReadDirExtended(dir, "pg_tblspc", DEBUG1)) != NULL)
		if (entry->d_name[0] != '.')
			scan_directory(&scan,
						   psprintf("pg_tblspc/%s/%s/%s", entry->d_name,
									TABLESPACE_VERSION_DIRECTORY, PG_TEMP_FILES_DIR),
						   NULL);
	FreeDir(dir);
	foreach (cell, scan.owners)
	{
		const Owner *owner = lfirst(cell);
		pid_t session = session_of(owner->pid);

		files.bytes += session != 0 ? owner->bytes : 0;
		if (session != 0 && owner->bytes > files.owner_bytes)
			files = (TempFiles){ files.bytes, session, owner->bytes };
	}
	if (scan.is_incomplete && files.owner != 0)
		files.bytes = Max(files.bytes, atomic_load(&worker->page->health.full_bytes) * 4);
	return files;
}

/* Not to an admitted session, nor to a commit, whose client would not learn the outcome. */
static bool
send_signal(Worker *worker, pid_t pid, int signal_number, int64 now_ms)
{
	LeaseSpace *space = &worker->page->health.space;
	const volatile PGPROC *process = BackendPidGetProc(pid);

	if (process == NULL || process->delayChkptFlags != 0 ||
		process->wait_event_info == WAIT_EVENT_SYNC_REP || lease_pids_have(&space->admitted, pid))
		return false;
	if (now_ms > atomic_load(&space->canceled_ms) + TERMINATE_MS)
		lease_pids_clear(&space->canceled);
	atomic_store(&space->canceled_ms, now_ms);
	(void) lease_pids_add(&space->canceled, pid);
	return kill(pid, signal_number) == 0;
}

/* Cancel the statement of the owner, and terminate its session if the files stay. */
void
space_users_cancel_owner(Worker *worker, const TempFiles *files, int64 now_ms)
{
	static pid_t last_owner;
	static int64 first_ms;
	static int64 sent_ms;
	bool is_ignored;
	bool terminates;

	if (files->owner == 0)
		return;

	/* a backend that has reported the error has left the set; this is its next statement then */
	is_ignored = files->owner == last_owner && now_ms < sent_ms + TERMINATE_MS &&
				 lease_pids_have(&worker->page->health.space.canceled, files->owner);
	if (files->owner == last_owner && now_ms < sent_ms + CANCEL_AGAIN_MS)
		return;
	if (!is_ignored)
		first_ms = now_ms;
	terminates = now_ms >= first_ms + TERMINATE_MS;
	last_owner = files->owner;
	sent_ms = now_ms;
	if (send_signal(worker, files->owner, terminates ? SIGTERM : SIGINT, now_ms) &&
		(terminates || !is_ignored))
		ereport(
			WARNING,
			(errcode(ERRCODE_DISK_FULL),
			 errmsg("%s process %d because temporary files have filled the volume",
					terminates ? "terminating" : "canceling the statement of", (int) files->owner),
			 errdetail("It has %lld MB of them.", (long long) (files->owner_bytes >> 20)),
			 errhint("Limit such statements with \"temp_file_limit\".")));
}

/* An index is built concurrently without a transaction ID.  VACUUM gets one to free space. */
static bool
is_writing(const LocalPgBackendStatus *entry)
{
	const PgBackendStatus *status = &entry->backendStatus;

	return status->st_backendType == B_BACKEND && status->st_state == STATE_RUNNING &&
		   status->st_progress_command != PROGRESS_COMMAND_VACUUM &&
		   (TransactionIdIsValid(entry->backend_xid) ||
			status->st_progress_command == PROGRESS_COMMAND_CREATE_INDEX) &&
		   TimestampDifferenceExceeds(status->st_activity_start_timestamp, GetCurrentTimestamp(),
									  WRITER_MIN_MS);
}

/*
 * Cancel the running statements of the clients whose transactions write, except those that are
 * admitted.  Returns whether there were any.  May raise an ERROR.
 */
bool
space_users_cancel_writers(Worker *worker, int64 now_ms)
{
	int n_canceled = 0;
	int n_entries;

	/* the library of an earlier release does not tell which sessions free space */
	if (GetConfigOption("patroni.ignore_disk_full", true, false) == NULL)
		return false;
	pgstat_clear_backend_activity_snapshot();
	n_entries = pgstat_fetch_stat_numbackends();
	for (int i = 1; i <= n_entries; i++)
	{
		const LocalPgBackendStatus *entry = COMPAT_BACKEND_ENTRY(i);

		if (entry != NULL && is_writing(entry))
			n_canceled += send_signal(worker, entry->backendStatus.st_procpid, SIGINT, now_ms);
	}
	pgstat_clear_backend_activity_snapshot();
	if (n_canceled > 0)
		ereport(LOG, (errmsg("canceling statements that write, because a volume is full"),
					  errdetail("The number of sessions is %d.", n_canceled)));
	return n_canceled > 0;
}

static bool
check_scratch(const char *directory, dev_t device, bool evicts)
{
	struct stat status;
	int fd;

	if (stat(psprintf("%s/data", directory), &status) != 0 || status.st_dev != device)
		return false;
	fd = evicts ? open(psprintf("%s/" SCRATCH_EVICT_FILE, directory),
					   O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)
				: -1;
	if (fd < 0)
		return true;
	close(fd);
	ereport(WARNING, (errcode(ERRCODE_DISK_FULL),
					  errmsg("removing the scratch data in \"%s\" for lack of space", directory)));
	return true;
}

/*
 * Is the data of a private copy or of a verification on this volume?  With "evicts", its process is
 * told to remove it (scratch_has_room() in ctl/scratch_server.c).  May raise an ERROR.
 */
bool
space_users_find_scratch(const Worker *worker, dev_t device, bool evicts)
{
	const Settings *settings = host_settings(worker->host);
	const char *parent =
		json_string_value(json_object_get(backup_section(settings), "verify_directory"));
	char stanza[BACKUP_STANZA_MAX];
	char path[PATH_MAX];
	const struct dirent *entry;
	bool is_found;
	DIR *dir;

	if (parent == NULL || parent[0] == '\0')
		parent = backup_path(settings, "", path);
	is_found =
		check_scratch(psprintf("%s/" VERIFY_PREFIX "%s", parent, backup_stanza(settings, stanza)),
					  device, evicts);
	dir = AllocateDir(backup_path(settings, BACKUP_COPIES, path));
	while (dir != NULL && (entry = ReadDirExtended(dir, path, DEBUG1)) != NULL)
		if (entry->d_name[0] != '.')
			is_found |= check_scratch(psprintf("%s/%s/files", path, entry->d_name), device, evicts);
	FreeDir(dir);
	return is_found;
}
