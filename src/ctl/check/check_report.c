/*-------------------------------------------------------------------------
 *
 * check_report.c
 *      patroni_ctl check: collects the findings, and prints them as text or as rows.
 *
 * Scripts rely on this: only problems and the final count begin in the first column, and a new
 * column of the rows comes last.
 *-------------------------------------------------------------------------
 */
#include "ctl/check/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/unit_name.h"
#include "cluster/expiry_list.h"
#include "cluster/fields.h"
#include "cluster/text.h"
#include "cluster/findings.h"
#include "cluster/verdict.h"
#include "ctl/services.h"

typedef struct Finding
{
	const char *code;
	const char *status;
	const char *member; /* NULL or "" = the whole cluster */
	const char *message;
	const char *hint;
} Finding;

/* A new string with a text on one line.  The names of databases and roles can have any character. */
static json_t *
on_one_line(const char *text)
{
	char *escaped = text != NULL ? malloc(2 * strlen(text) + 1) : NULL;
	char *end = escaped;
	json_t *result;

	if (escaped == NULL)
		return json_string("");
	for (; *text != '\0'; text++)
	{
		if (strchr("\n\r\t", *text) == NULL)
			*end++ = *text;
		else
			end = stpcpy(end, *text == '\n' ? "\\n" : *text == '\r' ? "\\r" : "\\t");
	}
	*end = '\0';
	result = cluster_json_text(escaped);
	free(escaped);
	return result;
}

static void
print_problem(const char *subject, const char *message, const char *hint)
{
	json_auto_t *first = on_one_line(message);
	json_auto_t *second = on_one_line(hint);

	printf("%s: %s\n    %s\n", subject, json_string_value(first), json_string_value(second));
}

static void
add_row(Check *check, const Finding *finding)
{
	const char *format = check->ctl->values[OPTION_FORMAT];
	bool is_tsv = format != NULL && strcmp(format, "tsv") == 0;
	json_auto_t *message = is_tsv ? on_one_line(finding->message) : NULL;
	json_auto_t *hint = is_tsv ? on_one_line(finding->hint) : NULL;

	json_array_append_new(
		check->rows,
		json_pack("[s, o, o, o, s]", finding->status, cluster_json_text_or_null(finding->member),
				  cluster_json_text(is_tsv ? json_string_value(message) : finding->message),
				  cluster_json_text_or_null(is_tsv ? json_string_value(hint) : finding->hint),
				  finding->code));
}

/* "subject" begins its line. */
static void
report_problem(Check *check, const char *subject, const Finding *finding)
{
	FindingId id = finding_find(finding->code);
	Finding second = *finding;

	check->n_problems++;
	second.code = id < FINDING_COUNT ? finding_kinds[id].also : NULL;
	if (check->rows != NULL)
	{
		add_row(check, finding);
		if (second.code != NULL)
			add_row(check, &second);
	}
	else if (check->held != NULL)
		json_array_append_new(check->held, json_pack("[o, o, o]", cluster_json_text(subject),
													 cluster_json_text(finding->message),
													 cluster_json_text(finding->hint)));
	else
		print_problem(subject, finding->message, finding->hint);
}

static void add_remark(Check *check, const Finding *finding);

/* Report what this command has found itself, as a note if health.accept has its code. */
static void
report_finding(Check *check, const char *subject, Finding finding, bool is_problem)
{
	json_auto_t *hint = verdict_complete_hint(check->health, finding.code, finding.hint);
	bool is_accepted = verdict_accepts(check->health, finding.code);

	if (hint != NULL)
		finding.hint = json_string_value(hint);
	if (is_accepted)
		finding.status = finding_status(LEVEL_NOTE);
	if (is_problem && !is_accepted)
		report_problem(check, subject, &finding);
	else
		add_remark(check, &finding);
}

/* Keep a problem or a warning for the DCS key.  A note is advice for the reader of this command. */
static void
remember(Check *check, FindingId code, const Finding *finding)
{
	const Member *member = check->member != NULL ? &check->member->known : NULL;

	if (finding_kinds[code].level >= LEVEL_WARNING)
		json_array_append_new(
			check->findings,
			json_pack("{s:s, s:s?, s:o, s:o, s:o*, s:s*}", "code", finding->code, "member",
					  member != NULL ? member->name : NULL, "message",
					  cluster_json_text(finding->message), "hint", cluster_json_text(finding->hint),
					  "database",
					  check->database != NULL ? cluster_json_text(check->database) : NULL,
					  "data_id",
					  code == CHECK_DATABASE_DAMAGED && member != NULL ? member->data_id : NULL));
}

