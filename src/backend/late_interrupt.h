/*-------------------------------------------------------------------------
 *
 * late_interrupt.h
 *      Keeps a cancel or a termination from reporting a committed transaction as failed.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_LATE_INTERRUPT_H
#define PATRONI_BACKEND_LATE_INTERRUPT_H

#include "postgres.h"

extern void late_interrupt_rewrite(const char **text, size_t *length);

#endif /* PATRONI_BACKEND_LATE_INTERRUPT_H */
