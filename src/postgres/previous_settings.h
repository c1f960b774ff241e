/*-------------------------------------------------------------------------
 *
 * previous_settings.h
 *      The values that the server last ran with, of the parameters that have changed since.
 *
 * The worker records them, and the supervisor reads them after the server has stopped.
 * They are a JSON object, by parameter name:
 *
 *     "value"      it waits for a restart; the command line can override any source of the new one
 *     ["value"]    it must be replaced in the file, where an invalid value is fatal in any case
 *     null         it was not set
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_PREVIOUS_SETTINGS_H
#define PATRONI_POSTGRES_PREVIOUS_SETTINGS_H

#include <jansson.h>

#include "config/settings.h"

/* A parameter of a server that was started with such values: their names, separated by commas. */
#define PREVIOUS_SETTINGS_OPTION "patroni_start.previous_settings"

extern bool previous_settings_write(const char *data_directory, const json_t *values,
									Error *error) MUST_CHECK;
extern json_t *previous_settings_read(const char *data_directory);
extern json_t *previous_settings_collect(const Settings *settings, int version_num,
										 bool is_standby);
extern void previous_settings_apply(json_t *document, json_t *values);
extern bool previous_settings_append(const Settings *settings, json_t *values,
									 Error *error) MUST_CHECK;
extern bool previous_setting_fits_standby(const char *data_directory, const char *name,
										  const char *value);

#endif /* PATRONI_POSTGRES_PREVIOUS_SETTINGS_H */
