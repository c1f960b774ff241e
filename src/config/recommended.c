/*-------------------------------------------------------------------------
 *
 * recommended.c
 *      The recommended dynamic configuration.
 *
 * "setup" writes it for a new cluster and for an attached server, and "check" offers it to a cluster
 * that lacks it.  These are not defaults: a configuration without them keeps its behavior.
 *-------------------------------------------------------------------------
 */
#include "config/recommended.h"

#include <string.h>

/* Each member, logical consumer and table of a subscription's first copy needs one of each. */
#define SLOTS_AND_SENDERS "64"

#define ONLY_NEW (FILE_FOR_SAMPLE | FILE_FOR_ATTACHED)

/* clang-format off */
static const Feature heartbeats = {
	.is_off = "heartbeats are off",
	.gives = "A lost primary is replaced after 2 s instead of ttl, and writes continue during an outage of the DCS.",
	.costs = "A stall of the primary's host for 2 s can cause a failover, and the loss of most members at once needs a manual one.",
	.needs_standby = true,
	.replaces = "failsafe_mode",
};

static const Feature quorum_commit = {
	.is_off = "quorum commit is off",
	.gives = "An automatic failover loses no acknowledged commit, and any standby can confirm a commit.",
	.costs = "Each commit waits for a standby. The cluster sets synchronous_standby_names, and obeys synchronous_mode_strict. "
		"The standbys then fail the health checks /sync, /async and /read-only-sync: first change load balancers to /replica, or to /read-only for the last. "
		"The same applies to /synchronous and /asynchronous, while /quorum and /read-only-quorum begin to pass.",
	.needs_standby = true,
};

static const Feature warm_up = {
	.is_off = "the warm-up before a switchover is off",
	.gives = "The new primary starts with the old one's blocks in its cache.",
	.costs = "A switchover begins up to 10 s later; clients continue meanwhile.",
	.needs_standby = true,
};

static const Feature kept_slots = {
	.is_off = "logical slots are kept only if they are declared",
	.gives = "Every logical slot is copied to the standbys, so its consumer continues after a failover.",
	.costs = "An abandoned slot retains WAL until you drop it, and standbys with a copy use hot_standby_feedback.",
	.needs = "postgresql.use_slots",
};

static const Feature prefer_streaming = {
	.is_off = "each change of the primary waits for your restore_command",
	.gives = "A standby that is up to date is promoted, or follows the new primary, without it.",
	.costs = "A standby that loses its stream reads the archive up to twice ttl later, and each standby runs the command once a minute.",
	.needs_standby = true,
};

static const Feature logical_decoding = {
	.is_off = "wal_level does not allow logical slots",
	.gives = "Subscriptions and connectors can read changes.",
	.costs = "It needs a rolling restart, and updates and deletes write slightly more WAL.",
};

static const Feature keepalives = {
	.is_off = "the server uses the operating system's TCP keepalives",
	.gives = "The idle session of a lost client releases its locks after 30 s instead of hours.",
	.costs = "A network outage of 30 s ends idle sessions.",
};

static const Feature consistent_failover = {
	.is_off = "a failover can take back an answer",
	.gives = "Applications get no stale read or lock from a former primary, and in synchronous mode no row or sequence value that a failover loses.",
	.costs = "A fenced primary also rejects reads after 1 s, a canceled commit keeps its locks until a standby has it, and some calls of nextval() wait for a standby.",
	.needs_standby = true,
};

static const Feature archive_window = {
	.is_off = "WAL is archived one segment at a time",
	.gives = "A backlog is sent in parallel, which is several times as fast if the repository is distant.",
	.costs = "pg_stat_archiver counts each window once. If all hosts are lost during a window, \"restore --latest\" can need --accept-data-loss.",
};

