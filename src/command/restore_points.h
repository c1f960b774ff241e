/*-------------------------------------------------------------------------
 *
 * restore_points.h
 *      The restore points of a Citus cluster: their names, when one is due, and their list.  No I/O.
 *
 * A point is {name, at, groups}, and a list has the oldest first.  "points" in the key "backup" of
 * the coordinator has:
 *
 *     recent          the newest RESTORE_POINTS_RECENT; the repository has all
 *     requested       serial number of the last request, such as that after a backup
 *     served          the last request that was made before a successful attempt began
 *     failure         of the last attempt: member, message, hint, at, request, count (for that
 *                     request), and since, the time of the first one after the last point
 *
 * Times are Unix seconds on the coordinator's clock.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_COMMAND_RESTORE_POINTS_H
#define PATRONI_COMMAND_RESTORE_POINTS_H

#include "command/backup_state.h"

#define RESTORE_POINT_NAME_MAX 32
#define RESTORE_POINTS_RECENT  5

/* A point is complete so many seconds after the time in its name. */
#define RESTORE_POINT_SPAN_S 2

extern const char *restore_point_name(int64_t at, char name[RESTORE_POINT_NAME_MAX]);
extern int64_t restore_point_time(const char *name);
extern json_t *restore_point_create(int64_t at, const json_t *groups);
extern const json_t *restore_point_before(const json_t *points, int64_t time);

extern json_t *restore_points_state(const BackupFacts *facts, const char *name);
extern bool restore_points_are_on(const BackupFacts *facts);
extern int64_t restore_points_last(const BackupFacts *facts);
extern bool restore_point_is_due(const BackupFacts *facts);
extern const json_t *restore_points_lasting_failure(const BackupFacts *facts);

extern void restore_points_keep_usable(json_t *points, int group, const BackupFacts *facts);
extern char *restore_points_to_text(const json_t *points);
extern json_t *restore_points_from_text(const char *text);

#endif /* PATRONI_COMMAND_RESTORE_POINTS_H */
