/*-------------------------------------------------------------------------
 *
 * exception.c
 *      Counts the runs that use each exception, against recorded shares.
 *
 * A series fails when a count exceeds what the recorded share gives by more than
 * four standard deviations of a Poisson distribution, and three runs.  Chance
 * alone does that less than once in 10,000 series, whatever their length.
 *
 * Raise a share only after reading the runs that use it (--show-exception).
 *-------------------------------------------------------------------------
 */
#include "sim/exception.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "sim/sim.h"

static const struct
{
	const char *name;
	int per_mille; /* of the runs of a profile that is not in "shares" */
	const char *description;
} exceptions[SIM_EXCEPTIONS] = {
	[SIM_EXCEPT_UNFENCED_WRITE] = { "unfenced-write", 12,
									"S1: a write of a second primary that an operator caused is "
									"lost" },
	[SIM_EXCEPT_LEADER_KEY_DELETED] = { "leader-key-deleted", 5,
										"S1: two open fences after the leader key was deleted" },
	[SIM_EXCEPT_PATRONI_WRITE] = { "patroni-write", 0,
								   "S1: a Patroni member acknowledges without the leader key" },
	[SIM_EXCEPT_OPERATOR_PROMOTED] = { "operator-promoted", 3,
									   "S2: an operator's choice of primary loses promised "
									   "writes" },
	[SIM_EXCEPT_PROMISE_WITHDRAWN] = { "promise-withdrawn", 4,
									   "S2: loss after a deleted sync key or a restored snapshot" },
	[SIM_EXCEPT_CUT_OFF_COMMIT] = { "cancelled-commit", 12,
									"S2: a commit that was visible after a cancelled wait is "
									"lost" },
	[SIM_EXCEPT_CUT_OFF_FORGOTTEN] = { "cut-off-forgotten", 1,
									   "S2: the same after a stop and then a power loss" },
	[SIM_EXCEPT_FENCED_READER] = { "fenced-reader", 1,
								   "S2: a commit that a fenced primary showed is lost" },
	[SIM_EXCEPT_HANGING_STOP] = { "hanging-stop", 1,
								  "S4: a switchover does not wait for a server that hangs" },
	[SIM_EXCEPT_SUCCESSOR_LOST] = { "successor-lost", 3,
									"S4: the member that had all WAL fails after the release" },
	[SIM_EXCEPT_NAMED_UNFIT] = { "named-unfit", 2,
								 "S5: an operator names a member that may not lead" },
	[SIM_EXCEPT_TWIN_UNSEEN] = { "twin-unseen", 1,
								 "S6: one id twice from one position, once by hand" },
	[SIM_EXCEPT_TWIN_TOO_LATE] = { "twin-too-late", 1,
								   "S6: the upstream is promoted by hand while it is being left" },
	[SIM_EXCEPT_TWIN_OF_PATRONI] = { "twin-of-patroni", 0,
									 "S6: a Patroni member takes an id that is in use" },
	[SIM_EXCEPT_RESTORED_UNNOTICED] = { "restored-unnoticed", 3,
										"S6: the DCS knows no more WAL than a restored primary "
										"has" },
	[SIM_EXCEPT_NO_CANDIDATE] = { "no-candidate", 3,
								  "L1: the run ends without a leader, as no member may lead" },
	[SIM_EXCEPT_REPAIR_FORBIDDEN] = { "repair-forbidden", 15,
									  "L1: a member needs a clone that its configuration forbids" },
	[SIM_EXCEPT_PATRONI_STUCK] = { "patroni-stuck", 0, "L1: a Patroni member does not rejoin" },
	[SIM_EXCEPT_SLOW_RECOVERY] = { "slow-recovery", 4,
								   "L1: boots, starts and tasks delay the primary past its bound" },
	[SIM_EXCEPT_LEASE_GIVEN_UP] = { "lease-given-up", 3,
									"L4: a running primary gives up a valid lease for a reason" },
	[SIM_EXCEPT_QUORUM_ENDED] = { "quorum-ended", 0,
								  "S3: the leader key of an ended quorum lease is deleted early" },
	[SIM_EXCEPT_QUORUM_INHERITED] = { "quorum-inherited", 0,
									  "L4: a process that takes over ends the quorum lease" },
	[SIM_EXCEPT_VOTERS_REPLACED] = { "voters-replaced", 0,
									 "L4: another member's late write replaces the key voters" },
	[SIM_EXCEPT_SITE_ORDERED] = { "site-ordered", 0,
								  "S10: an operator accepts any loss in a site failover" },
	[SIM_EXCEPT_WITNESS_RESTORED] = { "witness-restored", 0,
									  "S1, S6, S10, L4: a site takes over with a witness that has "
									  "lost writes" },
};

