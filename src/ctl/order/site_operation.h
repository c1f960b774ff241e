/*-------------------------------------------------------------------------
 *
 * site_operation.h
 *      Restores and major upgrades with two sites.  See docs/internals/multisite.md.
 *
 * The operation runs in the primary site.  Its record has the object "sites", with "term",
 * the name of the "other" site if there is one, and whether that "is_off".
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SITE_OPERATION_H
#define PATRONI_CTL_SITE_OPERATION_H

#include "ctl/phase_loop.h"

struct Witness;

/* What a command needs of the other site before it begins. */
typedef enum SiteNeed
{
	SITE_NEED_NOTHING,
	SITE_NEED_REPORT, /* unless --other-site-is-off is given */
	SITE_NEED_STREAM,
} SiteNeed;

/* site_command.c: for the operator's command */
extern bool site_command_admit(const Ctl *ctl, const CtlGroup *group, const char *verb,
							   SiteNeed need, json_t *fields);
extern void site_command_follow(const Ctl *ctl, const json_t *record);

/* site_steps.c: in the primary site */
extern json_t *site_order_read(const struct Witness *witness);
extern bool site_order_swap(struct Witness *witness, const json_t *order, Error *error);
extern StepResult site_step_claim(PhaseLoop *loop, uint64_t system_identifier, uint32_t timeline);
extern bool site_step_can_order(const PhaseLoop *loop);
extern StepResult site_step_order(PhaseLoop *loop, const char *stage, json_t *fields);
extern StepResult site_step_withdraw(PhaseLoop *loop);
extern StepResult site_step_await(PhaseLoop *loop, const char *state);
extern StepResult site_step_confirm(PhaseLoop *loop);
extern const struct Witness *site_step_witness(PhaseLoop *loop);

#endif /* PATRONI_CTL_SITE_OPERATION_H */
