/*-------------------------------------------------------------------------
 *
 * site_role.h
 *      The settings that follow from the role of this site.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_SITE_ROLE_H
#define PATRONI_NODE_SITE_ROLE_H

#include "cluster/sites.h"
#include "config/settings.h"

extern bool site_role_merge(Settings *settings, const LocalConfig *local, const char *dynamic_json,
							const SiteMirror *role, ConfigProblems *problems) MUST_CHECK;

#endif /* PATRONI_NODE_SITE_ROLE_H */
