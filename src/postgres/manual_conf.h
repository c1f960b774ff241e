/*-------------------------------------------------------------------------
 *
 * manual_conf.h
 *      Settings that were made by hand and that a member cannot keep.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_MANUAL_CONF_H
#define PATRONI_POSTGRES_MANUAL_CONF_H

#include "postgres/postgres_files.h"

/* Receives a warning with a hint; borrowed for the call. */
typedef void (*ManualConfWarn)(const Error *warning);

extern bool manual_conf_is_target(const char *name);
extern bool manual_conf_may_start(const Settings *settings, bool has_upstream,
								  Error *error) MUST_CHECK;
extern void manual_conf_review(const Settings *settings, int server_version_num, bool is_standby,
							   ManualConfWarn warn);

#endif /* PATRONI_POSTGRES_MANUAL_CONF_H */
