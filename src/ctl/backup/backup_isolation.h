/*-------------------------------------------------------------------------
 *
 * backup_isolation.h
 *      Ends the isolation of a restored cluster once it has replaced the original.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_BACKUP_ISOLATION_H
#define PATRONI_CTL_BACKUP_ISOLATION_H

#include "ctl/backup/backup.h"

extern bool backup_end_isolation(BackupSession *session, const char *repository,
								 Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_BACKUP_ISOLATION_H */
