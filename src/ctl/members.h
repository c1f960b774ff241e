/*-------------------------------------------------------------------------
 *
 * members.h
 *      The table of members, limited to one site.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_MEMBERS_H
#define PATRONI_CTL_MEMBERS_H

#include "ctl/ctl.h"

extern void members_print_site(const Ctl *ctl, const CtlCluster *cluster, const char *format,
							   bool extended, const char *site, char **bottom_border);
extern void members_print_notes(const Ctl *ctl, const CtlCluster *cluster);

#endif /* PATRONI_CTL_MEMBERS_H */
