/*-------------------------------------------------------------------------
 *
 * sql.h
 *      What the files with SQL functions share.  sql.c defines these functions.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_SQL_H
#define PATRONI_BACKEND_SQL_H

#include "postgres.h"

#include "fmgr.h"
#include "lib/stringinfo.h"
#include "utils/jsonb.h"
#include "utils/tuplestore.h"

#define DEFAULT_TIMEOUT_MS INT64CONST(60000)

extern Datum jsonb_from_text(const char *text);
extern char *json_member(Jsonb *object, const char *name);
extern void add_name(StringInfo json, const char *name);
extern Tuplestorestate *begin_rows(FunctionCallInfo fcinfo, TupleDesc *description);
extern bool may_see_secrets(FunctionCallInfo fcinfo);
extern void begin_arguments(StringInfo json);
extern void add_text_argument(StringInfo json, const char *name, FunctionCallInfo fcinfo,
							  int index);
extern void add_time_argument(StringInfo json, const char *name, FunctionCallInfo fcinfo,
							  int index);
extern int64 timeout_argument(FunctionCallInfo fcinfo, int index);
extern char *run_command(const char *kind, StringInfo json, int64 timeout_ms);
extern Datum return_text(FunctionCallInfo fcinfo, const char *text);

#endif /* PATRONI_BACKEND_SQL_H */
