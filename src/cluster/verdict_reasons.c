/*-------------------------------------------------------------------------
 *
 * verdict_reasons.c
 *      The lists of reasons and notes of the health verdict.
 *-------------------------------------------------------------------------
 */
#include "cluster/verdict_internal.h"

#include <stdarg.h>
#include <stdio.h>

#include "cluster/cluster_internal.h"
#include "cluster/verdict_sites.h"

/*
 * Append a reason or a note.  "member" may be NULL, and all texts are copied.  Sets is_incomplete
 * when out of memory.
 */
void
verdict_add(Judgement *judgement, Severity severity, const char *code, const char *member,
			const char *hint, const char *format, ...)
{
	static const char *const names[] = { "note", "degraded", "down" };
	char message[VERDICT_TEXT_MAX];
	va_list args;

	/* a fault of the standby site stops no writes */
	if (severity == SEVERITY_DOWN && verdict_other_site_writes(judgement->facts->sites))
		severity = SEVERITY_DEGRADED;
	va_start(args, format);
	vsnprintf(message, sizeof(message), format, args);
	va_end(args);
	if (json_array_append_new(
			judgement->reasons[severity],
			json_pack("{s:s, s:s, s:o, s:o, s:o}", "code", code, "severity", names[severity],
					  "member", cluster_json_text_or_null(member), "message",
					  cluster_json_text(message), "hint", cluster_json_text(hint))) != 0)
		judgement->is_incomplete = true;
}
