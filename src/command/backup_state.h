/*-------------------------------------------------------------------------
 *
 * backup_state.h
 *      The DCS key "backup": which backup is due, and what is reported.  No I/O.
 *
 *     repository      the one that the next seven entries describe
 *     system_id       of the last backup that this cluster took there
 *     backups         the newest BACKUPS_LISTED of the repository, oldest first
 *     omitted         how many older ones it has
 *     notes           by label: member, verified_at, verify_error
 *     running         member, type, started_at, percent; valid while that member is the leader
 *     failure         of the last attempt: member, at, message, hint, count, request, digest
 *     members         by name, its last check of the repository: digest, message, hint
 *     requested       serial number of the last request; "full_requested", of a full backup
 *     served          the last request that was made before a successful backup began
 *     gap_lsn         the gap in the archive that was known at that time
 *     trial           id and section, which "backup enable" asks all members to check
 *     answers         by name, the result: id, message, hint, needs_restart
 *
 * Times are Unix seconds.  The repository is the authority: if the key is lost, a full backup follows.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_COMMAND_BACKUP_STATE_H
#define PATRONI_COMMAND_BACKUP_STATE_H

#include "config/backup_settings.h"

#define BACKUP_KEY	   "backup"
#define BACKUPS_LISTED 100

/* All pointers are borrowed. */
typedef struct BackupFacts
{
	const json_t *section; /* of the dynamic configuration; NULL = none */
	const json_t *state;   /* the key; NULL = absent */
	const ClusterView *view;
	bool is_standby_cluster;
	int64_t now;
} BackupFacts;

extern json_t *backup_state_get(const BackupFacts *facts, const char *name);
extern json_t *backup_running(const BackupFacts *facts);
extern json_t *backup_newest(const BackupFacts *facts);
extern int64_t backup_digest(const BackupFacts *facts);
extern Lsn backup_archive_gap(const BackupFacts *facts);
extern const char *backup_due(const BackupFacts *facts);
extern bool backup_trial_awaits(const json_t *state, const char *member);
extern json_t *backup_rows(const BackupFacts *facts);
extern json_t *backup_summary(const BackupFacts *facts);

#endif /* PATRONI_COMMAND_BACKUP_STATE_H */
