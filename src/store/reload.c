/*-------------------------------------------------------------------------
 *
 * reload.c
 *      Reads the configuration of patroni_store, at startup and after SIGHUP.
 *
 * A reload changes only the list of the other nodes.  It never changes etcd's membership:
 * new nodes add themselves, and voters.c or "patroni_ctl store repair" removes old ones.
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "store/keeper.h"
#include "store/peer_record.h"

/*
 * Read the settings from "path" (NULL: the environment).  Returns the configuration, which the
 * caller frees.  NULL: the reason was logged.
 */
LocalConfig *
reload_read_settings(OwnStore *store, const char *path, LogLevel error_level, bool logs_warnings)
{
	LocalConfig *local = NULL;
	ConfigProblems problems;
	bool ok;

	config_problems_init(&problems);
	ok = local_config_read(&local, path, environ, &problems) &&
		 own_store_settings(store, local, &problems);
	for (int i = 0; i < problems.count; i++)
		if (problems.items[i].is_error || logs_warnings)
			log_problem(problems.items[i].is_error ? error_level : LOG_LEVEL_WARNING,
						&problems.items[i]);
	config_problems_free(&problems);
	if (ok && store->self >= 0)
		return local;
	local_config_free(local);
	if (ok)
		log_write(error_level, "this node is not a member of the built-in DCS",
				  "No entry of \"members\" is its host name or one of its addresses.",
				  "Set \"raft.self_addr\" to its entry, or disable patroni_store if the node was "
				  "removed.");
	return NULL;
}

/* Relative paths must mean what they meant at startup. */
static LocalConfig *
read_again(const Keeper *keeper, OwnStore *fresh)
{
	int here = open(".", O_PATH | O_CLOEXEC);
	LocalConfig *local;

	if (here < 0)
	{
		log_format(LOG_LEVEL_ERROR, "could not open the working directory: %s", strerror(errno));
		return NULL;
	}
	/* if this fails, absolute paths still work */
	(void) !chdir(keeper->start_directory);
	local = reload_read_settings(fresh, keeper->config_path, LOG_LEVEL_ERROR, false);
	/* the directory has been open and accessible; its files must not be looked for elsewhere */
	if (fchdir(here) != 0)
	{
		log_format(LOG_LEVEL_FATAL, "could not return to \"raft.data_dir\": %s", strerror(errno));
		_exit(1);
	}
	close(here);
	return local;
}

/* Use the voters of other settings for the same node. */
void
reload_take_voters(Keeper *keeper, const OwnStore *fresh)
{
	OwnStore *store = &keeper->admin.store;

	memcpy(store->voters, fresh->voters, sizeof(store->voters));
	store->n_voters = fresh->n_voters;
	store->self = fresh->self;
	keeper->lobby_is_stale = true;
}

/* Read the configuration again, and apply its list of members.  The outcome is logged. */
void
reload_members(Keeper *keeper)
{
	OwnStore *store = &keeper->admin.store;
	OwnStore fresh;
	LocalConfig *local = read_again(keeper, &fresh);
	bool has_same_address;

	if (local == NULL)
	{
		log_write(LOG_LEVEL_ERROR, "could not reload the configuration, keeping the previous one",
				  NULL, NULL);
		return;
	}
	has_same_address =
		strcmp(fresh.voters[fresh.self].peer, store->voters[store->self].peer) == 0 &&
		strcmp(fresh.voters[fresh.self].client, store->voters[store->self].client) == 0;
	if (has_same_address)
	{
		local_config_free(keeper->local);
		keeper->local = local;
		keeper->list_key[0] = keeper->secrets_key[0] = '\0';
		keeper->list_is_unsaved = false;
		reload_take_voters(keeper, &fresh);
		log_format(LOG_LEVEL_LOG, "reloaded the list of etcd members: it has %d entries",
				   store->n_voters);
		addresses_report(keeper);
	}
	else
		local_config_free(local);
	if (!has_same_address)
		log_write(LOG_LEVEL_WARNING,
				  "a changed address of this node needs a restart of patroni_store", NULL,
				  PEER_RECORD_HINT);
	else if (strcmp(fresh.bound.peer, store->bound.peer) != 0 ||
			 strcmp(fresh.data_dir, store->data_dir) != 0 ||
			 (strcmp(fresh.password, store->password) != 0 && !keeper->is_rotating) ||
			 fresh.heartbeat_ms != store->heartbeat_ms || fresh.election_ms != store->election_ms)
		log_write(LOG_LEVEL_WARNING,
				  "changed settings in section \"raft\" need a restart of patroni_store", NULL,
				  "Restart it on one node at a time.");
	explicit_bzero(fresh.password, sizeof(fresh.password));
}
