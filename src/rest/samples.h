/*-------------------------------------------------------------------------
 *
 * samples.h
 *      Replay lag and lease time of the last minutes, for the web UI's charts.
 *
 * Pure.  Times are milliseconds of CLOCK_BOOTTIME.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_REST_SAMPLES_H
#define PATRONI_REST_SAMPLES_H

#include <jansson.h>

#include "cluster/cluster.h"

#define SAMPLES_MAX		   300
#define SAMPLE_INTERVAL_MS INT64_C(1000) /* at least */
#define SAMPLE_UNKNOWN	   (-1)

typedef struct LagSeries
{
	char member[CLUSTER_NAME_MAX];
	uint64_t last_seen; /* Samples.n_taken when it last had a value */
	int64_t bytes[SAMPLES_MAX];
} LagSeries;

/* Rings, whose newest entry is at (n_taken - 1) % SAMPLES_MAX.  All zero at first. */
typedef struct Samples
{
	uint64_t n_taken;
	int64_t taken_ms[SAMPLES_MAX];
	int64_t lease_ms[SAMPLES_MAX];
	int n_series;
	LagSeries series[CLUSTER_MEMBERS_MAX];
} Samples;

extern void samples_take(Samples *samples, const ClusterView *view, int64_t lease_deadline_ms,
						 int64_t now_ms);
extern void samples_add_lease(Samples *samples, const json_t *remaining_ms, int64_t now_ms);
extern json_t *samples_to_json(const Samples *samples, int64_t now_ms);

#endif /* PATRONI_REST_SAMPLES_H */
