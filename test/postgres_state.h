/*-------------------------------------------------------------------------
 *
 * postgres_state.h
 *      A HaPostgres whose lists a test can fill in by index.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_TEST_POSTGRES_STATE_H
#define PATRONI_TEST_POSTGRES_STATE_H

#include <stdlib.h>

#include "cluster/history_list.h"
#include "ha/ha.h"

#define TEST_LIST_ROOM 64

/* Forget everything, and make room for that many slots, senders and timelines. */
static inline void
reset_postgres_with_room(HaPostgres *state, int room)
{
	ha_postgres_free(state);
	state->history = history_list_create((size_t) room);
	if (state->history == NULL || !ha_postgres_reserve(state, room, room))
		abort();
}

static inline void
reset_postgres(HaPostgres *state)
{
	reset_postgres_with_room(state, TEST_LIST_ROOM);
}

#endif /* PATRONI_TEST_POSTGRES_STATE_H */
