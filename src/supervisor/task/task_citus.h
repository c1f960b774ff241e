/*-------------------------------------------------------------------------
 *
 * task_citus.h
 *      The part of a bootstrap that prepares a group of a Citus cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_TASK_CITUS_H
#define PATRONI_SUPERVISOR_TASK_CITUS_H

#include "supervisor/task/task_work.h"

extern bool task_citus_bootstrap(const Settings *settings, PGconn *conn, Error *error) MUST_CHECK;

#endif /* PATRONI_SUPERVISOR_TASK_CITUS_H */
