/*-------------------------------------------------------------------------
 *
 * restore_parts.c
 *      Turns one request into matching plans for the groups of a Citus cluster.
 *
 * The groups must stop at states that existed together.  Then a distributed transaction is either
 * decided and prepared everywhere, or undecided and committed nowhere.  That holds for:
 *
 *  - a point of citus_create_restore_point(), which blocks the coordinator's decisions;
 *  - a time, as far as the clocks agree;
 *  - the end of the WAL, only if every primary has shut down cleanly and archived all of it.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore_parts.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/citus_groups.h"
#include "cluster/records/operation.h"
#include "cluster/records/restore_plan.h"
#include "cluster/text.h"
#include "command/restore_points.h"
#include "command/rolling.h"
#include "ctl/backup/backup.h"
#include "postgres/data_owner.h"

static bool
is_set(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

static bool
has_kind(const json_t *request, const char *kind)
{
	return strcmp(text_of(request, "kind"), kind) == 0;
}

/* The operator's, which is the same in all parts. */
static json_t *
command_of(const RestorePart *part)
{
	return plan_command(part->plan);
}

/* --- the options --- */

static bool
read_groups(const char *text, json_t *numbers)
{
	for (;; text++)
	{
		size_t length = strspn(text, "0123456789");
		long number = strtol(text, NULL, 10);

		if (length == 0 || length > 9 || number == CITUS_COORDINATOR)
			return false;
		json_array_append_new(numbers, json_integer(number));
		text += length;
		if (*text != ',')
			return *text == '\0';
	}
}

/* After restore_read_options(), also without Citus.  Returns what is wrong, or NULL. */
const char *
restore_parts_read_options(const Ctl *ctl, json_t *plan)
{
	const char *emptied = ctl->values[OPTION_EMPTY_GROUPS];
	json_t *request = plan_request(plan);

	if (!ctl->is_citus)
		return emptied != NULL ? "'--empty-groups' is only for a Citus cluster." : NULL;
	if (has_kind(request, "lsn") || has_kind(request, "backup"))
		return "A Citus cluster needs a target that all groups share: '--name', '--time' or "
			   "'--latest'.";
	if (has_kind(request, "latest") && plan_accepts_gap(plan))
		return "With Citus, a gap would split transactions: use '--name' or '--time'.";
	if (emptied != NULL && (json_object_set_new(request, "emptied", json_array()) != 0 ||
							!read_groups(emptied, json_object_get(request, "emptied"))))
		return "Invalid value for '--empty-groups': expected numbers of worker groups, such as "
			   "'3,4'.";
	return NULL;
}

/* --- before a part is planned --- */

/* After a restore was abandoned beyond its commit point, the groups may have different data. */
bool
restore_parts_is_left_paused(const CtlGroup *group)
{
	json_t *json = rolling_read(&group->view);
	PhaseRecord record = phase_record(&restore_table, json);
	bool result =
		group_is_paused(group) && record.groups != NULL && !record.is_running &&
		strcmp(record.operation, RESTORE_OPERATION) == 0 &&
		operation_own_pause_is(json, OPERATION_PAUSE_OWNED) &&
		(record.decision == PHASE_COMMITTED || is_set(operation_plan(json), "stays_paused"));

	json_decref(json);
	return result;
}

/* The primary remains that, unless its data may be discarded.  NULL: no member can be promoted. */
static const char *
choose_member(const CtlGroup *group, bool may_discard)
{
	const char *chosen = NULL;
	int highest = -1;

	for (int i = 0; i < group->n_members; i++)
	{
		const Member *member = &group->members[i].known;
		int rank = 2 * (cluster_is_leader(&group->view, member->name) != may_discard) +
				   (member->state == MEMBER_RUNNING);

		if (!member->tags.nofailover && rank > highest)
		{
			chosen = member->name;
			highest = rank;
		}
	}
	return chosen;
}

