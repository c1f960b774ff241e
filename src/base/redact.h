/*-------------------------------------------------------------------------
 *
 * redact.h
 *      Removing passwords and tokens from a text.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BASE_REDACT_H
#define PATRONI_BASE_REDACT_H

#include <stddef.h>

extern void redact_text(const char *text, char *clean, size_t size);

#endif /* PATRONI_BASE_REDACT_H */
