/*-------------------------------------------------------------------------
 *
 * voters.h
 *      The key "voters", which says whether the primary's fence follows heartbeats,
 *      and whose.  See docs/internals/quorum-lease.md.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_VOTERS_H
#define PATRONI_CLUSTER_VOTERS_H

#include <jansson.h>

#include "cluster/cluster.h"

#define VOTERS_MAX			  9 /* including the primary */
#define VOTERS_TIMEOUT_MIN_MS 300
#define VOTERS_TIMEOUT_MAX_MS 30000

/* {"name": "witness/...", "api_url": "..."}, written by the patroni_store of a witness */
#define VOTERS_WITNESS_KEY	  "witness"
#define VOTERS_WITNESS_PREFIX "witness/"

/* What an operator can do while voters_are_awaited(). */
#define VOTERS_HINT \
	"Start the lost members, or make sure that the last primary is stopped and run " \
	"\"patroni_ctl failover --primary-is-down\"."

typedef enum VotersState
{
	VOTERS_IDLE,   /* only the DCS lease counts; also if the key is absent */
	VOTERS_ACTIVE, /* the primary accepts writes while a majority responds */
	VOTERS_ENDED,  /* a majority has not heard it, and its leader key is to be deleted */
} VotersState;

typedef struct Voter
{
	char name[CLUSTER_NAME_MAX];
	char api_url[CLUSTER_URL_MAX];
} Voter;

typedef struct Voters
{
	VotersState state;
	int64_t number; /* grows with each write, also after the DCS has lost the key */
	int64_t serial; /* identifies a write of the primary, by its clock; 0 = another member's */
	int64_t timeout_ms;
	char session[CLUSTER_SESSION_MAX]; /* of the primary's leader key */
	char conn_url[CLUSTER_URL_MAX];	   /* of the primary; "" before version 1.3 */
	int count;
	Voter items[VOTERS_MAX]; /* the first is the primary */
} Voters;

extern void voters_from_text(Voters *voters, const char *text);
extern char *voters_to_text(const Voters *voters);
extern void voters_read_witness(ClusterView *view, const char *text);
extern bool voters_is_witness(const char *name);
extern void voters_say_awaited(const Voters *voters, char *text, size_t size);
extern bool voters_are_awaited(const ClusterView *view, char *text, size_t size);
extern const Member *voters_primary(const ClusterView *view, Member *primary);
extern bool voters_is_configured(const json_t *config);
extern const char *voters_unsupported_by(const ClusterView *view);
extern bool voters_accept(const ClusterView *view, uint64_t leader_hash, int64_t number);
extern bool voters_why_unused(const ClusterView *view, char *text, size_t size);

#endif /* PATRONI_CLUSTER_VOTERS_H */
