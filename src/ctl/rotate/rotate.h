/*-------------------------------------------------------------------------
 *
 * rotate.h
 *      What the files of "patroni_ctl rotate-password" share.
 *
 * A function that returns false has put the reason into Rotate.error.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_ROTATE_H
#define PATRONI_CTL_ROTATE_H

#include <libpq-fe.h>

#include "config/rotation.h"
#include "ctl/ctl.h"

/* For hints: the procedure for clusters that "rotate-password" refuses. */
#define ROTATE_BY_HAND "\"Changing passwords by hand\" in docs/security.md"

typedef struct Rotate
{
	Ctl *ctl;			/* its document has the passwords of "state" */
	Store *store;		/* owned */
	json_t *state;		/* owned; see config/rotation.h */
	uint64_t version;	/* of the DCS key that has it; 0 = absent */
	int timeout_s;		/* of each wait */
	bool is_superseded; /* another command has written the state */
	bool has_given_up;	/* a wait has failed */
	Error error;
} Rotate;

/* Is it so?  If not, Rotate.error says what is missing. */
typedef bool (*RotateCondition)(Rotate *rotate, const void *argument);

/* rotate_state.c */
extern bool rotate_open(Rotate *rotate) MUST_CHECK;
extern void rotate_close(Rotate *rotate);
extern ClusterKey rotate_key(const Rotate *rotate, const char *name);
extern bool rotate_publish(Rotate *rotate) MUST_CHECK;
extern bool rotate_is_current(Rotate *rotate) MUST_CHECK;
extern bool rotate_wait(Rotate *rotate, RotateCondition condition, const void *argument) MUST_CHECK;
extern json_t *rotate_ack_of(const Rotate *rotate, const char *holder);

/* rotate_nodes.c */
extern json_t *rotate_members(const Rotate *rotate, bool with_down);
extern json_t *rotate_stores(const Rotate *rotate);
extern bool rotate_nodes_are_up(Rotate *rotate) MUST_CHECK;
extern bool rotate_dcs_is_private(Rotate *rotate) MUST_CHECK;
extern bool rotate_dcs_is_complete(Rotate *rotate, const void *unused);
extern bool rotate_await_holders(Rotate *rotate, const RotationRole *role,
								 bool needs_all) MUST_CHECK;
extern const json_t *rotate_node_list(const Rotate *rotate);
extern json_t *rotate_holders(const Rotate *rotate, bool with_down, bool with_stores);

/* sealing_key.c */
extern bool rotate_finds_own_copy(Rotate *rotate) MUST_CHECK;
extern bool rotate_replace_key(Rotate *rotate, bool locks_out) MUST_CHECK;
extern bool rotate_ensure_key(Rotate *rotate, const RotationRole *role) MUST_CHECK;
extern bool rotate_reseal(Rotate *rotate) MUST_CHECK;
extern bool rotate_only_key(Rotate *rotate) MUST_CHECK;
extern bool rotate_needs_migration(const Rotate *rotate);

/* rotate_role.c */
extern bool rotate_define_temporary(PGconn *conn, const char *permanent, Error *error) MUST_CHECK;
extern bool rotate_create_temporary(Rotate *rotate, bool *is_refused) MUST_CHECK;
extern bool rotate_alter_role(Rotate *rotate) MUST_CHECK;
extern bool rotate_drop_temporary(Rotate *rotate) MUST_CHECK;
extern json_t *rotate_synchronous(const Rotate *rotate);
extern bool rotate_await_streaming(Rotate *rotate, const json_t *synchronous) MUST_CHECK;

/* cmd_rotate.c */
extern bool rotate_is_possible(const Ctl *ctl);
extern bool rotate_configuration_allows(Rotate *rotate) MUST_CHECK;
extern bool rotate_has_unrevoked(const Rotate *rotate);

#endif /* PATRONI_CTL_ROTATE_H */
