/*-------------------------------------------------------------------------
 *
 * cmd_discard.c
 *      patroni_ctl discard: remove what repairs have kept on this node.
 *-------------------------------------------------------------------------
 */
#include "ctl/ctl.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "cluster/text.h"
#include "ctl/local_server.h"
#include "postgres/replace/kept_data.h"
#include "postgres/postgres_files.h"

/* May this be the only record of commits that a failover has lost? */
static bool
has_lost_commits(const json_t *item)
{
	return strcmp(text_of(item, "kind"), "diverged_data") == 0 ||
		   (strcmp(text_of(item, "kind"), "diverged_wal") == 0 &&
			!directory_has(text_of(item, "path"), KEPT_WAL_NO_COMMITS));
}

/* Remove those from the list, and print them.  Returns their number. */
static int
spare_lost_commits(json_t *kept)
{
	int count = 0;

	for (size_t i = 0; i < json_array_size(kept);)
		if (has_lost_commits(json_array_get(kept, i)))
		{
			printf("Keeping %s\n", text_of(json_array_get(kept, i), "path"));
			json_array_remove(kept, i);
			count++;
		}
		else
			i++;
	if (count > 0)
		puts("That may be the only record of commits that a failover has lost. To remove it, add "
			 "--accept-data-loss.");
	return count;
}

static int
discard(const Ctl *ctl, json_t *kept, const char *data_directory)
{
	char note[PATH_MAX];
	bool is_restoring =
		path_beside(note, data_directory, RESTORE_NOTE_SUFFIX) && access(note, F_OK) == 0;
	const json_t *item;
	Error error;
	size_t i;

	if (is_restoring)
		puts("A restore is in progress: the old data of restores is kept until it ends.");
	if (!ctl->flags[OPTION_ACCEPT_DATA_LOSS] && spare_lost_commits(kept) > 0 &&
		json_array_size(kept) == 0)
		return ctl_fail("Nothing was removed");
	if (json_array_size(kept) == 0)
	{
		if (!is_restoring)
			puts("Nothing is kept on this node.");
		return CTL_EXIT_OK;
	}
	if (!ctl->flags[OPTION_FORCE])
	{
		json_array_foreach(kept, i, item) puts(text_of(item, "path"));
		if (!ctl_confirm("These directories may contain commits that no member has. Remove them?"))
			return ctl_fail("Aborted");
	}
	error_clear(&error);
	json_array_foreach(kept, i, item)
	{
		if (!kept_data_remove(text_of(item, "path"), data_directory, &error))
			return ctl_fail("%s", error.message);
		printf("Removed %s\n", text_of(item, "path"));
	}
	return CTL_EXIT_OK;
}

/* Returns the exit code.  The files are removed as the owner of the data directory. */
int
command_discard(Ctl *ctl)
{
	static Settings settings;
	json_t *kept;
	Error error;
	int status;

	settings_init(&settings);
	if (!ctl_member_settings(ctl, &settings))
		return CTL_EXIT_ERROR;
	error_clear(&error);
	if (!local_server_become_owner(settings.data_dir, &error))
		return ctl_fail("%s", error.message);
	kept = kept_data_list(settings.data_dir);
	status = kept != NULL ? discard(ctl, kept, settings.data_dir) : ctl_fail("out of memory");
	json_decref(kept);
	local_server_become_self();
	return status;
}
