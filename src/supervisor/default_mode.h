/*-------------------------------------------------------------------------
 *
 * default_mode.h
 *      Turns on quorum commit in a cluster whose configuration names no replication mode.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_DEFAULT_MODE_H
#define PATRONI_SUPERVISOR_DEFAULT_MODE_H

#include "node/host.h"

extern void default_mode_turn(Host *host);

#endif /* PATRONI_SUPERVISOR_DEFAULT_MODE_H */
