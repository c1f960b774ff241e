/*-------------------------------------------------------------------------
 *
 * keeper.c
 *      When this node's server of the store is founded, joined, started and replaced.
 *
 * The invariants are in keeper.h.
 *-------------------------------------------------------------------------
 */
#include "store/keeper.h"

#include <errno.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "cluster/text.h"
#include "store/disk.h"
#include "supervisor/log.h"

#define DATA		 "member"
#define BROKEN_DATA	 "member.broken"
#define JOINING_FILE "joining" /* exists until the server that owns DATA has had a vote */

#define SOON_MS				300
#define LOOK_MS				2000
#define SILENT_MS			30000 /* then it hangs, if the others do not */
#define FAILURES_MAX		4	  /* starts in a row after which it never answered */
#define WASTE_BYTES			(UINT64_C(128) * 1024 * 1024)
#define MAKE_ROOM_EVERY_MS	10000
#define LEADERSHIP_EVERY_MS 10000

static void say(Keeper *keeper, LogLevel level, const char *detail, const char *format, ...)
	PRINTF_LIKE(4, 5);

/* Not twice in a row. */
static void
say(Keeper *keeper, LogLevel level, const char *detail, const char *format, ...)
{
	char text[ERROR_TEXT_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	if (strcmp(text, keeper->said) != 0)
		log_write(level, text, detail, NULL);
	memcpy(keeper->said, text, sizeof(text));
}

static sigset_t
our_signals(void)
{
	sigset_t signals;

	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGHUP);
	sigaddset(&signals, SIGCHLD);
	return signals;
}

/* For so long, or until a signal comes.  False: we are to end. */
static bool
rest(Keeper *keeper, int wait_ms)
{
	struct timespec wait = { .tv_sec = wait_ms / 1000, .tv_nsec = wait_ms % 1000 * 1000000L };
	sigset_t signals = our_signals();
	int came = keeper->is_stopping ? SIGTERM : sigtimedwait(&signals, NULL, &wait);

	keeper->is_stopping = came == SIGTERM || came == SIGINT;
	return !keeper->is_stopping;
}

/* As etcd itself judges that: wal.Exist(). */
static bool
has_data(void)
{
	return access(DATA "/wal", F_OK) == 0 || errno != ENOENT;
}

static int
remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
	(void) status;
	(void) kind;
	(void) place;
	return remove(path);
}

