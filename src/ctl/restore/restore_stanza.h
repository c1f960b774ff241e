/*-------------------------------------------------------------------------
 *
 * restore_stanza.h
 *      Choosing the user's own pgBackRest stanza as the source of a restore or a copy.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_RESTORE_STANZA_H
#define PATRONI_CTL_RESTORE_STANZA_H

#include "ctl/restore/restore.h"

extern bool restore_stanza_is_given(const Ctl *ctl);
extern const char *restore_stanza_usage_problem(const Ctl *ctl);
extern bool restore_stanza_choose(const Ctl *ctl, const CtlGroup *group, Settings *settings,
								  json_t *plan, Error *error) MUST_CHECK;
extern bool restore_stanza_may_replace(const Ctl *ctl, const json_t *plan, Error *error) MUST_CHECK;
extern bool restore_stanza_check(const Ctl *ctl, const CtlGroup *group, Error *why) MUST_CHECK;

#endif /* PATRONI_CTL_RESTORE_STANZA_H */
