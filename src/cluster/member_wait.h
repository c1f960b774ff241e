/*-------------------------------------------------------------------------
 *
 * member_wait.h
 *      The field "waits_for" of a member key and of "patroni_bgw" in GET /patroni.
 *
 * It is the code for the text in "progress".
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_MEMBER_WAIT_H
#define PATRONI_CLUSTER_MEMBER_WAIT_H

#include <jansson.h>

#include "cluster/cluster.h"

#define MEMBER_WAIT_FIELD "waits_for"

extern const char *member_wait_name(MemberWait wait);
extern MemberWait member_wait_read(const json_t *document);

#endif /* PATRONI_CLUSTER_MEMBER_WAIT_H */
