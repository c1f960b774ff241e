/*-------------------------------------------------------------------------
 *
 * password.c
 *      Makes this node follow "patroni_ctl rotate-password" (config/rotation.h).
 *
 * etcd reads the authorities that it trusts only when it starts, so each step of a change of
 * "raft.password" restarts it.  patroni_ctl releases one node at a time from "behind".  A voter
 * acknowledges with a write through its own etcd, which shows that it has rejoined the quorum.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/rotation.h"
#include "dcs/base64.h"
#include "store/keeper.h"

#define ACK_PATH_SIZE (KEY_NAME_MAX + ROTATION_ACK_KEY_SIZE)

static const char *
own_peer(const Keeper *keeper)
{
	return keeper->admin.store.voters[keeper->admin.store.self].peer;
}

static const char *
wanted_password(const Keeper *keeper)
{
	return text_of(json_object_get(keeper->local->document, "raft"), "password");
}

/* An edit of the configuration file needs a restart of patroni_store instead. */
static bool
is_outdated(const Keeper *keeper, const json_t *state)
{
	return rotation_covers(state, keeper->local->document, rotation_role("dcs")) &&
		   strcmp(wanted_password(keeper), keeper->admin.store.password) != 0;
}

static void
name_ack(const Keeper *keeper, char path[ACK_PATH_SIZE])
{
	snprintf(path, ACK_PATH_SIZE, "%s", keeper->secrets_key);
	rotation_ack_key(own_peer(keeper), strrchr(path, '/') + 1);
}

static void
accept_grant(Keeper *keeper, int voter, const char *text)
{
	char path[ACK_PATH_SIZE];
	char *stored;

	name_ack(keeper, path);
	stored = voters_read_key(keeper, voter, strrchr(path, '/') + 1, path);
	rotation_accept_grant(stored, text, keeper->local->document, keeper->absolute_path);
	free(stored);
}

static bool
put_ack(Keeper *keeper, int voter, const json_t *ack)
{
	char *text = json_dumps(ack, JSON_COMPACT);
	char *value = text != NULL ? base64_encode(text, strlen(text)) : NULL;
	char path[ACK_PATH_SIZE];
	char *key;
	bool ok;

	name_ack(keeper, path);
	key = base64_encode(path, strlen(path));
	ok = key != NULL && value != NULL &&
		 admin_ask(&keeper->admin, voter, "kv/put",
				   json_pack("{s:s, s:s}", "key", key, "value", value));
	free(key);
	free(value);
	free(text);
	return ok;
}

/* Takes "ack" over. */
static void
acknowledge(Keeper *keeper, int voter, json_t *ack)
{
	if (ack != NULL && !json_equal(ack, keeper->ack) && put_ack(keeper, voter, ack))
	{
		json_decref(keeper->ack);
		keeper->ack = json_incref(ack);
	}
	json_decref(ack);
}

/*
 * Read the passwords from "voter", and save and acknowledge them.  True: etcd must be stopped, and
 * password_adopt() called.
 */
bool
password_follow(Keeper *keeper, int voter)
{
	char *text = voters_read_key(keeper, voter, ROTATION_KEY, keeper->secrets_key);
	json_t *document = keeper->local->document;
	bool must_restart = false;
	json_t *ack = NULL;
	json_t *state;
	Error error;
	bool ok;

	keeper->is_rotating = false;
	if (text == NULL)
		return false;
	if (json_object_get(keeper->ack, "asks") != NULL)
		accept_grant(keeper, voter, text);
	ok = rotation_follow(&state, text, document, keeper->absolute_path, &error);
	if (ok && state != NULL)
	{
		rotation_apply(document, state);
		keeper->is_rotating = rotation_next_role(state) == rotation_role("dcs");
		if (is_outdated(keeper, state))
			must_restart = !rotation_lists(document_get(state, "change.behind"), own_peer(keeper));
		else
		{
			ack = rotation_ack(state, document, keeper->absolute_path, &error);
			ok = ack != NULL;
		}
	}
	if (!ok && error.message[0] != '\0')
	{
		keeper_say(keeper, LOG_LEVEL_WARNING, error.detail, error.hint, "%s", error.message);
		ack = rotation_problem(&error, state, text, own_peer(keeper), keeper->absolute_path);
	}
	acknowledge(keeper, voter, ack);
	json_decref(state);
	free(text);
	return must_restart;
}

/* While etcd does not run: take the password of this node's copy.  False: see "error". */
bool
password_adopt(Keeper *keeper, Error *error)
{
	StoreAdmin *admin = &keeper->admin;
	json_t *state = rotation_load(keeper->local->document, keeper->absolute_path, NULL);
	bool has_changed;

	if (state == NULL)
		return true;
	rotation_apply(keeper->local->document, state);
	has_changed = is_outdated(keeper, state);
	json_decref(state);
	if (!has_changed)
		return true;
	witness_stop(keeper);
	snprintf(admin->store.password, sizeof(admin->store.password), "%s", wanted_password(keeper));
	return own_keys_make(&admin->keys, admin->store.password, keeper->names) ||
		   error_set(error, "could not create a certificate for etcd");
}
