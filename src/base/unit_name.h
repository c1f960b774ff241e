/*-------------------------------------------------------------------------
 *
 * unit_name.h
 *      The systemd unit of this node's supervisor, for hints.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BASE_UNIT_NAME_H
#define PATRONI_BASE_UNIT_NAME_H

#include <stddef.h>

/* What the text of a hint calls the unit. */
#define UNIT_NAME_DEFAULT "patroni_supervisor@main"

/* For the buffer of unit_name_put(). */
#define UNIT_HINT_SIZE 1024

extern void unit_name_from_file(const char *config_path);
extern void unit_name_use_pods(void);
extern const char *unit_name(void);
extern const char *unit_name_put(const char *hint, char *buffer, size_t size);

#endif /* PATRONI_BASE_UNIT_NAME_H */
