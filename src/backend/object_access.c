/*-------------------------------------------------------------------------
 *
 * object_access.c
 *      Passes each event of object_access_hook to the modules that listen for it.
 *
 * The server calls that hook for every function of every statement, so a chain with one hook for
 * each module would cost all statements a call of each.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/object_access.h"

#define LISTENERS_MAX 4

static object_access_hook_type previous_hook;
static bool is_installed;

/* Each row ends with NULL. */
static object_access_hook_type listeners[OAT_TRUNCATE + 1][LISTENERS_MAX + 1];

static void
dispatch(ObjectAccessType access, Oid class, Oid object, int part, void *argument)
{
	if (previous_hook != NULL)
		previous_hook(access, class, object, part, argument);
	if ((size_t) access >= lengthof(listeners))
		return;
	for (const object_access_hook_type *listener = listeners[access]; *listener != NULL; listener++)
		(*listener)(access, class, object, part, argument);
}

/*
 * Call the listener for each event of this kind, after the earlier listeners and the hooks of
 * libraries that were loaded earlier.  Raises an ERROR if the event has too many listeners.
 */
void
object_access_listen(ObjectAccessType access, object_access_hook_type listener)
{
	int count = 0;

	while (listeners[access][count] != NULL)
		count++;
	if (count == LISTENERS_MAX)
		elog(ERROR, "too many listeners for object access %d", (int) access);
	listeners[access][count] = listener;
	if (is_installed)
		return;
	is_installed = true;
	previous_hook = object_access_hook;
	object_access_hook = dispatch;
}
