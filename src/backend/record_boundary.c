/*-------------------------------------------------------------------------
 *
 * record_boundary.c
 *      Finds the last complete record in the WAL that a standby has confirmed.
 *
 * That WAL ends with a record or with a page (XLogWrite(), XLogSendPhysical()).  A page can end
 * inside a record, which may have begun many pages earlier.  This server has flushed those pages,
 * so only the lengths in them are examined.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/record_boundary.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogreader.h"
#include "access/xlogutils.h"
#include "miscadmin.h"

/* The last record boundary in the page at "start", or invalid if it has none. */
static XLogRecPtr
last_boundary(const char *page, XLogRecPtr start)
{
	const XLogPageHeaderData *header = (const XLogPageHeaderData *) page;
	uint64 offset = XLogPageHeaderSize(header) + MAXALIGN64(header->xlp_rem_len);

	if (offset > XLOG_BLCKSZ)
		return InvalidXLogRecPtr;
	while (offset < XLOG_BLCKSZ)
	{
		uint32 length; /* xl_tot_len, the only field that is always in this page */

		memcpy(&length, page + offset, sizeof(length));
		/* zeros follow a segment switch, also in page headers (CopyXLogRecordToWAL()) */
		if (length == 0)
			return start + XLOG_BLCKSZ;
		if (offset + length > XLOG_BLCKSZ)
			break;
		offset += MAXALIGN64(length);
	}
	/* a record that fills the previous page ends before this header */
	return offset == XLogPageHeaderSize(header) ? start : start + offset;
}

/*
 * On a primary: the end of the last record that a standby at "position" has completely, but at
 * least "oldest".  Raises an ERROR if the WAL between the two cannot be read.
 */
XLogRecPtr
record_boundary_before(XLogRecPtr position, XLogRecPtr oldest)
{
	XLogRecPtr flushed = GetFlushRecPtr(NULL);
	XLogRecPtr boundary = InvalidXLogRecPtr;
	XLogReaderState *reader;

	position = Min(position, flushed);
	if (position % XLOG_BLCKSZ != 0 || position <= oldest)
		return Max(position, oldest);
	reader = XLogReaderAllocate(
		wal_segment_size, NULL,
		XL_ROUTINE(.segment_open = wal_segment_open, .segment_close = wal_segment_close), NULL);
	if (reader == NULL)
		ereport(ERROR, (errcode(ERRCODE_OUT_OF_MEMORY), errmsg("out of memory")));
	while (boundary == InvalidXLogRecPtr && position > oldest && !QueryCancelPending &&
		   !ProcDiePending)
	{
		position -= XLOG_BLCKSZ;
		if (read_local_xlog_page(reader, position, XLOG_BLCKSZ, position, reader->readBuf) < 0)
			break;
		boundary = last_boundary(reader->readBuf, position);
	}
	XLogReaderFree(reader);
	CHECK_FOR_INTERRUPTS(); /* not earlier, because an ERROR would leave the segment open */
	return Max(boundary, oldest);
}
