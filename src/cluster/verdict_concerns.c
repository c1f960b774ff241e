/*-------------------------------------------------------------------------
 *
 * verdict_concerns.c
 *      Turns the concerns that a member publishes into reasons and notes of the verdict.
 *
 * concerns.h describes them.  The keys that were last read from a DCS that is now unreachable may
 * be of any age, so their concerns are ignored.
 *-------------------------------------------------------------------------
 */
#include "cluster/verdict_internal.h"

#include <stdio.h>
#include <string.h>

#include "cluster/cluster_internal.h"
#include "cluster/concerns.h"
#include "cluster/text.h"

/* A new reference to the concerns of a member; NULL if it has none, or when out of memory. */
static json_t *
concerns_of(const Judgement *judgement, const char *name)
{
	const VerdictFacts *facts = judgement->facts;
	const Member *member = facts->is_dcs_reachable && facts->view != NULL
							   ? cluster_find_member(facts->view, name)
							   : NULL;

	return member != NULL && member->concerns_json != NULL
			   ? json_loads(member->concerns_json, 0, NULL)
			   : NULL;
}

/* Does that member report a concern that stops writes on a primary? */
bool
verdict_has_fatal_concern(const Judgement *judgement, const char *name)
{
	json_t *concerns = concerns_of(judgement, name);
	bool is_found = false;

	for (Concern concern = 0; concern < CONCERN_COUNT; concern++)
		is_found |= concern_kinds[concern].weight == CONCERN_STOPS_WRITES &&
					text_of(concerns, concern_kinds[concern].code)[0] != '\0';
	json_decref(concerns);
	return is_found;
}

static void
add_concern(Judgement *judgement, const char *name, const ConcernKind *kind, const char *text)
{
	Severity severity = kind->weight == CONCERN_IS_NOTE ? SEVERITY_NOTE : SEVERITY_DEGRADED;
	char message[VERDICT_TEXT_MAX];

	if (kind->weight == CONCERN_STOPS_WRITES && strcmp(name, judgement->facts->leader->name) == 0)
		severity = SEVERITY_DOWN;
	snprintf(message, sizeof(message), "member \"%s\" %s", name, text);
	if (text[0] != '\0' && kind->weight != CONCERN_IS_QUOTED)
		verdict_append(judgement, severity, kind->code, name, message, kind->hint);
}

/* Add that member's concerns in the order of concern_kinds[], then those of later versions. */
void
verdict_add_concerns(Judgement *judgement, const char *name)
{
	json_t *concerns = concerns_of(judgement, name);
	const char *code;
	const json_t *text;

	for (Concern concern = 0; concerns != NULL && concern < CONCERN_COUNT; concern++)
	{
		code = concern_kinds[concern].code;
		add_concern(judgement, name, &concern_kinds[concern], text_of(concerns, code));
		json_object_del(concerns, code);
	}
	json_object_foreach(concerns, code, text)
	{
		add_concern(judgement, name, &(ConcernKind){ code, CONCERN_IS_REASON, SEE_ITS_LOG },
					json_is_string(text) ? json_string_value(text) : "reports a problem");
	}
	json_decref(concerns);
}

/*
 * The end of a message that quotes that member's last error; "" if it reports none.  The result
 * is in "quote".
 */
const char *
verdict_last_error(const Judgement *judgement, const char *name, VerdictQuote *quote)
{
	json_t *concerns = concerns_of(judgement, name);
	const char *error = text_of(concerns, concern_kinds[CONCERN_LAST_ERROR].code);

	snprintf(quote->text, sizeof(quote->text), "%s%s", error[0] != '\0' ? "; its last error: " : "",
			 error);
	json_decref(concerns);
	return quote->text;
}
