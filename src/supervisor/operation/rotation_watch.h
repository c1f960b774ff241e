/*-------------------------------------------------------------------------
 *
 * rotation_watch.h
 *      Applies the DCS key "secrets" to this member.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_ROTATION_WATCH_H
#define PATRONI_SUPERVISOR_ROTATION_WATCH_H

#include <stdint.h>

#include "ha/ha.h"

/* Zero it before the first use. */
typedef struct RotationWatch
{
	uint64_t version;		 /* of the key when it was last read */
	uint64_t warned_version; /* the last one for which a failure was logged */
	int64_t due_ms;			 /* when it is read again even if it has not changed */
	int64_t copy_ms;		 /* when the local copy is next read while the DCS is unreachable */
	int64_t answer_ms;		 /* when requests for the key are next looked for */
	int64_t asked_ms;		 /* since when this member asks for the key; 0: it does not */
	bool has_clone;			 /* "clone" waits for that key */
	HaAction clone;
} RotationWatch;

struct Supervisor;

extern bool rotation_watch_delays(struct Supervisor *supervisor, const HaAction *action);
extern bool rotation_watch_cancel(struct Supervisor *supervisor);
extern int64_t rotation_watch_serial(const struct Supervisor *supervisor);
extern void rotation_watch_turn(struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_ROTATION_WATCH_H */
