/*-------------------------------------------------------------------------
 *
 * slot_mark.c
 *      The file that stores a slot's SlotMark.
 *
 * It is in the slot's directory, which ReplicationSlotDropPtr() in slot.c removes with all contents.
 * Otherwise the server removes only "state.tmp" and "xid*" there, and base backups and pg_rewind omit
 * the directory.  Both libraries link this file.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/slot_mark.h"

#include <fcntl.h>
#include <unistd.h>

#include "miscadmin.h"
#include "storage/fd.h"

/* By SlotOrigin. */
static const char *const origin_names[] = { "unknown ", "local ", "primary ", "copy ", "cluster " };

/* Parse the content of the file.  If that is not a complete line, the origin is unknown. */
SlotMark
slot_mark_parse(const char *text)
{
	for (size_t i = 0; i < lengthof(origin_names) && strchr(text, '\n') != NULL; i++)
		if (strncmp(text, origin_names[i], strlen(origin_names[i])) == 0)
			return (SlotMark){ (SlotOrigin) i, strtoll(text + strlen(origin_names[i]), NULL, 10) };
	return (SlotMark){ 0 };
}

/* The mark of a slot.  Raises no error; without a readable file, the origin is unknown. */
SlotMark
slot_mark_read(const char *slot)
{
	char path[MAXPGPATH];
	char text[SLOT_MARK_MAX + 1] = "";
	int fd;

	snprintf(path, sizeof(path), "pg_replslot/%s/" SLOT_MARK_FILE, slot);
	fd = BasicOpenFile(path, O_RDONLY);
	if (fd >= 0 && read(fd, text, SLOT_MARK_MAX) < 0)
		text[0] = '\0';
	if (fd >= 0)
		close(fd);
	return slot_mark_parse(text);
}

/*
 * Replace the mark.  Returns false, with errno, if the slot is gone or the volume is full.  The
 * worker must not wait for a flush.  After a power loss, slot_role.c repeats a lost transition.
 */
bool
slot_mark_write(const char *slot, SlotMark mark)
{
	char path[MAXPGPATH];
	char temporary[MAXPGPATH];
	char text[SLOT_MARK_MAX];
	int length = snprintf(text, sizeof(text), "%s%lld\n", origin_names[mark.origin],
						  (long long) mark.generation);
	int fd;
	bool ok;

	snprintf(path, sizeof(path), "pg_replslot/%s/" SLOT_MARK_FILE, slot);
	snprintf(temporary, sizeof(temporary), "%s.%d", path, MyProcPid);
	fd = BasicOpenFile(temporary, O_WRONLY | O_CREAT | O_TRUNC);
	if (fd < 0)
		return false;
	ok = write(fd, text, length) == length;
	return close(fd) == 0 && ok && rename(temporary, path) == 0;
}

/*
 * Record a fact about a slot, as an empty file of that name.  Unlike the mark, it can be written by
 * any process at any time.  Raises no error; nothing is recorded if the file cannot be created.
 */
void
slot_mark_set_flag(const char *slot, const char *flag)
{
	char path[MAXPGPATH];
	int fd;

	snprintf(path, sizeof(path), "pg_replslot/%s/%s", slot, flag);
	fd = BasicOpenFile(path, O_WRONLY | O_CREAT);
	if (fd >= 0)
		close(fd);
}

/* Has that been recorded?  Raises no error. */
bool
slot_mark_has_flag(const char *slot, const char *flag)
{
	char path[MAXPGPATH];

	snprintf(path, sizeof(path), "pg_replslot/%s/%s", slot, flag);
	return access(path, F_OK) == 0;
}
