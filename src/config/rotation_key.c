/*-------------------------------------------------------------------------
 *
 * rotation_key.c
 *      The cluster's random key, and how a node gets it.
 *
 * These fields of the state (rotation.h) are kept here:
 *
 *   key, sealed_keys  the current key, and the same sealed for the public key of each node
 *   keys              all keys so far, the newest first; if present, they seal the other secrets
 *   admission         the key that the last "dcs" or "all" created; "": the configured key
 *   list_serial       that of the list of nodes when the key was created
 *   origin            digests of the configured passwords
 *
 * A holder that is not in "sealed_keys" asks for the key in its acknowledgement, and any supervisor
 * adds a grant there.  That does not change the state, so it cannot disturb a rotation.
 *
 * Invariants:
 *  (1) Nothing in the DCS yields a key without the private key of a node.
 *  (2) A grant also needs the admission key, and a removed node gets none.
 *  (3) No key is dropped, because cached and saved configurations still have its texts.
 *-------------------------------------------------------------------------
 */
#include "config/rotation.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/node_list.h"

/* Version 1.3.0 has no such field, and creates a key only in "dcs" and "all". */
static const char *
admission_of(const json_t *state)
{
	return text_of(state, json_object_get(state, "admission") != NULL ? "admission" : "key");
}

static const char *
admission_key(const json_t *state, const json_t *document)
{
	Error ignored;

	return admission_of(state)[0] != '\0' ? admission_of(state)
										  : secret_configured_key(document, &ignored);
}

static bool
digest_password(const json_t *document, const RotationRole *role, char digest[SECRET_TEXT_SIZE])
{
	char password[sizeof(((Credentials *) NULL)->password)];

	return value_to_text(secret_as_written(document, role->password), password, sizeof(password)) &&
		   secret_digest(password, digest);
}

/* Was the state made for a configuration that shares a password with "document"? */
bool
rotation_belongs_to(const json_t *state, const json_t *document)
{
	char digest[SECRET_TEXT_SIZE];

	for (const RotationRole *role = rotation_roles; role->name != NULL; role++)
		if (rotation_covers(state, document, role) ||
			(digest_password(document, role, digest) &&
			 rotation_lists(json_object_get(state, "origin"), digest)))
			return true;
	return false;
}

static json_t *
origin_of(const json_t *document)
{
	json_t *origin = json_array();
	char digest[SECRET_TEXT_SIZE];

	for (const RotationRole *role = rotation_roles; role->name != NULL; role++)
		if (digest_password(document, role, digest))
			json_array_append_new(origin, json_string(digest));
	return origin;
}

/*
 * Give the state a new key for "public_keys", an object with one for each holder.  With
 * "locks_out", no earlier state and no configuration file obtains a grant any more.
 * False: see "error"; the state must not be published.
 */
bool
rotation_replace_key(json_t *state, const json_t *document, const json_t *public_keys,
					 bool locks_out, Error *error)
{
	json_t *keys = json_object_get(state, "keys");
	json_t *sealed_keys = json_pack("{}");
	char key[SECRET_TEXT_SIZE];
	bool ok = json_object_size(public_keys) > 0 ? secret_random(key, error)
												: error_set(error, "no node has published a key");
	const char *holder;
	json_t *public_key;

	json_object_foreach((json_t *) public_keys, holder, public_key)
	{
		const char *text = text_of(public_keys, holder);
		char *sealed = ok ? secret_seal_for(text, key) : NULL;

		if (ok && json_object_set_new(sealed_keys, text, json_string(sealed)) != 0)
			ok = error_set(error, "\"%s\" has not published a valid key", holder);
		free(sealed);
	}
	if (ok)
	{
		json_t *fields =
			json_pack("{s:s, s:O, s:s, s:I, s:o}", "key", key, "sealed_keys", sealed_keys,
					  "admission", locks_out ? key : admission_of(state), "list_serial",
					  (json_int_t) number_of(json_object_get(document, NODE_LIST_KEY), "serial"),
					  "origin", origin_of(document));

		if (json_object_update_new(state, fields) != 0 ||
			(keys != NULL && json_array_insert_new(keys, 0, json_string(key)) != 0))
			ok = error_set(error, "out of memory");
	}
	explicit_bzero(key, sizeof(key));
	json_decref(sealed_keys);
	return ok;
}

