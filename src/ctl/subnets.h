/*-------------------------------------------------------------------------
 *
 * subnets.h
 *      The subnets of this host.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SUBNETS_H
#define PATRONI_CTL_SUBNETS_H

#include <jansson.h>

extern void subnets_append(json_t *list, int family);

#endif /* PATRONI_CTL_SUBNETS_H */
