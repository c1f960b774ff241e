/*-------------------------------------------------------------------------
 *
 * restore_record.c
 *      Reads the record of a restore, and says how the restore has ended.  Pure.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore_agent.h"

#include <string.h>

#include "cluster/operations.h"
#include "cluster/records/operation.h"
#include "cluster/records/restore_plan.h"
#include "cluster/text.h"
#include "ctl/order/site_operation.h"

#define AGAIN "Do not resume it, because its groups may have different data: restore again"

static bool
is_set(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

/* "json" may be NULL, or the record of another operation. */
RestoreRecord
restore_record(json_t *json)
{
	json_t *plan = operation_plan(json);

	return (RestoreRecord){
		.restoring = plan_member(plan),
		.primary = operation_leader(json),
		.stopped_at = operation_stopped_at(json),
		.late = operation_late(json),
		.known_lsn = operation_known_lsn(json),
		.keeps = operation_keeps(json),
		.reuses = operation_reuses(json),
		.stopped = operation_stopped(json),
		.returned = operation_returned(json),
		.undo_proof = operation_undo_proof(json),
		.plan = plan,
		.timeline = (uint32_t) plan_timeline(plan),
		.left_timeline = (uint32_t) plan_left_timeline(plan),
		.point_us = plan_point_us(plan),
		.is_latest = strcmp(text_of(plan_request(plan), "kind"), "latest") == 0,
		.may_discard = plan_may_discard(plan),
		.is_delta = plan_is_delta(plan),
		.is_delta_on_all = plan_is_delta_on_all(plan),
		.is_primary_down = plan_is_primary_down(plan),
		.accepts_gap = plan_accepts_gap(plan),
		.is_detached = plan_is_detached(plan),
		.is_other_system = plan_is_other_system(plan),
		.had_primary = plan_had_primary(plan),
		.is_prepared = plan_is_prepared(plan),
		.is_staged = plan_is_staged(plan),
		.stays_paused = plan_stays_paused(plan),
	};
}

/*
 * The patch, which the caller frees, that adds what the engine needs to a record with only "phase"
 * and "plan"; NULL if it has that.  write_records() depends on it.  Each member then runs its step
 * of that phase again.
 */
json_t *
restore_record_complete(json_t *json)
{
	RestoreRecord record = restore_record(json);
	const char *phase = operation_phase(json);
	const char *failure = operation_failure(json);
	const json_t *name;
	json_t *reports;
	size_t i;

	if (operation_reports(json) != NULL)
		return NULL;
	reports = json_pack("{}");
	json_array_foreach(operation_members(json), i, name)
	{
		json_object_set_new(reports, json_string_value(name), json_string(""));
	}
	if (strcmp(phase, "check") == 0 && record.is_prepared)
		phase = "recheck";
	return json_pack("{s:s, s:s, s:o, s:I, s:o*}", KEY_OF(operation, phase), phase,
					 KEY_OF(operation, restoring), record.restoring, KEY_OF(operation, reports),
					 reports, KEY_OF(operation, step_timeout_ms),
					 (json_int_t) plan_timeout(record.plan) * 1000, KEY_OF(operation, problems),
					 failure[0] != '\0' ? json_pack("{s:b}", failure, true) : NULL);
}

/* A member that takes part and has no entry in a list such as "keeps"; NULL = none. */
const char *
restore_record_awaited(const PhaseRecord *record, const json_t *list)
{
	const char *name;
	json_t *report;

	json_object_foreach(record->reports, name, report)
	{
		if (json_is_string(report) && json_object_get(list, name) == NULL)
			return name;
	}
	return NULL;
}

/* Append a sentence to the message. */
static void PRINTF_LIKE(2, 3) append(PhaseEnd *end, const char *format, ...)
{
	size_t length = strlen(end->message);
	va_list args;

	if (length > 0)
		snprintf(end->message + length, sizeof(end->message) - length, "%s ",
				 end->message[length - 1] == '.' ? "" : ".");
	length = strlen(end->message);
	va_start(args, format);
	vsnprintf(end->message + length, sizeof(end->message) - length, format, args);
	va_end(args);
}

static void
conclude_undone(const PhaseRecord *phases, const Phase *last, PhaseEnd *end)
{
	RestoreRecord record = restore_record(phases->json);
	const char *late = restore_record_awaited(phases, record.returned);
	const char *problem = phases->is_canceled ? NULL : phase_first_problem(phases);
	const char *other;
	json_t *value;
	bool has_stopped = strcmp(last->name, "withdraw") != 0;
	bool is_discarded = record.stopped_at[0] != '\0' && !is_set(record.keeps, record.restoring);

	append(end, "%s", problem != NULL ? problem : OPERATION_CANCELED_TEXT);
	/* the record has only the problems of the other groups, also those of their return */
	json_object_foreach(phases->groups != NULL ? phases->problems : NULL, other, value)
	{
		if (other != problem && strlen(end->message) + strlen(other) < sizeof(end->message) / 2)
			append(end, "%s", other);
	}
	if (record.stays_paused)
		append(end, "The cluster remains paused. " AGAIN);
	else if (has_stopped && late != NULL)
		append(end, "Member \"%s\" has not returned to the old data yet", late);
	else if (is_discarded)
		append(end,
			   "The old data of member \"%s\" was discarded. Any other members have returned to "
			   "theirs, and this one is rebuilt as soon as they have a primary",
			   record.restoring);
	else
	{
		append(end, "%s",
			   has_stopped ? "The cluster has returned to the old data" : "Nothing was changed");
		end->state = phases->is_canceled ? "canceled" : "failed";
	}
}

static void
conclude_restored(const PhaseRecord *phases, PhaseEnd *end)
{
	const char *late = restore_record(phases->json).late;
	const char *problem = phase_first_problem(phases);
	const char *cause = text_of(operation_held(phases->json), late);

	end->state = operation_has_site_is_lost(phases->json) ? "failed" : "done";
	if (operation_has_site_is_lost(phases->json) && problem != NULL)
		append(end, "%s", problem);
	else if (cause[0] != '\0')
		append(end, "the cluster is restored, but member \"%s\" cannot join: %s", late, cause);
	else if (late[0] != '\0')
		append(end, "the cluster is restored, but member \"%s\" has not joined yet", late);
	else if (problem != NULL)
		append(end, "the cluster is restored, with a problem of %s", problem);
	else
		append(end, "the cluster is restored");
}

/* PhaseTable.conclude */
void
restore_record_conclude(const PhaseRecord *record, const Phase *last, PhaseEnd *end)
{
	end->message[0] = '\0';
	end->state = "failed";
	if (last->may_be_abandoned && record->groups != NULL)
		append(end, "not all groups have started with the restored data, and the cluster remains "
					"paused. " AGAIN);
	else if (last->may_be_abandoned)
		append(
			end,
			"member \"%s\" did not start with the restored data. Run \"patroni_ctl resume\", and "
			"restore again on another node",
			record->leader);
	else if (strcmp(last->name, "withdraw") == 0 || strcmp(last->name, "resume") == 0)
		conclude_undone(record, last, end);
	else
		conclude_restored(record, end);
}
