/*-------------------------------------------------------------------------
 *
 * bom.h
 *      The byte order mark that Windows programs write at the start of a UTF-8 file.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BASE_BOM_H
#define PATRONI_BASE_BOM_H

#include <string.h>

/* The text without its byte order mark, if it has one; borrowed from "text". */
static inline const char *
text_after_bom(const char *text)
{
	return strncmp(text, "\xef\xbb\xbf", 3) == 0 ? text + 3 : text;
}

#endif /* PATRONI_BASE_BOM_H */
