/*-------------------------------------------------------------------------
 *
 * wal_fork.c
 *      Which WAL of a data directory is not part of the leader's history?
 *
 * Only the history files and the page headers of the segments are used
 * (XLogLongPageHeaderData in access/xlog_internal.h), so this also works
 * where pg_control is damaged.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/wal_fork.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SHORT_HEADER_SIZE 24

typedef struct LongPageHeader
{
	uint16_t magic;
	uint16_t flags;
	uint32_t timeline;
	uint64_t address;
	uint32_t remaining_length;
	uint32_t padding;
	uint64_t system_identifier;
	uint32_t segment_size;
	uint32_t block_size;
} LongPageHeader;

/* Without the local history file, only the id of the timeline can be looked for. */
static int
range_without_history(const DivergenceFacts *facts, ForkRange *range)
{
	*range = (ForkRange){ facts->local_timeline, 0, WAL_NO_END };
	for (int i = 0; i < facts->n_leader_history; i++)
		if (facts->leader_history[i].timeline == facts->local_timeline)
			range->start = facts->leader_history[i].switch_lsn;
	return facts->local_timeline == facts->leader_timeline ? 0 : 1;
}

/*
 * The parts of the local history that are not in the leader's, oldest first; returns how many.
 * "ranges" must have room for facts->n_local_history + 1.  Whether any WAL was written in the
 * last one is for wal_segments_cover() to find out.  Pure.
 */
int
wal_fork_ranges(const DivergenceFacts *facts, ForkRange *ranges)
{
	bool is_shared = true;
	Lsn begin = 0;
	int count = 0;

	if (!facts->has_local_history)
		return range_without_history(facts, ranges);
	for (int i = 0; i <= facts->n_local_history; i++)
	{
		ForkRange own = { facts->local_timeline, begin, WAL_NO_END };
		ForkRange leaders = { facts->leader_timeline, begin, WAL_NO_END };

		if (i < facts->n_local_history)
			own = (ForkRange){ facts->local_history[i].timeline, begin,
							   facts->local_history[i].switch_lsn };
		if (i < facts->n_leader_history)
			leaders = (ForkRange){ facts->leader_history[i].timeline, begin,
								   facts->leader_history[i].switch_lsn };
		is_shared = is_shared && own.timeline == leaders.timeline;
		if (is_shared)
			own.start = leaders.end;
		if (own.start < own.end)
			ranges[count++] = own;
		is_shared = is_shared && own.end == leaders.end;
		begin = own.end;
	}
	return count;
}

static bool
read_segment(const char *data_directory, const char *name, off_t offset, void *bytes, size_t size)
{
	char path[PATH_MAX];
	int fd;
	bool ok;

	if (snprintf(path, sizeof(path), "%s/pg_wal/%s", data_directory, name) >= (int) sizeof(path) ||
		(fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)) < 0)
		return false;
	ok = pread(fd, bytes, size, offset) == (ssize_t) size;
	close(fd);
	return ok;
}

static uint32_t
name_part(const char *name, size_t index)
{
	char digits[9] = "";

	memcpy(digits, name + 8 * index, 8);
	return (uint32_t) strtoul(digits, NULL, 16);
}

static int
is_segment_name(const struct dirent *entry)
{
	const char *rest = entry->d_name + strspn(entry->d_name, "0123456789ABCDEF");

	/* a promotion renames the last segment of the old timeline if it is to be archived */
	return rest == entry->d_name + WAL_SEGMENT_NAME_LEN &&
		   (*rest == '\0' || strcmp(rest, ".partial") == 0);
}

