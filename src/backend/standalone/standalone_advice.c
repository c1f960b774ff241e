/*-------------------------------------------------------------------------
 *
 * standalone_advice.c
 *      What patroni.status() and patroni.check() answer on a standalone server.
 *
 * The minimum values are those that config/parameters.c enforces on a member.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/standalone/standalone.h"

#include "backend/compat.h"

#include "access/xlog.h"
#include "lib/stringinfo.h"
#include "replication/slot.h"
#include "replication/walsender.h"
#include "replication/walsender_private.h"
#include "storage/spin.h"
#include "utils/json.h"
#include "utils/varlena.h"

#include "base/clock.h"
#include "cluster/verdict_limits.h"
#include "backend/shared.h"

#define WAL_SENDERS_MIN 3
#define SLOTS_MIN		4
#define THEN_RESTART	"; -- then restart the server"

static const char *
setting(const char *name)
{
	return GetConfigOption(name, false, false);
}

static bool
supervisor_waits(void)
{
	const LeasePage *page = patroni_lease_page();
	int64 seen_ms = page != NULL ? atomic_load(&page->supervisor_heartbeat_ms) : 0;

	return seen_ms != 0 && clock_now_ms() - seen_ms < VERDICT_HEARTBEAT_MS;
}

/* What makes this server a member. */
static const char *
next_step(void)
{
	const char *port = setting("port");
	const char *command = strcmp(port, "5432") == 0
							  ? "sudo patroni_ctl setup --existing"
							  : psprintf("sudo patroni_ctl setup --existing --port %s", port);

	if (patroni_lease_page() == NULL)
		return "Restart the server without setting \"patroni.lease_page\", and with a writable "
			   "/dev/shm.";
	if (supervisor_waits())
		return "A supervisor is waiting to attach, and its log says for what: journalctl -u "
			   "patroni_supervisor@main";
	if (RecoveryInProgress())
		return psprintf("Attach the primary first, copy /etc/patroni_bgw/main.* from there, and "
						"run: %s",
						command);
	return psprintf("Run: %s", command);
}

/* A palloc'ed object to merge into patroni.status(); it is empty on a member. */
char *
standalone_status_json(void)
{
	StringInfoData json;

	if (patroni_is_attached())
		return pstrdup("{}");
	initStringInfo(&json);
	appendStringInfoString(&json, "{\"state\": \"standalone\", \"hint\": ");
	escape_json(&json, psprintf("This server is not a member of a cluster. SELECT * FROM "
								"patroni.check() lists what it needs. %s",
								next_step()));
	appendStringInfoChar(&json, '}');
	return json.data;
}

static void
add_row(StringInfo json, const char *status, const char *message, const char *hint)
{
	appendStringInfo(json, "%s{\"status\": \"%s\", \"member\": null, \"message\": ",
					 json->len > 1 ? ", " : "", status);
	escape_json(json, message);
	appendStringInfoString(json, ", \"hint\": ");
	escape_json(json, hint);
	appendStringInfoChar(json, '}');
}

/* A row for a parameter that needs a restart. */
static void
add_parameter(StringInfo json, const char *status, const char *name, const char *value,
			  const char *consequence)
{
	add_row(json, status, psprintf("%s: check \"%s\"", consequence, name),
			psprintf("ALTER SYSTEM SET %s = %s" THEN_RESTART, name, value));
}

static bool
listens_on_network(void)
{
	List *addresses = NIL;
	ListCell *cell;

	if (!SplitGUCList(pstrdup(setting("listen_addresses")), ',', &addresses))
		return false;
	foreach (cell, addresses)
	{
		const char *address = lfirst(cell);

		if (strcmp(address, "localhost") != 0 && strcmp(address, "::1") != 0 &&
			strncmp(address, "127.", strlen("127.")) != 0)
			return true;
	}
	return false;
}

/* Only a standby reports a replay position. */
static bool
has_standby(void)
{
	bool is_found = false;

	for (int i = 0; i < max_wal_senders && !is_found; i++)
	{
		WalSnd *sender = &WalSndCtl->walsnds[i];

		SpinLockAcquire(&sender->mutex);
		is_found = sender->pid != 0 && sender->apply != InvalidXLogRecPtr;
		SpinLockRelease(&sender->mutex);
	}
	return is_found;
}

static void
add_parameters(StringInfo json)
{
	const LeasePage *page = patroni_lease_page();
	const char *slots = GetConfigOption("synchronized_standby_slots", true, false);

	if (!listens_on_network())
		add_parameter(json, "problem", "listen_addresses", "'*'", "other nodes cannot connect");
	if (wal_level < WAL_LEVEL_REPLICA)
		add_parameter(json, "problem", "wal_level", "replica", "WAL cannot be replicated");
	if (max_wal_senders < WAL_SENDERS_MIN)
		add_parameter(json, "problem", "max_wal_senders", "10", "too few standbys can connect");
	if (max_replication_slots < SLOTS_MIN)
		add_parameter(json, "problem", "max_replication_slots", "10",
					  "there are too few replication slots");
	if (page != NULL && atomic_load(&page->worker_pid) == 0)
		add_parameter(json, "problem", "max_worker_processes",
					  psprintf("%d", Max(max_worker_processes + 2, 8)),
					  "the patroni worker has not started");
	if (slots != NULL && slots[0] != '\0')
		add_row(json, "problem",
				"logical consumers would stop: standbys get new slots, which "
				"\"synchronized_standby_slots\" does not name",
				"ALTER SYSTEM SET synchronized_standby_slots = ''; SELECT pg_reload_conf()");
	if (!XLogHintBitIsNeeded())
		add_parameter(json, "note", "wal_log_hints", "on",
					  "pg_rewind cannot repair this server after a failover");
}

/*
 * The rows of patroni.check(), as a palloc'ed JSON array of objects with "status", "member",
 * "message" and "hint", in the order in which to act on them.  NULL on a member.
 */
char *
standalone_check_json(void)
{
	StringInfoData json;

	if (patroni_is_attached())
		return NULL;
	initStringInfo(&json);
	appendStringInfoChar(&json, '[');
	add_parameters(&json);
	add_row(&json, "problem", "no supervisor is attached, so there is no failover", next_step());
	if (!RecoveryInProgress() && has_standby())
		add_row(&json, "problem", "the standbys are not members",
				"Copy /etc/patroni_bgw/main.* to each, and run there: sudo patroni_ctl setup "
				"--existing");
	else if (!RecoveryInProgress())
		add_row(&json, "problem", "there is no standby",
				"Copy /etc/patroni_bgw/main.* to two more nodes, and run there: sudo patroni_ctl "
				"setup");
	appendStringInfoChar(&json, ']');
	return json.data;
}
