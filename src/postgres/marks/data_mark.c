/*-------------------------------------------------------------------------
 *
 * data_mark.c
 *      Marks a data directory that a copy, initdb or pg_rewind has not finished.
 *
 * A marked directory is never started, and the next copy removes its content.
 * The mark is one line in the note .patroni-incomplete (data_note.c):
 *
 *      purpose device inode timeline [control=ID] [started=TIME] [beats]
 *
 * "control" is the data_id_read() of the directory and "started" the
 * modification time of postmaster.opts when the work began; versions up to 1.1
 * wrote neither.  "beats" means that the mark is touched while the work goes on.
 * The device number is written for older versions only, because it can change at
 * each boot.
 *
 * Invariants:
 *  (1) A mark holds unless there is evidence that the content was replaced, or
 *      that somebody has started a server in it.
 *  (2) With such evidence it is void, so that a restored backup is never removed.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "postgres/marks/data_note.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

#define MARK_SUFFIX	  ".patroni-incomplete"
#define MARK_TEXT_MAX 256
#define BEAT_SLACK_S  10 /* between two touches, and for what is left of killed processes */
#define NS_PER_S	  1000000000LL

typedef struct Mark
{
	DataMark purpose;
	unsigned long long inode; /* of the data directory; 0 = it did not exist */
	unsigned timeline;
	char control[CLUSTER_DATA_ID_MAX]; /* "" = not recorded */
	long long started_ns;			   /* 0 = there was no postmaster.opts, or not recorded */
	bool beats;
	long long written_ns;
} Mark;

static const char *const purpose_words[] = {
	[DATA_MARK_NONE] = "",
	[DATA_MARK_CLONE] = "clone",
	[DATA_MARK_REWIND] = "rewind",
	[DATA_MARK_INITDB] = "initdb",
};

static long long
time_ns(struct timespec time)
{
	return time.tv_sec * NS_PER_S + time.tv_nsec;
}

/* When a server was last started here; 0 = never.  Copies leave postmaster.opts out. */
static long long
last_start_ns(const char *data_directory)
{
	char path[PATH_MAX];
	struct stat st;

	if (!path_join(path, sizeof(path), data_directory, "postmaster.opts") || stat(path, &st) != 0)
		return 0;
	return time_ns(st.st_mtim) != 0 ? time_ns(st.st_mtim) : 1;
}

static bool
parse_mark(const char *text, Mark *mark)
{
	char word[16];
	char device[32];
	char inode[32];
	char timeline[16] = "0";
	const char *at;

	if (sscanf(text, "%15s %31s %31s %15s", word, device, inode, timeline) < 3)
		return false;
	mark->purpose = strcmp(word, "rewind") == 0	  ? DATA_MARK_REWIND
					: strcmp(word, "initdb") == 0 ? DATA_MARK_INITDB
												  : DATA_MARK_CLONE;
	mark->inode = strtoull(inode, NULL, 10);
	mark->timeline = (unsigned) strtoul(timeline, NULL, 10);
	if ((at = strstr(text, " control=")) != NULL)
	{
		at += strlen(" control=");
		snprintf(mark->control, sizeof(mark->control), "%.*s", (int) strcspn(at, " \n"), at);
	}
	if ((at = strstr(text, " started=")) != NULL)
		mark->started_ns = strtoll(at + strlen(" started="), NULL, 10);
	mark->beats = strstr(text, " beats") != NULL;
	return true;
}

/* The mark as it was written, whether it still holds or not.  False: there is none. */
static bool
load_mark(const char *data_directory, Mark *mark)
{
	struct timespec written;
	char *text = data_note_read(data_directory, MARK_SUFFIX, &written);
	bool found;

	memset(mark, 0, sizeof(*mark));
	if (text == NULL)
		return false;
	mark->written_ns = time_ns(written);
	found = parse_mark(text, mark);
	free(text);
	return found;
}

static bool
store_mark(const char *data_directory, const Mark *mark)
{
	char text[MARK_TEXT_MAX];
	char identity[CLUSTER_DATA_ID_MAX + 48] = "";
	struct stat st;

	/* a replica method may create the directory itself */
	if (stat(data_directory, &st) != 0)
		memset(&st, 0, sizeof(st));
	if (mark->control[0] != '\0')
		snprintf(identity, sizeof(identity), " control=%s started=%lld", mark->control,
				 mark->started_ns);
	snprintf(text, sizeof(text), "%s %llu %llu %u%s%s\n", purpose_words[mark->purpose],
			 (unsigned long long) st.st_dev, (unsigned long long) st.st_ino, mark->timeline,
			 identity, mark->beats ? " beats" : "");
	return data_note_write(data_directory, MARK_SUFFIX, text, NULL);
}

/*
 * Record durably that work on the directory begins.  "timeline" is the source's for a rewind,
 * else 0.  Returns false if the mark could be written neither beside nor on the directory.
 */
bool
data_mark_set(const char *data_directory, DataMark purpose, uint32_t timeline)
{
	Mark mark = { .purpose = purpose,
				  .timeline = timeline,
				  .started_ns = last_start_ns(data_directory) };

	data_id_read(data_directory, mark.control);
	return store_mark(data_directory, &mark);
}