static int
by_name(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

/* A recycled file has the header of an earlier position, and a preallocated one has zeros. */
static void
add_segment(WalSegments *segments, const char *name, uint64_t system_identifier)
{
	WalSegment *segment = &segments->items[segments->count];
	LongPageHeader header;

	if ((segments->count > 0 && strncmp(segment[-1].name, name, WAL_SEGMENT_NAME_LEN) == 0) ||
		!read_segment(segments->data_directory, name, 0, &header, sizeof(header)) ||
		header.system_identifier != system_identifier || header.block_size == 0 ||
		header.segment_size == 0 ||
		header.address !=
			((Lsn) name_part(name, 1) << 32) + (Lsn) name_part(name, 2) * header.segment_size)
		return;
	segments->segment_size = header.segment_size;
	segments->block_size = header.block_size;
	segment->timeline = name_part(name, 0);
	segment->start = header.address;
	memcpy(segment->name, name, strlen(name) + 1);
	segments->count++;
}

/*
 * List the segments in pg_wal that contain WAL of this cluster.  The caller frees
 * segments->items.  Returns false if pg_wal exists and cannot be read.
 */
bool
wal_segments_list(const char *data_directory, uint64_t system_identifier, WalSegments *segments,
				  Error *error)
{
	char path[PATH_MAX];
	struct dirent **entries = NULL;
	int n_entries;

	*segments = (WalSegments){ .data_directory = data_directory };
	if (!path_join(path, sizeof(path), data_directory, "pg_wal"))
		return error_set(error, "data directory name is too long");
	n_entries = scandir(path, &entries, is_segment_name, by_name);
	if (n_entries < 0)
		return errno == ENOENT ||
			   error_set(error, "could not read directory \"%s\": %s", path, strerror(errno));
	segments->items = calloc((size_t) n_entries + 1, sizeof(*segments->items));
	for (int i = 0; i < n_entries; i++)
	{
		if (segments->items != NULL)
			add_segment(segments, entries[i]->d_name, system_identifier);
		free(entries[i]);
	}
	free(entries);
	return segments->items != NULL || error_set(error, "out of memory");
}

/* The server fills the rest of a page with zeros, so a length shows that a record was begun. */
static bool
has_record_at(const WalSegments *segments, const WalSegment *segment, Lsn lsn)
{
	Lsn page = lsn - lsn % segments->block_size;
	LongPageHeader header;
	uint32_t length;

	if (lsn == page)
		lsn += page == segment->start ? sizeof(header) : SHORT_HEADER_SIZE;
	return read_segment(segments->data_directory, segment->name, (off_t) (page - segment->start),
						&header, sizeof(header)) &&
		   header.address == page &&
		   read_segment(segments->data_directory, segment->name, (off_t) (lsn - segment->start),
						&length, sizeof(length)) &&
		   length != 0;
}

/*
 * Find the *count consecutive segments from index *first that contain the range, and narrow the
 * range to what they contain.  Returns false if no WAL of the range is here.
 */
bool
wal_segments_cover(const WalSegments *segments, ForkRange *range, int *first, int *count)
{
	const WalSegment *items = segments->items;
	Lsn end;
	int i = 0;

	while (i < segments->count && (items[i].timeline != range->timeline ||
								   items[i].start + segments->segment_size <= range->start))
		i++;
	if (i == segments->count || items[i].start >= range->end ||
		(items[i].start <= range->start && !has_record_at(segments, &items[i], range->start)))
		return false;
	*first = i;
	end = items[i].start;
	for (; i < segments->count && items[i].timeline == range->timeline && items[i].start == end &&
		   end < range->end;
		 i++)
		end += segments->segment_size;
	*count = i - *first;
	if (range->start < items[*first].start)
		range->start = items[*first].start;
	if (range->end > end)
		range->end = end;
	return true;
}

/* The timeline that this position belongs to in the local history. */
static uint32_t
timeline_at(const DivergenceFacts *facts, Lsn lsn)
{
	for (int i = 0; i < facts->n_local_history; i++)
		if (lsn < facts->local_history[i].switch_lsn)
			return facts->local_history[i].timeline;
	return facts->local_timeline;
}

/*
 * Reduce the list to the consecutive segments before the one in which the histories part.  They
 * are complete, and equal to the leader's.  In doubt the list becomes empty.  Pure.
 */
void
wal_segments_keep_common(WalSegments *segments, const DivergenceFacts *facts)
{
	ForkRange *ranges = calloc((size_t) facts->n_local_history + 1, sizeof(*ranges));
	int first = segments->count;
	Lsn end = 0;

	if (first > 0 && ranges != NULL && facts->has_local_history &&
		wal_fork_ranges(facts, ranges) > 0)
		end = ranges[0].start - ranges[0].start % segments->segment_size;
	free(ranges);
	for (int i = segments->count - 1; i >= 0; i--)
	{
		WalSegment segment = segments->items[i];

		if (segment.start + segments->segment_size == end &&
			segment.timeline == timeline_at(facts, end - 1) &&
			segment.name[WAL_SEGMENT_NAME_LEN] == '\0')
		{
			segments->items[--first] = segment;
			end = segment.start;
		}
	}
	segments->count -= first;
	for (int i = 0; i < segments->count; i++)
		segments->items[i] = segments->items[first + i];
}
