/*-------------------------------------------------------------------------
 *
 * disconnect.h
 *      Lets the worker disconnect the client of another process.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_DISCONNECT_H
#define PATRONI_BACKEND_DISCONNECT_H

#include <signal.h>

/*
 * A backend or walsender that gets this signal shuts down its client's socket.
 * Any other process ignores it, and so does a server with the library of an earlier release.
 */
#define DISCONNECT_SIGNAL SIGWINCH

extern void disconnect_allow(void);

#endif /* PATRONI_BACKEND_DISCONNECT_H */
