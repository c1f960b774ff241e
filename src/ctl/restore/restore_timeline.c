/*-------------------------------------------------------------------------
 *
 * restore_timeline.c
 *      Finds the cluster's last timeline in a repository, when no leader can be asked.
 *
 * The highest one may be that of a standby that was promoted by hand, or of a clone.  Its rival is a
 * lower timeline with WAL that is not in its history.  For each timeline from the highest down, the
 * first row applies:
 *
 *     the owner's file lists it as foreign                        skip it
 *     the owner has reached it, or "restore" has begun it         take it
 *     it has no rival                                             take it
 *     the owner was past the branch on the rival, and later       skip it
 *     the rival was archived last                                 the operator chooses
 *     it has a backup that began after the rival's last WAL       take it
 *     the rival has no commit after the branch                    take it
 *     otherwise                                                   the operator chooses
 *
 * A failover that has lost commits leaves the same files as a promotion by hand, so it can also lead
 * to the question.  The commits are read later than the rest, because that needs a pg_control.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore_timeline.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/records/owner_record.h"
#include "cluster/records/restore_plan.h"
#include "cluster/text.h"
#include "ctl/restore/archive_reader.h"
#include "postgres/backup/repository_owner.h"

typedef struct Candidate
{
	Lineage lineage;
	int64_t archived_at; /* of its last file */
	uint32_t rival;		 /* 0 = none */
	int64_t rival_at;
	Lsn rival_last; /* the start of its last segment */
	Lsn branch;		/* the two have the same WAL before this position */
} Candidate;

static Lsn
end_of(const Lineage *lineage, int index)
{
	return index < lineage->count ? lineage->entries[index].switch_lsn : UINT64_MAX;
}

static uint32_t
timeline_at(const Lineage *lineage, int index)
{
	return index < lineage->count ? lineage->entries[index].timeline : lineage->timeline;
}

/* Where two lineages part; 0 = unknown. */
static Lsn
find_branch(const Lineage *higher, const Lineage *lower)
{
	for (int i = higher->count - 1; i >= 0; i--)
		for (int k = lower->count; k >= 0; k--)
			if (timeline_at(higher, i) == timeline_at(lower, k))
				return end_of(higher, i) < end_of(lower, k) ? end_of(higher, i) : end_of(lower, k);
	return 0;
}

static bool
has_backup_since(const ArchiveIndex *index, uint32_t timeline, int64_t since)
{
	const json_t *backup;
	size_t i;

	json_array_foreach(json_object_get(index->info, "backup"), i, backup)
	{
		if (pgbackrest_end_timeline(backup) == timeline &&
			number_of(json_object_get(backup, "timestamp"), "start") > since)
			return true;
	}
	return false;
}

/* Among its parent and the timelines between them, take the one that was archived last. */
static bool
find_rival(const ArchiveIndex *index, const json_t *owner, uint32_t segment_bytes,
		   Candidate *candidate, Error *error)
{
	const Lineage *lineage = &candidate->lineage;
	uint32_t other = lineage->timeline;
	Lineage rival = { 0 };
	ArchivedSegment last;
	bool ok;

	if (!archive_index_last(index, lineage->timeline, &last, error))
		return false;
	candidate->archived_at =
		last.name[0] != '\0' ? last.archived_at : archive_index_began_at(index, lineage->timeline);
	while ((other = archive_index_before(index, other)) != 0 &&
		   other >= timeline_at(lineage, lineage->count - 1))
	{
		if (!archive_index_last(index, other, &last, error))
			return false;
		if (last.name[0] == '\0' || last.archived_at < candidate->rival_at ||
			repository_owner_is_foreign(owner, other) ||
			lineage_contains(lineage, other,
							 wal_segment_start(last.name, segment_bytes) + segment_bytes))
			continue;
		candidate->rival = other;
		candidate->rival_at = last.archived_at;
		candidate->rival_last = wal_segment_start(last.name, segment_bytes);
	}
	if (candidate->rival_at < candidate->archived_at &&
		has_backup_since(index, lineage->timeline, candidate->rival_at))
		candidate->rival = 0;
	ok = candidate->rival == 0 || archive_index_lineage(index, candidate->rival, &rival, error);
	candidate->branch = find_branch(lineage, &rival);
	free(rival.entries);
	return ok;
}

/* If the time of the file cannot be read, the operator is asked. */
static bool
has_owner_stayed(const Settings *settings, const json_t *owner, const Candidate *candidate)
{
	char path[PATH_MAX];
	const char *const words[] = { "--output=json", "repo-ls", repository_owner_path(settings, path),
								  NULL };
	json_auto_t *listing = NULL;
	Error ignored;
	char *text;

	if (owner_record_timeline(owner) != candidate->rival ||
		(Lsn) number_of(owner_record_position(owner), "lsn") <= candidate->branch ||
		(text = pgbackrest_output(settings, words, &ignored)) == NULL)
		return false;
	listing = json_loads(text, 0, NULL);
	free(text);
	return number_of(json_object_get(listing, "."), "time") > candidate->archived_at;
}

static bool
examine(const ArchiveIndex *index, const json_t *owner, uint32_t segment_bytes, uint32_t timeline,
		Candidate *candidate, Error *error)
{
	Lineage *lineage = &candidate->lineage;
	bool ok =
		archive_index_lineage(index, timeline, lineage, error) &&
		(lineage->count == 0 || restored_timeline(&lineage->entries[lineage->count - 1]) != 0 ||
		 find_rival(index, owner, segment_bytes, candidate, error));

	free(lineage->entries);
	*lineage = (Lineage){ 0 };
	return ok;
}

