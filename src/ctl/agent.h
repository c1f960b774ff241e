/*-------------------------------------------------------------------------
 *
 * agent.h
 *      The part of patroni_ctl that executes a cluster-wide operation on one member.
 *
 * The record is the DCS key "rolling" (command/rolling.h) with "agent": true and a "phase".
 * While it is running, or while the member is held, each supervisor runs
 * "patroni_ctl OPERATION-agent" (supervisor/operation/agent_runner.c).  An agent can be killed at any
 * time, so it derives its next action from the record and from its member's files.
 *
 * A held member runs no HA loop, also after a reboot: nothing starts, clones, rewinds or
 * promotes its server, and its member key expires.  Its REST API and the built-in DCS run.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_AGENT_H
#define PATRONI_CTL_AGENT_H

#include "ctl/ctl.h"

typedef struct Agent
{
	Ctl *ctl;
	Settings settings; /* the member's, with the dynamic configuration as of agent_open() */
	Store *store;
	json_t *record;	  /* NULL = none; replaced by agent_wait() and agent_update() */
	uint64_t version; /* of the record */
} Agent;

/* How the operator's command words an operation that needs more than the record's message. */
typedef struct OperationWords
{
	const char *operation;
	const char *(*next_message)(const json_t *record, size_t *n_seen); /* NULL = no further one */
	int (*report_failure)(const json_t *record);					   /* returns the exit code */
} OperationWords;

/* agent.c */
extern void agent_end_with_group(int signal_number);
extern bool agent_open(Agent *agent, Ctl *ctl);
extern void agent_close(Agent *agent);
extern void agent_wait(Agent *agent, int timeout_ms);
extern bool agent_update(Agent *agent, json_t *patch);
extern bool agent_swap(Agent *agent, const json_t *expected, json_t *patch);
extern bool agent_put_key(Agent *agent, const char *name, const json_t *value);
extern json_t *agent_get_key(const Store *store, const char *name);
extern bool agent_is_paused(const Agent *agent);
extern bool agent_set_pause(Agent *agent, bool is_paused);
extern bool agent_all_paused(const Agent *agent);
extern bool agent_server_runs(const char *data_directory);
extern bool agent_stop_server(const char *data_directory, int signal_number, int timeout_ms,
							  Error *error);
extern void agent_request_start(Agent *agent);
extern bool agent_is_held(const Agent *agent);
extern bool agent_set_hold(Agent *agent, const char *operation, Error *error);

/* system_identifier.c */
extern bool adopt_identifier(Store *store, const char *identifier);

/* cmd_rolling.c, for the operator's command */
extern int operation_begin(Ctl *ctl, const char *operation, const json_t *fields);
extern int operation_follow(Ctl *ctl, const OperationWords *words, json_t **last);
extern int ctl_cancel_operation(Ctl *ctl);
extern int operation_begin_groups(Ctl *ctl, const char *operation, const json_t *fields_by_group);
extern Ctl operation_in_group(const Ctl *ctl, int group);
extern json_t *operation_key(const CtlCluster *cluster, int group, const char *name);

#endif /* PATRONI_CTL_AGENT_H */