/* ---------------------------------------------------------------- grants */

/*
 * The acknowledgement of a holder that has a problem, as a new reference.  It asks for the key if
 * "state", the result of rotation_follow(), is older than "text", the value of the DCS key.
 */
json_t *
rotation_problem(const Error *problem, const json_t *state, const char *text, const char *holder,
				 const char *config_path)
{
	json_t *ack = json_pack("{s:s}", "problem", problem->message);
	json_int_t serial = rotation_serial(text);
	char *private_key =
		number_of(state, "serial") < serial ? rotation_private_key(config_path, true, NULL) : NULL;
	char public_key[SECRET_TEXT_SIZE];

	if (private_key != NULL && secret_public_key(private_key, public_key))
		json_object_set_new(ack, "asks",
							json_pack("{s:s, s:s, s:I}", "holder", holder, "public_key", public_key,
									  "serial", serial));
	secret_free(private_key);
	return ack;
}

static bool
is_listed(const json_t *list, const char *part, const char *holder)
{
	return node_named(list, part, holder) != NULL || node_with_peer(list, part, holder) != NULL;
}

/*
 * Another holder's acknowledgement with the grant that it asks for, as a new reference.  "list" is
 * the list of nodes, or NULL.  NULL: no grant is due.
 */
json_t *
rotation_grant(const json_t *state, const json_t *document, const json_t *list,
			   const char *ack_text)
{
	json_t *ack = json_loads(ack_text, 0, NULL);
	const json_t *asks = json_object_get(ack, "asks");
	const char *holder = text_of(asks, "holder");
	bool is_due = text_of(state, "key")[0] != '\0' && json_object_get(ack, "grant") == NULL &&
				  number_of(asks, "serial") == number_of(state, "serial") &&
				  (!is_listed(list, "removed", holder) || is_listed(list, "nodes", holder));
	const char *admission = is_due ? admission_key(state, document) : NULL;
	char *inner = admission != NULL ? secret_seal_with(admission, text_of(state, "key")) : NULL;
	char *grant = inner != NULL ? secret_seal_for(text_of(asks, "public_key"), inner) : NULL;

	if (json_object_set_new(ack, "grant", json_string(grant)) != 0)
	{
		json_decref(ack);
		ack = NULL;
	}
	free(grant);
	secret_free(inner);
	return ack;
}

/* The key in a grant, for secret_free(); NULL if this node cannot read it. */
static char *
open_grant(const char *grant, const json_t *document, const char *config_path)
{
	json_t *copy = rotation_load(document, config_path, NULL);
	const char *admission = admission_key(copy, document);
	char *private_key = rotation_private_key(config_path, false, NULL);
	char *inner = private_key != NULL ? secret_unseal_as(private_key, grant) : NULL;
	char *key = admission != NULL ? secret_unseal_with(admission, inner) : NULL;

	secret_free(inner);
	secret_free(private_key);
	json_decref(copy);
	return key;
}

/*
 * If this holder's acknowledgement in the DCS has a grant for "text", the value of the DCS key,
 * save that state.  Both may be NULL.  rotation_follow() reports a state that is still missing.
 */
void
rotation_accept_grant(const char *ack_text, const char *text, const json_t *document,
					  const char *config_path)
{
	json_t *ack = json_loads(ack_text, 0, NULL);
	const char *grant = text_of(ack, "grant");
	char *key = grant[0] != '\0' ? open_grant(grant, document, config_path) : NULL;

	if (key != NULL)
	{
		Error ignored;
		bool is_busy;
		json_t *known = json_pack("{s:s}", "key", key);
		json_t *state = rotation_unseal(text, known, document, config_path, &ignored);

		if (state != NULL)
			(void) rotation_save(state, config_path, &is_busy, &ignored);
		json_decref(state);
		json_decref(known);
	}
	secret_free(key);
	json_decref(ack);
}
