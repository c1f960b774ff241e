/*-------------------------------------------------------------------------
 *
 * host_witness.c
 *      The host's connection to the witness, the DCS that two sites share.
 *
 * It is a second Dcs handle, which never has a session.  Like the first, it
 * is kept up to date while the other process has control.  It may still be
 * behind what that process has seen, and the engine would take an older site
 * lease for a restored witness.  So after a change of control the engine gets
 * no view until a linearizable read of the lease has been answered.
 *-------------------------------------------------------------------------
 */
#include "node/host_witness.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

#include "base/clock.h"
#include "node/host_internal.h"
#include "node/site_address.h"

#define READ_AGAIN_MS 100 /* the least time between two reads, if the witness refuses them */

static void
queue_reachable(Host *host)
{
	HostInput *input = queue_push(host, HA_INPUT_WITNESS_REACHABLE);

	if (input == NULL)
		return;
	input->input.reachable.is_reachable = host->witness.is_reachable;
	queue_set_text(input, host->witness.problem);
}

static void
view_changed(void *context, const ClusterView *view)
{
	Host *host = context;

	(void) view; /* read from dcs_view() when the input is handled */
	if (site_address_verify(host, host_witness_view(host), &host->ha_settings.multisite) &&
		host->is_driving)
		(void) queue_push(host, HA_INPUT_SETTINGS);
	if (!host->witness.may_be_stale)
		queue_push_once(host, HA_INPUT_WITNESS, &host->witness.view_is_queued);
	host->snapshot_number++;
}

static void
reachable_changed(void *context, bool is_reachable, const Error *error)
{
	Host *host = context;
	HostWitness *witness = &host->witness;
	char text[HA_REASON_MAX] = "connected to the witness DCS";

	witness->is_reachable = is_reachable;
	witness->has_been_told = true;
	host_copy_text(witness->problem, sizeof(witness->problem), error == NULL ? "" : error->message);
	if (!is_reachable)
		snprintf(text, sizeof(text), "the witness DCS is unreachable: %.200s", witness->problem);
	host_log(host, is_reachable ? 1 : 2, text, NULL);
	host_event(host, "store", is_reachable ? "witness-reachable" : "witness-unreachable", text);
	queue_reachable(host);
}

/* Log only the first failure of a series of writes, and the success that ends it. */
static void
log_write_outcome(Host *host, const DcsReply *reply, bool is_answer)
{
	if (!is_answer && !host->witness.writes_fail)
	{
		host_log(host, 2, "could not write to the witness DCS", reply->error.message);
		host_event(host, "store", "witness-write-failed", reply->error.message);
	}
	else if (is_answer && host->witness.writes_fail)
		host_log(host, 1, "the witness DCS accepts writes again", NULL);
	host->witness.writes_fail = !is_answer;
}

static void
reply_came(void *context, const DcsReply *reply)
{
	Host *host = context;
	HostWitness *witness = &host->witness;
	bool is_answer = reply->outcome == DCS_DONE || reply->outcome == DCS_LOST_RACE;

	if (is_answer && reply->sent_at_ms > witness->answered_ms)
		witness->answered_ms = reply->sent_at_ms;
	if (reply->operation == DCS_READ)
	{
		witness->is_asking = false;
		if (is_answer && witness->may_be_stale)
		{
			witness->may_be_stale = false;
			view_changed(host, NULL);
		}
		return;
	}
	witness->n_writes--;
	if (!host_holds_baton(host))
		return;
	log_write_outcome(host, reply, is_answer);
	queue_push_reply(host, reply);
}

/* The DCS client's messages name only the kind of store, which the local DCS may share. */
static void
dcs_logged(void *context, int level, const Error *message)
{
	Host *host = context;
	char text[sizeof(message->message) + 16];

	snprintf(text, sizeof(text), "witness: %s", message->message);
	if (host->ops.log != NULL)
		host->ops.log(host->ops.context, level, text,
					  message->detail[0] != '\0' ? message->detail : NULL,
					  message->hint[0] != '\0' ? message->hint : NULL);
}

static bool
open_witness(Host *host, const DcsConfig *config, Error *error)
{
	const DcsCallbacks callbacks = {
		.context = host,
		.view = view_changed,
		.reply = reply_came,
		.reachable = reachable_changed,
		.log = dcs_logged,
	};
	Dcs *dcs;

	if (!dcs_open(&dcs, config, &callbacks, error))
		return error_wrap(error, "could not connect to the witness DCS");
	if (!host_watch_fd(host, dcs_fd(dcs), error))
	{
		dcs_close(dcs);
		return false;
	}
	host->witness.dcs = dcs;
	host->witness.may_be_stale = true;
	return true;
}

/*
 * Open the witness of these settings, or apply what has changed.  On false the connection stays
 * as it was.  One that is no longer configured is closed by host_witness_process().
 */