const Recommended recommended_settings[] = {
	/* Heartbeats make these matter little, and a return to Patroni needs a longer ttl. */
	{ "", "ttl", .value = "10" },
	{ "", "loop_wait", .value = "5" },
	{ "", "retry_timeout", .value = "3" },

	{ "", "heartbeat_timeout", "2s", .is_tunable = true, .feature = &heartbeats },
	{ "", "synchronous_mode", "quorum", .feature = &quorum_commit },
	{ "", "switchover_warmup_timeout", "10", .is_tunable = true, .feature = &warm_up },
	{ "", "keep_logical_slots", "true", .omitted_from = FILE_FOR_SAMPLE, .feature = &kept_slots,
	  .comment = "copy them to the standbys, without declaring them" },

	/* "check" reports its absence as a problem. */
	{ "postgresql", "use_pg_rewind", .value = "true" },

	/* The restore_command of the built-in backups does not need it. */
	{ "postgresql", "prefer_streaming", "true", .omitted_from = ONLY_NEW | FILE_FOR_NEW, .feature = &prefer_streaming },

	/* "setup" writes it with the rest of that section. */
	{ "backup", "archive_window", RECOMMENDED_ARCHIVE_WINDOW, .is_tunable = true, .feature = &archive_window },

	/* These discard data, so the owner of an existing server must choose each of them. */
	{ "postgresql", "remove_data_directory_on_rewind_failure", "true", .omitted_from = FILE_FOR_ATTACHED,
	  .comment = "and clone the member again" },
	{ "postgresql", "remove_data_directory_on_diverged_timelines", "true", .omitted_from = FILE_FOR_ATTACHED },

	/* An attached server keeps its parameters. */
	{ RECOMMENDED_PARAMETERS, "wal_level", "logical", .omitted_from = ONLY_NEW, .feature = &logical_decoding },
	{ RECOMMENDED_PARAMETERS, "max_replication_slots", SLOTS_AND_SENDERS, .omitted_from = ONLY_NEW },
	{ RECOMMENDED_PARAMETERS, "max_wal_senders", SLOTS_AND_SENDERS, .omitted_from = ONLY_NEW },
	{ RECOMMENDED_PARAMETERS, "patroni.protect_slot_copies", "on", .omitted_from = ONLY_NEW },
	{ RECOMMENDED_PARAMETERS, "patroni.consistent_failover", "on", .omitted_from = ONLY_NEW, .feature = &consistent_failover },
	/* tcp_user_timeout would also disconnect a client that pauses while it reads a result. */
	{ RECOMMENDED_PARAMETERS, "tcp_keepalives_idle", KEEPALIVES_IDLE, .is_tunable = true,
	  .omitted_from = FILE_FOR_ATTACHED, .feature = &keepalives },
	{ RECOMMENDED_PARAMETERS, "tcp_keepalives_interval", KEEPALIVES_INTERVAL, .is_tunable = true,
	  .omitted_from = FILE_FOR_ATTACHED, .feature = &keepalives },
	{ RECOMMENDED_PARAMETERS, "tcp_keepalives_count", KEEPALIVES_COUNT, .is_tunable = true,
	  .omitted_from = FILE_FOR_ATTACHED, .feature = &keepalives },
	{ 0 },
};
/* clang-format on */

/* "heading" precedes the first row, if there is one. */
static void
write_rows(FILE *out, const char *section, const char *heading, int indent, FileUse use,
		   bool is_synchronous)
{
	for (const Recommended *row = recommended_settings; row->name != NULL; row++)
	{
		if (strcmp(row->section, section) != 0 || (row->omitted_from & use) != 0)
			continue;
		fprintf(out, "%s%*s%s: %s", heading, indent, "", row->name,
				row->feature == &quorum_commit && !is_synchronous ? "off" : row->value);
		if (row->comment != NULL)
			fprintf(out, "  # %s", row->comment);
		fputc('\n', out);
		heading = "";
	}
}

/*
 * Write the beginning of "bootstrap.dcs".  It ends inside "postgresql.parameters", so that the caller
 * can add to each of these sections, from the innermost.  The caller checks the stream.
 */
void
recommended_write(FILE *out, FileUse use, bool is_synchronous)
{
	write_rows(out, "", "  dcs:\n", 4, use, is_synchronous);
	write_rows(out, "postgresql", "    postgresql:\n", 6, use, is_synchronous);
	fputs("      parameters:\n", out);
	write_rows(out, RECOMMENDED_PARAMETERS, "", 8, use, is_synchronous);
}
