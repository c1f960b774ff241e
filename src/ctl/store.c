/*-------------------------------------------------------------------------
 *
 * store.c
 *      The consensus store for a program that may wait: open it, have its
 *      keys, write one key at a time.
 *
 * Each open makes a linearizable read, so what is shown is what the store holds now.
 *-------------------------------------------------------------------------
 */
#include "ctl/ctl.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"

#define STORE_WAIT_MS 10000

struct Store
{
	Dcs *dcs;
	bool is_loaded;
	bool has_reply;
	DcsReply reply;
	Error unreachable; /* why it cannot be read; "" = it can */
};

static void
view_came(void *context, const ClusterView *view)
{
	Store *store = context;

	store->is_loaded = view->is_loaded;
}

static void
reply_came(void *context, const DcsReply *reply)
{
	Store *store = context;

	store->reply = *reply;
	store->has_reply = true;
}

static void
reachable_changed(void *context, bool is_reachable, const Error *error)
{
	Store *store = context;

	if (is_reachable || error == NULL)
		error_clear(&store->unreachable);
	else
		store->unreachable = *error;
}

/* One turn of the loop, which sleeps until something happens. */
static void
store_turn(Store *store, int64_t until_ms)
{
	int64_t now_ms = clock_now_ms();
	int timeout_ms = dcs_timeout_ms(store->dcs, now_ms);
	struct pollfd poll_fd = { .fd = dcs_fd(store->dcs), .events = POLLIN };
	int64_t left_ms = until_ms > now_ms ? until_ms - now_ms : 0;

	if (timeout_ms < 0 || timeout_ms > left_ms)
		timeout_ms = (int) left_ms;
	(void) poll(&poll_fd, 1, timeout_ms);
	dcs_process(store->dcs, clock_now_ms());
}

/* Connect and read all keys of the cluster that the settings name. */
bool
store_open(Store **opened, const Settings *settings, Error *error)
{
	Store *store = calloc(1, sizeof(*store));
	DcsConfig config;
	DcsCallbacks callbacks = {
		.context = store,
		.view = view_came,
		.reply = reply_came,
		.reachable = reachable_changed,
	};
	int64_t until_ms = clock_now_ms() + STORE_WAIT_MS;

	*opened = NULL;
	if (store == NULL)
		return error_set(error, "out of memory");
	dcs_config_from_settings(&config, settings);
	config.needs_majority = true;
	if (!dcs_open(&store->dcs, &config, &callbacks, error))
	{
		free(store);
		return false;
	}
	while (!store->is_loaded && !dcs_is_refused(store->dcs) && clock_now_ms() < until_ms)
		store_turn(store, until_ms);
	if (!store->is_loaded)
	{
		const char *why = store->unreachable.message;

		if (dcs_is_refused(store->dcs) && why[0] != '\0')
			*error = store->unreachable;
		else
			error_set(error, "could not read the DCS within %d seconds%s%s", STORE_WAIT_MS / 1000,
				  why[0] != '\0' ? ": " : "", why);
		store_close(store);
		return false;
	}
	*opened = store;
	return true;
}

/* NULL is fine. */
void
store_close(Store *store)
{
	if (store == NULL)
		return;
	dcs_close(store->dcs);
	free(store);
}

/* A key as it was when the store was opened, or as we have written it since. */
bool
store_key(const Store *store, int key_index, ClusterKey *key)
{
	return dcs_key(store->dcs, key_index, key);
}

/* The keys as last seen, borrowed until the next store_wait() or store_write(). */
const ClusterView *
store_view(const Store *store)
{
	return dcs_view(store->dcs);
}

/* Take in what has changed in the DCS, waiting at most so long for it. */
void
store_wait(Store *store, int timeout_ms)
{
	store_turn(store, clock_now_ms() + timeout_ms);
}

/* Send one request and wait for its outcome.  Commands use store_update.h instead. */
DcsOutcome
store_write(Store *store, DcsOperation operation, const char *key, const char *value,
			uint64_t version, Error *error)
{
	DcsRequest request = {
		.id = 1,
		.operation = operation,
		.key = key,
		.value = value,
		.version = version,
		.timeout_ms = STORE_WAIT_MS,
	};

	/* a person who removes a cluster means the key whosoever it is */
	if (operation == DCS_RELEASE_LEADER && dcs_view(store->dcs) != NULL)
		dcs_add_own_session(store->dcs, dcs_view(store->dcs)->leader_session);
	store->has_reply = false;
	error_clear(error);
	if (!dcs_submit(store->dcs, &request, error))
		return DCS_NOT_SENT;
	while (!store->has_reply)
		store_turn(store, clock_now_ms() + STORE_WAIT_MS);
	*error = store->reply.error;
	return store->reply.outcome;
}
