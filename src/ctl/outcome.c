/*-------------------------------------------------------------------------
 *
 * outcome.c
 *      Tells the supervisor that has started this program how a command failed.
 *
 * The output and the exit code are patronictl's, and do not distinguish a refusal
 * from an unknown outcome.  supervisor/sql_commands.c reads what is written here.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <unistd.h>

#include "command/ctl_words.h"
#include "ctl/ctl.h"

/*
 * Record the outcome, in place of an earlier one.  With a message, the command has failed whatever
 * its exit code is; with NULL, the outcome counts only if it fails.  Errors are ignored.
 */
void
ctl_set_outcome(AnswerOutcome outcome, const char *message)
{
	Answer answer;
	json_t *json;

	if (getenv(CTL_ANSWER_VARIABLE) == NULL || ftruncate(CTL_ANSWER_FD, 0) != 0 ||
		lseek(CTL_ANSWER_FD, 0, SEEK_SET) != 0)
		return;
	answer_set(&answer, outcome, message, NULL, NULL);
	json = answer_to_json(&answer, "message");
	(void) json_dumpfd(json, CTL_ANSWER_FD, JSON_COMPACT);
	json_decref(json);
}
