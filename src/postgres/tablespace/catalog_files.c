/*-------------------------------------------------------------------------
 *
 * catalog_files.c
 *      Reads from the files of the system catalogs whether a tablespace is in use.
 *
 * The answer is needed before the server may start.  It is that of the last checkpoint; recovery
 * creates later relations again from the WAL.  A row counts unless it is certainly dead.
 *
 * Sources: "Database Page Layout" in the PostgreSQL manual; htup_details.h, pg_class.h,
 * pg_database.h, pg_control.h, relmapper.c and clog.c of versions 15 to 18.
 *-------------------------------------------------------------------------
 */
#include "postgres/tablespace/catalog_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

#define NEWEST_MAJOR			   18
#define PG_CLASS				   1259
#define PG_DATABASE				   1262
#define DEFAULT_TABLESPACE		   1663
#define CONTROL_AT_CATALOG_VERSION 12

#define MAP_MAGIC 0x592717
#define MAP_WORDS 126 /* the magic, a count, and pairs of OID and file number */

#define PAGE_BYTES		8192
#define PAGE_LAYOUT		4
#define PAGE_AT_LOWER	12
#define PAGE_AT_VERSION 18
#define PAGE_AT_ITEMS	24
#define ITEM_NORMAL		1

#define TUPLE_AT_XMAX	  4
#define TUPLE_AT_CTID	  12
#define TUPLE_AT_INFOMASK 20
#define TUPLE_AT_HOFF	  22
#define XMIN_COMMITTED	  0x0100
#define XMAX_NO_DELETION  0x1880 /* a multixact, invalid, or only a lock */

#define XACTS_PER_FILE (32 * PAGE_BYTES * 4)
#define XACT_COMMITTED 1
#define XACT_ABORTED   2

#define ROW_AT_TABLESPACE			92 /* in both catalogs */
#define CLASS_AT_FILENODE			88
#define CLASS_AT_PERSISTENCE(major) ((major) >= 18 ? 118U : 114U)

/* Bit fields as in itemid.h, so that the compiler lays them out alike. */
typedef struct Item
{
	unsigned offset : 15;
	unsigned state : 2;
	unsigned length : 15;
} Item;

typedef struct Search
{
	const char *data_directory;
	char version_directory[CATALOG_DIRECTORY_MAX];
	int major;
	ControlFile control;
	uint32_t tablespace;
} Search;

typedef TablespaceUse (*RowVisitor)(const Search *search, const unsigned char *row, size_t length);

static uint32_t
get32(const unsigned char *at)
{
	uint32_t value;

	memcpy(&value, at, sizeof(value));
	return value;
}

static uint16_t
get16(const unsigned char *at)
{
	uint16_t value;

	memcpy(&value, at, sizeof(value));
	return value;
}

static int
open_in(const char *directory, const char *name)
{
	char path[PATH_MAX];

	errno = ENAMETOOLONG;
	return path_join(path, sizeof(path), directory, name) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
}

static bool
read_at(const char *directory, const char *name, off_t offset, void *buffer, size_t size)
{
	int fd = open_in(directory, name);
	bool ok = fd >= 0 && pread(fd, buffer, size, offset) == (ssize_t) size;

	if (fd >= 0)
		close(fd);
	return ok;
}

/* The name of this cluster's directory in each tablespace.  False if it cannot be determined. */
bool
catalog_version_directory(const char *data_directory, char name[CATALOG_DIRECTORY_MAX])
{
	uint32_t version;
	int major;

	if (!data_directory_version(data_directory, &major, NULL) ||
		!read_at(data_directory, "global/pg_control", CONTROL_AT_CATALOG_VERSION, &version,
				 sizeof(version)))
		return false;
	snprintf(name, CATALOG_DIRECTORY_MAX, "PG_%d_%u", major, version);
	return true;
}

/* 0: in progress, or not known. */
static int
transaction_status(const Search *search, uint32_t xid)
{
	unsigned char bits;
	char name[32];

	snprintf(name, sizeof(name), "pg_xact/%04X", xid / XACTS_PER_FILE);
	if (!read_at(search->data_directory, name, xid % XACTS_PER_FILE / 4, &bits, 1))
		return 0;
	return bits >> (xid % 4 * 2) & 3;
}

/* An updated row points to its new version, and a deleted one to itself. */
static bool
points_to(const unsigned char *tuple, uint32_t block, size_t item_number)
{
	const unsigned char *ctid = tuple + TUPLE_AT_CTID;

	return ((uint32_t) get16(ctid) << 16 | get16(ctid + 2)) == block &&
		   get16(ctid + 4) == item_number;
}

/* After an update since the checkpoint, the new version may not have been written yet. */
static bool
is_dead(const Search *search, const unsigned char *page, const unsigned char *tuple,
		bool is_updated)
{
	uint16_t mask = get16(tuple + TUPLE_AT_INFOMASK);

	if ((mask & XMIN_COMMITTED) == 0 && transaction_status(search, get32(tuple)) == XACT_ABORTED)
		return true;
	if (is_updated && ((Lsn) get32(page) << 32 | get32(page + 4)) > search->control.checkpoint_redo)
		return false;
	return (mask & XMAX_NO_DELETION) == 0 &&
		   transaction_status(search, get32(tuple + TUPLE_AT_XMAX)) == XACT_COMMITTED;
}

