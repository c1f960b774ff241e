/*-------------------------------------------------------------------------
 *
 * kubeconfig.c
 *      Where the API server of Kubernetes is: as a pod is told, or as kubectl is.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/config_internal.h"

/* Of the list "clusters" what the item of that name has as "cluster", and so on. */
static json_t *
named(const json_t *file, const char *kind, const char *name)
{
	char list[16];
	json_t *item;
	size_t i;

	snprintf(list, sizeof(list), "%ss", kind);
	json_array_foreach(json_object_get(file, list), i, item)
	{
		const char *its = json_string_value(json_object_get(item, "name"));

		if (name != NULL && its != NULL && strcmp(its, name) == 0)
			return json_object_get(item, kind);
	}
	return NULL;
}

/*
 * The keys of the cluster and of the user of a context (NULL or "": the current one) in one
 * object, which is the caller's.  NULL: see "problems".
 */
json_t *
kubeconfig_read(const char *path, const char *context_name, ConfigProblems *problems)
{
	size_t length;
	char *text = config_read_file(path, &length, problems);
	json_t *file = text != NULL ? config_read_yaml(text, length, path, problems) : NULL;
	const json_t *context;
	json_t *found;

	free(text);
	if (file == NULL)
		return NULL;
	if (context_name == NULL || context_name[0] == '\0')
		context_name = json_string_value(json_object_get(file, "current-context"));
	context = named(file, "context", context_name);
	found = json_deep_copy(
		named(file, "cluster", json_string_value(json_object_get(context, "cluster"))));
	json_object_update(found,
					   named(file, "user", json_string_value(json_object_get(context, "user"))));
	if (found == NULL)
		problem_at(problems, true, path, "contexts", "there is no context \"%s\" with a cluster",
				   context_name != NULL ? context_name : "");
	json_decref(file);
	return found;
}

/* Put "kubernetes.url" in where it is not given: the server has another environment than ours. */
void
kubernetes_complete(json_t *document, char **environment, ConfigProblems *problems)
{
	json_t *section = json_object_get(document, "kubernetes");
	const char *host = environment_value(environment, "KUBERNETES_SERVICE_HOST");
	const char *port = environment_value(environment, "KUBERNETES_SERVICE_PORT");
	const char *home = environment_value(environment, "HOME");
	const char *path = json_string_value(json_object_get(section, "kubeconfig"));
	char text[SETTINGS_PATH_MAX];
	json_t *found;

	if (section == NULL || strcmp(store_section(document), "kubernetes") != 0 ||
		json_object_get(section, "url") != NULL)
		return;
	if (path == NULL && host != NULL && port != NULL)
	{
		join_address(text, sizeof(text), host, (int) strtol(port, NULL, 10));
		json_object_set_new(section, "url", json_sprintf("https://%s", text));
		return;
	}
	if (path == NULL)
		path = environment_value(environment, "KUBECONFIG");
	snprintf(text, sizeof(text), "%s/.kube/config", home != NULL ? home : "");
	if (path == NULL && access(text, F_OK) == 0)
		path = text;
	if (path == NULL)
		return;
	found = kubeconfig_read(path, json_string_value(json_object_get(section, "context")), problems);
	json_object_set(section, "url", json_object_get(found, "server"));
	json_object_set_new(section, "kubeconfig", json_string(path));
	json_decref(found);
}
