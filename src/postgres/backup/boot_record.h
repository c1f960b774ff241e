/*-------------------------------------------------------------------------
 *
 * boot_record.h
 *      What the repository contained when this member's supervisor first started PostgreSQL.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_BOOT_RECORD_H
#define PATRONI_POSTGRES_BOOT_RECORD_H

#include "config/backup_settings.h"

typedef struct BootRecord
{
	uint32_t timeline; /* of the data directory; 0 = there is no record */

	/* These are zero if the repository could not be read, or has another system. */
	uint32_t highest_timeline;
	bool is_overtaken;	   /* it has WAL that the data directory lacks */
	uint32_t dcs_timeline; /* see boot_record_stamp() */
	Lsn dcs_lsn;
} BootRecord;

extern bool boot_record_write(const Settings *settings, const BootRecord *record,
							  Error *error) MUST_CHECK;
extern BootRecord boot_record_read(const Settings *settings);
extern void boot_record_remove(const Settings *settings);
extern json_t *boot_record_stamp(const ClusterView *view);
extern bool boot_record_shows_rollback(const BootRecord *record, const ClusterView *view,
									   Lsn own_lsn);

#endif /* PATRONI_POSTGRES_BOOT_RECORD_H */