/*
 * Record that a copy or initdb is still at work; to be called every few seconds by the process
 * that does the work.  Later changes are somebody else's: a backup that was restored after our
 * copy was interrupted must not be taken for the rest of that copy.
 */
void
data_mark_touch(const char *data_directory)
{
	Mark mark;

	/* not data_mark_get(): the caller may have been stopped for longer than the slack */
	if (load_mark(data_directory, &mark) && mark.purpose != DATA_MARK_REWIND)
		(void) store_mark(data_directory, &(Mark){ .purpose = mark.purpose, .beats = true });
}

static bool
covers(const Mark *mark, const char *path)
{
	struct stat st;

	return !mark->beats || stat(path, &st) != 0 ||
		   st.st_ctim.tv_sec <= mark->written_ns / NS_PER_S + BEAT_SLACK_S;
}

/*
 * Was this file or directory last changed while the marked work went on?  The status change
 * time is compared, which a restore cannot preserve.  True without a mark that beats.
 */
bool
data_mark_covers(const char *data_directory, const char *path)
{
	Mark mark;

	return !load_mark(data_directory, &mark) || covers(&mark, path);
}

/* Is there the label of a base backup?  pg_rewind writes "BACKUP METHOD: pg_rewind". */
static bool
has_base_backup_label(const char *data_directory)
{
	char path[PATH_MAX];
	char *text = NULL;
	bool found;

	if (path_join(path, sizeof(path), data_directory, "backup_label"))
		text = file_read(path, 65536, NULL);
	found = text != NULL && strstr(text, "BACKUP METHOD: streamed") != NULL;
	free(text);
	return found;
}

/*
 * pg_rewind rewrites pg_control in place and never removes it, and it does not copy
 * postmaster.opts or backup_label (pg_rewind/filemap.c).
 */
static bool
rewind_mark_holds(const char *data_directory, const Mark *mark, bool is_same_inode)
{
	long long started_ns = last_start_ns(data_directory);
	char path[PATH_MAX];
	char id[CLUSTER_DATA_ID_MAX];
	struct statx status;

	if (has_base_backup_label(data_directory))
		return false;
	if (mark->control[0] != '\0')
	{
		data_id_read(data_directory, id);
		return strcmp(id, mark->control) == 0 &&
			   (started_ns == 0 || started_ns == mark->started_ns);
	}
	/* a mark of an older version has only its own time to compare with */
	if (!is_same_inode || started_ns > mark->written_ns ||
		!path_join(path, sizeof(path), data_directory, "global/pg_control") ||
		statx(AT_FDCWD, path, 0, STATX_BTIME, &status) != 0)
		return false;
	return (status.stx_mask & STATX_BTIME) == 0 ||
		   status.stx_btime.tv_sec * NS_PER_S + status.stx_btime.tv_nsec <= mark->written_ns;
}

/* Only a directory with pg_control is worth anything; pg_basebackup writes that last. */
static bool
copy_mark_holds(const char *data_directory, const Mark *mark, bool is_same_inode)
{
	char path[PATH_MAX];
	char id[CLUSTER_DATA_ID_MAX];

	if ((!is_same_inode && mark->inode != 0) || last_start_ns(data_directory) != 0)
		return false;
	data_id_read(data_directory, id);
	if (id[0] != '\0' && mark->control[0] != '\0' && strcmp(id, mark->control) != 0)
		return false;
	return !path_join(path, sizeof(path), data_directory, "global/pg_control") ||
		   covers(mark, path);
}

static DataMark
valid_mark(const char *data_directory, Mark *mark)
{
	struct stat st;
	bool is_same_inode;

	if (!load_mark(data_directory, mark))
		return DATA_MARK_NONE;
	is_same_inode = stat(data_directory, &st) == 0 && st.st_ino == mark->inode;
	if (mark->purpose == DATA_MARK_REWIND ? rewind_mark_holds(data_directory, mark, is_same_inode)
										  : copy_mark_holds(data_directory, mark, is_same_inode))
		return mark->purpose;
	return DATA_MARK_NONE;
}

/* The purpose of the mark if it holds for what the directory contains now, else DATA_MARK_NONE. */
DataMark
data_mark_get(const char *data_directory)
{
	Mark mark;

	return valid_mark(data_directory, &mark);
}

/* Does a directory with this mark contain nothing that could be started or is worth keeping? */
bool
data_mark_is_unfinished(DataMark mark)
{
	return mark != DATA_MARK_NONE;
}

/*
 * Show that pg_rewind is running, until the returned descriptor is closed or the process ends.
 * Returns -1 if the directory cannot be locked; it then counts as empty already meanwhile.
 */
int
data_mark_lock(const char *data_directory)
{
	int fd = open(data_directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd >= 0 && flock(fd, LOCK_EX) != 0)
	{
		close(fd);
		return -1;
	}
	return fd;
}

/* Does a process hold data_mark_lock()?  Never waits. */
bool
data_mark_is_locked(const char *data_directory)
{
	int fd = open(data_directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool is_locked = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;

	if (fd >= 0)
		close(fd);
	return is_locked;
}

/* Remove the mark durably: one that came back after a power failure would cost a new copy. */
void
data_mark_clear(const char *data_directory)
{
	data_note_remove(data_directory, MARK_SUFFIX, NULL);
}
