/*-------------------------------------------------------------------------
 *
 * listen_wait.h
 *      Waits at startup until this host has its address.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_LISTEN_WAIT_H
#define PATRONI_SUPERVISOR_LISTEN_WAIT_H

#include "config/settings.h"

extern int listen_obstacle(const Address *address);
extern void listen_await_address(const Address *address);
extern bool listen_await_membership(const LocalConfig *local, const char *path, char **environment);

#endif /* PATRONI_SUPERVISOR_LISTEN_WAIT_H */
