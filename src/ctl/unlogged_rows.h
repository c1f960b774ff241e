/*-------------------------------------------------------------------------
 *
 * unlogged_rows.h
 *      Finds an unlogged table with rows, for a change that is no request to the leader.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_UNLOGGED_ROWS_H
#define PATRONI_CTL_UNLOGGED_ROWS_H

#include "ctl/ctl.h"

extern bool unlogged_rows_find(const Ctl *ctl, const CtlMember *primary, char *text, size_t size,
							   Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_UNLOGGED_ROWS_H */
