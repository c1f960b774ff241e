/*-------------------------------------------------------------------------
 *
 * restart_fallback.h
 *      Starts PostgreSQL with its previous settings if it does not start with the new ones.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_RESTART_FALLBACK_H
#define PATRONI_SUPERVISOR_RESTART_FALLBACK_H

#include "supervisor/task/task.h"

struct Supervisor;

extern void restart_fallback_remember(const TaskRequest *request);
extern bool restart_fallback_retry(struct Supervisor *supervisor, const TaskResult *result);
extern const char *restart_fallback_names(void);

#endif /* PATRONI_SUPERVISOR_RESTART_FALLBACK_H */
