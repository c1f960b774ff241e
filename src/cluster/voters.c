/*-------------------------------------------------------------------------
 *
 * voters.c
 *      Reads and writes the key "voters", and answers questions about it.
 *
 *      {"state": "active", "number": 7, "serial": 81234, "timeout_ms": 2000,
 *       "session": "7587", "conn_url": "...", "voters": [{"name": "node1", "api_url": "..."}, ...]}
 *-------------------------------------------------------------------------
 */
#include "cluster/voters.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "cluster/cluster_internal.h"
#include "cluster/fields.h"

static const char *const state_names[] = { "idle", "active", "ended", NULL };

static const Field key_fields[] = {
	FIELD(Voters, number),	FIELD(Voters, serial),	 FIELD(Voters, timeout_ms),
	FIELD(Voters, session), FIELD(Voters, conn_url),
};

static const Field voter_fields[] = {
	FIELD(Voter, name),
	FIELD(Voter, api_url),
};

/* Read the key.  NULL, and a text that no member can have written, are an idle key. */
void
voters_from_text(Voters *voters, const char *text)
{
	json_t *object = text != NULL ? json_loads(text, 0, NULL) : NULL;
	const json_t *list = json_object_get(object, "voters");
	int state = word_index(state_names, json_string_value(json_object_get(object, "state")));

	memset(voters, 0, sizeof(*voters));
	fields_from_json(voters, key_fields, N_FIELDS(key_fields), object);
	if (voters->number < 0 || voters->number > INT64_MAX / 2)
		voters->number = 0;
	if (json_array_size(list) <= VOTERS_MAX)
		voters->count = (int) json_array_size(list);
	for (int i = 0; i < voters->count; i++)
		fields_from_json(&voters->items[i], voter_fields, N_FIELDS(voter_fields),
						 json_array_get(list, (size_t) i));
	if (state >= 0 && voters->count >= 2 && voters->timeout_ms >= VOTERS_TIMEOUT_MIN_MS &&
		voters->timeout_ms <= VOTERS_TIMEOUT_MAX_MS)
		voters->state = (VotersState) state;
	json_decref(object);
}

/* The key's text; malloc'ed, NULL without memory. */
char *
voters_to_text(const Voters *voters)
{
	json_t *object = json_pack("{s:s, s:[]}", "state", state_names[voters->state], "voters");
	bool ok = object != NULL && fields_to_json(object, voters, key_fields, N_FIELDS(key_fields));
	char *text;

	for (int i = 0; ok && i < voters->count; i++)
	{
		json_t *voter = json_pack("{}");

		ok = json_array_append_new(json_object_get(object, "voters"), voter) == 0 &&
			 fields_to_json(voter, &voters->items[i], voter_fields, N_FIELDS(voter_fields));
	}
	text = ok ? json_dumps(object, JSON_COMPACT) : NULL;
	json_decref(object);
	return text;
}

/* Is this the name of a witness, and not of a member? */
bool
voters_is_witness(const char *name)
{
	return strncmp(name, VOTERS_WITNESS_PREFIX, strlen(VOTERS_WITNESS_PREFIX)) == 0;
}

/* Read the key "witness" into the view.  NULL, and a text that names no witness, clear it. */
void
voters_read_witness(ClusterView *view, const char *text)
{
	json_t *object = text != NULL ? json_loads(text, 0, NULL) : NULL;
	Voter witness = { .name = "" };

	fields_from_json(&witness, voter_fields, N_FIELDS(voter_fields), object);
	json_decref(object);
	if (!voters_is_witness(witness.name) || witness.api_url[0] == '\0')
		memset(&witness, 0, sizeof(witness));
	memcpy(view->witness_name, witness.name, sizeof(view->witness_name));
	memcpy(view->witness_url, witness.api_url, sizeof(view->witness_url));
}

/* The name of a member that does not know heartbeats or has them off, borrowed; or NULL. */
const char *
voters_unsupported_by(const ClusterView *view)
{
	for (int i = 0; i < view->n_members; i++)
		if (!view->members[i].answers_heartbeats)
			return view->members[i].name;
	return view->ignored_member[0] != '\0' ? view->ignored_member : NULL;
}

