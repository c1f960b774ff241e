/*-------------------------------------------------------------------------
 *
 * consul.h
 *      What the wire to Consul and its registration of a service share.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_DCS_CONSUL_H
#define PATRONI_DCS_CONSUL_H

#include "dcs/errand.h"

typedef struct ConsulService
{
	json_t *member; /* the value of the own member key; NULL: none */
	json_t *told;	/* what the agent has, null for no service; NULL: not known */
	int64_t told_ms;
	HttpRequest *request; /* that tells it */
	char problem[DCS_PROBLEM_MAX];
} ConsulService;

extern void consul_service_note(ConsulService *service, const char *member_value);
extern void consul_service_keep(ConsulService *service, Errand *errand);
extern void consul_service_free(ConsulService *service);

#endif /* PATRONI_DCS_CONSUL_H */
