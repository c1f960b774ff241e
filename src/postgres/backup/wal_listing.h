/*-------------------------------------------------------------------------
 *
 * wal_listing.h
 *      The segments in a WAL archive, and how far recovery gets with them.  No I/O.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_WAL_LISTING_H
#define PATRONI_POSTGRES_WAL_LISTING_H

#include "cluster/cluster.h"

#define WAL_LISTING_NAME_MAX 25

typedef struct ListedSegment
{
	uint32_t timeline;
	uint64_t number;
	int64_t archived_at; /* Unix seconds */
} ListedSegment;

/* All zero at first, except for the size. */
typedef struct WalListing
{
	uint32_t segment_size;
	ListedSegment *segments; /* sorted; the caller frees it */
	size_t count;
	size_t capacity;
} WalListing;

/* A timeline and its ancestors. */
typedef struct Lineage
{
	uint32_t timeline;
	TimelineHistory *entries; /* oldest first; the caller frees it */
	int count;
} Lineage;

extern bool lineage_parse(Lineage *lineage, uint32_t timeline, const char *text);
extern bool lineage_contains(const Lineage *lineage, uint32_t timeline, Lsn lsn);
extern bool wal_listing_parse_name(const WalListing *listing, const char *name,
								   ListedSegment *segment);
extern const char *wal_listing_name(const WalListing *listing, const Lineage *lineage,
									uint64_t number, char name[WAL_LISTING_NAME_MAX]);
extern bool wal_listing_add(WalListing *listing, const char *text);
extern void wal_listing_remove(WalListing *listing, const char *name);
extern uint64_t wal_listing_follow(const WalListing *listing, const Lineage *lineage,
								   uint64_t number, int64_t *archived_at);

#endif /* PATRONI_POSTGRES_WAL_LISTING_H */
