/*-------------------------------------------------------------------------
 *
 * slots.h
 *      What the worker and the processes that it starts for logical
 *      replication slots share.
 *
 * A part of PatroniShared, under its lock.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_SLOTS_H
#define PATRONI_WORKER_SLOTS_H

#include "postgres.h"

#include "storage/latch.h"

#define SLOT_WISHES_MAX		64	/* in SlotShare; for longer lists see slot_lists.h */
#define SLOT_CANDIDATES_MAX	64

#define SLOT_CANDIDATE_AWAY	(-1)	/* no process has that number */

/* The walsender of a standby that may be promoted. */
typedef struct SlotCandidate
{
	pid_t		pid;			/* SLOT_CANDIDATE_AWAY: one that does not stream may be promoted, too */
	int			index;			/* in WalSndCtl->walsnds */
} SlotCandidate;

typedef struct SlotWish
{
	char		name[NAMEDATALEN];
	char		database[NAMEDATALEN];
	char		plugin[NAMEDATALEN];
} SlotWish;

/* How a copy is, as the copier sees it. */
typedef struct SlotReport
{
	char		name[NAMEDATALEN];
	char		problem[96];	/* "" = it is safe */
} SlotReport;

typedef struct SlotShare
{
	/* what is to be copied, and from where; written by the worker */
	uint32		number;			/* grows with each change */
	char		conninfo[2048];
	char		password[256];
	char		held_by[NAMEDATALEN];	/* the leader's slot that holds back vacuum for us */
	int			n_wishes;
	SlotWish	wishes[SLOT_WISHES_MAX];

	/* the copier, and what it says */
	pid_t		copier_pid;		/* 0: there is none */
	Latch	   *copier_latch;
	int			n_reports;
	SlotReport	reports[SLOT_WISHES_MAX];

	/* for next_primary.c; written by the worker of a primary */
	int			n_candidates;
	SlotCandidate candidates[SLOT_CANDIDATES_MAX];

	/* the slot that is being made on a primary */
	SlotWish	to_make;		/* the maker clears the name when it has read it */
	pid_t		maker_pid;		/* 0: there is none */
} SlotShare;

/* Entry points of the processes, in patroni_worker.so. */
#define SLOT_COPIER_FUNCTION	"patroni_slot_copier_main"
#define SLOT_MAKER_FUNCTION		"patroni_slot_maker_main"

/* slot_keeper.c: the queue of logical slots to create, in the worker */
extern bool slot_keeper_is_due(int64 now_ms);
extern void slot_keeper_make_next(int64 now_ms);

extern bool slot_keeper_is_awaited(void);

/* slot_native.c: has the copier something to do, whatever is configured? */
extern bool slot_native_waits(void);

#endif							/* PATRONI_WORKER_SLOTS_H */
