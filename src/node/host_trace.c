/*-------------------------------------------------------------------------
 *
 * host_trace.c
 *      The engine's steps, and the record of what it is told.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>

#include "base/clock.h"
#include "node/host_internal.h"

/* Nothing more is recorded; HA goes on. */
static void
trace_failed(Host *host, const Error *error)
{
	host_log(host, 2, error->message, "The HA loop continues without recording its inputs.");
	trace_close(host->trace);
	host->trace = NULL;
}

static void
begin_trace(Host *host)
{
	char text[1100];
	Error error;

	error_clear(&error);
	snprintf(text, sizeof(text), "recording the inputs of the HA loop in \"%s\"",
			 trace_path(host->trace));
	host_log(host, 1, text, NULL);
	if (!trace_begin(host->trace, clock_now_ms(), clock_wall_ms(), &error))
		trace_failed(host, &error);
}

/* A step of the engine, into the record if there is one. */
void
host_step_engine(Host *host, const HaInput *input, HaActions *actions)
{
	uint64_t cycles = host->ops.cycles != NULL ? host->ops.cycles() : 0;
	int64_t now_ms = clock_now_ms();
	Error error;

	/* before anything is asked that a lease is counted from */
	if (cycles != 0)
		cycle_clock_add(&host->cycles, now_ms * 1000, cycles);
	ha_step(host->node, now_ms, input, actions);
	host->has_stepped = true;
	if (host->trace == NULL || !trace_has_begun(host->trace))
		return;
	error_clear(&error);
	if (!trace_step(host->trace, now_ms, input,
					input->kind == HA_INPUT_WITNESS ? host->witness.dcs : host->dcs, host->node,
					actions, &error))
		trace_failed(host, &error);
}

/* Give the engine what the other home saved; false: it could not use it. */
bool
host_load_engine(Host *host, const char *saved, int64_t now_ms)
{
	HaNode *fresh;
	Error error;
	bool is_usable;

	if (host_trace_is_waiting(host))
	{
		fresh = ha_node_create(host->home);
		if (fresh != NULL)
		{
			ha_node_free(host->node);
			host->node = fresh;
			begin_trace(host);
		}
	}
	is_usable = ha_node_load(host->node, saved, now_ms);
	host->has_stepped = true;
	if (host->trace == NULL || !trace_has_begun(host->trace))
		return is_usable;
	error_clear(&error);
	if (!trace_load(host->trace, now_ms, clock_wall_ms(), saved, is_usable, &error))
		trace_failed(host, &error);
	return is_usable;
}

/* Begin to record, or stop; see host.h.  False: the file cannot be opened. */
bool
host_trace(Host *host, const char *path, Error *error)
{
	if (host->trace != NULL)
	{
		trace_close(host->trace);
		host->trace = NULL;
		host_log(host, 1, "stopped recording the inputs of the HA loop", NULL);
	}
	if (path == NULL || path[0] == '\0')
		return true;
	if (!trace_open(&host->trace, path, host->home, TRACE_LIMIT, error))
		return false;
	if (!host->has_stepped)
		begin_trace(host);
	return true;
}

/* Is a record wanted, and waits for host_drive()? */
bool
host_trace_is_waiting(const Host *host)
{
	return host->trace != NULL && !trace_has_begun(host->trace);
}
