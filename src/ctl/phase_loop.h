/*-------------------------------------------------------------------------
 *
 * phase_loop.h
 *      The loop of an agent (agent.h) that executes a table of phases (phases.h).
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_PHASE_LOOP_H
#define PATRONI_CTL_PHASE_LOOP_H

#include "ctl/agent.h"
#include "ctl/phases.h"

typedef struct PhaseLoop
{
	/* The caller sets these, and zeroes the rest. */
	const PhaseTable *table;
	Agent *agent;  /* opened */
	Error *error;  /* where the steps leave theirs; its message becomes the problem */
	void *context; /* the argument of the steps and of the next two */

	/*
	 * Called first in each round, when "record" and "phase" are set.  "is_new": the phase or the
	 * leader has changed.  Returning false skips the round, as after an update of the record.
	 */
	bool (*begin_round)(void *context, bool is_new);

	/*
	 * Called instead of a step while "phase" is NULL, and repeated.  The agent exits when the
	 * member is not held afterwards.
	 */
	PhaseStep catch_up;

	/* For the steps. */
	PhaseRecord record; /* as it was when the round began */
	const Phase *phase; /* NULL = no such operation is running, or this member takes no part */
	json_t *records;	/* PhaseFacts.records of this round */
	int64_t phase_ms;	/* when this process first saw the phase; set it to extend the timeout */
	bool must_exit;		/* set it to exit after the step; the supervisor kills what it has left */

	/* Private. */
	bool is_step_done; /* but perhaps not reported yet */
	int64_t beat_ms;
	int64_t read_ms;
	json_t *heard;
	Store *groups;	/* all of them; NULL = not open */
	json_t *parsed; /* their records, by number */
	json_t *texts;	/* of those */
	char obstacle[ERROR_TEXT_MAX];
} PhaseLoop;

extern int phase_loop_run(PhaseLoop *loop);
extern bool phase_loop_update(PhaseLoop *loop, json_t *patch);
extern bool phase_loop_tick(PhaseLoop *loop);
extern bool phase_loop_remark(PhaseLoop *loop, const char *list, const char *text);
extern bool phase_loop_is_overdue(const PhaseLoop *loop);
extern StepResult phase_loop_stop_and_hold(PhaseLoop *loop);

#endif /* PATRONI_CTL_PHASE_LOOP_H */
