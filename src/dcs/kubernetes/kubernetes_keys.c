/*-------------------------------------------------------------------------
 *
 * kubernetes_keys.c
 *      Which keys the objects of Kubernetes stand for, and which patch a write is.
 *
 * What Patroni has no place for is in annotations that begin with "patroni-bgw.".  Patroni
 * leaves those as they are, so each tells what it was written with, and counts only with that.
 *-------------------------------------------------------------------------
 */
#include "dcs/kubernetes/kubernetes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"

#define OURS  "patroni-bgw."
#define UNDER OURS "session" /* "ID HASH": of acquireTime, or of a pod's status */
#define BEAT  OURS "beat."	 /* and the session: when it was extended */

/*
 * A key that records[] does not list is two annotations of the object SCOPE-bgw.  Their names end
 * with a hash of the key, because the name of an annotation has at most 63 letters, digits and
 * "-_." (IsQualifiedName() in k8s.io/apimachinery).
 */
#define OTHER_OBJECT "bgw"
#define OTHER_KEY	 OURS "key." /* "TIME KEY", with the time of the last write */
#define OTHER_VALUE	 OURS "value."

/* Room between two resourceVersions for the changes of pods; large ones are times, and have it. */
#define ROOM_BITS	  16
#define SMALL_VERSION (UINT64_C(1) << 46)

typedef struct Record
{
	const char *key;
	const char *object;
	/* it is JSON, of which these members are annotations; none: it is one itself */
	const char *fields[5];
} Record;

/* The keys whose place Patroni or release 1.5 has determined.  A new key needs no row. */
static const Record records[] = {
	{ "backup", "config", { NULL } },
	{ "config", "config", { NULL } },
	{ "failover", "failover", { "leader", "member", "scheduled_at", "site" } },
	{ "failsafe", "leader", { NULL } },
	{ "history", "config", { NULL } },
	{ "initialize", "config", { NULL } },
	{ "leader_changes", "config", { NULL } },
	{ "node_list", "config", { NULL } },
	{ "promotions", "leader", { NULL } },
	{ "roster", "leader", { NULL } },
	{ "site", "leader", { NULL } },
	{ "sites", "sites", { NULL } },
	{ "sites_1", "sites", { NULL } },
	{ "sites_2", "sites", { NULL } },
	{ "sites_operation", "sites", { NULL } },
	{ "sites_request", "sites", { NULL } },
	{ "status", "leader", { "optime", "slots", "retain_slots", "current_site" } },
	{ "sync", "sync", { "leader", "quorum", "sync_standby", "data_ids" } },
	{ "voters", "leader", { NULL } },
	{ NULL, OTHER_OBJECT, { NULL } },
};

static const Record *
record_of(const char *key)
{
	const Record *record = records;

	while (record->key != NULL && strcmp(record->key, key) != 0)
		record++;
	return record;
}

/* Is it the leader key or a session?  Their annotations are Patroni's record of the election. */
static bool
is_of_lease(const char *key)
{
	return strcmp(key, "leader") == 0 || text_after(key, WIRE_SESSIONS) != NULL;
}

/* In a buffer of KUBE_NAME_MAX bytes. */
static const char *
joined(char *to, const char *prefix, const char *name)
{
	snprintf(to, KUBE_NAME_MAX, "%s%s", prefix, name);
	return to;
}

/* ---------------------------------------------------------------- the copy */

/* Its resourceVersion; 0 of NULL. */
uint64_t
kube_version(const json_t *object)
{
	return strtoull(text_of(json_object_get(object, "metadata"), "resourceVersion"), NULL, 10);
}

/* Borrowed; NULL: it is not known to be there. */
json_t *
kube_object(const Kube *kube, const KubePlace *place)
{
	json_t *object = json_object_get(kube->lists[place->kind].objects, place->name);

	return kube_meta(object, "name") != NULL ? object : NULL;
}

/* The server has shown this object, or told that it is gone.  kube_make_keys() has to follow. */
void
kube_learn(Kube *kube, KubeKind kind, json_t *object, bool is_gone)
{
	json_t *objects = kube->lists[kind].objects;
	char name[KUBE_NAME_MAX];

	joined(name, "", text_of(json_object_get(object, "metadata"), "name"));
	if (kube_version(object) + is_gone <= kube_version(json_object_get(objects, name)))
		return;
	json_object_del(json_object_get(object, "metadata"), "managedFields");
	json_object_set_new(objects, name,
						is_gone ? json_pack("{s:{s:O}}", "metadata", "resourceVersion",
											kube_meta(object, "resourceVersion"))
								: json_incref(object));
}

