/*-------------------------------------------------------------------------
 *
 * kept_config.h
 *      The dynamic configuration for a cluster that is restored from a backup.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_KEPT_CONFIG_H
#define PATRONI_SUPERVISOR_KEPT_CONFIG_H

#include "config/settings.h"

extern void kept_config_note_file(const LocalConfig *local);
extern void kept_config_write(const char *data_directory, const char *config_json);
extern json_t *kept_config_for_restore(const LocalConfig *local, const char *data_directory);

#endif /* PATRONI_SUPERVISOR_KEPT_CONFIG_H */
