/*-------------------------------------------------------------------------
 *
 * drop_names.c
 *      Writes the names of dropped and truncated relations to the WAL.
 *
 * PostgreSQL logs only their OIDs.  The record is an XLOG_NOOP, which recovery and logical decoding
 * ignore on any server: see xlog_redo() in xlog.c and xlog_decode() in decode.c.  A logical message
 * would reach the users' consumers.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/drop_names.h"

#include "backend/object_access.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "access/xloginsert.h"
#include "catalog/catalog.h"
#include "catalog/dependency.h"
#include "catalog/index.h"
#include "catalog/namespace.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "catalog/pg_control.h"
#include "catalog/pg_conversion.h"
#include "catalog/pg_namespace.h"
#include "mb/pg_wchar.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "postgres/drop_note.h"

/* A name that cannot be converted is returned as it is, because the statement must not fail. */
static char *
to_utf8(char *name)
{
	int encoding = GetDatabaseEncoding();
	Oid conversion = FindDefaultConversion(PG_CATALOG_NAMESPACE, encoding, PG_UTF8);
	int length = (int) strlen(name);
	int size = length * MAX_CONVERSION_GROWTH + 1;
	char *converted;

	if (!OidIsValid(conversion))
		return name;
	converted = palloc(size);
	return pg_do_encoding_conversion_buf(conversion, encoding, PG_UTF8, (unsigned char *) name,
										 length, (unsigned char *) converted, size, true) == length
			   ? converted
			   : name;
}

static DropNoteKind
kind_of_drop(Oid relation, const ObjectAccessDrop *drop)
{
	Oid table;
	int32 column;

	if ((drop->dropflags & PERFORM_DELETION_INTERNAL) != 0 ||
		IsToastNamespace(get_rel_namespace(relation)))
		return DROP_NOTE_INCIDENTAL;
	switch (get_rel_relkind(relation))
	{
		case RELKIND_INDEX:
		case RELKIND_PARTITIONED_INDEX:
			return DROP_NOTE_INDEX;
		case RELKIND_COMPOSITE_TYPE:
			return DROP_NOTE_INCIDENTAL;
		case RELKIND_SEQUENCE:
			return sequenceIsOwned(relation, DEPENDENCY_AUTO, &table, &column) ||
						   sequenceIsOwned(relation, DEPENDENCY_INTERNAL, &table, &column)
					   ? DROP_NOTE_INCIDENTAL
					   : DROP_NOTE_DROPPED;
		default:
			return DROP_NOTE_DROPPED;
	}
}

static Oid
parent_of(Oid relation, DropNoteKind kind)
{
	List *ancestors;

	if (kind == DROP_NOTE_INDEX)
		return IndexGetRelation(relation, true);
	ancestors = get_rel_relispartition(relation) ? get_partition_ancestors(relation) : NIL;
	return ancestors != NIL ? linitial_oid(ancestors) : InvalidOid;
}

static void
write_note(Oid relation, DropNoteKind kind)
{
	DropNote note = { .magic = DROP_NOTE_MAGIC, .kind = kind, .relation = relation };
	char *own_name = get_rel_name(relation);
	char *name = "";

	/* TRUNCATE calls the hook before it has the lock, so the relation can be gone */
	if (own_name == NULL)
		return;
	if (kind != DROP_NOTE_INCIDENTAL)
	{
		note.parent = parent_of(relation, kind);
		name = to_utf8(
			quote_qualified_identifier(get_namespace_name(get_rel_namespace(relation)), own_name));
	}
	(void) GetCurrentTransactionId(); /* the record's header gets it */
	XLogBeginInsert();
	XLogRegisterData((char *) &note, sizeof(note));
	XLogRegisterData(name, (int) strlen(name) + 1);
	(void) XLogInsert(RM_XLOG_ID, XLOG_NOOP);
}

static void
access_object(ObjectAccessType access, Oid class, Oid object, int part, void *argument)
{
	bool is_temporary;

	if (class != RelationRelationId || part != 0 || !XLogArchivingActive() || RecoveryInProgress())
		return;
	is_temporary = isAnyTempNamespace(get_rel_namespace(object));
	if (access == OAT_TRUNCATE)
	{
		if (!is_temporary)
			write_note(object, DROP_NOTE_TRUNCATED);
	}
	/* index_drop() in index.c refuses a concurrent drop in a transaction that has an ID */
	else if ((((ObjectAccessDrop *) argument)->dropflags & PERFORM_DELETION_CONCURRENTLY) == 0)
		write_note(object, is_temporary ? DROP_NOTE_INCIDENTAL : kind_of_drop(object, argument));
}

/* Install the hook.  Called by _PG_init(). */
void
drop_names_init(void)
{
	object_access_listen(OAT_DROP, access_object);
	object_access_listen(OAT_TRUNCATE, access_object);
}
