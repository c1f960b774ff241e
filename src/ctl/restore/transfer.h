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

#define TRANSFER_UNCHANGED "Nothing was restored."
#define TRANSFER_UNKNOWN   "Either all of it was restored or nothing: check on the primary."

/* All pointers are borrowed. */
typedef struct Transfer
{
	const Copy *copy;
	const Settings *programs; /* its bin_dir has the client programs to use */
	PGconn *from;			  /* to the database in the copy */
	PGconn *to;				  /* to that on the primary; for a whole database, to "postgres" */
	const char *database;
	const char *schema;	  /* "" unless a whole schema is wanted */
	const char *tables;	  /* an SQL array of their quoted, qualified names; may be "{}" */
	const char *new_name; /* "" = the same */
	bool is_forced;
} Transfer;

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

/* transfer_report.c */
extern void transfer_report_empty(const Transfer *transfer);
extern void transfer_report_missing(const Transfer *transfer);

#endif /* PATRONI_CTL_RESTORE_TRANSFER_H */
