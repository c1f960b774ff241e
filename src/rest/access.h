/*-------------------------------------------------------------------------
 *
 * access.h
 *      What code outside the REST server asks about its access control.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_REST_ACCESS_H
#define PATRONI_REST_ACCESS_H

#include "config/settings.h"

extern bool access_is_controlled(const Settings *settings);

#endif /* PATRONI_REST_ACCESS_H */
