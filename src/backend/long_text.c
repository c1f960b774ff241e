/*-------------------------------------------------------------------------
 *
 * long_text.c
 *      Texts that are too long for their field in PatroniShared.
 *
 * See long_text.h for the contract of each function.  Segments are pinned, so
 * that they outlive the process that created them (storage/ipc/dsm.c).
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/long_text.h"

#include "access/xact.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "storage/dsm.h"

#define REFERENCE_MARK '@'

static dsm_handle
handle_of(const char *reference)
{
	return (dsm_handle) strtoul(reference + 1, NULL, 10);
}

/* A new segment; NULL when there is no room, which dsm_create() reports with an error. */
static dsm_segment *
create_segment(size_t size)
{
	MemoryContext context = CurrentMemoryContext;
	uint32 holdoff_count = InterruptHoldoffCount;
	dsm_segment *volatile segment = NULL;

	/* A backend's transaction cleans up after an error; the worker has none and must go on. */
	if (IsTransactionState())
		return dsm_create(size, DSM_CREATE_NULL_IF_MAXSEGMENTS);
	PG_TRY();
	{
		segment = dsm_create(size, DSM_CREATE_NULL_IF_MAXSEGMENTS);
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(context);
		FlushErrorState();
		InterruptHoldoffCount = holdoff_count;
	}
	PG_END_TRY();
	return segment;
}

static bool
put(const char *text, char reference[LONG_TEXT_REFERENCE_SIZE])
{
	size_t size = strlen(text) + 1;
	dsm_segment *segment = create_segment(size);

	if (segment == NULL)
		return false;
	memcpy(dsm_segment_address(segment), text, size);
	snprintf(reference, LONG_TEXT_REFERENCE_SIZE, "%c%u", REFERENCE_MARK,
			 dsm_segment_handle(segment));
	dsm_pin_segment(segment);
	dsm_detach(segment);
	return true;
}

static char *
get(const char *field)
{
	dsm_segment *segment;
	char *text;

	if (field[0] != REFERENCE_MARK)
		return pstrdup(field);
	segment = dsm_attach(handle_of(field));
	if (segment == NULL)
		elog(ERROR, "could not attach to dynamic shared memory segment %u", handle_of(field));
	text = pstrdup(dsm_segment_address(segment));
	dsm_detach(segment);
	return text;
}

static void
clear(char *field)
{
	bool is_reference = field[0] == REFERENCE_MARK;

	field[0] = '\0';
	if (is_reference)
		dsm_unpin_segment(handle_of(field));
}

const LongTexts long_texts = { .put = put, .get = get, .clear = clear };

/* Offer the functions to the worker; for _PG_init() in the postmaster. */
void
long_text_init(void)
{
	*find_rendezvous_variable(LONG_TEXT_RENDEZVOUS) = unconstify(LongTexts *, &long_texts);
}
