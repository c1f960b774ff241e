/*-------------------------------------------------------------------------
 *
 * member_files.c
 *      Keeps the member's own files in the data directory across a rewind or a new copy.
 *
 * pg_rewind and pg_basebackup copy every file of the source, including its private key and
 * its configuration.  So each entry at the top of the data directory that is not the server's
 * data is copied out first, and replaces the source's entry of that name afterwards.  Entries
 * that only the source has stay, as in a member's first clone.
 *
 * Invariants:
 *  (1) A saved set is complete and durable: it gets its name by a rename after fsync.
 *  (2) It is replaced only from a directory that no repair has begun to change, and restoring
 *      leaves it intact.  An interrupted repair can therefore be repeated any number of times.
 *  (3) No copy is accessible to more users than the original.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/replace/member_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "postgres/backup/archive_backlog.h"
#include "postgres/tablespace/data_gaps.h"
#include "postgres/replace/kept_data.h"
#include "postgres/replace/saved_log.h"
#include "postgres/marks/data_members.h"
#include "postgres/own_conf.h"
#include "postgres/postgres_dir.h"
#include "postgres/data_files.h"

#define PLACE_SUFFIX ".patroni-files"
#define N_PLACES	 3
#define COPY_BYTES	 ((size_t) 16 * 1024 * 1024)

/* Inside a place.  A set has the directory "files" and the file "system_identifier". */
#define SET_COMPLETE   "saved"
#define SET_INCOMPLETE "incomplete"

/* No cluster has this system identifier, because the upper half of one is the time of initdb. */
#define OTHER_CLUSTER 1

/*
 * Names that are not the member's: those of the server ("Database File Layout" in its manual),
 * of extensions that are known to store data here, and our own.
 */
static const char *const data_names[] = {
	"PG_VERSION",
	"base",
	"global",
	"postmaster.*",
	"backup_label*",
	"tablespace_map*",
	"backup_manifest*",
	"current_logfiles*",
	"*.signal",
	"recovery.conf",
	"recovery.done",
	"promote",
	".s.PGSQL.*",
	"pgsql_tmp*",
	"lost+found",
	"core",
	"core.[0-9]*",
	"autoprewarm.blocks*",
	"cstore_fdw",
	"orioledb_*",
	"patroni.probe",
	"patroni.dynamic.json*",
	CONF_SYNC_FILE,
	"*.conf.backup",
	"*.patroni-new",
	ARCHIVE_STATE_FILE,
	DATA_GAPS_MARK,
	DATA_MEMBERS_FILE,
	TABLESPACE_USE_FILE,
	NULL,
};

/* These describe a cluster as much as a host, so they are not restored into another cluster. */
static const char *const configuration_names[] = { "*.base.conf", "postgresql.auto.conf",
												   "pg_hba.conf", "pg_ident.conf", NULL };

/* The usual unit of allocation.  st_blksize is that of transfers, which is 1 MB on NFS. */
#define BLOCK_BYTES 4096

typedef struct Destination
{
	const char *path;
	int depth;
	int64_t *trial_bytes; /* if set, nothing is written, and the sizes are added to it */
} Destination;

static bool copy_entry(const char *from, const Destination *to, Error *error);

static bool
matches(const char *const *patterns, const char *name)
{
	for (; *patterns != NULL; patterns++)
		if (fnmatch(*patterns, name, 0) == 0)
			return true;
	return false;
}

static bool
join(char path[PATH_MAX], const char *directory, const char *name, Error *error)
{
	return path_join(path, PATH_MAX, directory, name) ||
		   error_set(error, "path of \"%s\" in \"%s\" is too long", name, directory);
}

