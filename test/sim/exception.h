/*-------------------------------------------------------------------------
 *
 * exception.h
 *      What the checks let pass although a promise, read literally, is broken.
 *
 * Each is a documented limit of the product or of the model.  The runs that use
 * one are counted, so that a fault of the product cannot hide behind it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SIM_EXCEPTION_H
#define PATRONI_SIM_EXCEPTION_H

#include <stdbool.h>
#include <stdint.h>

typedef enum SimException
{
	SIM_EXCEPT_UNFENCED_WRITE,
	SIM_EXCEPT_LEADER_KEY_DELETED,
	SIM_EXCEPT_PATRONI_WRITE,
	SIM_EXCEPT_OPERATOR_PROMOTED,
	SIM_EXCEPT_PROMISE_WITHDRAWN,
	SIM_EXCEPT_CUT_OFF_COMMIT,
	SIM_EXCEPT_CUT_OFF_FORGOTTEN,
	SIM_EXCEPT_FENCED_READER,
	SIM_EXCEPT_HANGING_STOP,
	SIM_EXCEPT_SUCCESSOR_LOST,
	SIM_EXCEPT_NAMED_UNFIT,
	SIM_EXCEPT_TWIN_UNSEEN,
	SIM_EXCEPT_TWIN_TOO_LATE,
	SIM_EXCEPT_TWIN_OF_PATRONI,
	SIM_EXCEPT_RESTORED_UNNOTICED,
	SIM_EXCEPT_NO_CANDIDATE,
	SIM_EXCEPT_REPAIR_FORBIDDEN,
	SIM_EXCEPT_PATRONI_STUCK,
	SIM_EXCEPT_SLOW_RECOVERY,
	SIM_EXCEPT_LEASE_GIVEN_UP,
	SIM_EXCEPT_QUORUM_ENDED,
	SIM_EXCEPT_QUORUM_INHERITED,
	SIM_EXCEPT_VOTERS_REPLACED,
	SIM_EXCEPT_SITE_ORDERED,
	SIM_EXCEPT_WITNESS_RESTORED,
	SIM_EXCEPTIONS,
} SimException;

/* Of a number of runs. */
typedef struct SimExceptionCounts
{
	uint64_t used[SIM_EXCEPTIONS];	   /* runs that used it */
	uint64_t expected[SIM_EXCEPTIONS]; /* sum of their recorded shares, in thousandths of a run */
} SimExceptionCounts;

extern void sim_except(SimException exception);
extern SimException sim_exception_named(const char *name);
extern void sim_exceptions_count(SimExceptionCounts *counts);
extern void sim_exceptions_add(SimExceptionCounts *sum, const SimExceptionCounts *counts);
extern void sim_exceptions_show(const SimExceptionCounts *counts);
extern int sim_exceptions_judge(const SimExceptionCounts *counts);

#endif /* PATRONI_SIM_EXCEPTION_H */
