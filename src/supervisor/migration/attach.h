/*-------------------------------------------------------------------------
 *
 * attach.h
 *      Makes a running standalone server a member, without a restart.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_ATTACH_H
#define PATRONI_SUPERVISOR_ATTACH_H

#include "base/error.h"
#include "config/settings.h"
#include "ha/ha.h"

typedef enum AttachVerdict
{
	ATTACH_NOW,
	ATTACH_LATER,
	ATTACH_NEVER,	/* the server would have to be stopped */
	ATTACH_FOREIGN, /* it belongs to another cluster */
} AttachVerdict;

/* Everything is borrowed. */
typedef struct AttachFacts
{
	const Settings *settings;
	const HaPostgres *postgres;
	const ClusterView *view; /* NULL: the DCS is unreachable */
	const char *node_id;
	bool has_worker; /* the server has mapped the lease page and started its worker */
} AttachFacts;

typedef struct Attach
{
	bool is_waiting;			 /* the server is standalone, and the HA loop does not run */
	int64_t retry_ms;			 /* after a failure to write the files; CLOCK_BOOTTIME */
	char logged[ERROR_TEXT_MAX]; /* the last reason for waiting */
} Attach;

struct Supervisor;

extern AttachVerdict attach_judge(const AttachFacts *facts, Error *reason);
extern bool attach_begin(struct Supervisor *supervisor);
extern void attach_turn(struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_ATTACH_H */