/*
 * Should a member with this view accept a heartbeat?  The sender's name has "leader_hash",
 * and it has seen the key with "number".  A refusal is always safe.
 *
 * A replaced primary is refused, because its clock may have stopped with its virtual machine.
 * So is one that has lost the DCS while an operator waits for a failover, and one whose key was
 * deleted or lost: its heartbeats would keep a second fence open indefinitely.  The same holds
 * once a member has appeared that ignores the key, and so would acquire an expired leader key.
 */
bool
voters_accept(const ClusterView *view, uint64_t leader_hash, int64_t number)
{
	Voters voters;

	if (view == NULL)
		return true;
	if (view->has_leader && hash_text(view->leader) != leader_hash)
		return false;
	if ((view->voters_json == NULL && number != 0) || voters_unsupported_by(view) != NULL)
		return false;
	if (!view->has_leader && view->failover.exists && !view->failover.is_scheduled)
		return false;
	voters_from_text(&voters, view->voters_json);
	return voters.number <= number ||
		   (voters.state == VOTERS_ACTIVE && hash_text(voters.items[0].name) == leader_hash);
}

/* Is heartbeat_timeout set in this configuration?  Any unit leaves a zero a zero. */
bool
voters_is_configured(const json_t *config)
{
	const json_t *value = json_object_get(config, "heartbeat_timeout");

	if (json_is_string(value))
		return strpbrk(json_string_value(value), "123456789") != NULL;
	return json_number_value(value) > 0;
}

/*
 * True if heartbeat_timeout is set but not in effect for the leader; "text" then says why.  States
 * in which no failover could take place, or which end by themselves, are not reported.
 */
bool
voters_why_unused(const ClusterView *view, char *text, size_t size)
{
	json_t *config = view->config_json != NULL ? json_loads(view->config_json, 0, NULL) : NULL;
	bool is_configured = voters_is_configured(config);
	const Member *leader = cluster_find_member(view, view->leader);
	const char *unsupported = voters_unsupported_by(view);
	Voters voters;

	json_decref(config);
	text[0] = '\0';
	voters_from_text(&voters, view->voters_json);
	if (!is_configured || voters.state == VOTERS_ACTIVE || view->n_members < 2 || leader == NULL ||
		leader->is_paused || leader->role != ROLE_PRIMARY || leader->state != MEMBER_RUNNING)
		return false;
	if (view->failsafe_json != NULL)
		snprintf(text, size, "failsafe_mode is on");
	else if (unsupported != NULL)
		snprintf(text, size, "member \"%s\" does not support it", unsupported);
	else
		snprintf(text, size, "no other member responds to the primary's heartbeats in time");
	return true;
}

/* What an active key makes an election wait for.  200 bytes are enough. */
void
voters_say_awaited(const Voters *voters, char *text, size_t size)
{
	snprintf(text, size,
			 "\"%.64s\" may still accept writes: a failover waits until it, or %d of the %d other "
			 "nodes, report that its heartbeats have stopped",
			 voters->items[0].name, voters->count - voters->count / 2, voters->count - 1);
}

/* Is the key active although nobody leads?  "text" then says what is awaited.  NULL is fine. */
bool
voters_are_awaited(const ClusterView *view, char *text, size_t size)
{
	Voters voters;

	if (view == NULL || view->has_leader)
		return false;
	voters_from_text(&voters, view->voters_json);
	voters_say_awaited(&voters, text, size);
	return voters.state == VOTERS_ACTIVE;
}

/*
 * The primary that may accept writes by heartbeats although the DCS has no leader key; NULL if
 * there is none, or no view.  The result is *primary, which has only the name and the addresses.
 */
const Member *
voters_primary(const ClusterView *view, Member *primary)
{
	Voters voters;

	if (view == NULL || view->has_leader)
		return NULL;
	voters_from_text(&voters, view->voters_json);
	if (voters.state != VOTERS_ACTIVE)
		return NULL;
	member_init(primary);
	memcpy(primary->name, voters.items[0].name, sizeof(primary->name));
	memcpy(primary->api_url, voters.items[0].api_url, sizeof(primary->api_url));
	memcpy(primary->conn_url, voters.conn_url, sizeof(primary->conn_url));
	return primary;
}
