/*-------------------------------------------------------------------------
 *
 * existing_listen.h
 *      The addresses on which an attached server listens.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SETUP_EXISTING_LISTEN_H
#define PATRONI_CTL_SETUP_EXISTING_LISTEN_H

#include <stddef.h>

#include "base/error.h"

extern bool existing_listen_derive(const char *running, const char *members, char *listen,
								   size_t size, Error *error) MUST_CHECK;
extern bool existing_listen_check(const char *running, const char *configured,
								  Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_SETUP_EXISTING_LISTEN_H */
