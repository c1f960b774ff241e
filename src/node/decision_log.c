/*-------------------------------------------------------------------------
 *
 * decision_log.c
 *      Decides which of the engine's messages reach the log, and when.
 *
 *-------------------------------------------------------------------------
 */
#include "node/decision_log.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"

void
decision_log_line(const HaAction *action, char line[DECISION_LOG_LINE_MAX])
{
	snprintf(line, DECISION_LOG_LINE_MAX, "%s%s%s [Rule \"%s\"]",
			 action->doing != NULL ? action->doing : "", action->doing != NULL ? ": " : "",
			 action->because, action->rule != NULL ? action->rule : "");
}

void
decision_log_situation(DecisionLog *log, uint64_t situation)
{
	if (log->situation == situation)
		return;
	log->situation = situation;
	log->last_key = 0;
	memset(log->recent, 0, sizeof(log->recent));
}

/* Lines are equal if they differ only in durations and LSNs.  Digits in quoted names count. */
static uint64_t
key_of(const char *line)
{
	char words[DECISION_LOG_LINE_MAX];
	size_t length = 0;
	bool is_quoted = false;

	for (; *line != '\0'; line++)
	{
		if (*line == '"')
			is_quoted = !is_quoted;
		if (is_quoted || strchr("0123456789ABCDEF", *line) == NULL)
			words[length++] = *line;
	}
	words[length] = '\0';
	return hash_text(words);
}

/* The entry of a line, or else the oldest one. */
static int
find_recent(const DecisionLog *log, uint64_t key)
{
	int oldest = 0;

	for (int i = 0; i < DECISION_LOG_RECENT; i++)
	{
		if (log->recent[i].key == key)
			return i;
		if (log->recent[i].repeat_ms < log->recent[oldest].repeat_ms)
			oldest = i;
	}
	return oldest;
}

static void
remember(DecisionLog *log, int64_t now_ms, uint64_t key)
{
	int i = find_recent(log, key);

	log->recent[i].key = key;
	log->recent[i].repeat_ms = now_ms + DECISION_LOG_REPEAT_MS;
	log->last_key = key;
}

/* The earliest time at which a line may be logged. */
static int64_t
earliest_ms(const DecisionLog *log, int64_t now_ms, HaLogPace pace, uint64_t key)
{
	int i = find_recent(log, key);
	int64_t at_ms = now_ms;

	if (pace == HA_LOG_ALWAYS)
		return now_ms;
	/* a step whose measurements keep changing is still the same step */
	if (pace == HA_LOG_IF_SLOW)
		at_ms = log->held_rule != NULL && log->held_key == key ? log->held_until_ms
															   : now_ms + DECISION_LOG_STEP_MS;
	if (log->recent[i].key == key && log->recent[i].repeat_ms > at_ms)
		at_ms = log->recent[i].repeat_ms;
	return at_ms;
}

int
decision_log_level(DecisionLog *log, int64_t now_ms, const HaAction *action, const char *rule)
{
	bool is_decision = action->pace != HA_LOG_ALWAYS && strcmp(action->rule, rule) == 0;
	char line[DECISION_LOG_LINE_MAX];
	uint64_t key;
	int64_t at_ms;

	if (action->level == 0)
		return 0;
	decision_log_line(action, line);
	key = key_of(line);
	at_ms = earliest_ms(log, now_ms, action->pace, key);
	if (is_decision)
		log->held_rule = NULL;
	if (at_ms <= now_ms)
	{
		remember(log, now_ms, key);
		return action->level;
	}
	if (is_decision && key != log->last_key)
	{
		log->held_rule = action->rule;
		log->held_key = key;
		log->held_until_ms = at_ms;
		memcpy(log->held_line, line, sizeof(line));
	}
	return 0;
}

const char *
decision_log_due(DecisionLog *log, int64_t now_ms, const char *rule)
{
	if (log->held_rule != NULL && strcmp(log->held_rule, rule) != 0)
		log->held_rule = NULL;
	if (log->held_rule == NULL || now_ms < log->held_until_ms)
		return NULL;
	log->held_rule = NULL;
	remember(log, now_ms, log->held_key);
	return log->held_line;
}
