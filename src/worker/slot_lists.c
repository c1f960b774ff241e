/*-------------------------------------------------------------------------
 *
 * slot_lists.c
 *      The logical slots to copy and the copier's reports on them.
 *
 * SlotShare always has the first SLOT_WISHES_MAX wishes, so a copier of an
 * older release that is still running goes on with those.  The segment is
 * pinned, so that it outlives the worker that created it (storage/ipc/dsm.c).
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/slot_lists.h"

#include "storage/dsm.h"
#include "storage/lwlock.h"
#include "storage/shmem.h"

#include "backend/shared.h"
#include "cluster/name_index.h"
#include "postgres/postgres_files.h"

#define ANCHOR_NAME "patroni slot lists"

/* Where the segment is; protected by PatroniShared.lock. */
typedef struct Anchor
{
	dsm_handle handle; /* DSM_HANDLE_INVALID if there is none */
	uint32 number;	   /* the SlotShare.number that the segment belongs to */
} Anchor;

/* The segment; n_wishes reports follow the wishes. */
typedef struct LongLists
{
	int n_wishes;
	int n_reports;
	SlotWish wishes[FLEXIBLE_ARRAY_MEMBER];
} LongLists;

static dsm_segment *mapped; /* in this process */
static uint32 mapped_number;

/* These few bytes come from the spare part of the main shared memory segment. */
static Anchor *
get_anchor(void)
{
	static Anchor *anchor;
	bool found;

	if (anchor != NULL)
		return anchor;
	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	anchor = ShmemInitStruct(ANCHOR_NAME, sizeof(Anchor), &found);
	if (!found)
		*anchor = (Anchor){ .handle = DSM_HANDLE_INVALID };
	LWLockRelease(AddinShmemInitLock);
	return anchor;
}

/* Keep this mapping, which may be NULL, instead of the previous one. */
static void
keep_mapping(dsm_segment *segment, uint32 number)
{
	if (mapped != NULL)
		dsm_detach(mapped);
	if (segment != NULL)
		dsm_pin_mapping(segment);
	mapped = segment;
	mapped_number = number;
}

SlotLists
slot_lists_get(void)
{
	SlotShare *share = &patroni_shared_memory()->slots;
	const Anchor *anchor = share->n_wishes == SLOT_WISHES_MAX ? get_anchor() : NULL;
	LongLists *lists;

	if (anchor == NULL || anchor->handle == DSM_HANDLE_INVALID || anchor->number != share->number)
		return (SlotLists){ share->n_wishes, share->wishes, &share->n_reports, share->reports };
	if (mapped == NULL || mapped_number != anchor->number)
		keep_mapping(dsm_attach(anchor->handle), anchor->number);
	if (mapped == NULL)
		elog(ERROR, "could not map the list of replication slots to copy");
	lists = dsm_segment_address(mapped);
	return (SlotLists){ lists->n_wishes, lists->wishes, &lists->n_reports,
						(SlotReport *) (lists->wishes + lists->n_wishes) };
}

/* The present reports in the order of the new wishes; palloc'd.  A new wish gets an empty one. */
static SlotReport *
reports_for(const SlotWish *wishes, int n_wishes)
{
	SlotLists old = slot_lists_get();
	SlotReport *reports = palloc0((Size) n_wishes * sizeof(SlotReport));
	NameIndex index = { 0 };

	for (int i = 0; i < n_wishes; i++)
	{
		const SlotWish *wish =
			name_index_find(&index, old.wishes, *old.n_reports, sizeof(SlotWish), wishes[i].name);

		if (wish != NULL && memcmp(wish, &wishes[i], sizeof(SlotWish)) == 0)
			reports[i] = old.reports[wish - old.wishes];
	}
	name_index_clear(&index);
	return reports;
}

void
slot_lists_set(const SlotWish *wishes, int n_wishes, bool keep_reports)
{
	SlotShare *share = &patroni_shared_memory()->slots;
	SlotReport *reports = keep_reports ? reports_for(wishes, n_wishes) : NULL;
	dsm_segment *segment = NULL;

	if (n_wishes > SLOT_WISHES_MAX || share->n_wishes == SLOT_WISHES_MAX)
	{
		Anchor *anchor = get_anchor();

		if (n_wishes > SLOT_WISHES_MAX)
		{
			Size size = (Size) n_wishes * (sizeof(SlotWish) + sizeof(SlotReport));
			LongLists *lists;

			segment = dsm_create(offsetof(LongLists, wishes) + size, 0);
			dsm_pin_segment(segment);
			lists = dsm_segment_address(segment);
			lists->n_wishes = n_wishes;
			lists->n_reports = 0;
			memcpy(lists->wishes, wishes, (Size) n_wishes * sizeof(SlotWish));
		}
		keep_mapping(segment, share->number + 1);
		if (anchor->handle != DSM_HANDLE_INVALID)
			dsm_unpin_segment(anchor->handle);
		anchor->handle = segment == NULL ? DSM_HANDLE_INVALID : dsm_segment_handle(segment);
		anchor->number = share->number + 1;
	}
	share->n_wishes = Min(n_wishes, SLOT_WISHES_MAX);
	memset(share->wishes, 0, sizeof(share->wishes));
	memcpy(share->wishes, wishes, (Size) share->n_wishes * sizeof(SlotWish));
	share->n_reports = 0;
	share->number++;
	if (reports != NULL)
	{
		SlotLists lists = slot_lists_get();

		memcpy(lists.reports, reports, (Size) n_wishes * sizeof(SlotReport));
		*lists.n_reports = n_wishes;
		pfree(reports);
	}
}

uint64
slot_lists_source(const char *conninfo, const char *held_by)
{
	char host[CLUSTER_URL_MAX] = "";
	char port[CLUSTER_URL_MAX] = "";

	(void) conninfo_value(conninfo, "host", host, sizeof(host));
	(void) conninfo_value(conninfo, "port", port, sizeof(port));
	return name_hash(name_hash(name_hash(NAME_HASH_START, host), port), held_by);
}
