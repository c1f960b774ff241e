/*-------------------------------------------------------------------------
 *
 * migration_check.h
 *      patroni_supervisor --check-migration and --check-rollback.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_MIGRATION_CHECK_H
#define PATRONI_SUPERVISOR_MIGRATION_CHECK_H

typedef enum Migration
{
	MIGRATION_NONE,
	MIGRATION_FROM_PATRONI,
	MIGRATION_TO_PATRONI,
} Migration;

extern int migration_check(const char *config_path, Migration direction);

#endif /* PATRONI_SUPERVISOR_MIGRATION_CHECK_H */
