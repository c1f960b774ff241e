/*-------------------------------------------------------------------------
 *
 * samples.c
 *      Replay lag and lease time of the last minutes, for the web UI's charts.
 *
 * The supervisor samples when it is awake anyway, so that a page that is opened
 * after an incident shows what led to it.
 *-------------------------------------------------------------------------
 */
#include "rest/samples.h"

#include <string.h>

#define WINDOW_MS (SAMPLES_MAX * SAMPLE_INTERVAL_MS)

static int
newest(const Samples *samples)
{
	return (int) ((samples->n_taken - 1) % SAMPLES_MAX);
}

/* The series of a member.  If all are in use, the one with the oldest value is replaced. */
static LagSeries *
series_of(Samples *samples, const Member *member)
{
	LagSeries *series = &samples->series[0];

	for (int i = 0; i < samples->n_series; i++)
	{
		if (strcmp(samples->series[i].member, member->name) == 0)
			return &samples->series[i];
		if (samples->series[i].last_seen < series->last_seen)
			series = &samples->series[i];
	}
	if (samples->n_series < CLUSTER_MEMBERS_MAX)
		series = &samples->series[samples->n_series++];
	memcpy(series->member, member->name, sizeof(series->member));
	for (int i = 0; i < SAMPLES_MAX; i++)
		series->bytes[i] = SAMPLE_UNKNOWN;
	return series;
}

/*
 * Take a sample, unless the last one is too recent.  "view" is NULL while the DCS is
 * unreachable.  "lease_deadline_ms" is the leader's, or SAMPLE_UNKNOWN.
 */
void
samples_take(Samples *samples, const ClusterView *view, int64_t lease_deadline_ms, int64_t now_ms)
{
	int slot;

	if (samples->n_taken > 0 && now_ms < samples->taken_ms[newest(samples)] + SAMPLE_INTERVAL_MS)
		return;
	samples->n_taken++;
	slot = newest(samples);
	samples->taken_ms[slot] = now_ms;
	if (lease_deadline_ms == SAMPLE_UNKNOWN)
		samples->lease_ms[slot] = SAMPLE_UNKNOWN;
	else
		samples->lease_ms[slot] = lease_deadline_ms > now_ms ? lease_deadline_ms - now_ms : 0;
	for (int i = 0; i < samples->n_series; i++)
		samples->series[i].bytes[slot] = SAMPLE_UNKNOWN;
	for (int i = 0; view != NULL && i < view->n_members; i++)
	{
		const Member *member = &view->members[i];
		/* Patroni before 4.1 publishes only one position. */
		Lsn lsn = member->replay_lsn != 0 ? member->replay_lsn : member->xlog_location;
		LagSeries *series;

		if (lsn == 0 || view->status.optime == 0 || cluster_is_leader(view, member->name))
			continue;
		series = series_of(samples, member);
		series->last_seen = samples->n_taken;
		series->bytes[slot] = view->status.optime > lsn ? (int64_t) (view->status.optime - lsn) : 0;
	}
}

/*
 * A standby learns the leader's remaining lease only while a page is open.  Add it
 * to the newest sample, if that has none and "remaining_ms" is a number.
 */
void
samples_add_lease(Samples *samples, const json_t *remaining_ms, int64_t now_ms)
{
	int slot = newest(samples);

	if (samples->n_taken > 0 && samples->lease_ms[slot] == SAMPLE_UNKNOWN &&
		json_is_integer(remaining_ms) && now_ms < samples->taken_ms[slot] + 2 * SAMPLE_INTERVAL_MS)
		samples->lease_ms[slot] = json_integer_value(remaining_ms);
}

/* The entries of a ring from sample number "first" on. */
static json_t *
ring_to_json(const Samples *samples, const int64_t *ring, uint64_t first)
{
	json_t *list = json_array();

	for (uint64_t n = first; n < samples->n_taken; n++)
	{
		int64_t value = ring[n % SAMPLES_MAX];

		json_array_append_new(list, value < 0 ? json_null() : json_integer(value));
	}
	return list;
}

/*
 * The samples of the last five minutes, the oldest first, with null for unknown values:
 *
 *   {"age_ms": [...], "lease_ms": [...], "lag": [{"member", "bytes": [...]}]}
 *
 * Returns a new reference; NULL: out of memory.
 */
json_t *
samples_to_json(const Samples *samples, int64_t now_ms)
{
	uint64_t first = samples->n_taken > SAMPLES_MAX ? samples->n_taken - SAMPLES_MAX : 0;
	json_t *ages = json_array();
	json_t *lag = json_array();

	while (first < samples->n_taken && samples->taken_ms[first % SAMPLES_MAX] < now_ms - WINDOW_MS)
		first++;
	for (uint64_t n = first; n < samples->n_taken; n++)
		json_array_append_new(ages, json_integer(now_ms - samples->taken_ms[n % SAMPLES_MAX]));
	for (int i = 0; i < samples->n_series; i++)
	{
		const LagSeries *series = &samples->series[i];

		if (series->last_seen > first)
			json_array_append_new(lag, json_pack("{s:s, s:o}", "member", series->member, "bytes",
												 ring_to_json(samples, series->bytes, first)));
	}
	return json_pack("{s:o, s:o, s:o}", "age_ms", ages, "lease_ms",
					 ring_to_json(samples, samples->lease_ms, first), "lag", lag);
}
