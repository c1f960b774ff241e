/*-------------------------------------------------------------------------
 *
 * previous_settings.h
 *      The values in force of the parameters that wait for a restart.
 *
 * The worker records them, and the supervisor reads them after the server has stopped.
 * They are a JSON object of strings, by parameter name.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_PREVIOUS_SETTINGS_H
#define PATRONI_POSTGRES_PREVIOUS_SETTINGS_H

#include <jansson.h>

#include "base/error.h"

extern bool previous_settings_write(const char *data_directory, const json_t *values,
									Error *error) MUST_CHECK;
extern json_t *previous_settings_read(const char *data_directory);
extern bool previous_setting_fits_standby(const char *data_directory, const char *name,
										  const char *value);

#endif /* PATRONI_POSTGRES_PREVIOUS_SETTINGS_H */
