/*-------------------------------------------------------------------------
 *
 * late_interrupt.c
 *      Keeps a cancel or a termination from reporting a committed transaction as failed.
 *
 * The server can process an interrupt between a commit and its ReadyForQuery, for example in
 * errfinish() when it logs the duration (exec_simple_query() in postgres.c).  Drivers take the
 * resulting error to mean that the transaction was rolled back, and repeat it.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/late_interrupt.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "utils/snapmgr.h"

/* The fields of an ErrorResponse.  The last null byte ends their list. */
static const char unknown_outcome[] =
	"SFATAL\0"
	"VFATAL\0"
	"C08007\0"
	"Mterminating connection because it was interrupted after a commit\0"
	"DA transaction has committed, but the request may not have been completed.\0"
	"HReconnect, and check what has been committed before you repeat the request.\0";

static bool
has_field(const char *text, size_t length, const char *field)
{
	for (size_t i = 0; i < length; i += strnlen(text + i, length - i) + 1)
		if (strncmp(text + i, field, length - i) == 0)
			return true;
	return false;
}

/* Does the message report a termination or a cancel that has interrupted no later work? */
static bool
is_late_interrupt(const char *text, size_t length)
{
	/* COMMIT AND CHAIN and COMMIT PREPARED leave an open transaction that has done nothing */
	if (has_field(text, length, "C57P01"))
		return !FirstSnapshotSet;
	return has_field(text, length, "C57014") && !IsTransactionOrTransactionBlock();
}

/*
 * Call this for an ErrorResponse that follows a commit, before the next ReadyForQuery.  If it reports
 * an interrupt that no later work has suffered, replace it with a static one that reports an unknown
 * outcome, and end the session at the next check for interrupts.  Never fails.
 */
void
late_interrupt_rewrite(const char **text, size_t *length)
{
	if (!is_late_interrupt(*text, *length))
		return;
	*text = unknown_outcome;
	*length = sizeof(unknown_outcome);
	ProcDiePending = InterruptPending = true;
}
