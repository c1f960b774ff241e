/*-------------------------------------------------------------------------
 *
 * slot_mark.h
 *      The file that stores a slot's SlotMark.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_SLOT_MARK_H
#define PATRONI_BACKEND_SLOT_MARK_H

#include "ha/ha.h"

#define SLOT_MARK_FILE "patroni_origin"
#define SLOT_MARK_MAX  40 /* bytes */

#define SLOT_FLAG_CITUS "patroni_citus" /* a session of Citus has created it */

extern SlotMark slot_mark_parse(const char *text);
extern SlotMark slot_mark_read(const char *slot);
extern bool slot_mark_write(const char *slot, SlotMark mark);
extern void slot_mark_set_flag(const char *slot, const char *flag);
extern bool slot_mark_has_flag(const char *slot, const char *flag);

#endif /* PATRONI_BACKEND_SLOT_MARK_H */
