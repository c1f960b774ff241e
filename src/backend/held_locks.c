/*-------------------------------------------------------------------------
 *
 * held_locks.c
 *      The locks that this process has in the shared lock table.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/held_locks.h"

#include "backend/compat.h"

/*
 * The second field of the tag of each lock of that type, as LockReleaseAll() in lock.c finds them.
 * For a relation, that is its OID.  The list is in the current memory context.
 */
List *
held_locks(LockTagType type)
{
	List *found = NIL;

	for (int partition = 0; partition < NUM_LOCK_PARTITIONS; partition++)
	{
		const CompatLockLink *head = COMPAT_PROC_LOCKS(partition);

		if (head->next == head)
			continue;
		LWLockAcquire(LockHashPartitionLockByIndex(partition), LW_SHARED);
		for (const CompatLockLink *link = head->next; link != head; link = link->next)
		{
			const PROCLOCK *held =
				(const PROCLOCK *) ((const char *) link - offsetof(PROCLOCK, procLink));
			const LOCKTAG *tag = &held->tag.myLock->tag;

			if (tag->locktag_type == type)
				found = lappend_oid(found, tag->locktag_field2);
		}
		LWLockRelease(LockHashPartitionLockByIndex(partition));
	}
	return found;
}