/*
 * "unread" is the rival's last segment while its commits may still settle the question, or 0.
 * "prefix" precedes the number in the option --timeline.
 */
static json_t *
describe_rival(const Settings *settings, uint32_t timeline, const Candidate *candidate)
{
	Lsn unread = candidate->rival_at < candidate->archived_at ? candidate->rival_last : 0;
	char prefix[16] = "";

	if (settings->citus.is_enabled)
		snprintf(prefix, sizeof(prefix), "%d:", settings->citus.group);
	return json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "prefix", prefix, "higher",
					 (json_int_t) timeline, "higher_at", (json_int_t) candidate->archived_at,
					 "lower", (json_int_t) candidate->rival, "lower_at",
					 (json_int_t) candidate->rival_at, "branch", (json_int_t) candidate->branch,
					 "unread", (json_int_t) unread);
}

/*
 * Set *timeline by the table, and in case of doubt "rival" in the plan.  "owner" is the owner's file
 * for this system, or NULL.  With "segment_bytes" 0, no rival is sought.  Blocks.  False: see "error".
 */
bool
restore_timeline_find(const ArchiveIndex *index, const json_t *owner, uint32_t segment_bytes,
					  json_t *plan, uint32_t *timeline, Error *error)
{
	for (*timeline = UINT32_MAX; (*timeline = archive_index_before(index, *timeline)) > 1;)
	{
		Candidate candidate = { 0 };

		if (repository_owner_is_foreign(owner, *timeline))
			continue;
		if (segment_bytes != 0 && owner_record_timeline(owner) < *timeline &&
			!examine(index, owner, segment_bytes, *timeline, &candidate, error))
			return false;
		if (candidate.rival == 0)
			return true;
		if (!has_owner_stayed(index->settings, owner, &candidate))
			return plan_set_rival(plan, describe_rival(index->settings, *timeline, &candidate)) ==
					   0 ||
				   error_set(error, "out of memory");
		ctl_warn("ignoring timeline %u in the repository: the cluster continued on timeline %u",
				 *timeline, candidate.rival);
	}
	*timeline = 1;
	return true;
}

/* The plan's rival, if it matters to a recovery that reads the WAL at "end"; otherwise NULL. */
static json_t *
rival_at(const json_t *plan, Lsn end)
{
	json_t *rival = plan_rival(plan);

	return plan_timeline(plan) == number_of(rival, "higher") &&
				   end >= (Lsn) number_of(rival, "branch")
			   ? rival
			   : NULL;
}

/* May a recovery that reads the WAL at "end" go on, as far as the listings show?  If not, see "error". */
bool
restore_timeline_check(const json_t *plan, Lsn end, Error *error)
{
	const json_t *rival = rival_at(plan, end);
	unsigned lower = (unsigned) number_of(rival, "lower");
	unsigned higher = (unsigned) number_of(rival, "higher");
	char lower_at[48];
	char higher_at[48];
	char branch[24];

	if (rival == NULL || number_of(rival, "unread") != 0)
		return true;
	when_to_text(&(When){ .wall_us = number_of(rival, "lower_at") * 1000000 }, lower_at);
	when_to_text(&(When){ .wall_us = number_of(rival, "higher_at") * 1000000 }, higher_at);
	lsn_to_text((Lsn) number_of(rival, "branch"), branch);
	error_set(error, "the cluster may have ended on timeline %u or on timeline %u", lower, higher);
	error_detail(
		error,
		"They differ from %s on. Timeline %u was last archived at %s, and timeline %u at %s.",
		branch, lower, lower_at, higher, higher_at);
	error_hint(error,
			   "If a standby or a clone was promoted by hand while the primary kept running, add "
			   "--timeline %s%u. After a failover or a restore by hand, add --timeline %s%u.",
			   text_of(rival, "prefix"), lower, text_of(rival, "prefix"), higher);
	return false;
}

/* WalScan.visit */
static void
note_commit(void *context, const WalRecord *record)
{
	ArchiveReader *reader = context;

	reader->is_done |=
		wal_record_is_commit(record) && record->start >= plan_branch(reader->recovery->plan);
}

/*
 * Like restore_timeline_check(), but reads the rival's WAL up to its first commit if necessary.  WAL
 * that cannot be read may have one.  "control" is that of source->data_dir.  Blocks.
 */
bool
restore_timeline_confirm(const Recovery *recovery, const Settings *source,
						 const ControlFile *control, Lsn end, Error *error)
{
	json_t *rival = rival_at(recovery->plan, end);
	Lsn branch = (Lsn) number_of(rival, "branch");
	Lsn last = (Lsn) number_of(rival, "unread");
	json_auto_t *plan =
		json_pack("{s:I, s:I}", KEY_OF(plan, timeline), (json_int_t) number_of(rival, "lower"),
				  KEY_OF(plan, branch), (json_int_t) branch);
	Recovery other = { .plan = plan, .progress = recovery->progress, .context = recovery->context };
	ArchiveReader reader = { .recovery = &other, .source = source };
	bool is_harmless = last != 0;
	Error ignored;

	reader.scan = (WalScan){ .page_bytes = control->wal_block_size,
							 .segment_bytes = control->wal_segment_size,
							 .visit = note_commit,
							 .context = &reader };
	wal_scan_seek(&reader.scan, branch - branch % control->wal_block_size);
	while (is_harmless && reader.scan.position < last + control->wal_segment_size)
		is_harmless = archive_reader_next(&reader, &ignored) && !reader.is_done;
	if (is_harmless)
		return true;
	json_object_del(rival, "unread");
	return restore_timeline_check(recovery->plan, end, error);
}