/* Whatever etcd has left.  It replaces what was put aside before, but for invariant (5). */
static bool
put_data_aside(Error *error)
{
	if (access(DATA, F_OK) != 0)
		return true;
	if (access(JOINING_FILE, F_OK) == 0 && access(BROKEN_DATA, F_OK) == 0)
		return nftw(DATA, remove_one, 8, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0 ||
			   error_set(error, "could not remove \"" DATA "\" in the store's directory: %s",
						 strerror(errno));
	(void) nftw(BROKEN_DATA, remove_one, 8, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
	return rename(DATA, BROKEN_DATA) == 0 ||
		   error_set(error, "could not rename \"" DATA "\" in the store's directory: %s",
					 strerror(errno));
}

/* ---------------------------------------------------------------- without data */

/* This node in the store's list; NULL: it is not there. */
static const json_t *
find_self(const OwnStore *store, const json_t *members)
{
	for (size_t i = 0; i < json_array_size(members); i++)
		if (strcmp(admin_peer_of(json_array_get(members, i)), store->voters[store->self].peer) == 0)
			return json_array_get(members, i);
	return NULL;
}

/* Invariants (1) and (3).  Returns the servers to join; NULL: not now. */
static json_t *
join(Keeper *keeper, int voter)
{
	StoreAdmin *admin = &keeper->admin;
	json_t *members = admin_members(admin, voter);
	const json_t *former = find_self(&admin->store, members);
	bool ok =
		members != NULL &&
		(former == NULL || admin_tell_of(admin, voter, "cluster/member/remove", former)) &&
		admin_ask(admin, voter, "cluster/member/add",
				  json_pack("{s:[s+], s:b}", "peerURLs", "https://",
							admin->store.voters[admin->store.self].peer, "isLearner", true)) &&
		find_self(&admin->store, json_object_get(admin->answer, "members")) != NULL;

	json_decref(members);
	if (!ok)
	{
		say(keeper, LOG_LEVEL_LOG,
			"It takes one at a time, when all of its servers have run for some seconds; "
			"\"patroni_ctl store\" shows them.",
			"the store does not take this server yet: %s", admin->error.message);
		return NULL;
	}
	say(keeper, LOG_LEVEL_LOG, NULL, "joining the store as a new server");
	return json_incref(json_object_get(admin->answer, "members"));
}

/* Invariant (2). */
static bool
may_found(Keeper *keeper)
{
	StoreAdmin *admin = &keeper->admin;
	const OwnStore *store = &admin->store;
	VoterState state;

	for (int i = 0; i < store->n_voters; i++)
	{
		const char *peer = store->voters[i].peer;

		if (admin_look(admin, i, &state))
			say(keeper, LOG_LEVEL_WARNING,
				"If most of its servers have lost their data, see docs/recover.md.",
				"waiting for the store to have a majority: \"%s\" has data", peer);
		else if (text_of(admin->answer, "founder")[0] == '\0')
			say(keeper, LOG_LEVEL_LOG, admin->error.message,
				"waiting for patroni_store at \"%s\": it may have the store's data", peer);
		else if (strcmp(text_of(admin->answer, "founder"), store->voters[0].peer) != 0)
			say(keeper, LOG_LEVEL_WARNING, NULL, "\"%s\" has another list of the store's servers",
				peer);
		else
			continue;
		return false;
	}
	say(keeper, LOG_LEVEL_LOG, NULL, "no server has data: \"%s\" founds the store",
		store->voters[0].peer);
	return store->self == 0;
}

/* While the lobby answers.  Returns whom to join, nobody to found the store; NULL: not now. */
static json_t *
find_place(Keeper *keeper)
{
	StoreAdmin *admin = &keeper->admin;
	VoterState state;
	int voter;

	/* else a copied file would throw another machine out of the store */
	if (admin_look(admin, admin->store.self, &state) ||
		strcmp(text_of(admin->answer, "token"), keeper->token) != 0)
	{
		say(keeper, LOG_LEVEL_WARNING,
			admin->answer != NULL ? "Another server answers there; was this file copied from it?"
								  : admin->error.message,
			"\"%s\" of \"raft.self_addr\" does not lead to this server",
			admin->store.voters[admin->store.self].peer);
		return NULL;
	}
	voter = admin_find_majority(admin, admin->store.self);
	if (voter >= 0)
		return join(keeper, voter);
	return may_found(keeper) ? json_array() : NULL;
}

static bool
start_without_data(Keeper *keeper, Error *error)
{
	json_t *members = NULL;
	bool ok;

	if (!child_start_lobby(keeper, error) || !put_data_aside(error))
		return false;
	/* without the file, invariant (5) is lost but the server can still join */
	(void) mknod(JOINING_FILE, S_IFREG | 0600, 0);
	while ((members = find_place(keeper)) == NULL && rest(keeper, SOON_MS) &&
		   child_is_alive(keeper))
		;
	child_stop(keeper, SIGKILL);
	ok = members == NULL || child_start_etcd(keeper, members, error);
	json_decref(members);
	return ok;
}

/* ---------------------------------------------------------------- while etcd runs */

/* Refused until it has caught up. */
static void
ask_for_vote(StoreAdmin *admin)
{
	int voter = admin_find_majority(admin, admin->store.self);
	json_t *members = voter >= 0 ? admin_members(admin, voter) : NULL;

	if (find_self(&admin->store, members) != NULL)
		(void) admin_tell_of(admin, voter, "cluster/member/promote",
							 find_self(&admin->store, members));
	json_decref(members);
}

/*
 * Move etcd's leadership away if this host runs a primary.  That must be seen twice in a
 * row, so that the transfer does not fall into a failover.  Returns whether it was seen.
 */
static bool
keep_leadership_away(Keeper *keeper, bool was_seen)
{
	StoreAdmin *admin = &keeper->admin;
	int target = leadership_find_target(admin);

	if (target < 0 || !was_seen)
		return target >= 0;
	if (leadership_transfer(admin, target))
		log_format(LOG_LEVEL_LOG, "moved etcd's leadership to \"%s\": this host runs a primary",
				   admin->store.voters[target].peer);
	else
		say(keeper, LOG_LEVEL_LOG, admin->error.message, "could not move etcd's leadership");
	return false;
}

/* Until it has ended, or has to.  Returns whether it ever answered. */
static bool
watch_etcd(Keeper *keeper)
{
	StoreAdmin *admin = &keeper->admin;
	int64_t silent_ms = 0; /* since then only the other servers answer; 0 = not so */
	int64_t room_ms = 0;
	int64_t leadership_ms = 0;
	bool leads_beside_primary = false;
	bool has_answered = false;
	bool votes = false;
	VoterState state;

	while (rest(keeper, votes ? LOOK_MS : SOON_MS) && child_is_alive(keeper))
	{
		if (access(KEY_FILE, F_OK) != 0 || (has_answered && !has_data()))
		{
			say(keeper, LOG_LEVEL_WARNING, NULL,
				"files of the store have been removed: stopping etcd");
			break;
		}
		if (!admin_look(admin, admin->store.self, &state))
		{
			if (admin_find_majority(admin, admin->store.self) < 0)
				silent_ms = 0;
			else if (silent_ms == 0)
				silent_ms = clock_now_ms();
			if (silent_ms == 0 || clock_now_ms() < silent_ms + SILENT_MS)
				continue;
			say(keeper, LOG_LEVEL_WARNING, NULL,
				"etcd does not answer, while the other servers do: stopping it");
			break;
		}
		silent_ms = 0;
		has_answered = true;
		if (state.is_learner)
			ask_for_vote(admin);
		else if (!votes)
		{
			(void) unlink(JOINING_FILE);
			say(keeper, LOG_LEVEL_LOG, NULL, "this server of the store has a vote");
		}
		votes = !state.is_learner;
		disk_fill_reserve();
		if (!state.leads)
			leads_beside_primary = false;
		else if (clock_now_ms() >= leadership_ms)
		{
			leads_beside_primary = keep_leadership_away(keeper, leads_beside_primary);
			leadership_ms = clock_now_ms() + LEADERSHIP_EVERY_MS;
		}
		if ((state.is_full || state.size_bytes > state.used_bytes + WASTE_BYTES) &&
			clock_now_ms() >= room_ms)
		{
			say(keeper, LOG_LEVEL_LOG, NULL, "making room in the store");
			if (!admin_make_room(admin, admin->store.self))
				say(keeper, LOG_LEVEL_WARNING, admin->error.message,
					"could not make room in the store");
			room_ms = clock_now_ms() + MAKE_ROOM_EVERY_MS;
		}
	}
	return has_answered;
}

/* ---------------------------------------------------------------- when etcd does not run */

#define DATA_IS_KEPT \
	"This server keeps its data and its vote.  etcd is started again when the cause is removed."

/*
 * Write the files that a child needs, using the reserve file if the disk is full.  A new
 * server also needs room for its data.  False: the cause was logged.
 */
static bool
prepare_disk(Keeper *keeper)
{
	Error why;

	error_clear(&why);
	if (!disk_takes_writes(&why) && (errno == ENOSPC || errno == EDQUOT) && disk_release_reserve())
		log_write(LOG_LEVEL_WARNING,
				  "the disk of \"raft.data_dir\" is full: releasing a part of the reserve file",
				  NULL, "Free space on that disk.");
	if ((has_data() ? disk_takes_writes(&why) : disk_has_room(&why)) &&
		child_write_keys(keeper, &why))
		return true;
	say(keeper, LOG_LEVEL_WARNING, has_data() ? DATA_IS_KEPT : NULL, "cannot start etcd: %s",
		why.message);
	return false;
}

/*
 * Could the installed etcd join the servers that "voter" belongs to?  It must have their
 * minor version or the next one (isCompatibleWithCluster() in etcd).
 */
static bool
etcd_is_compatible(Keeper *keeper, int voter, Error *error)
{
	EtcdVersion installed = { 0 };
	EtcdVersion cluster;

	if (!child_etcd_version(keeper, &installed, error))
		return false;
	if (!admin_cluster_version(&keeper->admin, voter, &cluster))
		return error_set(error, "could not get the version of the other servers: %s",
						 keeper->admin.error.message);
	return (installed.major == cluster.major &&
			(installed.minor == cluster.minor || installed.minor == cluster.minor + 1)) ||
		   error_set(error, "version %ld.%ld is installed, but the other servers use %ld.%ld",
					 installed.major, installed.minor, cluster.major, cluster.minor);
}

/* Log a cause other than the data for which etcd does not run, and wait.  Returns false. */
static bool
wait_for_repair(Keeper *keeper, const Error *why)
{
	say(keeper, LOG_LEVEL_WARNING, DATA_IS_KEPT, "etcd does not run: %s", why->message);
	(void) rest(keeper, LOOK_MS);
	return false;
}

/*
 * Is the data the only explanation for a failed start?  If not, the other cause is logged.
 * "voter" has a majority without this server; -1 = none has.
 */
static bool
only_data_explains(Keeper *keeper, int voter)
{
	Error why;

	error_clear(&why);
	if (!disk_has_room(&why) || (has_data() && !disk_can_read(DATA, &why)) ||
		(voter >= 0 && !etcd_is_compatible(keeper, voter, &why)))
		return wait_for_repair(keeper, &why);
	return true;
}

/*
 * Run etcd once, until it ends.  "n_failures" counts the starts in a row after which it
 * never answered, and for which no other cause was found.  False: it cannot go on.
 */
static bool
run_etcd_once(Keeper *keeper, int *n_failures, Error *error)
{
	StoreAdmin *admin = &keeper->admin;
	int voter = *n_failures >= FAILURES_MAX ? admin_find_majority(admin, admin->store.self) : -1;
	bool is_broken = voter >= 0 && only_data_explains(keeper, voter); /* invariant (4) */
	bool has_answered;
	bool ok;

	if (voter >= 0)
		*n_failures = 0;
	if (is_broken)
		say(keeper, LOG_LEVEL_WARNING, "It is kept as \"" BROKEN_DATA "\".",
			"etcd does not run with the data that it has: replacing that by the other servers'");
	ok = has_data() && !is_broken ? child_start_etcd(keeper, NULL, error)
								  : start_without_data(keeper, error);
	has_answered = ok && watch_etcd(keeper);
	child_stop(keeper, keeper->is_stopping ? SIGTERM : SIGKILL);
	if (!ok || keeper->is_stopping)
		return ok;
	if (!has_answered && !only_data_explains(keeper, -1))
	{
		*n_failures = 0;
		return true;
	}
	if (has_answered)
		*n_failures = 0;
	else if (*n_failures < FAILURES_MAX)
		(*n_failures)++;
	say(keeper, LOG_LEVEL_WARNING, NULL, "etcd has ended: starting it again");
	return true;
}

/* Until SIGTERM or SIGINT.  False: it cannot go on. */
bool
keeper_run(Keeper *keeper, Error *error)
{
	sigset_t signals = our_signals();
	int n_failures = 0;
	bool ok = true;

	sigprocmask(SIG_BLOCK, &signals, NULL);
	while (ok && rest(keeper, n_failures * SOON_MS))
	{
		if (!child_prepare(keeper, error))
			return false;
		if (prepare_disk(keeper))
			ok = run_etcd_once(keeper, &n_failures, error);
		else
		{
			n_failures = 0;
			(void) rest(keeper, SOON_MS);
		}
	}
	return ok;
}
