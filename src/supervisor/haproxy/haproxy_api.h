/*-------------------------------------------------------------------------
 *
 * haproxy_api.h
 *      One request to HAProxy's runtime API, without blocking.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_HAPROXY_API_H
#define PATRONI_SUPERVISOR_HAPROXY_API_H

#include <event2/dns.h>
#include <event2/event.h>
#include <openssl/ssl.h>

#include "base/error.h"
#include "config/settings.h"

typedef struct HaProxyCall HaProxyCall;

/*
 * Called once from the event loop, with either HAProxy's response, which is borrowed and may be
 * modified, or the reason why there is none.  The call has been freed by then.
 */
typedef void (*HaProxyDone)(void *context, char *response, const char *problem);

typedef struct HaProxyRequest
{
	const HaProxy *where;
	SSL_CTX *tls;			  /* NULL: no TLS */
	struct evdns_base *names; /* resolves where->host */
	const char *commands;	  /* separated by semicolons, without a newline */
	HaProxyDone done;
	void *context;
} HaProxyRequest;

extern SSL_CTX *haproxy_tls_context(const HaProxy *where, Error *error);
extern HaProxyCall *haproxy_call(struct event_base *base, const HaProxyRequest *request,
								 Error *error);
extern void haproxy_call_cancel(HaProxyCall *call);

#endif /* PATRONI_SUPERVISOR_HAPROXY_API_H */
