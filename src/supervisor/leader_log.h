/*-------------------------------------------------------------------------
 *
 * leader_log.h
 *      Records in the DCS how this member became the leader.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_LEADER_LOG_H
#define PATRONI_SUPERVISOR_LEADER_LOG_H

#include "rest/leader_change.h"

struct Supervisor;

/* All zero at first; owns no memory. */
typedef struct LeaderLog
{
	LeaderWatch watch;
	LeaderChange change;	/* the last one in which this member became the leader */
	int64_t last_commit_ms; /* of the old primary, since 1970; 0 = unknown */
	bool has_last_commit;	/* the server was asked for it, and has responded */
	bool is_asking;
	int attempts_left;	 /* 0 = there is nothing to record */
	int64_t retry_at_ms; /* CLOCK_BOOTTIME */
} LeaderLog;

extern void leader_log_turn(struct Supervisor *supervisor);
extern json_t *leader_log_to_json(const struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_LEADER_LOG_H */
