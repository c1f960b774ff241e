/*-------------------------------------------------------------------------
 *
 * extension_schema.c
 *      Refuses to run the extension's scripts in a schema that another role controls.
 *
 * CREATE EXTENSION uses an existing schema "patroni", and puts it into the search_path of the
 * script (execute_extension_script() in extension.c).  An operator or a function there could
 * become a part of our views, which superusers read.
 *
 * The check is in the library, so that it also covers the scripts of released versions.  If the
 * library is not preloaded, the first CREATE FUNCTION loads it, before any view is created.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/extension_schema.h"

#include "backend/object_access.h"

#include "catalog/pg_rewrite.h"
#include "commands/extension.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "postgres/trust.h"

static void
check_schema(void)
{
	int level = NewGUCNestLevel();

	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	PushActiveSnapshot(GetLatestSnapshot());
	if (SPI_connect() != SPI_OK_CONNECT || SPI_execute(TRUST_SCHEMA_SQL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not check the owner of schema \"patroni\"");
	if (SPI_processed > 0)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("%s", SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1)),
				 errdetail("That role could run code as any user of extension \"patroni_bgw\"."),
				 errhint("Run: %s.", TRUST_SCHEMA_REMEDY)));
	SPI_finish();
	PopActiveSnapshot();
	AtEOXact_GUC(true, level);
}

/* The check follows each view, whose names have been resolved by then. */
static void
access_object(ObjectAccessType access, Oid class, Oid object, int part, void *argument)
{
	if (class == RewriteRelationId && creating_extension &&
		CurrentExtensionObject == get_extension_oid("patroni_bgw", true))
		check_schema();
}

/* Install the hook.  Called by _PG_init(), also if the library is not preloaded. */
void
extension_schema_init(void)
{
	object_access_listen(OAT_POST_CREATE, access_object);
}
