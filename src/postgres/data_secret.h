/*-------------------------------------------------------------------------
 *
 * data_secret.h
 *      Keys that all physical copies of a database cluster have in common.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DATA_SECRET_H
#define PATRONI_POSTGRES_DATA_SECRET_H

#include "config/seal.h"

extern bool data_secret_derive(const char *data_directory, const char *purpose,
							   char key[SECRET_TEXT_SIZE]) MUST_CHECK;

#endif /* PATRONI_POSTGRES_DATA_SECRET_H */
