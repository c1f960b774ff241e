/*-------------------------------------------------------------------------
 *
 * scratch_server.c
 *      Keeps a server of ctl/scratch_server.c inside its data directory.
 *
 * The replay of CREATE TABLESPACE uses the original location, where the member that runs on this
 * host has its own files.  With an empty location, the tablespace is created in pg_tblspc instead
 * (create_tablespace_directories() in tablespace.c).
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog_internal.h"
#include "commands/tablespace.h"
#include "utils/guc.h"

#include "backend/scratch_server.h"

static void
redo_tablespace_in_place(XLogReaderState *record)
{
	if ((XLogRecGetInfo(record) & ~XLR_INFO_MASK) == XLOG_TBLSPC_CREATE)
		((xl_tblspc_create_rec *) XLogRecGetData(record))->ts_path[0] = '\0';
	tblspc_redo(record);
}

/* Call this in the postmaster.  Returns false, and does nothing, in any other server. */
bool
scratch_server_init(void)
{
	if (GetConfigOption("patroni_verify.scratch", true, false) == NULL)
		return false;
	RmgrTable[RM_TBLSPC_ID].rm_redo = redo_tablespace_in_place;
	return true;
}
