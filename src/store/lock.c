/*-------------------------------------------------------------------------
 *
 * lock.c
 *      Ensures that one patroni_store uses a directory.
 *
 * The owner holds flock() on the directory.  In addition, every patroni_store announces its
 * kind by a shared lock on one byte of the directory (fcntl(2), open file description
 * locks), which needs no disk space.  The order of the starts therefore does not matter:
 *
 *      newcomer      finds a supervised one        finds a separate one
 *      supervised    waits until it has exited     exits, not needed
 *      separate      waits; the other one exits    fails
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/disk.h"
#include "store/keeper.h"

#define RETRY_MS 100

/* The byte that is locked. */
typedef enum Kind
{
	KIND_SUPERVISED,
	KIND_SEPARATE,
} Kind;

static int directory_fd = -1;

static bool
another_runs(Kind kind)
{
	struct flock lock = { .l_type = F_WRLCK, .l_start = kind, .l_len = 1 };

	return fcntl(directory_fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

static void
stop_as_not_needed(Keeper *keeper)
{
	log_format(LOG_LEVEL_LOG, "leaving etcd to the separate patroni_store that uses \"%s\"",
			   keeper->admin.store.data_dir);
	keeper->is_not_needed = true;
	keeper->is_stopping = true;
}

/* Set "is_stopping" if this patroni_store is supervised and a separate one has started. */
void
lock_give_way(Keeper *keeper)
{
	if (keeper->is_supervised && !keeper->is_stopping && another_runs(KIND_SEPARATE))
		stop_as_not_needed(keeper);
}

/* Has the locked directory been removed, or a volume been mounted over it? */
bool
lock_is_stale(const Keeper *keeper)
{
	struct stat locked;
	struct stat named;

	return fstat(directory_fd, &locked) != 0 || stat(keeper->admin.store.data_dir, &named) != 0 ||
		   locked.st_dev != named.st_dev || locked.st_ino != named.st_ino;
}

/*
 * Create the data directory if necessary, lock it and make it the working directory.  Call
 * this before each child, because the directory may have been removed.  If "is_stopping" is
 * set afterwards, the lock may not be held.
 */
bool
lock_directory(Keeper *keeper, Error *error)
{
	const char *directory = keeper->admin.store.data_dir;
	struct flock own = { .l_type = F_RDLCK,
						 .l_start = keeper->is_supervised ? KIND_SUPERVISED : KIND_SEPARATE,
						 .l_len = 1 };

	if (directory_fd >= 0)
		close(directory_fd);
	if ((mkdir(directory, 0700) != 0 && errno != EEXIST) || chdir(directory) != 0 ||
		(directory_fd = open(".", O_RDONLY | O_CLOEXEC)) < 0)
	{
		error_set(error, "could not use directory \"%s\": %s", directory, strerror(errno));
		error_hint(error, "Check that its volume is mounted, create it for this user, or change "
						  "\"raft.data_dir\".");
		return false;
	}
	(void) fcntl(directory_fd, F_OFD_SETLK, &own);
	lock_give_way(keeper);
	while (!keeper->is_stopping)
	{
		/* checked before and after, since the owner can start or exit in between */
		bool was_supervised = another_runs(KIND_SUPERVISED);

		if (flock(directory_fd, LOCK_EX | LOCK_NB) == 0)
			break;
		if (was_supervised || another_runs(KIND_SUPERVISED))
			(void) keeper_rest(keeper, RETRY_MS);
		else if (keeper->is_supervised)
			stop_as_not_needed(keeper);
		else
			return error_set(error, "another patroni_store runs in \"%s\"", directory);
	}
	return true;
}

/*
 * Set "is_stopping" if this patroni_store is supervised and has no data, but this node's etcd
 * member is running.  Its patroni_store then is in another container, with its own directory.
 */
void
lock_give_way_to_container(Keeper *keeper)
{
	const OwnStore *store = &keeper->admin.store;
	VoterState state;

	if (!keeper->is_supervised || disk_has_data() ||
		!admin_look(&keeper->admin, store->self, &state))
		return;
	log_write(LOG_LEVEL_LOG, "leaving etcd to the separate patroni_store that has this address",
			  NULL, "Start the supervisor with --no-store.");
	keeper->is_not_needed = true;
	keeper->is_stopping = true;
}
