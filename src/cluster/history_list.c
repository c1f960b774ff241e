/*-------------------------------------------------------------------------
 *
 * history_list.c
 *      Reference-counted arrays of timeline history entries.
 *-------------------------------------------------------------------------
 */
#include "cluster/history_list.h"

#include <limits.h>
#include <stdlib.h>

typedef struct HistoryList
{
	size_t n_references;
	TimelineHistory entries[];
} HistoryList;

static HistoryList *
header_of(TimelineHistory *list)
{
	return (HistoryList *) ((char *) list - offsetof(HistoryList, entries));
}

TimelineHistory *
history_list_create(size_t count)
{
	HistoryList *header;

	if (count > INT_MAX / sizeof(TimelineHistory))
		return NULL;
	header = calloc(1, sizeof(HistoryList) + count * sizeof(TimelineHistory));
	if (header == NULL)
		return NULL;
	header->n_references = 1;
	return header->entries;
}

TimelineHistory *
history_list_retain(TimelineHistory *list)
{
	if (list != NULL)
		header_of(list)->n_references++;
	return list;
}

void
history_list_release(TimelineHistory *list)
{
	if (list != NULL && --header_of(list)->n_references == 0)
		free(header_of(list));
}

const TimelineHistory *
history_list_find(const TimelineHistory *list, int count, uint32_t timeline)
{
	int low = 0;
	int high = count;

	while (low < high)
	{
		int middle = low + (high - low) / 2;

		if (list[middle].timeline < timeline)
			low = middle + 1;
		else
			high = middle;
	}
	return low < count && list[low].timeline == timeline ? &list[low] : NULL;
}