/* Write one word for a shell after "before". */
void
check_write_word(FILE *command, const char *before, const char *word)
{
	const char *quote = word[strspn(word, NAME_CHARACTERS "./")] != '\0' ? "'" : "";

	fprintf(command, "%s%s", before, quote);
	for (; *word != '\0'; word++)
		fprintf(command, "%s%c", *word == '\'' ? "'\\'" : "", *word);
	fputs(quote, command);
}

/*
 * The names of the cluster and of check->member, if any, as words for a shell.  Returns a new string,
 * or NULL when out of memory.
 */
json_t *
check_command_names(const Check *check)
{
	char *text = NULL;
	size_t length;
	FILE *words = open_memstream(&text, &length);
	json_t *names;

	if (words == NULL)
		return NULL;
	check_write_word(words, "", check->ctl->scope);
	if (check->member != NULL)
		check_write_word(words, " ", check->member->known.name);
	names = fclose(words) == 0 ? cluster_json_text(text) : NULL;
	free(text);
	return names;
}

/*
 * Report a problem of check->member, or of the cluster if that is NULL.  "specific" replaces the
 * hint in the table unless it is NULL; in the table, "$" stands for check_command_names().  A warning
 * or a note goes to check_remark().
 */
void
check_found(Check *check, FindingId code, const char *specific, const char *format, ...)
{
	const char *remedy = finding_hint(code, specific);
	const char *member = check->member != NULL ? check->member->known.name : NULL;
	const char *name = member != NULL ? member : check->ctl->scope;
	int before = (int) strcspn(remedy, "$");
	Finding finding = { .code = finding_code(code),
						.status = finding_status(finding_kinds[code].level) };
	json_auto_t *names =
		specific == NULL && remedy[before] == '$' ? check_command_names(check) : NULL;
	char *message = NULL;
	char *hint = NULL;
	char with_unit[UNIT_HINT_SIZE];
	va_list args;

	va_start(args, format);
	if (vasprintf(&message, format, args) < 0)
		message = NULL;
	va_end(args);
	if (names != NULL && asprintf(&hint, "%.*s%s%s", before, remedy, json_string_value(names),
								  remedy + before + 1) < 0)
		hint = NULL;
	finding.member = member;
	finding.message = message != NULL ? message : "out of memory";
	finding.hint = unit_name_put(hint != NULL ? hint : remedy, with_unit, sizeof(with_unit));
	if (finding_kinds[code].level >= LEVEL_PROBLEM)
	{
		remember(check, code, &finding);
		report_finding(check, name, finding, true);
	}
	else
		check_remark(check, code, finding.hint, finding.message);
	free(message);
	free(hint);
}

static void
add_remark(Check *check, const Finding *finding)
{
	if (json_object_get(check->remarks, finding->message) == NULL)
		json_object_set_new(check->remarks, finding->message,
							json_pack("{s:s, s:s, s:s, s:[]}", "code", finding->code, "status",
									  finding->status, "remedy", finding->hint, "members"));
	if (check->member != NULL)
		json_array_append_new(
			json_object_get(json_object_get(check->remarks, finding->message), "members"),
			json_string(check->member->known.name));
}

/*
 * Record a warning or a note, which does not count as a problem.  It is printed once at the end,
 * with the members that it applies to.  The texts are copied.
 */
void
check_remark(Check *check, FindingId code, const char *remedy, const char *text)
{
	Finding finding = { .code = finding_code(code),
						.status = finding_status(finding_kinds[code].level) };
	char with_unit[UNIT_HINT_SIZE];

	finding.message = text;
	finding.hint = unit_name_put(finding_hint(code, remedy), with_unit, sizeof(with_unit));
	remember(check, code, &finding);
	report_finding(check, NULL, finding, false);
}

static Finding
finding_of(const json_t *reason, const char *status)
{
	return (Finding){ .code = text_of(reason, "code"),
					  .status = status,
					  .member = text_of(reason, "member"),
					  .message = text_of(reason, "message"),
					  .hint = text_of(reason, "hint") };
}

