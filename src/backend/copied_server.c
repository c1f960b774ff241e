/*-------------------------------------------------------------------------
 *
 * copied_server.c
 *      Makes a plain server of a copy of a member's data directory.
 *
 * A base backup contains the configuration files that the supervisor wrote for the member.  With
 * them, the copy would use the member's lease page and supervisor, stream under its name and from
 * its slot, and write to its archive.  The names of the page and the socket are derived from the
 * path of the data directory, so they show whether the files were written for this one.
 *
 * A member's data directory that was moved looks the same.  It must not accept the cluster's
 * clients without a fence, so the server starts only if it was given a port of its own.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/copied_server.h"

#include <fnmatch.h>

#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/guc_tables.h"

#include "backend/compat.h"
#include "base/lease_page.h"

/* What connects a server to the cluster, and the value that does not. */
static const struct
{
	const char *name;
	const char *value;
} member_settings[] = {
	{ "patroni.lease_page", "" },
	{ "patroni.socket", "" },
	{ "primary_conninfo", "" },
	{ "primary_slot_name", "" },
	{ "restore_command", "" },
	{ "archive_cleanup_command", "" },
	{ "recovery_end_command", "" },
	{ "synchronous_standby_names", "" },
	{ "synchronized_standby_slots", "" },
	{ "sync_replication_slots", "off" },
};

/* The file that the value in force is from; "" for any other source or an unknown name. */
static const char *
source_file(const char *name)
{
	int count;
	struct config_generic **settings = COMPAT_GUC_VARIABLES(&count);

	for (int i = 0; i < count; i++)
		if (strcmp(settings[i]->name, name) == 0 && settings[i]->source == PGC_S_FILE &&
			settings[i]->sourcefile != NULL)
			return settings[i]->sourcefile;
	return "";
}

/* The options of a copy are on its command line or, as by pg_basebackup -R, in the last file. */
static bool
is_inherited(const char *name)
{
	const char *file = source_file(name);

	return file[0] != '\0' && fnmatch("*/" PG_AUTOCONF_FILENAME, file, 0) != 0;
}

/* Has lease_page_names() made this value for another directory? */
static bool
is_of_other_directory(const char *name, const char *own)
{
	const char *value = GetConfigOption(name, false, false);

	return fnmatch("*/patroni.[0-9]*.????????????????*", value, 0) == 0 &&
		   strcmp(value, own) != 0 && is_inherited(name);
}

/*
 * For _PG_init() in the postmaster.  Returns whether the server is such a copy, which must get
 * neither a lease page nor a worker.  Raises FATAL if it would use the member's port.
 */
bool
copied_server_init(void)
{
	char page[LEASE_PAGE_NAME_MAX];
	char socket_path[LEASE_PAGE_NAME_MAX + 16];
	Error error;

	if (!lease_page_names(DataDir, page, socket_path, &error))
		return false;

	/* whoever has unset the page has chosen the other settings too, as a restore does */
	if (!is_of_other_directory("patroni.lease_page", page))
		return GetConfigOption("patroni.lease_page", false, false)[0] == '\0' &&
			   is_of_other_directory("patroni.socket", socket_path);
	if (is_inherited("port"))
		ereport(
			FATAL,
			(errcode(ERRCODE_CONFIG_FILE_ERROR),
			 errmsg("data directory \"%s\" was copied or moved from a member of a cluster",
					DataDir),
			 errdetail(
				 "On the member's port, it could accept writes that are meant for the cluster."),
			 errhint("To run a copy as a plain server, give it another port: pg_ctl start -o \"-p "
					 "PORT\". If the directory was moved, change postgresql.data_dir and start "
					 "patroni_supervisor.")));
	for (size_t i = 0; i < lengthof(member_settings); i++)
		if (is_inherited(member_settings[i].name))
			SetConfigOption(member_settings[i].name, member_settings[i].value, PGC_POSTMASTER,
							PGC_S_OVERRIDE);

	/* the member may have got it by ALTER SYSTEM */
	if (source_file("archive_mode")[0] != '\0')
		SetConfigOption("archive_mode", "off", PGC_POSTMASTER, PGC_S_OVERRIDE);
	ereport(WARNING,
			(errmsg("running as a plain server: data directory \"%s\" is a copy of a member's",
					DataDir),
			 errdetail("The member's settings for replication and archiving are ignored."),
			 errhint("To keep this server, replace them in \"%s\", and remove "
					 "\"patroni.lease_page\" and \"patroni.socket\" there.",
					 ConfigFileName)));
	return true;
}
