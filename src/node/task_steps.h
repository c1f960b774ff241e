/*-------------------------------------------------------------------------
 *
 * task_steps.h
 *      What a task of the supervisor does next, and how it ends: the order
 *      without the means, which are those of who asks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_TASK_STEPS_H
#define PATRONI_NODE_TASK_STEPS_H

#include "config/settings.h"
#include "ha/ha.h"
#include "postgres/postgres_files.h"

#define REWIND_INTERRUPTED \
	"an interrupted pg_rewind left the data directory unusable, so it will be cloned again"

typedef enum RewindStep
{
	REWIND_RECOVER, /* end the server's crash recovery, look again and ask again */
	REWIND_RUN,		/* note that it begins, run pg_rewind, set .end and ask again */
	REWIND_FOLLOW,	/* configure a standby: done.  No note is needed any more */
	REWIND_OVER,	/* .outcome and .why */
} RewindStep;

/* How pg_rewind ended. */
typedef enum RewindEnd
{
	REWIND_NOT_RUN,
	REWIND_DONE,
	REWIND_NEEDLESS, /* it says */
	REWIND_REFUSED,	 /* it failed before it changed a file */
	REWIND_HALF_WAY, /* it may have changed files: the directory counts as empty */
} RewindEnd;

typedef struct Rewind
{
	const char *leader;
	DivergenceFacts facts; /* the last look at both sides, and what follows from it */
	DivergenceResult result;
	bool is_shut_down;	  /* says pg_control here */
	bool is_inconsistent; /* a base backup or a rewind whose recovery has not reached its end */
	bool ends_by_fork;	  /* not shut down, and no WAL here is beyond the leader's history */
	bool leader_has_checkpoint; /* of its timeline: pg_rewind goes by that */
	RewindEnd end;
	bool leader_is_well; /* after a failure: it has responded throughout, and is a primary */

	HaTaskOutcome outcome;
	Error why;
	bool is_untouched; /* the note that it has begun is void */
} Rewind;

extern bool task_needs_no_server(HaTask task);
extern MemberRole task_role(HaTask task);
extern const char *task_slot(const Settings *settings, const char *wanted, char slot[64]);
extern RewindStep rewind_next(Rewind *rewind);
extern HaTaskOutcome source_judge(const DivergenceFacts *facts, const char *leader, Error *error);
extern int64_t stop_patience_ms(const Settings *settings, int harshness, bool is_checkpointing);

#endif /* PATRONI_NODE_TASK_STEPS_H */
