/*-------------------------------------------------------------------------
 *
 * slot_lists.h
 *      The logical slots to copy and the copier's reports on them, in shared
 *      memory, however many there are.
 *
 * Up to SLOT_WISHES_MAX of them are in SlotShare.  A longer list is in a
 * segment of dynamic shared memory, because the layout of SlotShare is fixed
 * by the patroni_bgw.so that the server has loaded, which can be older.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_SLOT_LISTS_H
#define PATRONI_WORKER_SLOT_LISTS_H

#include "backend/slots.h"

/* Pointers into shared memory.  Report i is about wish i, unless its name is empty. */
typedef struct SlotLists
{
	int n_wishes;
	const SlotWish *wishes;
	int *n_reports; /* 0 or n_wishes */
	SlotReport *reports;
} SlotLists;

/*
 * The current lists.  The caller holds PatroniShared.lock for as long as it
 * uses them.  Raises an error if their segment cannot be mapped.
 */
extern SlotLists slot_lists_get(void);

/*
 * Replace the wishes and increment SlotShare.number.  The reports are discarded,
 * except, with "keep_reports", those of unchanged wishes.  For the worker, which
 * holds PatroniShared.lock exclusively.  Raises an error, and changes nothing,
 * if there is not enough memory.
 */
extern void slot_lists_set(const SlotWish *wishes, int n_wishes, bool keep_reports);

/*
 * A hash of where copies come from: the leader's address in "conninfo", and
 * the slot there that holds back vacuum for them.  Reports stay valid while it
 * is unchanged.  The user is not part of it, because a password rotation
 * changes that.  Raises no error.
 */
extern uint64 slot_lists_source(const char *conninfo, const char *held_by);

#endif /* PATRONI_WORKER_SLOT_LISTS_H */
