/*-------------------------------------------------------------------------
 *
 * drop_note.h
 *      The WAL record that gives "patroni_ctl copy drops" the name of a relation.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DROP_NOTE_H
#define PATRONI_POSTGRES_DROP_NOTE_H

#include <stdint.h>

#define DROP_NOTE_MAGIC 0x70624431

/* These values are stored. */
typedef enum DropNoteKind
{
	DROP_NOTE_INCIDENTAL = 0, /* dropped, but temporary, internal or part of a table; no name */
	DROP_NOTE_TRUNCATED = 1,
	DROP_NOTE_INDEX = 2,   /* dropped */
	DROP_NOTE_DROPPED = 3, /* a relation that "copy restore --table" takes */
} DropNoteKind;

/*
 * The data of an XLOG_NOOP record, in the server's byte order.  The quoted, qualified name follows
 * in UTF-8, with a terminating NUL.
 */
typedef struct DropNote
{
	uint32_t magic;
	uint32_t kind;
	uint32_t relation;
	uint32_t parent; /* the table of an index, the parent of a partition, or 0 */
} DropNote;

#endif /* PATRONI_POSTGRES_DROP_NOTE_H */
