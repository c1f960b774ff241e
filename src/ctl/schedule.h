/*-------------------------------------------------------------------------
 *
 * schedule.h
 *      The backup schedule in words.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SCHEDULE_H
#define PATRONI_CTL_SCHEDULE_H

#include <jansson.h>

extern char *schedule_in_words(const json_t *section);

#endif /* PATRONI_CTL_SCHEDULE_H */
