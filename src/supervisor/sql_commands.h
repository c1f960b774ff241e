/*-------------------------------------------------------------------------
 *
 * sql_commands.h
 *      The SQL commands that the worker passes on to the supervisor.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_SQL_COMMANDS_H
#define PATRONI_SUPERVISOR_SQL_COMMANDS_H

#include <jansson.h>

#include "rest/rest.h"

struct Supervisor;

extern void sql_commands_execute(struct Supervisor *supervisor, const json_t *words, int fd);
extern void sql_commands_got(struct Supervisor *supervisor, const json_t *message);
extern void sql_commands_call(struct Supervisor *supervisor, RestCall call, const json_t *body,
							  RestCallDone done, void *arg);

#endif /* PATRONI_SUPERVISOR_SQL_COMMANDS_H */
