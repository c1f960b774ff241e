/*-------------------------------------------------------------------------
 *
 * setting_units.h
 *      The units of the times and sizes in a configuration.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_SETTING_UNITS_H
#define PATRONI_CONFIG_SETTING_UNITS_H

#include "config/config_internal.h"

extern json_t *setting_normalize(const Setting *row, const char *text);
extern void local_normalize_units(json_t *document);
extern void dynamic_normalize_units(json_t *config, const json_t *old);
extern void setting_warn_of_unit(const Setting *row, const json_t *value, const char *path,
								 const Reporter *reporter);
extern void settings_warn_of_units(const json_t *local, const json_t *dynamic,
								   ConfigProblems *problems);

#endif /* PATRONI_CONFIG_SETTING_UNITS_H */
