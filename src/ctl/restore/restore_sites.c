/*-------------------------------------------------------------------------
 *
 * restore_sites.c
 *      The phases that a restore has only with two sites.  The context is the Restore.
 *-------------------------------------------------------------------------
 */
#include "cluster/records/operation.h"
#include "cluster/records/restore_plan.h"
#include "ctl/order/site_operation.h"
#include "ctl/restore/restore_agent.h"
#include "ctl/witness.h"

/* What a member needs to move its data away, as a new object. */
static json_t *
fields_of(const Restore *restore)
{
	static const char *const keys[] = {
		KEY_OF(plan, suffix), KEY_OF(plan, label),		 KEY_OF(plan, major),
		KEY_OF(plan, bytes),  KEY_OF(plan, tablespaces), KEY_OF(plan, may_discard),
	};
	json_t *fields = json_pack("{}");

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		json_object_set(fields, keys[i], json_object_get(restore->record.plan, keys[i]));
	return fields;
}

/* Let the members of the other site check that they can keep their data. */
StepResult
site_restore_check(void *context)
{
	Restore *restore = context;
	StepResult result;

	/* The recovery then brings the key, and those members check before they replace their data. */
	if (!site_step_can_order(&restore->loop))
		return STEP_DONE;
	result = site_step_order(&restore->loop, "check", fields_of(restore));
	return result == STEP_DONE ? site_step_await(&restore->loop, "done") : result;
}

/* Forbid a takeover, and note the timeline IDs that either site has reserved. */
StepResult
site_restore_pause(void *context)
{
	Restore *restore = context;
	StepResult result = site_step_claim(&restore->loop, 0, 0);
	const Witness *witness;
	json_int_t highest;

	if (result == STEP_DONE && site_step_can_order(&restore->loop))
		result = site_step_order(&restore->loop, "follow", fields_of(restore));
	if (result != STEP_DONE)
		return result;
	if ((witness = site_step_witness(&restore->loop)) == NULL)
		return STEP_WAITS;
	highest = plan_highest_timeline(restore->record.plan);
	if (witness->view.lease.claimed_timeline > highest)
		highest = witness->view.lease.claimed_timeline;
	return restore_update(
		restore,
		json_pack("{s:{s:I}}", KEY_OF(operation, plan), KEY_OF(plan, highest_timeline), highest),
		STEP_DONE);
}

/* The last step before the commit point: reserve the timeline that the recovery has made. */
StepResult
site_restore_claim(void *context)
{
	Restore *restore = context;
	ControlFile control;
	StepResult result;

	if (!control_file_load(restore->agent.settings.data_dir, &control, &restore->error))
		return restore_fail(restore);
	result =
		site_step_claim(&restore->loop, control.system_identifier, control.checkpoint_timeline);
	if (result == STEP_DONE && site_step_can_order(&restore->loop))
		result = site_step_order(&restore->loop, "follow", fields_of(restore));
	if (result != STEP_DONE)
		return result;
	return restore_update(restore,
						  json_pack("{s:{s:I}}", KEY_OF(operation, sites), "timeline",
									(json_int_t) control.checkpoint_timeline),
						  STEP_DONE);
}

/* See site_step_confirm(). */
StepResult
site_restore_confirm(void *context)
{
	Restore *restore = context;

	return site_step_confirm(&restore->loop);
}

/* See site_step_withdraw(). */
StepResult
site_restore_withdraw(void *context)
{
	Restore *restore = context;

	return site_step_withdraw(&restore->loop);
}