/* One of the objects in "records", of a Citus group or with "" of a plain cluster. */
static KubePlace
record_place(const Kube *kube, const char *group, const char *object)
{
	KubePlace place = { .kind = KUBE_RECORDS };
	bool is_bare = kube_uses_endpoints(kube) && strcmp(object, "leader") == 0;

	snprintf(place.name, sizeof(place.name), "%s%s%s%s%s", text_of(kube->line.options, "scope"),
			 group[0] != '\0' ? "-" : "", group, is_bare ? "" : "-", is_bare ? "" : object);
	return place;
}

/* The object that has a key.  A session: the leader's if it is there, else its pod, else the own. */
KubePlace
kube_place(const Kube *kube, const char *key)
{
	KubePlace place = { .kind = KUBE_PODS };
	const char *session = text_after(key, WIRE_SESSIONS);
	const char *pod = text_after(key, "members/");

	if (session != NULL &&
		strcmp(session, text_of(json_object_get(kube->keys, "leader"), "session")) != 0)
	{
		pod = text_of(json_object_get(kube->keys, key), "pod");
		if (pod[0] == '\0')
			pod = text_of(kube->line.options, "name");
	}
	if (pod == NULL)
		return record_place(kube, kube->line.config->group,
							is_of_lease(key) ? "leader" : record_of(key)->object);
	joined(place.name, "", pod);
	return place;
}

static json_t *
own_pod(const Kube *kube)
{
	return json_object_get(kube->lists[KUBE_PODS].objects, text_of(kube->line.options, "name"));
}

/* Those of all objects of the cluster; the caller's. */
json_t *
kube_labels(const Kube *kube)
{
	const json_t *options = kube->line.options;
	json_t *labels = json_pack("{s:s}", text_of(options, "scope_label"), text_of(options, "scope"));

	if (kube->line.config->group[0] != '\0')
		json_object_set_new(labels, KUBE_GROUP_LABEL, json_string(kube->line.config->group));
	json_object_update_missing(labels, json_object_get(options, "labels"));
	if (kube->line.config->is_whole_scope)
		json_object_del(labels, KUBE_GROUP_LABEL);
	return labels;
}

/* Would this merge patch change nothing in a map? */
static bool
is_so(json_t *patch, const json_t *map)
{
	const char *name;
	const json_t *value;

	json_object_foreach(patch, name, value)
	{
		if (json_is_null(value) ? json_object_get(map, name) != NULL
								: !json_equal(value, json_object_get(map, name)))
			return false;
	}
	return patch != NULL;
}

/* ---------------------------------------------------------------- from objects to keys */

/* Frees "json". */
static json_t *
as_text(json_t *json)
{
	char *text = json_dumps(json, JSON_COMPACT | JSON_ENCODE_ANY);
	json_t *string = json_string(text);

	free(text);
	json_decref(json);
	return string;
}

/* The annotations that a value is to Patroni, null for those that it has not; the caller's. */
static json_t *
spread(const Record *record, const char *value)
{
	json_t *whole = json_loads(value != NULL ? value : "", 0, NULL);
	json_t *annotations = json_pack("{}");

	for (const char *const *name = record->fields; *name != NULL; name++)
	{
		json_t *field = json_incref(json_object_get(whole, *name));

		json_object_set_new(annotations, *name,
							field == NULL || json_is_null(field) ? json_null()
							: json_is_string(field)				 ? field
																 : as_text(field));
	}
	json_decref(whole);
	return annotations;
}

/* The other way; null: there is no such key. */
static json_t *
gather(const Record *record, const json_t *annotations)
{
	char name[KUBE_NAME_MAX];
	json_t *written = json_object_get(annotations, joined(name, OURS, record->key));
	json_t *whole = spread(record, json_string_value(written));

	if (is_so(whole, annotations))
	{
		json_decref(whole);
		return written != NULL ? json_incref(written) : json_null();
	}
	json_object_clear(whole);
	for (const char *const *field = record->fields; *field != NULL; field++)
	{
		if (strcmp(*field, "optime") == 0 || strcmp(*field, "quorum") == 0 ||
			strstr(*field, "slots") != NULL)
			json_object_set_new(whole, *field,
								json_loads(text_of(annotations, *field), JSON_DECODE_ANY, NULL));
		else
			json_object_set(whole, *field, json_object_get(annotations, *field));
	}
	return as_text(whole);
}

