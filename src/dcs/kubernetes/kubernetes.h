/*-------------------------------------------------------------------------
 *
 * kubernetes.h
 *      What the files of the wire to Kubernetes share.
 *
 * Keys are annotations of pods and of four other objects, where Patroni has them
 * (patroni/dcs/kubernetes.py).  A handle keeps a copy of these objects, which every answer
 * of the API server feeds, and answers all questions from the keys of that copy.
 * The keys of a witness are in an object of their own, SCOPE-sites, and all further keys in
 * SCOPE-bgw.
 *
 * The objects of a Citus cluster have the group in their names and as a label.  A handle for the
 * whole scope has the keys of all groups; only the names of sessions do not begin with a group.
 *
 * Kubernetes has no versions of single annotations, and none that two kinds of objects
 * share.  So the handle counts for itself, as near to the resourceVersions as it can.
 *
 * Invariants:
 *  (1) Each write is of one object, and only if that is as the copy has it.
 *  (2) An object of the copy never goes back, but when the whole store has.
 *  (3) A session is there while the leader object or a pod names it.  So the leader's
 *      outlives a pod that is deleted while it runs.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_DCS_KUBERNETES_H
#define PATRONI_DCS_KUBERNETES_H

#include "dcs/errand.h"
#include "dcs/stream.h"

#define KUBE_NAME_MAX	 320
#define KUBE_GROUP_LABEL "citus-group"

typedef enum KubeKind
{
	KUBE_RECORDS, /* ConfigMaps, or Endpoints */
	KUBE_PODS,
	KUBE_KINDS,
} KubeKind;

typedef struct KubePlace
{
	KubeKind kind;
	char name[KUBE_NAME_MAX];
} KubePlace;

typedef struct Kube Kube;

/* The objects of one kind. */
typedef struct KubeList
{
	Kube *kube;
	json_t *objects;   /* by name; of one that is gone only its version is left */
	uint64_t position; /* the resourceVersion up to which all changes are known */
	HttpRequest *watch;
	JsonStream stream;
} KubeList;

struct Kube
{
	Line line;
	KubeList lists[KUBE_KINDS];
	json_t *keys; /* by name: "value", "session", "version"; NULL: there was no memory */
	uint64_t revision;
	Errand *watch; /* NULL: none has begun to watch */
	json_t *credentials;
	int64_t credentials_ms; /* when they were read; 0 = they have to be */
};

/* kubernetes_keys.c */
extern uint64_t kube_version(const json_t *object);
extern json_t *kube_object(const Kube *kube, const KubePlace *place);
extern void kube_learn(Kube *kube, KubeKind kind, json_t *object, bool is_gone);
extern void kube_make_keys(Kube *kube);
extern bool kube_show_keys(Errand *errand) MUST_CHECK;
extern KubePlace kube_place(const Kube *kube, const char *key);
extern json_t *kube_labels(const Kube *kube);
extern json_t *kube_patch(const Kube *kube, const KubePlace *place, const WireWrite *write);
extern json_t *kube_relabel(const Kube *kube, const char *session);

/* kubernetes_api.c */
extern void kube_path(const Kube *kube, KubeKind kind, const char *name, char *path);
extern void kube_sign(Line *line, HttpOptions *options);
extern void kube_refused(Errand *errand, const HttpAnswer *http, const json_t *json);
extern void kube_list(Errand *errand);
extern void kube_tell(Kube *kube);
extern void kube_errand_ended(Errand *errand);

/* Are the records Endpoints? */
static inline bool
kube_uses_endpoints(const Kube *kube)
{
	return json_is_true(json_object_get(kube->line.options, "use_endpoints"));
}

/* A member of an object's metadata, borrowed. */
static inline json_t *
kube_meta(const json_t *object, const char *name)
{
	return json_object_get(json_object_get(object, "metadata"), name);
}

#endif /* PATRONI_DCS_KUBERNETES_H */
