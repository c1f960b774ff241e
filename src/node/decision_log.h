/*-------------------------------------------------------------------------
 *
 * decision_log.h
 *      Decides which of the engine's messages reach the log, and when.
 *
 * A member that waits often alternates between a few decisions, and a failover
 * passes through steps that take milliseconds.  Neither should fill the log,
 * but a decision that stays in force must always appear in it.
 *
 * The host owns this state because the engine forgets its decision whenever
 * the HA loop moves between the worker and the supervisor.  The functions do
 * no I/O and do not allocate.  A zeroed DecisionLog is ready for use.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_DECISION_LOG_H
#define PATRONI_NODE_DECISION_LOG_H

#include "ha/ha.h"

#define DECISION_LOG_REPEAT_MS 60000 /* minimum interval between equal lines */
#define DECISION_LOG_STEP_MS   5000	 /* a step is logged if it takes this long */
#define DECISION_LOG_RECENT	   16
#define DECISION_LOG_LINE_MAX  (2 * HA_REASON_MAX)

typedef struct DecisionLog
{
	uint64_t situation;
	struct
	{
		uint64_t key;
		int64_t repeat_ms; /* when it may be logged again */
	} recent[DECISION_LOG_RECENT];
	uint64_t last_key; /* of the last line that was logged */

	const char *held_rule; /* of the decision that is held back; NULL = none */
	uint64_t held_key;
	int64_t held_until_ms;
	char held_line[DECISION_LOG_LINE_MAX];
} DecisionLog;

/* Format an HA_LOG action as: action: reason [Rule "name"] */
extern void decision_log_line(const HaAction *action, char line[DECISION_LOG_LINE_MAX]);

/*
 * Report a hash of the member's situation (leader, role, and so on).  When it
 * changes, earlier lines no longer count as repetitions.
 */
extern void decision_log_situation(DecisionLog *log, uint64_t situation);

/*
 * The level at which to log an HA_LOG action now: its own, or 0 (debug) if it
 * is a step or a repetition.  "rule" names the decision in force.
 */
extern int decision_log_level(DecisionLog *log, int64_t now_ms, const HaAction *action,
							  const char *rule);

/*
 * The line of the decision in force, "rule", if it was held back and is due
 * now; otherwise NULL.  The text belongs to "log" and is valid until the next call.
 */
extern const char *decision_log_due(DecisionLog *log, int64_t now_ms, const char *rule);

#endif /* PATRONI_NODE_DECISION_LOG_H */
