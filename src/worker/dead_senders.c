/*-------------------------------------------------------------------------
 *
 * dead_senders.c
 *      Terminates a walsender whose standby has given up the connection.
 *
 * If a connection is lost without a reset, its walsender stays until wal_sender_timeout.  It keeps
 * the member's slot active, so the standby cannot reconnect, and commits have one copy less.
 *
 * Two things must hold for some time: the walsender gets no confirmation of its WAL, and the member
 * itself reports that it does not stream.  A standby that is only slow still reports streaming.
 *
 * The standby site is treated like a member, and reports through the witness.  Its leaders share one
 * slot, so a leader that has lost power would otherwise keep its successor from streaming.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/dead_senders.h"

#include <signal.h>

#include "replication/slot.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/proc.h"
#include "storage/spin.h"

#include "backend/compat.h"
#include "backend/disconnect.h"
#include "cluster/application_name.h"
#include "cluster/sites.h"

#define DEAD_MS 3000

/* Since when a walsender has been suspect without any progress. */
typedef struct Suspect
{
	pid_t pid;
	XLogRecPtr flush_lsn;
	int64 since_ms;
} Suspect;

/* Any client can choose a member's name, but only one process can use its physical slot. */
static bool
uses_slot_of(const char *owner, pid_t pid)
{
	char name[NAMEDATALEN];
	ReplicationSlot *slot;
	bool is_used = false;

	member_slot_name(owner, name);
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	slot = max_replication_slots > 0 ? SearchNamedReplicationSlot(name, false) : NULL;
	if (slot != NULL)
	{
		SpinLockAcquire(&slot->mutex);
		is_used = SlotIsPhysical(slot) && COMPAT_SLOT_PID(slot) == pid;
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return is_used;
}

static bool
is_behind(const HaSender *sender, const WatchedSender *watched, XLogRecPtr end)
{
	return sender->flush_lsn < end &&
		   (watched->state == WALSNDSTATE_STREAMING || watched->state == WALSNDSTATE_CATCHUP);
}

static bool
member_reports_no_stream(const Member *member)
{
	return member != NULL && member->state == MEMBER_RUNNING &&
		   strcmp(member->replication_state, "streaming") != 0;
}

/* "member" is NULL for the standby site. */
static void
terminate(pid_t pid, const Member *member)
{
	(void) kill(pid, SIGTERM);
	if (member != NULL)
		ereport(LOG, (errmsg("terminating the walsender of member \"%s\"", member->name),
					  errdetail("The member reports that it does not stream, and process %d "
								"keeps it from using its slot.",
								(int) pid)));
	else
		ereport(LOG, (errmsg("terminating the walsender of the standby site"),
					  errdetail("The site reports that it does not stream, and process %d "
								"keeps it from using its slot.",
								(int) pid)));
}

/* Call this after each observation of the walsenders.  May raise an ERROR. */
void
dead_senders_look(const Worker *worker, const HaPostgres *now, const WatchedSender *senders,
				  int64 now_ms)
{
	static Suspect *suspects; /* like WalSndCtl->walsnds */
	const ClusterView *view = host_view(worker->host);
	XLogRecPtr end = now->is_in_recovery ? now->replayed_lsn : now->flush_lsn;
	bool is_view_current = view != NULL && host_store_is_reachable(worker->host);

	if (suspects == NULL)
		suspects = MemoryContextAllocZero(TopMemoryContext, max_wal_senders * sizeof(Suspect));
	for (int i = 0; i < now->n_senders; i++)
	{
		const HaSender *sender = &now->senders[i];
		bool is_site = strcmp(sender->application_name, SITE_LINK_NAME) == 0;
		const Member *member = is_view_current && !is_site
								   ? application_name_member(view, sender->application_name)
								   : NULL;
		Suspect *suspect = &suspects[senders[i].index];

		if (!is_behind(sender, &senders[i], end) ||
			!(is_site || member_reports_no_stream(member)) ||
			!uses_slot_of(is_site ? SITE_LINK_NAME : member->name, senders[i].pid))
			suspect->pid = 0;
		else if (suspect->pid != senders[i].pid || suspect->flush_lsn != sender->flush_lsn)
			*suspect = (Suspect){ senders[i].pid, sender->flush_lsn, now_ms };
		else if (now_ms >= suspect->since_ms + DEAD_MS &&
				 (!is_site ||
				  ha_site_other_lost_stream(host_node(worker->host), suspect->since_ms)) &&
				 disconnect_client(suspect->pid))
		{
			terminate(suspect->pid, member);
			suspect->since_ms = PG_INT64_MAX - DEAD_MS;
		}
	}
}