/* Where a profile aims at an exception. */
static const struct
{
	const char *profile;
	SimException exception;
	int per_mille;
} shares[] = {
	{ "gray", SIM_EXCEPT_CUT_OFF_COMMIT, 25 },
	{ "gray", SIM_EXCEPT_HANGING_STOP, 10 },
	{ "gray", SIM_EXCEPT_LEASE_GIVEN_UP, 850 },
	{ "mixed", SIM_EXCEPT_PATRONI_STUCK, 30 },
	{ "mixed", SIM_EXCEPT_PATRONI_WRITE, 10 },
	{ "mixed", SIM_EXCEPT_TWIN_OF_PATRONI, 5 },
	{ "moments", SIM_EXCEPT_CUT_OFF_COMMIT, 60 },
	{ "moments", SIM_EXCEPT_OPERATOR_PROMOTED, 30 },
	{ "operators", SIM_EXCEPT_UNFENCED_WRITE, 40 },
	{ "quorum", SIM_EXCEPT_CUT_OFF_COMMIT, 60 },
	{ "sites", SIM_EXCEPT_CUT_OFF_COMMIT, 25 },
	{ "standby", SIM_EXCEPT_NO_CANDIDATE, 25 },
	{ "standby", SIM_EXCEPT_REPAIR_FORBIDDEN, 25 },
	{ "sync", SIM_EXCEPT_CUT_OFF_COMMIT, 60 },
	{ "heartbeats", SIM_EXCEPT_QUORUM_ENDED, 50 },
	{ "heartbeats", SIM_EXCEPT_QUORUM_INHERITED, 25 },
	{ "heartbeats", SIM_EXCEPT_VOTERS_REPLACED, 1 },
	{ "heartbeats", SIM_EXCEPT_CUT_OFF_COMMIT, 50 },
	{ "multisite", SIM_EXCEPT_SITE_ORDERED, 10 },
	{ "multisite", SIM_EXCEPT_WITNESS_RESTORED, 3 },
};

/* This run passes only because of that exception. */
void
sim_except(SimException exception)
{
	uint32_t bit = UINT32_C(1) << exception;

	if ((sim.exceptions & bit) == 0)
		sim_trace(-1, "EXCEPTION %s (%s)", exceptions[exception].name,
				  exceptions[exception].description);
	sim.exceptions |= bit;
}

/* The exception of that name; SIM_EXCEPTIONS: there is none. */
SimException
sim_exception_named(const char *name)
{
	int i = 0;

	while (i < SIM_EXCEPTIONS && strcmp(exceptions[i].name, name) != 0)
		i++;
	return (SimException) i;
}

static int
recorded_share(SimException exception)
{
	for (size_t i = 0; i < sizeof(shares) / sizeof(shares[0]); i++)
		if (shares[i].exception == exception && strcmp(shares[i].profile, sim.profile.name) == 0)
			return shares[i].per_mille;
	return exceptions[exception].per_mille;
}

/* Add the run that has just ended to *counts. */
void
sim_exceptions_count(SimExceptionCounts *counts)
{
	for (int i = 0; i < SIM_EXCEPTIONS && sim.profile.name != NULL; i++)
	{
		counts->used[i] += (sim.exceptions >> i) & 1;
		counts->expected[i] += (uint64_t) recorded_share((SimException) i);
	}
}

/* Add the counts of one job to *sum. */
void
sim_exceptions_add(SimExceptionCounts *sum, const SimExceptionCounts *counts)
{
	for (int i = 0; i < SIM_EXCEPTIONS; i++)
	{
		sum->used[i] += counts->used[i];
		sum->expected[i] += counts->expected[i];
	}
}

static uint64_t
limit(const SimExceptionCounts *counts, int exception)
{
	double expected = (double) counts->expected[exception] / 1000;

	return expected == 0 ? 0 : (uint64_t) (expected + 4 * sqrt(expected) + 3);
}

/* Print the table of the summary. */
void
sim_exceptions_show(const SimExceptionCounts *counts)
{
	printf("%-22s %6s %6s\n", "exceptions used:", "runs", "limit");
	for (int i = 0; i < SIM_EXCEPTIONS; i++)
		printf("  %-20s %6" PRIu64 " %6" PRIu64 "  %s\n", exceptions[i].name, counts->used[i],
			   limit(counts, i), exceptions[i].description);
}

/* Print a line for each exception that was used too often; returns how many there are. */
int
sim_exceptions_judge(const SimExceptionCounts *counts)
{
	int n_exceeded = 0;

	for (int i = 0; i < SIM_EXCEPTIONS; i++)
	{
		if (counts->used[i] <= limit(counts, i))
			continue;
		printf("exception %s was used in %" PRIu64 " runs, the limit is %" PRIu64 "\n"
			   "    add --show-exception %s to list them\n",
			   exceptions[i].name, counts->used[i], limit(counts, i), exceptions[i].name);
		n_exceeded++;
	}
	return n_exceeded;
}
