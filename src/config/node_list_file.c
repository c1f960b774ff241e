/*-------------------------------------------------------------------------
 *
 * node_list_file.c
 *      A node's copy of the list of nodes: main.nodes for the configuration main.yml.
 *
 * The services cannot write to /etc, and patroni_ctl does not know their $STATE_DIRECTORY, so
 * there can be several copies.  The newest one counts.
 *
 * Invariant: a copy applies only while "scope" and "members" of the configuration are what
 * they were when it was written.  An operator who has lost the DCS can therefore edit "members".
 *-------------------------------------------------------------------------
 */
#include "config/node_list.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/privilege.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/state_files.h"

#define DEFAULT_STATE_DIRECTORY "/var/lib/patroni_bgw"

static void
add_copy(Copies *copies, const char *directory, size_t length, const char *name)
{
	const char *dot = strrchr(name, '.');
	int stem_length = dot != NULL && dot != name ? (int) (dot - name) : (int) strlen(name);

	if (snprintf(copies->paths[copies->count], PATH_MAX, "%.*s/%.*s%s", (int) length, directory,
				 stem_length, name, copies->suffix) < PATH_MAX)
		copies->count++;
}

/* A configuration that is a directory, or only the environment, has the name "main". */
void
state_files_find(Copies *copies, const char *config_path, const char *suffix)
{
	const char *state = getenv("STATE_DIRECTORY");
	struct stat status;
	const char *name = "main";
	const char *slash;
	bool is_file;
	bool exists;

	privilege_raise(ROOT_ARGUMENT);
	exists = config_path != NULL && stat(config_path, &status) == 0;
	privilege_lower();
	is_file = exists && !S_ISDIR(status.st_mode);
	slash = is_file ? strrchr(config_path, '/') : NULL;
	if (is_file)
		name = slash != NULL ? slash + 1 : config_path;
	copies->suffix = suffix;
	copies->count = 0;
	if (state != NULL && state[0] == '/')
		add_copy(copies, state, strcspn(state, ":"), name);
	if (!exists)
		return;
	if (!is_file)
		add_copy(copies, config_path, strlen(config_path), name);
	else if (slash != NULL)
		add_copy(copies, config_path, (size_t) (slash - config_path), name);
	else
		add_copy(copies, ".", 1, name);
	add_copy(copies, DEFAULT_STATE_DIRECTORY, strlen(DEFAULT_STATE_DIRECTORY), name);
}

/* What the invariant compares; a new reference. */
static json_t *
describe_configuration(const json_t *document)
{
	const json_t *members = json_object_get(document, "members");

	return json_pack("{s:O?, s:O?}", "scope", json_object_get(document, "scope"), "members",
					 members != NULL ? members : document_get(document, "raft.partner_addrs"));
}

/*
 * Put the newest copy that applies into "document", which was read from "config_path" (may be
 * NULL).  A copy that cannot be used is a warning.
 */
void
node_list_load(json_t *document, const char *config_path, ConfigProblems *problems)
{
	json_t *configuration = describe_configuration(document);
	Copies copies;

	json_object_del(document, NODE_LIST_KEY);
	state_files_find(&copies, config_path, NODE_LIST_SUFFIX);
	for (int i = 0; i < copies.count; i++)
	{
		char *text = privilege_read(copies.paths[i], CONFIG_FILE_SIZE_MAX);
		json_t *copy = text != NULL ? json_loads(text, 0, NULL) : NULL;
		json_t *list = json_object_get(copy, "list");

		if (text != NULL && !node_list_is_valid(list))
			problem_at(problems, false, copies.paths[i], "",
					   "this copy of the list of nodes is invalid, and is ignored; remove it");
		else if (json_equal(json_object_get(copy, "configuration"), configuration) &&
				 node_list_supersedes(list, json_object_get(document, NODE_LIST_KEY)))
			json_object_set(document, NODE_LIST_KEY, list);
		json_decref(copy);
		free(text);
	}
	json_decref(configuration);
}

/* Root does not follow a link, which postgres could have made. */
static bool
write_copy(const char *path, const char *text, Error *error)
{
	const NewFile file = { .path = path, .content = text, .length = strlen(text), .mode = 0644 };

	return privilege_has_root() ? privilege_write(&file, error)
								: file_replace(path, text, file.length, file.mode, error);
}

/* Write a copy for the configuration "document" at the first place that takes it. */
bool
node_list_save(const json_t *list, const json_t *document, const char *config_path, Error *error)
{
	json_t *copy =
		json_pack("{s:o, s:O}", "configuration", describe_configuration(document), "list", list);
	char *text = json_dumps(copy, JSON_INDENT(2));
	bool ok = false;
	Copies copies;
	Error later;

	state_files_find(&copies, config_path, NODE_LIST_SUFFIX);
	error_set(error, text != NULL ? "there is no configuration file" : "out of memory");
	for (int i = 0; text != NULL && !ok && i < copies.count; i++)
		ok = write_copy(copies.paths[i], text, i == 0 ? error : &later);
	free(text);
	json_decref(copy);
	if (ok)
		return true;
	error_detail(error, "After a restart, this node looks for the DCS at outdated addresses.");
	error_hint(error, "Free space, or set STATE_DIRECTORY to a writable directory.");
	return error_wrap(error, "could not save the list of nodes");
}

/* For the configuration of a new cluster: remove what an earlier one has left. */
void
node_list_remove_copies(const char *config_path)
{
	Copies copies;

	state_files_find(&copies, config_path, NODE_LIST_SUFFIX);
	for (int i = 0; i < copies.count; i++)
		(void) unlink(copies.paths[i]);
}
