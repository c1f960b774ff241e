/*-------------------------------------------------------------------------
 *
 * long_text.h
 *      Texts that are too long for their field in PatroniShared.
 *
 * Such a text is kept in a segment of dynamic shared memory, and the field
 * holds a reference to it.  A reference begins with "@", which no JSON text
 * does.  The field owns the segment, whichever process created it.
 *
 * The functions are in patroni_bgw.so.  The worker finds them in a rendezvous
 * variable, which is NULL while the server still runs a patroni_bgw.so that
 * does not know references.  Hold PatroniShared.lock to use a shared field.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_LONG_TEXT_H
#define PATRONI_WORKER_LONG_TEXT_H

#include "postgres.h"

#define LONG_TEXT_RENDEZVOUS	 "patroni_bgw long texts 1"
#define LONG_TEXT_REFERENCE_SIZE 16

typedef struct LongTexts
{
	/* Copy a text into a new segment.  False: no shared memory is left.  Hold no lock. */
	bool (*put)(const char *text, char reference[LONG_TEXT_REFERENCE_SIZE]);

	/* The text that a field holds or refers to, palloc'ed.  May raise an error. */
	char *(*get)(const char *field);

	/* Empty a field, and free the segment if it refers to one. */
	void (*clear)(char *field);
} LongTexts;

/* For patroni_bgw.so only. */
extern const LongTexts long_texts;
extern void long_text_init(void);

#endif /* PATRONI_WORKER_LONG_TEXT_H */
