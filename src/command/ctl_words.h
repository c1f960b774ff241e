/*-------------------------------------------------------------------------
 *
 * ctl_words.h
 *      The arguments of patroni_ctl for a command, from the template in its row.
 *
 * A template is a list of words, separated by single spaces.  A word may contain one
 * "{name}", which is replaced by that argument of the command, or "{name|other}", which
 * falls back on a second one.
 *
 *      absent, null, false     the word is left out
 *      true                    the braces are replaced by nothing
 *      string, integer         by the value, which always remains part of this one word
 *      array                   the word is repeated for each element
 *
 * So that a value is never taken for an option, write "--option={name}", and put "--"
 * before the words that consist of a value alone.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_COMMAND_CTL_WORDS_H
#define PATRONI_COMMAND_CTL_WORDS_H

#include <jansson.h>

#include "base/error.h"

/* If this variable is set, patroni_ctl writes the outcome of a failure to that descriptor. */
#define CTL_ANSWER_VARIABLE "PATRONICTL_WRITES_ANSWER"
#define CTL_ANSWER_FD		3

extern json_t *ctl_words(const char *template, const json_t *arguments, Error *error);

#endif /* PATRONI_COMMAND_CTL_WORDS_H */
