/*-------------------------------------------------------------------------
 *
 * archive_hold.h
 *      Keeps restore_command off while a standby chooses its target timeline.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_ARCHIVE_HOLD_H
#define PATRONI_SUPERVISOR_ARCHIVE_HOLD_H

#include "base/error.h"
#include "config/settings.h"

extern bool archive_hold_set(const Settings *settings, bool is_wanted, Error *error) MUST_CHECK;
extern bool archive_hold_is_set(const Settings *settings);

#endif /* PATRONI_SUPERVISOR_ARCHIVE_HOLD_H */
