/*-------------------------------------------------------------------------
 *
 * concerns.h
 *      What a member reports about its own health.
 *
 * A member publishes its concerns in its key, as the object "concerns": a code and a text for each.
 * The text completes the sentence 'member "NAME" ...'.  The verdict turns each into a reason or a
 * note with that code.  A code of a later version counts as a reason.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_CONCERNS_H
#define PATRONI_CLUSTER_CONCERNS_H

#include <stdbool.h>

#define CONCERN_TEXT_MAX 240  /* bytes of one text, with the final NUL */
#define CONCERNS_MAX	 2048 /* bytes of the JSON object */

/* Causes come before their effects, and the verdict keeps this order. */
typedef enum Concern
{
	CONCERN_DISK_FULL,
	CONCERN_DISK_LOW,
	CONCERN_WAL_KEPT,
	CONCERN_SLOT_FORGOTTEN,
	CONCERN_OWN_ARCHIVE_GAP,
	CONCERN_SHARED_MEMORY,
	CONCERN_SESSIONS_FAIL,
	CONCERN_CRASHES,
	CONCERN_COMMAND_FAILS,
	CONCERN_NOT_REPLACED,
	CONCERN_SLOW,
	CONCERN_SETTING_INVALID,
	CONCERN_PREVIOUS_SETTINGS,
	CONCERN_CONNECTIONS_EXHAUSTED,
	CONCERN_LOCKS_EXHAUSTED,
	CONCERN_REPLICATION_EXHAUSTED,
	CONCERN_CLIENTS_REJECTED,
	CONCERN_CLIENTS_UNKNOWN,
	CONCERN_SLOT_LOST,
	CONCERN_SLOT_MISSING,
	CONCERN_SLOT_ENDANGERED,
	CONCERN_CRASHED,
	CONCERN_WAL_DISCARDED,
	CONCERN_WAL_LIMIT_RAISED,
	CONCERN_REPLACED_CRASHES,
	CONCERN_REPLACED_SESSIONS,
	CONCERN_REPLACED_COMMAND,
	CONCERN_REPLACED_SPACE,
	CONCERN_SLOT_UNUSED,
	CONCERN_CITUS_DATA_MISSING,
	CONCERN_LAST_ERROR,
	CONCERN_COUNT,
} Concern;

typedef enum ConcernWeight
{
	CONCERN_IS_QUOTED,	  /* it is only quoted in other reasons */
	CONCERN_IS_NOTE,	  /* it does not change the verdict */
	CONCERN_IS_REASON,	  /* the cluster is degraded */
	CONCERN_STOPS_WRITES, /* likewise, and it is down if that member is the primary */
} ConcernWeight;

typedef struct ConcernKind
{
	const char *code;
	ConcernWeight weight;
	const char *hint;
} ConcernKind;

extern const ConcernKind concern_kinds[CONCERN_COUNT];

extern void concerns_add(char json[CONCERNS_MAX], Concern concern, const char *text);
extern bool concerns_have(const char *json, Concern concern);
extern bool concerns_have_same_codes(const char *a, const char *b);

#endif /* PATRONI_CLUSTER_CONCERNS_H */
