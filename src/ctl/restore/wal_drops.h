/*-------------------------------------------------------------------------
 *
 * wal_drops.h
 *      Finds the commits that removed the files of a relation or a database.  No I/O.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_RESTORE_WAL_DROPS_H
#define PATRONI_CTL_RESTORE_WAL_DROPS_H

#include <jansson.h>

#include "ctl/restore/wal_scan.h"

/* A transaction that has done several of these gets the last that applies. */
typedef enum DropKind
{
	DROP_TRUNCATE, /* relations have got new files: also REINDEX and ALTER SEQUENCE */
	DROP_REWRITE,  /* as by VACUUM FULL, ALTER TABLE and REFRESH MATERIALIZED VIEW */
	DROP_RELATION,
	DROP_DATABASE,
} DropKind;

typedef struct Drop
{
	DropKind kind;
	int64_t wall_us; /* of the commit, since 1970 */
	Lsn before;		 /* a recovery that ends before this position has not begun the removal */
	uint32_t database;
	uint32_t n_files; /* that it has removed */

	/* These can be NULL, and are valid during the call. */
	const json_t *locked; /* {OID: true} for its exclusive locks */
	const json_t *notes;  /* {OID: {"kind", "parent", "name"}}, as in postgres/drop_note.h */
} Drop;

/* The caller sets the first three fields, zeroes the rest, and calls wal_drops_free(). */
typedef struct WalDrops
{
	int major; /* of PostgreSQL */
	void (*visit)(void *context, const Drop *drop);
	void *context;

	json_t *open;			   /* what is known of unfinished transactions, by ID */
	Lsn inplace;			   /* the last update in place in a shared catalog */
	uint32_t inplace_block[2]; /* its file and block */
} WalDrops;

extern void wal_drops_read(WalDrops *drops, const WalRecord *record);
extern void wal_drops_free(WalDrops *drops);

#endif /* PATRONI_CTL_RESTORE_WAL_DROPS_H */