bool
host_witness_configure(Host *host, const Settings *settings, Error *error)
{
	HostWitness *witness = &host->witness;
	DcsConfig config;

	if (!settings->multisite.is_enabled)
		return true;
	dcs_config_from_settings(&config, settings->multisite.witness);
	if (witness->dcs == NULL)
	{
		if (!open_witness(host, &config, error))
			return false;
	}
	/* both were zeroed first: NOLINTNEXTLINE(bugprone-suspicious-memory-comparison) */
	else if (memcmp(&config, &witness->config, sizeof(config)) != 0 &&
			 !dcs_reconfigure(witness->dcs, &config, error))
		return error_wrap(error, "could not change the settings of the witness DCS");
	witness->config = config;
	return true;
}

/* Do what the connection has to do now. */
void
host_witness_process(Host *host, int64_t now_ms)
{
	HostWitness *witness = &host->witness;

	if (witness->dcs == NULL)
		return;
	dcs_process(witness->dcs, now_ms);
	if (witness->may_be_stale && witness->is_reachable && host->is_driving &&
		now_ms >= witness->asked_ms + READ_AGAIN_MS)
		host_ask_witness(host);
	/* not before the engine has got a reply to each of its writes */
	if (host->settings.multisite.is_enabled || witness->n_writes > 0)
		return;
	(void) epoll_ctl(host->epoll_fd, EPOLL_CTL_DEL, dcs_fd(witness->dcs), NULL);
	dcs_close(witness->dcs);
	explicit_bzero(witness, sizeof(*witness));
}

/* This process gets control: queue what the engine has to know of the witness. */
void
host_witness_begin_driving(Host *host)
{
	host->witness.may_be_stale = true;
	host->witness.asked_ms = 0;
	if (host->witness.has_been_told)
		queue_reachable(host);
}

/* This process loses control: no reply is wanted any more. */
void
host_witness_stop_driving(Host *host)
{
	if (host->witness.dcs != NULL)
		dcs_forget_all(host->witness.dcs);
	host->witness.n_writes = 0;
	host->witness.is_asking = false;
}

/* Carry out HA_PUT_WITNESS.  The engine gets exactly one reply. */
void
host_witness_put(Host *host, const HaAction *action)
{
	char *signed_text = site_address_sign(host, action->text);
	const DcsRequest request = {
		.id = action->request_id,
		.operation = action->version == 0 ? DCS_CREATE : DCS_PUT,
		.key = action->key,
		.value = signed_text != NULL ? signed_text : action->text,
		.version = action->version,
		.timeout_ms = action->timeout_ms,
	};
	Error error;

	error_set(&error, "no witness is configured");
	if (host->witness.dcs != NULL && dcs_submit(host->witness.dcs, &request, &error))
		host->witness.n_writes++;
	else
	{
		host_log(host, 2, "could not send a request to the witness DCS", error.message);
		queue_push_not_sent(host, action->request_id, error.message);
	}
	free(signed_text);
}

/* Send a read that a majority of the witness has to answer, unless one is under way. */
void
host_ask_witness(Host *host)
{
	const DcsRequest request = {
		.id = HOST_REQUEST_BIT,
		.operation = DCS_READ,
		.key = site_key_names[SITE_KEY_LEASE],
		.timeout_ms = HOST_ASK_TIMEOUT,
	};
	Error error;

	/* before the first load, the answer would not reach the view */
	if (host_witness_view(host) == NULL || host->witness.is_asking)
		return;
	host->witness.is_asking = dcs_submit(host->witness.dcs, &request, &error);
	host->witness.asked_ms = clock_now_ms();
}

/* When the newest request that the witness has answered was sent; CLOCK_BOOTTIME, 0 = none. */
int64_t
host_witness_answered_ms(const Host *host)
{
	return host->witness.answered_ms;
}

/* The keys of the witness, borrowed until host_process(); NULL if they were never read. */
const ClusterView *
host_witness_view(const Host *host)
{
	return host->witness.dcs == NULL ? NULL : dcs_view(host->witness.dcs);
}

/* Can the witness be read at the moment? */
bool
host_witness_is_reachable(const Host *host)
{
	return host->witness.is_reachable;
}

/* Why it cannot; borrowed.  "" if it can, or if the first attempt has not ended yet. */
const char *
host_witness_problem(const Host *host)
{
	return host->witness.problem;
}

/* Has the first attempt to read it ended, with or without success? */
bool
host_witness_was_tried(const Host *host)
{
	return host->witness.has_been_told;
}

/* When the witness was last heard from, in ms since 1970; 0 = never. */
int64_t
host_witness_last_seen_ms(const Host *host)
{
	return host->witness.dcs == NULL ? 0 : dcs_last_seen_wall_ms(host->witness.dcs);
}
