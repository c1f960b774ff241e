/*-------------------------------------------------------------------------
 *
 * upgraded.h
 *      The file that replaces data_dir and bin_dir after a major upgrade.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_UPGRADED_H
#define PATRONI_CONFIG_UPGRADED_H

#include "config/settings.h"

/* Beside the former data directory: {"data_dir": "...", "bin_dir": "..."} */
#define UPGRADED_SUFFIX ".patroni-upgraded"

extern void upgraded_apply(json_t *document, ConfigProblems *problems);
extern bool upgraded_file_is_current(const char *path, Error *error);

#endif /* PATRONI_CONFIG_UPGRADED_H */
