/*-------------------------------------------------------------------------
 *
 * wal_listing.c
 *      The segments in a WAL archive, and how far recovery gets with them.
 *-------------------------------------------------------------------------
 */
#include "postgres/backup/wal_listing.h"

#include <stdlib.h>
#include <string.h>

#include "postgres/history_load.h"
#include "postgres/postgres_files.h"

#define NAME_LENGTH (WAL_LISTING_NAME_MAX - 1)

/* Replace an initialized lineage with that of a history file.  False: the text is invalid. */
bool
lineage_parse(Lineage *lineage, uint32_t timeline, const char *text)
{
	int n_lines = history_count_lines(text);

	free(lineage->entries);
	lineage->timeline = timeline;
	lineage->entries = calloc((size_t) n_lines + 1, sizeof(TimelineHistory));
	lineage->count = lineage->entries != NULL ? history_parse(text, lineage->entries, n_lines) : 0;
	return lineage->count > 0;
}

/* Does recovery along the lineage pass this position? */
bool
lineage_contains(const Lineage *lineage, uint32_t timeline, Lsn lsn)
{
	for (int i = 0; i < lineage->count; i++)
		if (lineage->entries[i].timeline == timeline)
			return lsn <= lineage->entries[i].switch_lsn;
	return timeline == lineage->timeline;
}

/* The segment in which a timeline ends is read from its successor. */
static uint32_t
timeline_of(const WalListing *listing, const Lineage *lineage, uint64_t number)
{
	uint32_t timeline = lineage->timeline;

	for (int i = lineage->count - 1;
		 i >= 0 && number < lineage->entries[i].switch_lsn / listing->segment_size; i--)
		timeline = lineage->entries[i].timeline;
	return timeline;
}

static uint64_t
segments_per_id(const WalListing *listing)
{
	return (UINT64_C(1) << 32) / listing->segment_size;
}

static uint32_t
name_part(const char *digits)
{
	char part[9] = "";

	memcpy(part, digits, 8);
	return (uint32_t) strtoul(part, NULL, 16);
}

/* False unless the text begins with the name of a segment. */
bool
wal_listing_parse_name(const WalListing *listing, const char *name, ListedSegment *segment)
{
	if (strspn(name, "0123456789ABCDEF") != NAME_LENGTH)
		return false;
	*segment = (ListedSegment){ .timeline = name_part(name),
								.number = name_part(name + 8) * segments_per_id(listing) +
										  name_part(name + 16) };
	return true;
}

/* The file that recovery along the lineage reads for this segment.  Returns "name". */
const char *
wal_listing_name(const WalListing *listing, const Lineage *lineage, uint64_t number,
				 char name[WAL_LISTING_NAME_MAX])
{
	snprintf(name, WAL_LISTING_NAME_MAX, "%08X%08X%08X", timeline_of(listing, lineage, number),
			 (unsigned) (number / segments_per_id(listing)),
			 (unsigned) (number % segments_per_id(listing)));
	return name;
}

static int
compare_segments(const void *left, const void *right)
{
	const ListedSegment *a = left;
	const ListedSegment *b = right;

	if (a->timeline != b->timeline)
		return a->timeline < b->timeline ? -1 : 1;
	return (a->number > b->number) - (a->number < b->number);
}

static bool
append(WalListing *listing, ListedSegment segment)
{
	if (listing->count == listing->capacity)
	{
		size_t capacity = 2 * listing->capacity + 256;
		ListedSegment *larger = reallocarray(listing->segments, capacity, sizeof(segment));

		if (larger == NULL)
			return false;
		listing->segments = larger;
		listing->capacity = capacity;
	}
	listing->segments[listing->count++] = segment;
	return true;
}

/*
 * Add the complete segments in the output of "pgbackrest repo-ls --output=json", whose entries are
 * "[DIRECTORY/]SEGMENT-CHECKSUM[.EXT]":{"type":"file","size":N,"time":N}.  There may be millions,
 * so no JSON tree is built.  False: out of memory.
 */
bool
wal_listing_add(WalListing *listing, const char *text)
{
	static const char time_key[] = "\"time\":";

	while ((text = strpbrk(text, "\"/")) != NULL)
	{
		ListedSegment segment;
		const char *time;
		size_t length;

		text++;
		if (!wal_listing_parse_name(listing, text, &segment) || text[NAME_LENGTH] != '-')
			continue;
		length = strcspn(text, "}");
		time = memmem(text, length, time_key, strlen(time_key));
		if (time == NULL || memmem(text, length, ".tmp\"", strlen(".tmp\"")) != NULL ||
			memmem(text, length, "\"size\":0,", strlen("\"size\":0,")) != NULL)
			continue;
		segment.archived_at = strtoll(time + strlen(time_key), NULL, 10);
		if (!append(listing, segment))
			return false;
	}
	if (listing->count > 0)
		qsort(listing->segments, listing->count, sizeof(ListedSegment), compare_segments);
	return true;
}

/*
 * The number of the first missing segment of the lineage, from "number" on.  *archived_at is set to
 * the time of the last one that was found, if any.
 */
uint64_t
wal_listing_follow(const WalListing *listing, const Lineage *lineage, uint64_t number,
				   int64_t *archived_at)
{
	for (; listing->count > 0; number++)
	{
		const ListedSegment key = { .timeline = timeline_of(listing, lineage, number),
									.number = number };
		const ListedSegment *found =
			bsearch(&key, listing->segments, listing->count, sizeof(key), compare_segments);

		if (found == NULL)
			break;
		*archived_at = found->archived_at;
	}
	return number;
}

/* Remove the segment with that name.  Any other text, such as "", changes nothing. */
void
wal_listing_remove(WalListing *listing, const char *name)
{
	ListedSegment segment;
	size_t n_kept = 0;

	if (!wal_listing_parse_name(listing, name, &segment))
		return;
	for (size_t i = 0; i < listing->count; i++)
		if (compare_segments(&listing->segments[i], &segment) != 0)
			listing->segments[n_kept++] = listing->segments[i];
	listing->count = n_kept;
}