static int
is_not_dot(const struct dirent *entry)
{
	return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

typedef bool (*Visitor)(const char *path, const char *name, const void *context, Error *error);

/* Call "visit" for each entry of a directory, until it fails. */
static bool
for_each_entry(const char *directory, Visitor visit, const void *context, Error *error)
{
	struct dirent **entries;
	int count = scandir(directory, &entries, is_not_dot, NULL);
	bool ok = true;

	if (count < 0)
		return error_set(error, "could not read directory \"%s\": %s", directory, strerror(errno));
	for (int i = 0; i < count; i++)
	{
		char path[PATH_MAX];

		ok = ok && join(path, directory, entries[i]->d_name, error) &&
			 visit(path, entries[i]->d_name, context, error);
		free(entries[i]);
	}
	free(entries);
	return ok;
}

/* Remove a file, a link or a whole directory.  True also if there is none. */
static bool
remove_path(const char *path, Error *error)
{
	struct stat st;

	if (lstat(path, &st) != 0 && errno == ENOENT)
		return true;
	if (unlink(path) == 0)
		return true;
	if (errno == EISDIR)
	{
		data_files_allow_owner(AT_FDCWD, path);
		if (!data_files_empty(path, NULL, error))
			return false;
		if (rmdir(path) == 0)
			return true;
	}
	return error_set(error, "could not remove \"%s\": %s", path, strerror(errno));
}

/*
 * Give a copy the group, mode and times of the original, and sync it.  If it cannot have the same
 * owner and group, the group loses its access: the server accepts a key with mode 0640 only if
 * root owns it (check_ssl_key_file_permissions() in be-secure-common.c).
 */
static bool
finish_copy(int fd, const struct stat *original)
{
	const struct timespec times[] = { original->st_atim, original->st_mtim };
	mode_t mode = original->st_mode & 0777;

	if (original->st_uid != geteuid() || fchown(fd, (uid_t) -1, original->st_gid) != 0)
		mode = (mode & 0707) | S_IRUSR | (mode & S_IRWXO) << 3;
	if (S_ISDIR(original->st_mode))
		mode |= S_IRWXU;
	return fchmod(fd, mode) == 0 && futimens(fd, times) == 0 && fsync(fd) == 0;
}

static bool
write_file(int in, const char *from, const char *to, const struct stat *original, Error *error)
{
	int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	ssize_t copied = out < 0 ? -1 : 1;
	bool ok;

	while (copied > 0)
		copied = TEMP_FAILURE_RETRY(sendfile(out, in, NULL, COPY_BYTES));
	ok = (copied == 0 && finish_copy(out, original)) ||
		 error_set(error, "could not copy file \"%s\" to \"%s\": %s", from, to, strerror(errno));
	if (out >= 0)
		close(out);
	return ok;
}

/* During a trial the server runs, so a file may be gone. */
static bool
has_vanished(const Destination *to)
{
	return to->trial_bytes != NULL && errno == ENOENT;
}

static bool
copy_file(const char *from, const Destination *to, const struct stat *original, Error *error)
{
	int in = open(from, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	bool ok = true;

	if (in < 0)
		return has_vanished(to) ||
			   error_set(error, "could not read file \"%s\": %s", from, strerror(errno));
	if (to->trial_bytes != NULL)
		*to->trial_bytes += (original->st_size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
	else
		ok = write_file(in, from, to->path, original, error);
	close(in);
	return ok;
}

static bool
copy_child(const char *path, const char *name, const void *context, Error *error)
{
	const Destination *parent = context;
	char to[PATH_MAX];

	return join(to, parent->path, name, error) &&
		   copy_entry(path, &(Destination){ to, parent->depth + 1, parent->trial_bytes }, error);
}

static bool
copy_directory(const char *from, const Destination *to, const struct stat *original, Error *error)
{
	int fd;
	bool ok;

	if (to->depth >= DATA_FILES_DEPTH_MAX / 2)
		return error_set(error, "directory \"%s\" is nested too deeply", from);
	if (to->trial_bytes == NULL && mkdir(to->path, 0700) != 0)
		return error_set(error, "could not create directory \"%s\": %s", to->path, strerror(errno));
	data_files_allow_owner(AT_FDCWD, from);
	if (!for_each_entry(from, copy_child, to, error))
		return false;
	if (to->trial_bytes != NULL)
		return true;
	fd = open(to->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	ok = (fd >= 0 && finish_copy(fd, original)) ||
		 error_set(error, "could not write directory \"%s\": %s", to->path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return ok;
}

/* Copy a file, a symbolic link as such, or a directory.  Sockets and the like are left out. */
static bool
copy_entry(const char *from, const Destination *to, Error *error)
{
	char target[PATH_MAX] = "";
	struct stat st;

	if (lstat(from, &st) != 0)
		return has_vanished(to) ||
			   error_set(error, "could not access \"%s\": %s", from, strerror(errno));
	if (S_ISREG(st.st_mode))
		return copy_file(from, to, &st, error);
	if (S_ISDIR(st.st_mode))
		return copy_directory(from, to, &st, error);
	if (S_ISLNK(st.st_mode) && to->trial_bytes == NULL &&
		(readlink(from, target, sizeof(target) - 1) < 0 || symlink(target, to->path) != 0))
		return error_set(error, "could not copy symbolic link \"%s\" to \"%s\": %s", from, to->path,
						 strerror(errno));
	return true;
}

/*
 * The places for a saved set, in the order of preference: next to the data directory; if its
 * parent is not writable, in the home directory; in a container without one, in shared memory.
 */
static bool
place_path(const Settings *settings, int index, char path[PATH_MAX])
{
	const struct passwd *user = index == 1 ? getpwuid(geteuid()) : NULL;

	if (index == 0)
		return path_beside(path, settings->data_dir, PLACE_SUFFIX);
	return (index != 1 || user != NULL) &&
		   snprintf(path, PATH_MAX, "%s/" PLACE_SUFFIX "-%016" PRIx64,
					user != NULL ? user->pw_dir : "/dev/shm",
					hash_text(settings->data_dir)) < PATH_MAX;
}

/* Another user could have created the name, so only a directory of this user is accepted. */
static bool
is_our_place(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid();
}

static bool
make_place(const Settings *settings, char path[PATH_MAX], Error *error)
{
	for (int i = 0; i < N_PLACES; i++)
	{
		char parent[PATH_MAX];

		if (!place_path(settings, i, path))
			continue;
		if (mkdir(path, 0700) == 0)
			return join(parent, path, "..", error) && directory_sync(parent, error);
		if (errno == ENOSPC || errno == EDQUOT || errno == EIO)
			return error_set(error, "could not create directory \"%s\": %s", path, strerror(errno));
		if (is_our_place(path) && chmod(path, 0700) == 0)
			return true;
	}
	return error_set(error, "could not create directory \"%s" PLACE_SUFFIX "\"",
					 settings->data_dir);
}

static bool
find_set(const Settings *settings, char set[PATH_MAX])
{
	char place[PATH_MAX];

	for (int i = 0; i < N_PLACES; i++)
		if (place_path(settings, i, place) && is_our_place(place) &&
			join(set, place, SET_COMPLETE, NULL) && access(set, F_OK) == 0)
			return true;
	return false;
}

/* 0: not known. */
static uint64_t
system_identifier(const char *directory)
{
	ControlFile control;

	return control_file_load(directory, &control, NULL) ? control.system_identifier : 0;
}

/* Is "inner" the directory "outer", or below it? */
static bool
is_within(const char *inner, const char *outer)
{
	char real_inner[PATH_MAX];
	char real_outer[PATH_MAX];
	size_t length;

	if (realpath(inner, real_inner) == NULL || realpath(outer, real_outer) == NULL)
		return false;
	length = strlen(real_outer);
	return strncmp(real_inner, real_outer, length) == 0 &&
		   (real_inner[length] == '\0' || real_inner[length] == '/');
}

static bool
log_directory_path(const Settings *settings, char path[PATH_MAX], Error *error)
{
	char name[PATH_MAX] = "log";

	(void) own_conf_in_force(settings, "log_directory", name, sizeof(name));
	return join(path, name[0] == '/' ? "/" : settings->data_dir, name, error);
}

/* Is the server's log in a subdirectory of the data directory, which a repair replaces?  Sets "path". */
static bool
has_omitted_log(const Settings *settings, char path[PATH_MAX])
{
	return log_directory_path(settings, path, NULL) && is_within(path, settings->data_dir) &&
		   !is_within(settings->data_dir, path);
}

typedef struct Saving
{
	const Settings *settings;
	char files[PATH_MAX];		  /* where the copies go */
	char main_conf[PATH_MAX];	  /* postgresql.conf, which we generate */
	char log_directory[PATH_MAX]; /* absolute */
	DataLinks links;
	int64_t *trial_bytes; /* see Destination */
} Saving;

/*
 * A directory that is called pg_* is the server's or an extension's, unless it has a suffix as in
 * pg_hba.d.  The server's log is left out because its size has no bound.
 */
static bool
belongs_to_member(const Saving *saving, const char *path, const char *name)
{
	struct statx status;
	struct stat target;

	if (matches(data_names, name))
		return false;
	if (strncmp(name, "pg_", 3) == 0 && strchr(name, '.') == NULL)
		return stat(path, &target) == 0 && S_ISREG(target.st_mode);
	if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &status) != 0)
		return true; /* copy_entry() reports it */
	if ((status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0)
		return false;
	if (!S_ISDIR(status.stx_mode))
		return true;
	for (int i = 0; i < saving->links.count; i++)
		if (is_within(saving->links.items[i].target, path))
			return false;
	return strncmp(name, "pg_wal", 6) != 0 && !is_within(saving->log_directory, path);
}

static bool
save_entry(const char *path, const char *name, const void *context, Error *error)
{
	const Saving *saving = context;
	char base_name[NAME_MAX + 16];
	char own[PATH_MAX];
	char to[PATH_MAX];

	if (strcmp(name, strrchr(saving->main_conf, '/') + 1) == 0)
	{
		/* Until the first start as a member it is the operator's, and then becomes the base file. */
		if (!conf_own_path(saving->settings, own, sizeof(own)) || strcmp(own, path) != 0)
			return true;
		snprintf(base_name, sizeof(base_name), "%.*s.base.conf",
				 (int) (strlen(name) - strlen(".conf")), name);
		name = base_name;
	}
	else if (!belongs_to_member(saving, path, name))
		return true;
	return join(to, saving->files, name, error) &&
		   copy_entry(path, &(Destination){ to, 0, saving->trial_bytes }, error);
}

static bool
copy_own_entries(Saving *saving, Error *error)
{
	const Settings *settings = saving->settings;
	bool ok;

	if (!conf_path(settings, saving->main_conf, PATH_MAX))
		return error_set(error, "configuration directory name is too long");
	ok = log_directory_path(settings, saving->log_directory, error) &&
		 data_links_look(settings->data_dir, &saving->links, error) &&
		 for_each_entry(settings->data_dir, save_entry, saving, error);
	data_links_free(&saving->links);
	return ok;
}

static bool
write_set(const Settings *settings, const char *set, uint64_t identifier, Error *error)
{
	Saving saving = { .settings = settings };
	char path[PATH_MAX];
	char id[32];

	snprintf(id, sizeof(id), "%" PRIu64 "\n", identifier);
	if (!join(saving.files, set, "files", error) || !join(path, set, "system_identifier", error))
		return false;
	if (mkdir(set, 0700) != 0 || mkdir(saving.files, 0700) != 0)
		return error_set(error, "could not create directory \"%s\": %s", set, strerror(errno));
	return copy_own_entries(&saving, error) && directory_sync(saving.files, error) &&
		   file_replace(path, id, strlen(id), 0600, error);
}

#define FULL_BYTES ((uint64_t) 1024 * 1024)

static bool
has_data(const char *dir)
{
	static const char *const names[] = { "PG_VERSION", "global", "base" };
	char path[PATH_MAX];

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (join(path, dir, names[i], NULL) && access(path, F_OK) == 0)
			return true;
	return false;
}

/* An unfinished repair has brought the files and the log of its source. */
static bool
has_own_files(const char *dir)
{
	return data_mark_get(dir) == DATA_MARK_NONE && !data_swap_is_committed(dir) && has_data(dir);
}

/* Returns false. */
static bool
explain_failure(const Settings *settings, Error *error)
{
	struct statvfs volume;

	/* the cause comes first, as the long paths may not fit in the member key */
	if (statvfs(settings->data_dir, &volume) == 0 && volume.f_bavail * volume.f_frsize < FULL_BYTES)
		error_wrap(error, "the volume is full; free 1 MB on it");
	error_wrap(error, "could not save the files of this member");
	error_hint(error, "Move files that are unreadable or too large out of \"%s\".",
			   settings->data_dir);
	return false;
}

static void
save_log(const Settings *settings, MemberFilesReport report)
{
	char directory[PATH_MAX];
	SavedLog saved = { .data_directory = settings->data_dir,
					   .log_directory = directory,
					   .max_bytes = SAVED_LOG_MAX_BYTES };
	char text[PATH_MAX + ERROR_TEXT_MAX];
	Error why;
	bool ok;

	if (!has_omitted_log(settings, directory))
		return;
	if (!(ok = saved_log_write(&saved, &why)))
		snprintf(text, sizeof(text), "could not save the server log: %s", why.message);
	else if (saved.omitted_bytes > 0)
		snprintf(text, sizeof(text),
				 "saved the server log in \"%s\", except for %lld older or unreadable bytes",
				 saved.path, (long long) saved.omitted_bytes);
	else if (saved.path[0] != '\0')
		snprintf(text, sizeof(text), "saved the server log in \"%s\"", saved.path);
	else
		return;
	report(!ok, text);
}

/* Replace the set of the data directory of "target" with the files in that of "source". */
static bool
save_set(const Settings *source, const Settings *target, uint64_t identifier, Error *error)
{
	char place[PATH_MAX];
	char incomplete[PATH_MAX];
	char complete[PATH_MAX];

	member_files_forget(target);
	if (make_place(target, place, error) && join(incomplete, place, SET_INCOMPLETE, error) &&
		join(complete, place, SET_COMPLETE, error) &&
		write_set(source, incomplete, identifier, error) &&
		(rename(incomplete, complete) == 0 ||
		 error_set(error, "could not rename directory \"%s\": %s", incomplete, strerror(errno))) &&
		directory_sync(place, error))
		return true;
	member_files_forget(target);
	return explain_failure(source, error);
}

/*
 * Save the member's files and its server log.  Call this before the data directory is marked or
 * changed.  If it is marked as unfinished, is being replaced or has no data, what an earlier call
 * saved stays.  A log that cannot be saved is only reported.  After a failure the data directory
 * must not be changed.
 */
bool
member_files_save(const Settings *settings, MemberFilesReport report, Error *error)
{
	if (!has_own_files(settings->data_dir))
		return true;
	if (!save_set(settings, settings, system_identifier(settings->data_dir), error))
		return false;
	save_log(settings, report);
	return true;
}

/*
 * Save the member's files for a clone of another major version into "directory".  The present data
 * directory stays, and so does its log.  Its configuration files are not restored.  False: see "error".
 */
bool
member_files_save_for(const Settings *settings, const char *directory, Error *error)
{
	Settings target = *settings;

	if (snprintf(target.data_dir, sizeof(target.data_dir), "%s", directory) >=
		(int) sizeof(target.data_dir))
		return error_set(error, "data directory name is too long");
	return !has_own_files(settings->data_dir) || save_set(settings, &target, OTHER_CLUSTER, error);
}

/*
 * Save the files as member_files_save() does, and discard the copy.  For a stopped server, before
 * work that would be wasted if that failed.  False: see "error".
 */
bool
member_files_rehearse(const Settings *settings, Error *error)
{
	if (!has_own_files(settings->data_dir))
		return true;
	if (!save_set(settings, settings, system_identifier(settings->data_dir), error))
		return false;
	member_files_forget(settings);
	return true;
}

/*
 * Would member_files_save() succeed?  If not, see "error".  This opens each file but copies none, so
 * that it cannot fill the volume of a running server.  With "keeps_old", the originals will still
 * take their space when the files are restored.
 */
bool
member_files_check(const Settings *settings, bool keeps_old, Error *error)
{
	int64_t bytes = 0;
	Saving saving = { .settings = settings, .trial_bytes = &bytes };
	struct statvfs volume;
	int64_t free_bytes;
	bool ok;

	if (!has_own_files(settings->data_dir))
		return true;
	if (!make_place(settings, saving.files, error))
		return explain_failure(settings, error);
	ok = statvfs(saving.files, &volume) == 0 ||
		 error_set(error, "could not access directory \"%s\": %s", saving.files, strerror(errno));
	(void) rmdir(saving.files);
	if (!ok || !copy_own_entries(&saving, error))
		return explain_failure(settings, error);
	free_bytes = (int64_t) (volume.f_bavail * volume.f_frsize);
	if (free_bytes >= (keeps_old ? 2 : 1) * bytes)
		return true;
	error_set(error, "they take %lld MB, and the file system has only %lld MB free",
			  (long long) (bytes >> 20), (long long) (free_bytes >> 20));
	return explain_failure(settings, error);
}

typedef struct Restoring
{
	const char *directory;
	bool is_other_cluster;
} Restoring;

static bool
restore_entry(const char *path, const char *name, const void *context, Error *error)
{
	const Restoring *restoring = context;
	char to[PATH_MAX];

	if (restoring->is_other_cluster && matches(configuration_names, name))
		return true;
	return join(to, restoring->directory, name, error) && remove_path(to, error) &&
		   copy_entry(path, &(Destination){ .path = to }, error);
}

/*
 * Put the saved files durably into "directory", the rewound data directory or a new copy, in
 * place of the source's.  Call this before the configuration is written and while the directory
 * still counts as unfinished.  True also if nothing was saved.
 */
bool
member_files_restore(const Settings *settings, const char *directory, Error *error)
{
	Restoring restoring = { .directory = directory };
	char set[PATH_MAX];
	char path[PATH_MAX];
	uint64_t before;
	char *text;

	if (!find_set(settings, set))
		return true;
	text = join(path, set, "system_identifier", NULL) ? file_read(path, 32, NULL) : NULL;
	before = text != NULL ? strtoull(text, NULL, 10) : 0;
	free(text);
	restoring.is_other_cluster = before != 0 && before != system_identifier(directory);
	return (join(path, set, "files", error) &&
			for_each_entry(path, restore_entry, &restoring, error) &&
			directory_sync(directory, error)) ||
		   error_wrap(error, "could not restore the files of this member");
}

/*
 * Remove the saved files.  Call this when the data directory has them and is no longer marked:
 * after the repair, or after one that changed nothing.  A set that cannot be removed does no harm.
 */
void
member_files_forget(const Settings *settings)
{
	for (int i = 0; i < N_PLACES; i++)
	{
		char place[PATH_MAX];
		char incomplete[PATH_MAX];
		char complete[PATH_MAX];

		if (!place_path(settings, i, place) || !is_our_place(place) ||
			!join(incomplete, place, SET_INCOMPLETE, NULL) ||
			!join(complete, place, SET_COMPLETE, NULL))
			continue;
		if (remove_path(incomplete, NULL) && rename(complete, incomplete) == 0 &&
			directory_sync(place, NULL))
			(void) remove_path(incomplete, NULL);
		(void) rmdir(place);
	}
}
