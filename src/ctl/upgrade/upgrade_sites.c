/*-------------------------------------------------------------------------
 *
 * upgrade_sites.c
 *      The phases that a major upgrade has only with two sites.  The context is the Upgrade.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>

#include "cluster/records/operation.h"
#include "cluster/text.h"
#include "ctl/order/site_operation.h"
#include "ctl/upgrade/upgrade.h"
#include "ctl/witness.h"

/* What a standby needs of the record, as far as that has it yet.  A new object. */
static json_t *
fields_of(const json_t *record)
{
	static const char *const keys[] = {
		KEY_OF(operation, id),
		KEY_OF(operation, to),
		KEY_OF(operation, bin_dir),
		KEY_OF(operation, archive_command),
		KEY_OF(operation, restore_command),
		KEY_OF(operation, config_patch),
		KEY_OF(operation, back_patch),
		KEY_OF(operation, old_identifier),
		KEY_OF(operation, new_identifier),
		KEY_OF(operation, checkpoint),
		KEY_OF(operation, seed),
		KEY_OF(operation, first_wal),
	};
	json_t *fields = json_pack("{}");

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		json_object_set(fields, keys[i], json_object_get(record, keys[i]));
	return fields;
}

/*
 * The same for the last upgrade, whose order may be lost or from version 1.5.  NULL if this site does
 * not have its record, as after "back".
 */
static json_t *
committed_fields(const Upgrade *up)
{
	json_auto_t *upgraded = agent_get_key(up->agent->store, UPGRADE_KEY);

	return operation_has_seed(upgraded) ? fields_of(upgraded) : NULL;
}

static StepResult
claim(Upgrade *up, const char *identifier_key)
{
	return site_step_claim(&up->loop, strtoull(text_of(up->record, identifier_key), NULL, 10), 0);
}

/* Let the members of the other site run the checks of a standby. */
StepResult
site_upgrade_check(void *context)
{
	Upgrade *up = context;
	StepResult result = site_step_order(&up->loop, "check", fields_of(up->record));

	return result == STEP_DONE ? site_step_await(&up->loop, "done") : result;
}

/* Forbid a takeover, and wait until those members have their plans and have caught up. */
StepResult
site_upgrade_pause(void *context)
{
	Upgrade *up = context;
	StepResult result;

	if (json_object_get(operation_sites(up->record), "is_ordered") != NULL)
		return site_step_await(&up->loop, "ready");
	if ((result = claim(up, "old_identifier")) != STEP_DONE ||
		(result = site_step_order(&up->loop, "follow", fields_of(up->record))) != STEP_DONE)
		return result;
	(void) upgrade_update(up, json_pack("{s:{s:b}}", KEY_OF(operation, sites), "is_ordered", true));
	error_set(up->error, "could not update the record in the DCS");
	return STEP_WAITS;
}

/*
 * The last step before the commit point: announce the new system identifier.  Without the shutdown
 * checkpoint the other site would have to be cloned, so the upgrade is rather undone.
 */
StepResult
site_upgrade_claim(void *context)
{
	Upgrade *up = context;
	const char *site = text_of(operation_sites(up->record), "other");
	const Witness *witness = site_step_witness(&up->loop);
	const SiteReport *other = witness != NULL ? sites_report_of(&witness->view, site) : NULL;
	StepResult result;

	if (witness == NULL)
		return STEP_WAITS;
	if (other != NULL && other->lsn <= operation_checkpoint(up->record))
	{
		error_set(up->error, "site \"%s\" has not received the primary's shutdown checkpoint",
				  site);
		return STEP_WAITS;
	}
	result = claim(up, "new_identifier");
	return result == STEP_DONE ? site_step_order(&up->loop, "follow", fields_of(up->record))
							   : result;
}

/* Forbid a takeover, and announce the old system identifier. */
StepResult
site_upgrade_back(void *context)
{
	Upgrade *up = context;
	StepResult result = claim(up, "old_identifier");

	return result == STEP_DONE ? site_step_order(&up->loop, "follow", committed_fields(up))
							   : result;
}

/* Let the other site remove its unused data, while this one still has the seed. */
StepResult
site_upgrade_finish(void *context)
{
	Upgrade *up = context;
	StepResult result = site_step_order(&up->loop, "finish", committed_fields(up));

	return result == STEP_DONE ? site_step_await(&up->loop, "done") : result;
}
