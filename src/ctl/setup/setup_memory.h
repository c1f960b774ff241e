/*-------------------------------------------------------------------------
 *
 * setup_memory.h
 *      The memory of this host, and the server parameters that suit it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SETUP_MEMORY_H
#define PATRONI_CTL_SETUP_MEMORY_H

#include <stdint.h>

#include <jansson.h>

#include "base/error.h"

extern int64_t setup_memory_limit_mb(const char *membership, const char *root);
extern int64_t setup_memory_of_host_mb(void);
extern bool setup_memory_parse(const char *text, int64_t *memory_mb, Error *error) MUST_CHECK;
extern json_t *setup_memory_parameters(int64_t memory_mb);

#endif /* PATRONI_CTL_SETUP_MEMORY_H */
