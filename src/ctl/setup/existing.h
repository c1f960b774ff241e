/*-------------------------------------------------------------------------
 *
 * existing.h
 *      What "patroni_ctl setup --existing" does with the running server.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_EXISTING_H
#define PATRONI_CTL_EXISTING_H

#include "ctl/services.h"
#include "ctl/setup/setup_questions.h"

extern bool existing_options_fit(const Ctl *ctl) MUST_CHECK;
extern bool existing_can_be_first(const Ctl *ctl, bool *has_standby_names) MUST_CHECK;
extern char *existing_describe(const Ctl *ctl, const SetupAnswers *answers);
extern bool existing_is_member(const Settings *settings);
extern bool existing_prepare(const Settings *settings, const Services *services) MUST_CHECK;
extern void existing_print_next_steps(const char *path);

#endif /* PATRONI_CTL_EXISTING_H */
