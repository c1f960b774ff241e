/*-------------------------------------------------------------------------
 *
 * system_identifier.c
 *      Makes the DCS describe a data directory with another system identifier.
 *-------------------------------------------------------------------------
 */
#include "ctl/agent.h"

#include <stdlib.h>

#include "ctl/store_update.h"

/* Keys that speak of WAL or timelines. */
static const char *const keys_of_wal[] = {
	"failover", "history", "optime/leader", "promotions", "sync",
};

/* No member leads now, so nothing else writes this key. */
static bool
reset_status(Store *store)
{
	char *text;
	Error error;
	DcsOutcome outcome;

	if (!status_without_positions(store_find(store, "status").value, &text))
		return ctl_refuse("out of memory");
	outcome = store_set(store, "status", text, &error);
	free(text);
	return outcome == DCS_DONE ||
		   ctl_refuse("could not reset the key \"status\", run the command again: %s",
					  error.message);
}

/* Write the new identifier in the place of the old one, when nothing else is left of that. */
bool
adopt_identifier(Store *store, const char *identifier)
{
	Error error;

	for (size_t i = 0; i < sizeof(keys_of_wal) / sizeof(keys_of_wal[0]); i++)
		if (store_set(store, keys_of_wal[i], NULL, &error) != DCS_DONE)
			return ctl_refuse("could not remove the key \"%s\", run the command again: %s",
							  keys_of_wal[i], error.message);
	if (!reset_status(store))
		return false;
	return store_swap(store, "initialize", identifier, store_find(store, "initialize").version,
					  &error) == DCS_DONE ||
		   ctl_refuse("could not write the key \"initialize\", run the command again: %s",
					  error.message);
}
