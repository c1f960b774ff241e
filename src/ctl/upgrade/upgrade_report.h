/*-------------------------------------------------------------------------
 *
 * upgrade_report.h
 *      What patroni_ctl prints about the record of a major upgrade.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_UPGRADE_REPORT_H
#define PATRONI_CTL_UPGRADE_REPORT_H

#include <jansson.h>

extern const char *upgrade_next_message(const json_t *record, size_t *n_seen);
extern int upgrade_report_failure(const json_t *record);

#endif /* PATRONI_CTL_UPGRADE_REPORT_H */
