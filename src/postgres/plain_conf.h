/*-------------------------------------------------------------------------
 *
 * plain_conf.h
 *      The files in which a member differs from a plain server.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_PLAIN_CONF_H
#define PATRONI_POSTGRES_PLAIN_CONF_H

#include "postgres/postgres_files.h"

/* Precedes the settings that plain_conf_restore() has kept. */
#define PLAIN_CONF_MARK \
	"# In effect when this server was detached from its cluster. They override the lines above.\n"

extern bool plain_conf_disable_start(const Settings *settings, Error *error) MUST_CHECK;
extern bool plain_conf_restore(const Settings *settings, Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_PLAIN_CONF_H */
