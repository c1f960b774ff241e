/*-------------------------------------------------------------------------
 *
 * participants.c
 *      The parts of the supervisor that act before a stop or after a promotion.
 *
 * A participant may delay a stop, but only for a limited time, and cannot prevent it.
 * None of its functions blocks.
 *-------------------------------------------------------------------------
 */
#include "supervisor/participants.h"

#include "supervisor/rolling_driver.h"
#include "supervisor/supervisor_internal.h"

typedef struct Participant
{
	/* Returns true to delay the stop until it calls participants_continue(). */
	bool (*before_stop)(Supervisor *supervisor);

	/* The stop that it delays is canceled. */
	void (*cancel_stop)(Supervisor *supervisor);

	/* Called after each event, to see in the view of the cluster that a member was promoted. */
	void (*turn)(Supervisor *supervisor);
} Participant;

static const Participant participants[] = {
	/* before PgBouncer: a writer that waits there has the locks that the coordinator needs */
	{ citus_before_stop, citus_cancel_stop, citus_turn },
	{ bouncers_pause_first, bouncers_cancel, bouncers_turn },
	{ NULL, NULL, leader_log_turn },
	{ .turn = rolling_driver_turn },
};

#define N_PARTICIPANTS ((int) (sizeof(participants) / sizeof(participants[0])))

/* Start a task; a stop starts when all participants are ready, in the order of the table. */
void
participants_start_task(Supervisor *supervisor, const HaAction *action)
{
	if (action->task != HA_TASK_STOP)
	{
		act_start_task(supervisor, action);
		return;
	}
	supervisor->delayed_stop = (DelayedStop){ .action = *action };
	supervisor->delayed_stop.action.text = NULL; /* borrowed, and a stop has none */
	participants_continue(supervisor);
}

/* The participant that has delayed the stop is ready. */
void
participants_continue(Supervisor *supervisor)
{
	DelayedStop *stop = &supervisor->delayed_stop;

	/* control may have passed to the worker in the meantime */
	if (stop->next > 0 && !host_is_driving(supervisor->host))
	{
		stop->next = 0;
		return;
	}
	while (stop->next < N_PARTICIPANTS)
	{
		const Participant *participant = &participants[stop->next++];

		if (participant->before_stop != NULL && participant->before_stop(supervisor))
			return;
	}
	stop->next = 0;
	act_start_task(supervisor, &stop->action);
}

/* Cancel a stop that is delayed, and report its end to the HA loop.  False if none is. */
bool
participants_cancel(Supervisor *supervisor)
{
	DelayedStop *stop = &supervisor->delayed_stop;

	if (stop->next == 0)
		return false;
	participants[stop->next - 1].cancel_stop(supervisor);
	stop->next = 0;
	host_task_done(supervisor->host, stop->action.task, stop->action.task_id, HA_TASK_CANCELLED,
				   HA_DIVERGENCE_UNKNOWN, 0, NULL);
	return true;
}

/* Call this after each event. */
void
participants_turn(Supervisor *supervisor)
{
	for (int i = 0; i < N_PARTICIPANTS; i++)
		participants[i].turn(supervisor);
}