static TablespaceUse
search_page(const Search *search, const unsigned char *page, uint32_t block, RowVisitor visit)
{
	size_t lower = get16(page + PAGE_AT_LOWER);

	if (lower > PAGE_BYTES ||
		(lower != 0 && get16(page + PAGE_AT_VERSION) != (PAGE_BYTES | PAGE_LAYOUT)))
		return TABLESPACE_UNKNOWN;
	for (size_t at = PAGE_AT_ITEMS; at + sizeof(Item) <= lower; at += sizeof(Item))
	{
		const unsigned char *tuple;
		TablespaceUse use;
		Item item;

		memcpy(&item, page + at, sizeof(item));
		if (item.state != ITEM_NORMAL)
			continue;
		if (item.offset + item.length > PAGE_BYTES || item.length <= TUPLE_AT_HOFF)
			return TABLESPACE_UNKNOWN;
		tuple = page + item.offset;
		if (tuple[TUPLE_AT_HOFF] + ROW_AT_TABLESPACE + 4 > item.length)
			return TABLESPACE_UNKNOWN;
		use = visit(search, tuple + tuple[TUPLE_AT_HOFF], item.length - tuple[TUPLE_AT_HOFF]);
		if (use != TABLESPACE_UNUSED &&
			!is_dead(search, page, tuple,
					 !points_to(tuple, block, (at - PAGE_AT_ITEMS) / sizeof(Item) + 1)))
			return use;
	}
	return TABLESPACE_UNUSED;
}

/* VACUUM FULL gives a catalog another file.  0: not known. */
static uint32_t
file_number(const char *directory, uint32_t catalog)
{
	uint32_t map[MAP_WORDS];

	if (!read_at(directory, "pg_filenode.map", 0, map, sizeof(map)) || map[0] != MAP_MAGIC)
		return 0;
	for (size_t i = 2; i < MAP_WORDS && i / 2 <= map[1]; i += 2)
		if (map[i] == catalog)
			return map[i + 1];
	return 0;
}

static TablespaceUse
search_catalog(const Search *search, const char *directory, uint32_t catalog, RowVisitor visit)
{
	uint32_t number = file_number(directory, catalog);
	TablespaceUse use = TABLESPACE_UNUSED;
	uint32_t block = 0;
	bool has_rows = false;

	for (int segment = 0; use == TABLESPACE_UNUSED; segment++)
	{
		unsigned char page[PAGE_BYTES];
		char name[32];
		ssize_t got;
		int fd;

		snprintf(name, sizeof(name), segment == 0 ? "%u" : "%u.%d", number, segment);
		if ((fd = open_in(directory, name)) < 0)
			return errno == ENOENT && has_rows ? TABLESPACE_UNUSED : TABLESPACE_UNKNOWN;
		while (use == TABLESPACE_UNUSED && (got = read(fd, page, sizeof(page))) != 0)
		{
			use =
				got == PAGE_BYTES ? search_page(search, page, block++, visit) : TABLESPACE_UNKNOWN;
			has_rows |= got == PAGE_BYTES && get16(page + PAGE_AT_LOWER) > PAGE_AT_ITEMS;
		}
		close(fd);
	}
	return use;
}

/* An unlogged table counts: it cannot be used without its initialization fork. */
static TablespaceUse
visit_relation(const Search *search, const unsigned char *row, size_t length)
{
	size_t at = CLASS_AT_PERSISTENCE(search->major);

	if (length <= at || (row[at] != 'p' && row[at] != 'u' && row[at] != 't'))
		return TABLESPACE_UNKNOWN;
	return get32(row + ROW_AT_TABLESPACE) == search->tablespace && row[at] != 't' &&
				   get32(row + CLASS_AT_FILENODE) != 0
			   ? TABLESPACE_USED
			   : TABLESPACE_UNUSED;
}

static TablespaceUse
visit_database(const Search *search, const unsigned char *row, size_t length)
{
	uint32_t tablespace = get32(row + ROW_AT_TABLESPACE);
	char parent[64] = "base";
	char path[PATH_MAX];

	(void) length;
	if (tablespace == search->tablespace)
		return TABLESPACE_USED;
	if (tablespace != DEFAULT_TABLESPACE)
		snprintf(parent, sizeof(parent), "pg_tblspc/%u/%s", tablespace, search->version_directory);
	if (snprintf(path, sizeof(path), "%s/%s/%u", search->data_directory, parent, get32(row)) >=
		PATH_MAX)
		return TABLESPACE_UNKNOWN;
	/* dropped since the checkpoint */
	if (tablespace == DEFAULT_TABLESPACE && access(path, F_OK) != 0 && errno == ENOENT)
		return TABLESPACE_UNUSED;
	return search_catalog(search, path, PG_CLASS, visit_relation);
}

/* Has the tablespace a database or a permanent relation?  Blocks while it reads each pg_class. */
TablespaceUse
catalog_tablespace_use(const char *data_directory, uint32_t tablespace)
{
	Search search = { .data_directory = data_directory, .tablespace = tablespace };
	char global[PATH_MAX];

	if (!data_directory_version(data_directory, &search.major, NULL) ||
		search.major > NEWEST_MAJOR || !control_file_load(data_directory, &search.control, NULL) ||
		!catalog_version_directory(data_directory, search.version_directory) ||
		!path_join(global, sizeof(global), data_directory, "global"))
		return TABLESPACE_UNKNOWN;
	return search_catalog(&search, global, PG_DATABASE, visit_database);
}