/* The session that an object's key is under, if it was written with this text; else "". */
static const char *
session_of(const json_t *annotations, const char *with, char session[CLUSTER_SESSION_MAX])
{
	const char *under = text_of(annotations, UNDER);
	size_t length = strcspn(under, " ");

	snprintf(session, CLUSTER_SESSION_MAX, "%.*s",
			 strtoull(under + length, NULL, 16) == hash_text(with) ? (int) length : 0, under);
	return session;
}

/* The keys that are being made. */
typedef struct Making
{
	const Kube *kube;
	const char *group; /* whose keys are made next; "" = that of a plain cluster */
	json_t *keys;
	uint64_t revision;
	bool has_failed;
} Making;

static json_t *
object_of(const Making *making, const char *object)
{
	KubePlace place = record_place(making->kube, making->group, object);

	return kube_object(making->kube, &place);
}

/*
 * It gets a new version unless value, session and "stamp" are as before: that of "record", or
 * with NULL just the next.  Takes "value" over.
 */
static void
make_key(Making *making, const char *name, json_t *value, const char *session, const char *stamp,
		 const json_t *record)
{
	uint64_t version = kube_version(record);
	char in_scope[ERRAND_PATH_MAX];
	const json_t *old;

	if (json_is_null(value))
		return;
	if (making->kube->line.config->is_whole_scope && text_after(name, WIRE_SESSIONS) == NULL)
	{
		snprintf(in_scope, sizeof(in_scope), "%s/%s", making->group, name);
		name = in_scope;
	}
	old = json_object_get(making->kube->keys, name);
	if (version < SMALL_VERSION)
		version <<= ROOM_BITS;
	if (version <= making->kube->revision)
		version = making->kube->revision + 1;
	if (json_equal(value, json_object_get(old, "value")) &&
		strcmp(session, text_of(old, "session")) == 0 && strcmp(stamp, text_of(old, "stamp")) == 0)
		version = (uint64_t) number_of(old, "version");
	if (version > making->revision)
		making->revision = version;
	making->has_failed |=
		json_object_set_new(making->keys, name,
							json_pack("{s:o, s:s, s:s, s:I}", "value", value, "session", session,
									  "stamp", stamp, "version", (json_int_t) version)) != 0;
}

static void
make_record_key(Making *making, const Record *record)
{
	const json_t *object = object_of(making, record->object);
	const json_t *annotations = kube_meta(object, "annotations");
	json_t *value = json_object_get(annotations, record->key);
	char name[KUBE_NAME_MAX];
	/* these objects change with each renewal */
	const char *stamp =
		strcmp(record->object, "leader") == 0 || strcmp(record->object, "sites") == 0
			? text_of(annotations, joined(name, OURS, record->key))
			: text_of(json_object_get(object, "metadata"), "resourceVersion");

	if (record->fields[0] != NULL)
		make_key(making, record->key, gather(record, annotations), "", stamp, object);
	else if (value != NULL)
		make_key(making, record->key, json_incref(value), "", stamp, object);
}

static void
make_other_keys(Making *making)
{
	const json_t *object = object_of(making, OTHER_OBJECT);
	json_t *annotations = kube_meta(object, "annotations");
	const char *annotation;
	json_t *value;

	json_object_foreach(annotations, annotation, value)
	{
		const char *hash = text_after(annotation, OTHER_VALUE);
		char name[KUBE_NAME_MAX];
		const char *stamp = hash != NULL ? text_of(annotations, joined(name, OTHER_KEY, hash)) : "";
		const char *space = strchr(stamp, ' ');

		if (space != NULL)
			make_key(making, space + 1, json_incref(value), "", stamp, object);
	}
}