/* "--timeline" is the coordinator's.  A worker follows the one that it was on at the same time. */
static void
derive_request(const RestorePart *coordinator, const RestorePart *part)
{
	json_t *request = plan_request(part->plan);
	json_t *number = json_integer(part->ctl.group);
	When left;

	if (has_item(json_object_get(request, "emptied"), number))
		json_object_update_new(part->plan,
							   json_pack("{s:{s:s}, s:b}", KEY_OF(plan, request), "kind", "backup",
										 KEY_OF(plan, is_emptied), true));
	else if (json_object_del(request, "timeline") == 0)
		plan_set_timeline_us(part->plan,
							 when_parse(plan_timeline_left_at(coordinator->plan), 0, &left)
								 ? left.wall_us - 1
								 : INT64_MAX);
	json_decref(number);
}

/* Give the plan of a part its request and its restoring member.  The earlier parts are planned. */
bool
restore_parts_begin(const RestorePart *parts, int index)
{
	const RestorePart *part = &parts[index];
	const CtlGroup *group = &part->cluster->groups[0];
	const json_t *own = json_object_get(json_object_get(part->ctl.document, "citus"), "group");
	const char *member =
		json_integer_value(own) == group->number
			? part->settings.name
			: choose_member(group, plan_may_discard(part->plan) || plan_is_delta(part->plan));

	if (member == NULL)
		return ctl_refuse("group %d has no running member that can become its primary: start one. "
						  "If the group was added after the target and is gone, run \"patroni_ctl "
						  "remove --group %d\"",
						  group->number, group->number);
	json_object_update_new(
		part->plan,
		json_pack("{s:s, s:o, s:{}, s:b}", KEY_OF(plan, member), member, KEY_OF(plan, command),
				  json_deep_copy(plan_request(part->plan)), KEY_OF(plan, primaries),
				  KEY_OF(plan, stays_paused), restore_parts_is_left_paused(group)));
	if (index > 0)
		derive_request(&parts[0], part);
	return true;
}

/* --- restore points --- */

static bool
read_points(const Settings *settings, void *points, Error *error)
{
	return (*(json_t **) points = backup_points_read(settings, error)) != NULL;
}

/* "--name NAME" for the last common restore point before a time; false if none is known. */
static bool
suggest_point(RestorePart *part, int64_t before_s, char *text, size_t size)
{
	Settings source = part->settings;
	json_t *points = NULL;
	const json_t *point;
	Error error;

	if (data_owner_enter(&source, &error))
	{
		(void) !backup_with_private_config(&source, read_points, &points, &error);
		data_owner_leave();
	}
	point = restore_point_before(points, before_s);
	snprintf(text, size, "--name %s", text_of(point, "name"));
	json_decref(points);
	return point != NULL;
}

/* --- when all parts are planned --- */

static bool
has_exact_end(const RestorePart *part)
{
	const json_t *plan = part->plan;

	if (plan_timeline_end(plan) != 0)
		return true;
	return plan_timeline(plan) == plan_left_timeline(plan) && !plan_is_detached(plan) &&
		   part->cluster->groups[0].view.has_leader;
}

static bool
refuse_latest(RestorePart *coordinator, int number)
{
	char point[128];
	Error error;

	error_clear(&error);
	error_set(&error, "cannot restore the Citus groups to the ends of their archives");
	error_detail(&error,
				 "The archive of group %d may lack its last transactions, so distributed ones "
				 "could be restored in part.",
				 number);
	if (suggest_point(coordinator, INT64_MAX, point, sizeof(point)))
		error_hint(&error,
				   "Use --time with a time that the archives of all groups have passed, or the "
				   "newest common restore point, which may be much older: %s",
				   point);
	else
		error_hint(&error, "Use --time with a time that the archives of all groups have passed.");
	return ctl_report(&error);
}

