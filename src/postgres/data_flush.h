/*-------------------------------------------------------------------------
 *
 * data_flush.h
 *      Makes the files of a data directory durable.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DATA_FLUSH_H
#define PATRONI_POSTGRES_DATA_FLUSH_H

#include "base/error.h"

extern bool data_flush(const char *data_directory, bool may_use_syncfs, Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_DATA_FLUSH_H */
