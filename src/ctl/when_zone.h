/*-------------------------------------------------------------------------
 *
 * when_zone.h
 *      A point in time with the name of its time zone.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_WHEN_ZONE_H
#define PATRONI_CTL_WHEN_ZONE_H

#include "ctl/format.h"

extern bool when_parse_with_zone(const char *text, int64_t now_ms, When *when) MUST_CHECK;

#endif /* PATRONI_CTL_WHEN_ZONE_H */
