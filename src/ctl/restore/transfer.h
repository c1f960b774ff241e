/*-------------------------------------------------------------------------
 *
 * transfer.h
 *      What the parts of "patroni_ctl copy restore" share.
 *
 * Invariants:
 *  (1) The primary gets all of what was asked for, or none of it.
 *  (2) Nothing that exists there is replaced, and no sequence is lowered.
 *  (3) Names are compared as text, and only the server quotes them.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_RESTORE_TRANSFER_H
#define PATRONI_CTL_RESTORE_TRANSFER_H

#include "ctl/restore/copy.h"

#define TRANSFER_PARAMETERS(...) PROGRAM_WORDS(__VA_ARGS__)

/* Begins a query.  "tree" has the relations $1, their partitions and their inheritance children. */
#define TRANSFER_TREE \
	"WITH RECURSIVE tree(oid) AS (SELECT to_regclass(unnest($1::text[]))::oid UNION " \
	"SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid) "

/* After TRANSFER_TREE: the objects that its tables own or use in a default, among them sequences. */
#define TRANSFER_SEQUENCES \
	"SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND refclassid = classid " \
	"AND " \
	"refobjid IN (TABLE tree) UNION SELECT refobjid FROM pg_depend JOIN pg_attrdef a ON " \
	"classid = a.tableoid AND objid = a.oid WHERE adrelid IN (TABLE tree)"

/* For pg_dump.  In double quotes, no character of a pattern is special. */
#define TRANSFER_PATTERN(name) "'\"' || replace(" name ", '\"', '\"\"') || '\"'"

/* As in pg_dump, so that the text of a value means the same on both servers. */
#define TRANSFER_FORMATS \
	"SET datestyle = ISO; SET intervalstyle = postgres; SET extra_float_digits = 3; " \
	"SET lc_monetary = 'C'; SET xmloption = content; SET array_nulls = on; SET row_security = off"

#define TRANSFER_ENCODING "' (ENCODING ' || quote_literal(getdatabaseencoding()) || ')'"

/* Foreign keys to reference tables need the first, and triggers that the tables had the second. */
#define TRANSFER_CITUS_SETTINGS \
	"SET citus.multi_shard_modify_mode = sequential; SET citus.enable_unsafe_triggers = on;"

#define TRANSFER_UNCHANGED "Nothing was restored."
#define TRANSFER_UNKNOWN   "Either all of it was restored or nothing: check on the primary."

/* All pointers are borrowed. */
typedef struct Transfer
{
	const Copy *copy;
	const Settings *programs; /* its bin_dir has the client programs to use */
	PGconn *from;			  /* to the database in the copy */
	PGconn *to;				  /* to that on the primary; for a whole database, to "postgres" */
	const CopyGroups *groups; /* that database in each group; NULL unless it has Citus */
	const char *database;
	const char *schema;	  /* "" unless a whole schema is wanted */
	const char *tables;	  /* an SQL array of their quoted, qualified names; may be "{}" */
	const char *new_name; /* "" = the same */
	bool is_forced;
} Transfer;

/* Where the lines of a COPY TO go. */
typedef struct RowSink
{
	bool (*put)(void *context, const char *row, int length, Error *error);
	void *context;
} RowSink;

/* transfer_sql.c */
extern PGresult *transfer_query(PGconn *conn, const char *sql, const char *const *parameters,
								Error *error);
extern bool transfer_run(PGconn *conn, const char *sql, Error *error) MUST_CHECK;
extern bool transfer_run_column(PGconn *conn, const PGresult *statements, int column,
								Error *error) MUST_CHECK;
extern bool transfer_refuse_if(PGconn *conn, const char *sql, const char *const *parameters,
							   Error *error) MUST_CHECK;
extern PGresult *transfer_default_privileges(const Transfer *transfer, Error *error);
extern bool transfer_commit(PGconn *conn, Error *error) MUST_CHECK;

/* transfer_dump.c */
extern bool transfer_objects(const Transfer *transfer, Error *error) MUST_CHECK;
extern int transfer_dump(const Transfer *transfer, Error *error);
extern bool transfer_load_database(const Transfer *transfer, int dump_fd, const char *database,
								   Error *error) MUST_CHECK;

/* transfer_database.c */
extern bool transfer_database(const Transfer *transfer, Error *error) MUST_CHECK;

/* transfer_rows.c */
extern bool transfer_rows(const Transfer *transfer, Error *error) MUST_CHECK;
extern bool transfer_pass_rows(PGconn *from, const char *sql, const RowSink *sink,
							   Error *error) MUST_CHECK;
extern bool transfer_read_rows(const Transfer *transfer, const char *oids, const char *columns,
							   const RowSink *sink, Error *error) MUST_CHECK;

/* transfer_citus.c */
extern PGresult *transfer_citus_exclusions(const Transfer *transfer, Error *error);
extern bool transfer_citus_rows(const Transfer *transfer, const char *oid, const char *columns,
								const RowSink *sink, Error *error) MUST_CHECK;
extern bool transfer_citus_script(const Transfer *transfer, FILE *script, Error *error) MUST_CHECK;
extern void transfer_citus_sequences(const Transfer *transfer);
extern PGresult *transfer_citus_internals(const Transfer *transfer, Error *error);

/* transfer_report.c */
extern void transfer_report_empty(const Transfer *transfer);
extern void transfer_report_missing(const Transfer *transfer);

#endif /* PATRONI_CTL_RESTORE_TRANSFER_H */
