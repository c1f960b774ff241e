/*-------------------------------------------------------------------------
 *
 * data_bootstrap.h
 *      Records that the bootstrap of a data directory is not complete.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DATA_BOOTSTRAP_H
#define PATRONI_POSTGRES_DATA_BOOTSTRAP_H

#include "base/error.h"

extern bool data_bootstrap_set(const char *data_directory, int n_setups, Error *error) MUST_CHECK;
extern bool data_bootstrap_get(const char *data_directory, int *n_setups);
extern bool data_bootstrap_clear(const char *data_directory, Error *error);

#endif /* PATRONI_POSTGRES_DATA_BOOTSTRAP_H */
