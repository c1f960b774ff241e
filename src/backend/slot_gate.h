/*-------------------------------------------------------------------------
 *
 * slot_gate.h
 *      Confirms the creation or removal of a slot only after the worker has seen it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_SLOT_GATE_H
#define PATRONI_BACKEND_SLOT_GATE_H

#include <stdatomic.h>
#include <stdint.h>

typedef enum SlotGateMode
{
	SLOT_GATE_OFF,
	SLOT_GATE_ON,
	SLOT_GATE_SWITCHOVER, /* one is due or in progress */
} SlotGateMode;

/* In shared memory; no lock is needed. */
typedef struct SlotGate
{
	_Atomic uint32_t mode; /* set by the worker; a backend turns it off if there is no worker */
	_Atomic uint64_t n_changes; /* incremented by backends */
	_Atomic uint64_t n_seen;	/* written by the worker */
} SlotGate;

extern SlotGate *slot_gate(void);
extern void slot_gate_defer_creation(void);
extern void slot_gate_pass(void);

#endif /* PATRONI_BACKEND_SLOT_GATE_H */
