/*-------------------------------------------------------------------------
 *
 * site_status.c
 *      Tells people what this site does about the site lease, and why.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "ha/internal.h"

/* See ha.h. */
void
ha_site_status(const HaNode *node, int64_t now_ms, HaSiteStatus *status)
{
	(void) node;
	(void) now_ms;
	memset(status, 0, sizeof(*status));
	status->rule = "";
}

/* See ha.h. */
bool
ha_site_has_rival(const HaNode *node)
{
	(void) node;
	return false;
}
