/*-------------------------------------------------------------------------
 *
 * https.h
 *      The HTTPS server of a child of patroni_store.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_STORE_HTTPS_H
#define PATRONI_STORE_HTTPS_H

#include <event2/event.h>
#include <event2/http.h>

#include "dcs/own_keys.h"

extern int https_listen(const char *host, const char *address, Error *error);
extern void https_serve(struct event_base *base, const OwnKeys *keys, int fd, int idle_seconds,
						void (*answer)(struct evhttp_request *request, void *context),
						void *context);

#endif /* PATRONI_STORE_HTTPS_H */
