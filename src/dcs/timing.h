/*-------------------------------------------------------------------------
 *
 * timing.h
 *      The times of the DCS client that depend on the length of the lease.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_DCS_TIMING_H
#define PATRONI_DCS_TIMING_H

#include <stdint.h>

typedef struct DcsTiming
{
	int64_t session_ms; /* the ttl to ask for: whole seconds, the unit of etcd and Kubernetes */
	int try_ms;			/* the least time that one server gets for a response */
	int dead_peer_ms;	/* a connection that is silent for this long is dead */
	int slow_ms;		/* an urgent call that takes longer is slow */
	int repeat_ms;		/* between attempts of an urgent call, after the first few */
	int probe_ms;		/* for the response to a probe of the watch */
} DcsTiming;

static inline int
timing_at_least(int64_t ms, int floor_ms)
{
	return ms < floor_ms ? floor_ms : (int) ms;
}

/* The times for a lease of "ttl_ms".  All lower bounds follow from try_ms. */
static inline DcsTiming
dcs_timing(int64_t ttl_ms, int64_t retry_timeout_ms)
{
	const int try_ms = 1000;

	return (DcsTiming){
		.session_ms = (ttl_ms + 999) / 1000 * 1000,
		.try_ms = try_ms,
		.dead_peer_ms = timing_at_least(ttl_ms / 3, try_ms),
		.slow_ms = timing_at_least(ttl_ms / 20 < try_ms ? ttl_ms / 20 : try_ms, try_ms / 4),
		.repeat_ms =
			timing_at_least(ttl_ms / 6 < retry_timeout_ms ? ttl_ms / 6 : retry_timeout_ms, try_ms),
		.probe_ms = timing_at_least(ttl_ms / 6, try_ms),
	};
}

#endif /* PATRONI_DCS_TIMING_H */
