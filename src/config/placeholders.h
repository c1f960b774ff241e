/*-------------------------------------------------------------------------
 *
 * placeholders.h
 *      Refusing the placeholders that the examples have for passwords (pitfalls.c).
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_PLACEHOLDERS_H
#define PATRONI_CONFIG_PLACEHOLDERS_H

#include "config/settings.h"

extern bool placeholders_refuse(const LocalConfig *local, ConfigProblems *problems);

#endif /* PATRONI_CONFIG_PLACEHOLDERS_H */
