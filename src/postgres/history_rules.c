/*-------------------------------------------------------------------------
 *
 * history_rules.c
 *      Which history files a standby has to have, and which it must not.
 *
 * Pure: the files are the caller's.  "with_wal" is the newest timeline of which
 * the data directory has WAL.
 *-------------------------------------------------------------------------
 */
#include "postgres/history_rules.h"

#include <stddef.h>

/*
 * The newest history file may be so many ids further from the checkpoint than
 * it has entries.  One that is further still is a stray file, not worth
 * creating millions of others for.
 */
#define SKIPPED_IDS_MAX 1000

/*
 * Files are created for so many timelines before the checkpoint's.  This does
 * not limit the history: the files are missing only in a base backup, which has
 * no WAL to send to a standby on such an old timeline either.
 */
#define OLDER_MAX 100

/*
 * Before a standby begins its recovery: take away the history files of
 * timelines of which no WAL is here.  Returns how many.  Calls before(), remove().
 *
 * The server goes to the newest timeline that it has a history file of, but
 * where it has no segment of that timeline it reads the older one's, also
 * beyond the place where the newer one left it.  A standby that had received
 * more than the new primary, fetched the new history, did not follow and
 * crashed would so replay WAL that is not in its history, and then stream as
 * if all were well.  Without the file it reads its own WAL to the end, fetches
 * the history again, and sees that it does not fit.
 */
int
history_remove_unused(const HistoryFiles *files, uint32_t with_wal)
{
	uint32_t timeline = UINT32_MAX;
	int n_removed = 0;

	while ((timeline = files->before(files->context, timeline)) > with_wal)
		n_removed += files->remove(files->context, timeline);
	return n_removed;
}

/*
 * Take away what history_file_place() made, here or on the server it was
 * fetched from.  Called before following an upstream: the walreceiver does not
 * fetch a history file that is there.  Calls before(), is_placed(), remove().
 *
 * Those of timelines older than the newest with WAL or a real history file
 * here stay.  They hide nothing, as we come, or go, past them, but they are
 * links of a chain: a server that starts from a checkpoint of timeline 1 looks
 * for 00000002.history, then for 00000003.history, and ends at the first that
 * is not there.  With a minimum recovery point on timeline 3 it would not start
 * any more.
 */
void
history_remove_placed(const HistoryFiles *files, uint32_t with_wal)
{
	uint32_t timeline = UINT32_MAX;

	while ((timeline = files->before(files->context, timeline)) != 0 && timeline >= with_wal &&
		   files->is_placed(files->context, timeline))
		(void) files->remove(files->context, timeline);
}

/*
 * Before a standby is started, after the above: have a history file of each
 * timeline up to the newest there is one of.  Calls before(), n_entries() and
 * make(), and fails if that does.
 *
 * Where one is missing between the timeline of the checkpoint and the
 * newest, the server would not look any further.  Where an older one is missing, as
 * after pg_basebackup, which fetches that of the newest only, no standby could
 * stream from this server, once it leads, that is on a timeline before it: a
 * walreceiver asks for all in between, and gives up at the first it does not get.
 *
 * What a timeline's own history says of an older one is put into the file of
 * that; an id in between was left out, because another promotion took it.
 */
bool
history_bridge(const HistoryFiles *files, uint32_t checkpoint_timeline)
{
	uint32_t from = checkpoint_timeline;
	uint32_t newest = files->before(files->context, UINT32_MAX);
	uint32_t gap = newest > from ? newest - from : 0;

	if (gap > SKIPPED_IDS_MAX && files->n_entries != NULL)
	{
		uint32_t n_entries = files->n_entries(files->context, newest);

		gap -= n_entries < gap ? n_entries : gap;
	}
	if (from == 0 || gap > SKIPPED_IDS_MAX)
		return true;
	for (uint32_t id = from > OLDER_MAX + 1 ? from - OLDER_MAX : 2; id < newest; id++)
		if (!files->make(files->context, id, newest, id > from ? from : 1))
			return false;
	return true;
}
