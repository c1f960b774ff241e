/*-------------------------------------------------------------------------
 *
 * data_preserved.c
 *      The note "<data directory>.patroni-preserved": "paused ID" or "delayed ID".
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/marks/data_preserved.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "postgres/marks/data_note.h"
#include "postgres/postgres_dir.h"

#define SUFFIX	 ".patroni-preserved"
#define TEXT_MAX (CLUSTER_DATA_ID_MAX + 16)

static const char *
note_text(const char *data_directory, HaPreserved preserved, char text[TEXT_MAX])
{
	char id[CLUSTER_DATA_ID_MAX];

	data_id_read(data_directory, id);
	snprintf(text, TEXT_MAX, "%s %s\n", preserved == HA_PRESERVED_PAUSED ? "paused" : "delayed",
			 id);
	return text;
}

/* What is recorded for this directory.  A note about another directory counts as none. */
HaPreserved
data_preserved_get(const char *data_directory)
{
	char *note = data_note_read(data_directory, SUFFIX, NULL);
	HaPreserved preserved = HA_PRESERVED_NOT;
	char text[TEXT_MAX];

	if (note == NULL)
		return preserved;
	if (strcmp(note, note_text(data_directory, HA_PRESERVED_PAUSED, text)) == 0)
		preserved = HA_PRESERVED_PAUSED;
	else if (strcmp(note, note_text(data_directory, HA_PRESERVED_DELAYED, text)) == 0)
		preserved = HA_PRESERVED_DELAYED;
	free(note);
	return preserved;
}

/* Record it durably; HA_PRESERVED_NOT removes the note.  On failure the old note stays. */
bool
data_preserved_set(const char *data_directory, HaPreserved preserved, Error *error)
{
	char text[TEXT_MAX];

	if (preserved == HA_PRESERVED_NOT)
		return data_note_remove(data_directory, SUFFIX, error);
	return data_note_write(data_directory, SUFFIX, note_text(data_directory, preserved, text),
						   error);
}
