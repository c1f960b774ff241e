/*-------------------------------------------------------------------------
 *
 * parameter_trial.h
 *      Warns of changed parameters with which PostgreSQL would not start.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_PARAMETER_TRIAL_H
#define PATRONI_CTL_PARAMETER_TRIAL_H

#include <jansson.h>

extern void parameter_trial_warn(const json_t *local, const json_t *config, const json_t *old);

#endif /* PATRONI_CTL_PARAMETER_TRIAL_H */
