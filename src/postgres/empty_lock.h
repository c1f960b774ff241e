/*-------------------------------------------------------------------------
 *
 * empty_lock.h
 *      Removes the empty lock files that a power loss can leave.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_EMPTY_LOCK_H
#define PATRONI_POSTGRES_EMPTY_LOCK_H

#include "config/settings.h"

extern void empty_locks_remove(const Settings *settings, void (*removed)(const char *path));

#endif /* PATRONI_POSTGRES_EMPTY_LOCK_H */
