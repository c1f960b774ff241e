/*-------------------------------------------------------------------------
 *
 * sealing_key.h
 *      The cluster's random key, for commands other than rotate-password.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SEALING_KEY_H
#define PATRONI_CTL_SEALING_KEY_H

#include "ctl/ctl.h"

extern void sealing_key_prepare(Ctl *ctl);
extern void sealing_key_protect(Ctl *ctl, json_t *section);
extern void sealing_key_exclude(Ctl *ctl, const json_t *node);

#endif /* PATRONI_CTL_SEALING_KEY_H */