static void
print_verdict(const json_t *health)
{
	printf(" Health: %s (%s)\n", text_of(health, "verdict"), text_of(health, "summary"));
}

/*
 * Report check->health: each of its reasons is a problem.  Sets check->is_in_operation.  The checks
 * can still lower a healthy verdict, so that is not printed yet.
 */
void
check_report_health(Check *check)
{
	const json_t *health = check->health;
	const json_t *reason;
	Finding finding;
	size_t i;

	if (check->rows == NULL && strcmp(text_of(health, "verdict"), "healthy") == 0)
		check->held = json_array();
	else if (check->rows == NULL)
		print_verdict(health);
	json_array_foreach(json_object_get(health, "reasons"), i, reason)
	{
		finding = finding_of(reason, "problem");
		/* check_proxies.c reports that one, with the command */
		if (strcmp(finding.code, finding_code(REASON_PROXY_LACKS_CANDIDATE)) != 0)
			report_problem(check, check->ctl->scope, &finding);
		check->is_in_operation |= strcmp(finding.code, finding_code(REASON_OPERATION)) == 0;
	}
	json_array_foreach(json_object_get(health, "notes"), i, reason)
	{
		finding = finding_of(reason, "note");
		add_remark(check, &finding);
	}
}

/* Report the entries of a list (cluster/expiry_list.h) that expire soon. */
void
check_report_expiries(Check *check, const json_t *entries)
{
	const json_t *entry;
	size_t i;

	json_array_foreach(entries, i, entry)
	{
		const char *member = text_of(entry, "member");
		ExpiryFinding found;

		if (expiry_judge(entry, clock_wall_ms() / 1000, &found))
			report_finding(check, member[0] != '\0' ? member : check->ctl->scope,
						   (Finding){ finding_code(found.id), finding_status(found.level), member,
									  found.message, found.hint },
						   true);
	}
}

/* Print the warnings and notes as text. */
static void
print_remarks(const Check *check)
{
	const char *text;
	const json_t *remark;
	const json_t *name;
	size_t i;

	json_object_foreach(check->remarks, text, remark)
	{
		const json_t *names = json_object_get(remark, "members");
		json_auto_t *message = on_one_line(text);
		json_auto_t *remedy = on_one_line(text_of(remark, "remedy"));

		printf(" %s: %s", strcmp(text_of(remark, "status"), "warning") == 0 ? "Warning" : "Note",
			   json_string_value(message));
		json_array_foreach(names, i, name)
		{
			printf("%s%s", i == 0 ? " (" : ", ", json_string_value(name));
		}
		printf("%s\n    %s\n", json_array_size(names) > 0 ? ")" : "", json_string_value(remedy));
	}
}

/* Add a row for each member that a warning or a note applies to, and print all rows. */
static void
print_rows(Check *check)
{
	json_t *columns = json_pack("[s, s, s, s, s]", "status", "member", "message", "hint", "code");
	const char *text;
	const json_t *remark;
	char summary[80];

	snprintf(summary, sizeof(summary), "no problem was found; members checked: %d",
			 check->n_members);
	if (check->n_problems == 0)
		add_row(check, &(Finding){ .code = "ok", .status = "ok", .message = summary });
	json_object_foreach(check->remarks, text, remark)
	{
		const json_t *names = json_object_get(remark, "members");

		for (size_t i = 0; i == 0 || i < json_array_size(names); i++)
			add_row(check, &(Finding){ .code = text_of(remark, "code"),
									   .status = text_of(remark, "status"),
									   .member = json_string_value(json_array_get(names, i)),
									   .message = text,
									   .hint = text_of(remark, "remedy") });
	}
	ctl_print_rows(check->ctl->values[OPTION_FORMAT], NULL, columns, NULL, check->rows, "\t");
	json_decref(columns);
}

/* Print all that has not been printed yet. */
void
check_print(Check *check)
{
	const json_t *line;
	size_t i;

	if (check->held != NULL)
		print_verdict(check->health);
	json_array_foreach(check->held, i, line)
	{
		print_problem(json_string_value(json_array_get(line, 0)),
					  json_string_value(json_array_get(line, 1)),
					  json_string_value(json_array_get(line, 2)));
	}
	if (check->rows != NULL)
		print_rows(check);
	else if (check->group != NULL)
	{
		print_remarks(check);
		printf("Members: %d, problems: %d\n", check->n_members, check->n_problems);
	}
}