static void
make_leader_keys(Making *making)
{
	const json_t *object = object_of(making, "leader");
	const json_t *annotations = kube_meta(object, "annotations");
	const char *leader = text_of(annotations, "leader");
	char session[CLUSTER_SESSION_MAX];
	char name[KUBE_NAME_MAX];

	if (leader[0] == '\0')
		return;
	if (session_of(annotations, text_of(annotations, "acquireTime"), session)[0] == '\0')
		snprintf(session, sizeof(session), "patroni-%016" PRIx64, hash_text(leader));
	make_key(making, "leader", json_string(leader), session, text_of(annotations, "acquireTime"),
			 object);
	make_key(making, joined(name, WIRE_SESSIONS, session),
			 json_sprintf("%.9s000", text_of(annotations, "ttl")), "",
			 text_of(annotations, "renewTime"), object);
}

static void
make_pod_keys(Making *making, const char *pod, json_t *annotations)
{
	const char *status = text_of(annotations, "status");
	char session[CLUSTER_SESSION_MAX];
	char name[KUBE_NAME_MAX];
	const char *annotation;
	const json_t *beat;

	if (status[0] != '\0')
		make_key(making, joined(name, "members/", pod), json_string(status),
				 session_of(annotations, status, session), "", NULL);
	json_object_foreach(annotations, annotation, beat)
	{
		const char *id = text_after(annotation, BEAT);

		if (id == NULL || !json_is_string(beat) ||
			json_object_get(making->keys, joined(name, WIRE_SESSIONS, id)) != NULL)
			continue;
		make_key(making, name, json_sprintf("%" PRId64, invented_session_ttl_ms(id)), "",
				 json_string_value(beat), NULL);
		json_object_set_new(json_object_get(making->keys, name), "pod", json_string(pod));
	}
}

/* The group that an object of the copy belongs to. */
static const char *
group_of(const Kube *kube, const json_t *object)
{
	if (!kube->line.config->is_whole_scope)
		return kube->line.config->group;
	return text_of(kube_meta(object, "labels"), KUBE_GROUP_LABEL);
}

/* The copy has changed. */
void
kube_make_keys(Kube *kube)
{
	Making making = { .kube = kube, .keys = json_pack("{}"), .revision = kube->revision };
	json_t *groups = json_pack("{}");
	const char *name;
	const json_t *object;

	json_object_foreach(kube->lists[KUBE_RECORDS].objects, name, object)
	{
		making.has_failed |= json_object_set_new(groups, group_of(kube, object), json_null()) != 0;
	}
	json_object_foreach(groups, making.group, object)
	{
		make_other_keys(&making);
		make_leader_keys(&making);
		for (const Record *record = records; record->key != NULL; record++)
			make_record_key(&making, record);
	}
	json_decref(groups);
	json_object_foreach(kube->lists[KUBE_PODS].objects, name, object)
	{
		making.group = group_of(kube, object);
		make_pod_keys(&making, name, kube_meta(object, "annotations"));
	}
	if (making.revision == kube->revision && !json_equal(making.keys, kube->keys))
		making.revision++;
	kube->revision = making.revision;
	json_decref(kube->keys);
	kube->keys = making.has_failed ? NULL : json_incref(making.keys);
	json_decref(making.keys);
}

/* They are what the errand has read.  False: it has ended. */
bool
kube_show_keys(Errand *errand)
{
	const Kube *kube = (Kube *) errand->line;
	const char *name;
	const json_t *key;

	errand_forget_keys(errand);
	errand->answer.revision = kube->revision;
	json_object_foreach(kube->keys, name, key)
	{
		if (!errand_add_key(errand, name, text_of(key, "value"), text_of(key, "session"),
							(uint64_t) number_of(key, "version")))
			return false;
	}
	if (kube->keys == NULL)
		errand_fail(errand, WIRE_BUSY, "out of memory");
	return kube->keys != NULL;
}

/* ---------------------------------------------------------------- from writes to patches */

/* Now, and never the time in "before": a patch that changes nothing is no write. */
static json_t *
new_time(const char *before)
{
	int64_t now_ms = clock_wall_ms();
	char text[40];

	do
		timestamp_to_text(now_ms++, text);
	while (text_after(before, text) != NULL);
	return json_string(text);
}

static json_t *
under(const char *session, const char *with)
{
	return session != NULL && with != NULL ? json_sprintf("%s %" PRIx64, session, hash_text(with))
										   : json_null();
}