static bool
check_timeline(const RestorePart *coordinator, const RestorePart *part)
{
	const json_t *plan = coordinator->plan;
	const char *left_at = plan_timeline_left_at(plan);

	if (json_object_get(command_of(part), "timeline") == NULL)
		return true;
	if (left_at[0] == '\0')
		return plan_timeline(plan) == plan_left_timeline(plan) ||
			   ctl_refuse("no restore has left timeline %u of the coordinator, so the other groups "
						  "have no matching one: omit --timeline",
						  (unsigned) plan_timeline(plan));
	return strcmp(left_at, plan_timeline_left_at(part->plan)) == 0 ||
		   ctl_refuse(
			   "group %d took no part in the restore that left that timeline, or has been lost "
			   "since: use --time or --name. Only if the group did not exist at the end of that "
			   "timeline, add --empty-groups %d",
			   part->ctl.group, part->ctl.group);
}

static bool
add_primary(json_t *primaries, const RestorePart *part)
{
	const char *name = plan_member(part->plan);
	const CtlMember *member = group_find_member(&part->cluster->groups[0], name);
	char host[sizeof(member->host)];
	char key[16];
	int port;

	if (!member_host_port(&member->known, host, &port))
		return ctl_refuse("member \"%s\" has not published its address", name);
	snprintf(key, sizeof(key), "%d", part->ctl.group);
	json_object_set_new(primaries, key, json_pack("{s:s, s:i}", "host", host, "port", port));
	return true;
}

/* If not, that is reported. */
static bool
has_group(const RestorePart *parts, int count, int64_t number)
{
	for (int i = 0; i < count; i++)
		if (parts[i].ctl.group == number)
			return true;
	return ctl_refuse("there is no group %d", (int) number);
}

/* Has each group that an option names a part, and does a group have the backup of --backup? */
static bool
check_names(const RestorePart *parts, int count)
{
	const json_t *command = command_of(&parts[0]);
	const char *label = text_of(command, "backup");
	bool has_label = label[0] == '\0';
	const json_t *number;
	const char *name;
	json_t *timeline;
	size_t i;

	for (int k = 0; k < count; k++)
		has_label |= plan_label_is(parts[k].plan, label);
	json_array_foreach(json_object_get(command, "emptied"), i, number)
	{
		if (!has_group(parts, count, json_integer_value(number)))
			return false;
	}
	json_object_foreach(json_object_get(command, "timelines"), name, timeline)
	{
		if (!has_group(parts, count, strtol(name, NULL, 10)))
			return false;
	}
	return has_label || ctl_refuse("no group has a backup %s", label);
}

/* Do the plans match?  Then each gets the addresses of all new primaries. */
bool
restore_parts_check(RestorePart *parts, int count)
{
	json_t *primaries = plan_primaries(parts[0].plan);

	if (!check_names(parts, count))
		return false;
	for (int i = 0; i < count; i++)
	{
		plan_set_primaries(parts[i].plan, json_incref(primaries));
		if (plan_is_emptied(parts[i].plan))
			continue;
		if (!check_timeline(&parts[0], &parts[i]) || !add_primary(primaries, &parts[i]))
			return false;
		if (has_kind(command_of(&parts[i]), "latest") && !has_exact_end(&parts[i]))
			return refuse_latest(&parts[0], parts[i].ctl.group);
	}
	return true;
}

/* Print what the operator must know about the groups as a whole. */
void
restore_parts_print(RestorePart *parts, int count)
{
	int64_t target_us = restore_target_time(command_of(&parts[0]));
	char point[128];

	for (int i = 0; i < count; i++)
		if (plan_is_emptied(parts[i].plan))
			printf("Group %d will be EMPTIED, and added again as a new worker.\n",
				   parts[i].ctl.group);
	if (target_us == INT64_MAX)
		return;
	puts("If the clocks of the groups differed, a distributed transaction that committed within\n"
		 "that difference of the target can be restored in part.");
	if (suggest_point(&parts[0], target_us / 1000000, point, sizeof(point)))
		printf("The last restore point before it does not depend on clocks: %s\n", point);
}
