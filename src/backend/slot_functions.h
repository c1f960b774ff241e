/*-------------------------------------------------------------------------
 *
 * slot_functions.h
 *      SQL functions that read or move logical slots give nothing that the
 *      next primary lacks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_SLOT_FUNCTIONS_H
#define PATRONI_WORKER_SLOT_FUNCTIONS_H

extern void slot_functions_init(void); /* for walsender_init() */

#endif /* PATRONI_WORKER_SLOT_FUNCTIONS_H */