/* The labels by which services find a pod whose member key has this value, or none. */
static json_t *
role_labels(const Kube *kube, const char *pod, const char *value)
{
	const json_t *options = kube->line.options;
	json_t *member = json_loads(value != NULL ? value : "", 0, NULL);
	const char *role = text_of(member, "role");
	const char *state = text_of(member, "state");
	bool is_being_made = strstr(state, "initializing") || strstr(state, "custom bootstrap") ||
						 strcmp(state, "creating replica") == 0;
	bool leads =
		member != NULL && strcmp(pod, text_of(json_object_get(kube->keys, "leader"), "value")) == 0;
	bool follows = strcmp(state, "running") == 0 && strcmp(role, "replica") == 0;
	const char *label = NULL;
	const char *name;
	json_t *labels;
	json_t *each;

	if (leads)
		label = text_of(options, strcmp(role, "standby_leader") == 0 ? "standby_leader_label_value"
																	 : "leader_label_value");
	else if (follows)
		label = text_of(options, "follower_label_value");
	labels = json_pack("{s:s?}", text_of(options, "role_label"), label);
	if (text_of(options, "tmp_role_label")[0] != '\0')
		json_object_set_new(labels, text_of(options, "tmp_role_label"),
							label == NULL ? json_null()
										  : json_string(leads ? "primary" : "replica"));
	json_object_foreach(json_object_get(options, "bootstrap_labels"), name, each)
	{
		json_object_set(labels, name, is_being_made ? each : json_null());
	}
	json_decref(member);
	return labels;
}

/* Where the service of the leader's Endpoints leads: to the own pod. */
static json_t *
own_subsets(const Kube *kube)
{
	const json_t *options = kube->line.options;
	const json_t *pod = own_pod(kube);
	const json_t *spec = json_object_get(pod, "spec");
	const char *ip = text_of(options, "pod_ip")[0] != '\0'
						 ? text_of(options, "pod_ip")
						 : text_of(json_object_get(pod, "status"), "podIP");
	json_t *ports = json_is_array(json_object_get(options, "ports"))
						? json_deep_copy(json_object_get(options, "ports"))
						: json_pack("[{}]");
	json_t *port;
	size_t i;

	json_array_foreach(ports, i, port)
	{
		int64_t number = 5432;

		if (json_object_get(port, "port") != NULL)
			(void) value_to_int(json_object_get(port, "port"), NULL, &number);
		json_object_set_new(port, "port", json_integer(number));
	}
	return json_pack("[{s:o, s:[{s:s, s:O*, s:O*, s:{s:s, s:s, s:s, s:O*}}]}]", "ports", ports,
					 "addresses", "ip", ip, "hostname", json_object_get(spec, "hostname"),
					 "nodeName", json_object_get(spec, "nodeName"), "targetRef", "kind", "Pod",
					 "name", text_of(options, "name"), "namespace", text_of(options, "namespace"),
					 "uid", kube_meta(pod, "uid"));
}

static json_t *
leader_annotations(const json_t *old, const WireWrite *write)
{
	json_t *now;

	if (write->value == NULL)
		return json_pack("{s:n, s:n}", "leader", UNDER);
	now = new_time(text_of(old, "renewTime"));
	if (write->session == NULL)
		return json_pack("{s:o}", "renewTime", now);
	return json_pack("{s:s, s:o, s:O, s:o, s:o, s:o}", "leader", write->value, "ttl",
					 json_sprintf("%" PRId64, invented_session_ttl_ms(write->session) / 1000),
					 "acquireTime", now, "renewTime", now, "transitions",
					 json_sprintf("%lu", strtoul(text_of(old, "transitions"), NULL, 10) +
											 (text_of(old, "transitions")[0] != '\0' &&
											  text_of(old, "leader")[0] == '\0')),
					 UNDER, under(write->session, json_string_value(now)));
}

static json_t *
record_annotations(const Record *record, const json_t *old, const char *value)
{
	char ours[KUBE_NAME_MAX];
	json_t *annotations;

	joined(ours, OURS, record->key);
	if (record->fields[0] == NULL)
		return json_pack("{s:s?, s:o}", record->key, value, ours,
						 value != NULL ? new_time(text_of(old, ours)) : json_null());
	annotations = spread(record, value);
	json_object_set_new(annotations, ours, value != NULL ? json_string(value) : json_null());
	json_object_set_new(annotations, OURS "written", new_time(text_of(old, OURS "written")));
	return annotations;
}

