/*-------------------------------------------------------------------------
 *
 * upgrade_report.c
 *      What patroni_ctl prints about the record of a major upgrade.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <string.h>

#include "cluster/records/operation.h"
#include "cluster/text.h"

static bool
has_action(const json_t *record, const char *action)
{
	return operation_action_is(record, action);
}

/*
 * The message of the next phase that has begun after the first *n_seen, which is advanced; NULL if
 * there is none.  A phase can be too short for a client to see it as the current one.
 */
static const char *
next_message(const json_t *record, size_t *n_seen)
{
	size_t position = 0;
	const char *name;
	json_t *began;

	json_object_foreach(operation_began_ms(record), name, began)
	{
		if (position++ < *n_seen)
			continue;
		*n_seen = position;
		/* "back" inherits this entry when it replaces a running upgrade */
		if (has_action(record, "back") && strcmp(name, "pause") == 0)
			continue;
		if (phase_find(&upgrade_table, name) != NULL)
			return phase_find(&upgrade_table, name)->message;
	}
	return NULL;
}

static const char *
action_name(const json_t *record)
{
	if (has_action(record, "check"))
		return "upgrade check";
	if (has_action(record, "back"))
		return "rollback";
	return has_action(record, "finish") ? "cleanup after the upgrade" : "major upgrade";
}

/* Print why the operation has failed, or that it was canceled.  Returns the exit code. */
static int
report_failure(const json_t *record)
{
	const char *name = action_name(record);
	const char *message = operation_message(record);
	bool is_back = has_action(record, "back");

	if (operation_state_is(record, "canceled"))
		return ctl_fail("The %s was canceled", name);
	if (number_of(operation_began_ms(record), is_back ? "back-adopt" : "adopt") == 0)
		return ctl_fail("The %s failed: %s", name, message);
	(void) ctl_fail("The %s is committed, but a later step failed: %s", name, message);
	fprintf(stderr,
			"Hint: %sFix the problem, for example by freeing disk space. A standby that was left "
			"behind then rejoins automatically; \"patroni_ctl list\" shows it.\n",
			is_back ? ""
					: "Do not run \"patroni_ctl upgrade back\" for this: it discards all writes "
					  "since the upgrade. ");
	return CTL_EXIT_ERROR;
}

const OperationWords upgrade_words = {
	.operation = "upgrade",
	.next_message = next_message,
	.report_failure = report_failure,
};
