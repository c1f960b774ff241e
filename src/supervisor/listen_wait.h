/*-------------------------------------------------------------------------
 *
 * listen_wait.h
 *      Waits at startup until this host has the address of the REST API.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_LISTEN_WAIT_H
#define PATRONI_SUPERVISOR_LISTEN_WAIT_H

#include "config/settings.h"

extern int listen_obstacle(const Address *address);
extern void listen_await_address(const Address *address);

#endif /* PATRONI_SUPERVISOR_LISTEN_WAIT_H */