static json_t *
other_annotations(const json_t *old, const WireWrite *write)
{
	char key[KUBE_NAME_MAX];
	char value[KUBE_NAME_MAX];
	json_t *now;
	json_t *stamp;

	snprintf(key, sizeof(key), OTHER_KEY "%016" PRIx64, hash_text(write->key));
	snprintf(value, sizeof(value), OTHER_VALUE "%016" PRIx64, hash_text(write->key));
	if (write->value == NULL)
		return json_pack("{s:n, s:n}", key, value);
	now = new_time(text_of(old, key));
	stamp = now != NULL ? json_sprintf("%s %s", json_string_value(now), write->key) : NULL;
	json_decref(now);
	return json_pack("{s:o, s:s}", key, stamp, value, write->value);
}

/*
 * A member that took the leader lock while its pod could not be written has its session in the
 * leader object only.  The pod gets it with the member key, which must never be seen without it.
 */
static json_t *
member_annotations(const Kube *kube, const json_t *old, const WireWrite *write)
{
	json_t *annotations = json_pack("{s:s?, s:o}", "status", write->value, UNDER,
									under(write->session, write->value));
	char beat[KUBE_NAME_MAX];

	if (write->session != NULL &&
		strcmp(write->session, text_of(json_object_get(kube->keys, "leader"), "session")) == 0 &&
		json_object_get(old, joined(beat, BEAT, write->session)) == NULL)
		json_object_set_new(annotations, beat, new_time(""));
	return annotations;
}

/* Takes both over. */
static json_t *
patch_of(const json_t *object, const char *name, json_t *labels, json_t *annotations)
{
	return json_pack("{s:{s:s, s:O*, s:o, s:o}}", "metadata", "name", name, "resourceVersion",
					 kube_meta(object, "resourceVersion"), "labels", labels, "annotations",
					 annotations);
}

/*
 * A write as a merge patch (RFC 7386) of the object that kube_place() has named; to write a
 * session extends it.  The caller's; NULL: a text is not UTF-8, or there is no memory.
 */
json_t *
kube_patch(const Kube *kube, const KubePlace *place, const WireWrite *write)
{
	const json_t *object = kube_object(kube, place);
	const json_t *old = kube_meta(object, "annotations");
	const char *session = text_after(write->key, WIRE_SESSIONS);
	char beat[KUBE_NAME_MAX];
	json_t *patch;

	if (place->kind == KUBE_PODS && session != NULL)
	{
		joined(beat, BEAT, session);
		return patch_of(
			object, place->name, json_pack("{}"),
			json_pack("{s:o}", beat,
					  write->value != NULL ? new_time(text_of(old, beat)) : json_null()));
	}
	if (place->kind == KUBE_PODS)
		return patch_of(object, place->name, role_labels(kube, place->name, write->value),
						member_annotations(kube, old, write));
	if (record_of(write->key)->key != NULL)
		return patch_of(object, place->name, kube_labels(kube),
						record_annotations(record_of(write->key), old, write->value));
	if (!is_of_lease(write->key))
		return patch_of(object, place->name, kube_labels(kube), other_annotations(old, write));
	patch = patch_of(object, place->name, kube_labels(kube), leader_annotations(old, write));
	if (kube_uses_endpoints(kube) && (write->value == NULL || own_pod(kube) != NULL))
		json_object_set_new(patch, "subsets",
							write->value != NULL ? own_subsets(kube) : json_null());
	return patch;
}

/* A patch of the own pod if it has this session, and not the labels of its role; else NULL. */
json_t *
kube_relabel(const Kube *kube, const char *session)
{
	const char *name = text_of(kube->line.options, "name");
	const json_t *annotations = kube_meta(own_pod(kube), "annotations");
	json_t *labels = role_labels(kube, name, text_of(annotations, "status"));
	char beat[KUBE_NAME_MAX];

	if (json_object_get(annotations, joined(beat, BEAT, session)) != NULL &&
		!is_so(labels, kube_meta(own_pod(kube), "labels")))
		return patch_of(own_pod(kube), name, labels, json_pack("{}"));
	json_decref(labels);
	return NULL;
}
