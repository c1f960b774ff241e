/*-------------------------------------------------------------------------
 *
 * sequences.c
 *      Finds the WAL on which a transaction's sequence values rest.
 *
 * nextval() logs 32 values ahead (nextval_internal() in sequence.c).  Only the transaction that
 * wrote this record waits for the standbys; others get the next values at once, and a standby
 * without the record returns them again after its promotion.  The LSN of the sequence's page is
 * the end of that record, so a wait for it delays only the calls shortly after a refill.
 *
 * No hook sees the argument of nextval().  But it keeps a RowExclusiveLock on the sequence until
 * the top-level transaction ends (lock_and_open_sequence()), so the sequences are found among the
 * locks of this process.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/sequences.h"

#include "backend/compat.h"

#include "access/relation.h"
#include "catalog/pg_class.h"
#include "storage/bufmgr.h"
#include "storage/lock.h"
#include "tcop/pquery.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "backend/held_locks.h"

SequenceUse sequence_use;

/* An expression with nextval() is being prepared for a client's statement.  Cannot fail. */
void
sequences_note_call(void)
{
	if (ActivePortal == NULL || ActivePortal->strategy == PORTAL_ONE_SELECT ||
		ActivePortal->strategy == PORTAL_UTIL_SELECT)
		sequence_use = SEQUENCES_SELECTED;
	else if (sequence_use == SEQUENCES_UNUSED)
		sequence_use = SEQUENCES_USED;
}

/* The page LSN of a permanent sequence that this transaction has locked; else invalid. */
static XLogRecPtr
lsn_of_relation(Oid relation_id)
{
	XLogRecPtr lsn = InvalidXLogRecPtr;
	Relation relation;
	LOCKTAG tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, relation_id);
	if (!COMPAT_LOCK_IS_HELD(&tag, RowExclusiveLock) ||
		get_rel_relkind(relation_id) != RELKIND_SEQUENCE)
		return lsn;
	relation = relation_open(relation_id, NoLock);
	if (RelationIsPermanent(relation))
	{
		Buffer buffer = ReadBuffer(relation, 0);

		LockBuffer(buffer, BUFFER_LOCK_SHARE);
		lsn = BufferGetLSNAtomic(buffer);
		UnlockReleaseBuffer(buffer);
	}
	relation_close(relation, NoLock);
	return lsn;
}

/*
 * The end of the WAL on which the sequence values of this transaction rest; invalid if there is
 * none.  Needs a transaction in progress, and can raise an error.
 *
 * Only this process writes its fpRelId.  An entry stays there when its lock is released, or is
 * moved to the shared table by another process (FastPathTransferRelationLocks() in lock.c).
 */
XLogRecPtr
sequences_lsn(void)
{
	List *relations = held_locks(LOCKTAG_RELATION);
	XLogRecPtr newest = InvalidXLogRecPtr;
	ListCell *cell;

	for (int slot = 0; slot < (int) COMPAT_FAST_PATH_SLOTS; slot++)
		if (OidIsValid(MyProc->fpRelId[slot]))
			relations = lappend_oid(relations, MyProc->fpRelId[slot]);
	foreach (cell, relations)
	{
		XLogRecPtr lsn = lsn_of_relation(lfirst_oid(cell));

		newest = Max(newest, lsn);
	}
	list_free(relations);
	return newest;
}
