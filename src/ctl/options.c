/*-------------------------------------------------------------------------
 *
 * options.c
 *      Reading the command line by the tables of tree.c, help from them, and
 *      what a shell may complete.
 *
 * Options may stand anywhere behind their command; "--" ends them.
 *-------------------------------------------------------------------------
 */
#include "ctl/tree.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/version.h"
#include "cluster/ascii.h"
#include "config/setting_units.h"

#define HELP_WIDTH 78

/* Walk over the names of an option; "hidden" ones stand behind a "|". */
static bool
next_name(const char **p, char name[40], bool *is_hidden)
{
	size_t length;

	*p += strspn(*p, ", ");
	if (**p == '|')
	{
		*is_hidden = true;
		*p += 1 + strspn(*p + 1, " ");
	}
	length = strcspn(*p, ", |");
	snprintf(name, 40, "%.*s", (int) length, *p);
	*p += length;
	return length > 0;
}

static bool
has_name(const char *names, const char *wanted)
{
	char name[40];
	bool is_hidden = false;

	while (next_name(&names, name, &is_hidden))
		if (strcmp(name, wanted) == 0)
			return true;
	return false;
}

static const CtlOption *
find_option(const CtlOption *options, const char *wanted)
{
	for (const CtlOption *option = options; option->id != OPTION_NONE; option++)
		if (has_name(option->names, wanted))
			return option;
	return NULL;
}

/* An option of a command or of any of its subcommands, or NULL.  Without a command, a global one. */
const CtlOption *
ctl_find_option(const CtlCommand *command, const char *name)
{
	const CtlOption *option;

	if (command == NULL)
		return find_option(ctl_global_options, name);
	option = find_option(command->options, name);
	for (const CtlCommand *row = command->subcommands;
		 option == NULL && row != NULL && row->name != NULL; row++)
		option = find_option(row->options, name);
	return option;
}

/* The subcommand, or else the command, or NULL. */
static const CtlCommand *
row_of(const Ctl *ctl)
{
	return ctl->subcommand != NULL ? ctl->subcommand : ctl->command;
}

static const CtlOption *
options_of(const Ctl *ctl)
{
	return row_of(ctl) != NULL ? row_of(ctl)->options : ctl_global_options;
}

/* "patroni_ctl backup now"; returns its length. */
static int
print_command(FILE *out, const Ctl *ctl)
{
	int length = fprintf(out, "%s", ctl->program);

	if (ctl->command != NULL)
		length += fprintf(out, " %s", ctl->command->name);
	if (ctl->subcommand != NULL)
		length += fprintf(out, " %s", ctl->subcommand->name);
	return length;
}

/* A text in lines of words from the column "indent" on; the first line has begun. */
static void
print_wrapped(FILE *out, const char *text, int indent)
{
	int column = indent;

	while (*text != '\0')
	{
		int length = (int) strcspn(text, " \n");

		if (column > indent && column + 1 + length > HELP_WIDTH)
		{
			fprintf(out, "\n%*s", indent, "");
			column = indent;
		}
		column += fprintf(out, "%s%.*s", column > indent ? " " : "", length, text);
		text += length;
		if (*text == '\n')
		{
			fprintf(out, "\n%*s", indent, "");
			column = indent;
		}
		text += *text != '\0';
	}
	putc('\n', out);
}

static void
print_usage(FILE *out, const Ctl *ctl)
{
	if (ctl->command == NULL)
		fprintf(out, "Usage: %s [OPTIONS] COMMAND [ARGS]...\n", ctl->program);
	else
	{
		int indent = fprintf(out, "Usage: ");
		char text[200];

		indent += print_command(out, ctl);
		snprintf(text, sizeof(text), "[OPTIONS] %s", row_of(ctl)->arguments);
		putc(' ', out);
		print_wrapped(out, text, indent + 1);
	}
}

/* Say what is wrong with the command line; returns the exit code. */
int
ctl_usage_error(const Ctl *ctl, const char *format, ...)
{
	va_list args;

	fflush(stdout);
	print_usage(stderr, ctl);
	fputs("Try '", stderr);
	print_command(stderr, ctl);
	fputs(" --help' for help.\n\nError: ", stderr);
	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	putc('\n', stderr);
	return CTL_EXIT_USAGE;
}

/* "-f, --format TEXT", "-r, --role [leader|primary]"; "" if all of its names are hidden */
void
ctl_option_heading(const CtlOption *option, char *text, size_t size)
{
	const char *p = option->names;
	char name[40];
	bool is_hidden = false;
	size_t n = 0;

	text[0] = '\0';
	while (next_name(&p, name, &is_hidden) && !is_hidden)
		n += (size_t) snprintf(text + n, size - n, "%s%s", n > 0 ? ", " : "", name);
	if (n == 0)
		return;
	if (option->choices != NULL)
	{
		for (int i = 0; option->choices[i] != NULL && option->choices[i][0] != '\0'; i++)
			n += (size_t) snprintf(text + n, size - n, "%s%s", i == 0 ? " [" : "|",
								   option->choices[i]);
		snprintf(text + n, size - n, "]");
	}
	else if (option->metavar != NULL)
		snprintf(text + n, size - n, " %s", option->metavar);
}

static void
print_options(const CtlOption *options)
{
	int widest = 6;
	char heading[200];

	puts("\nOptions:");
	for (const CtlOption *option = options; option->id != OPTION_NONE; option++)
	{
		int width;

		ctl_option_heading(option, heading, sizeof(heading));
		width = (int) strlen(heading);
		if (width > widest && width <= 30)
			widest = width;
	}
	for (const CtlOption *option = options; option->id != OPTION_NONE; option++)
	{
		ctl_option_heading(option, heading, sizeof(heading));
		if (heading[0] == '\0')
			continue;
		if ((int) strlen(heading) > widest)
			printf("  %s\n%*s", heading, widest + 4, "");
		else
			printf("  %-*s  ", widest, heading);
		print_wrapped(stdout, option->help, widest + 4);
	}
}

static void
print_summary(const CtlCommand *row, int width)
{
	printf("  %-*s  %.*s\n", width, row->name, (int) strcspn(row->help, ".\n"), row->help);
}

static void
print_topic(const CtlTopic *topic)
{
	const char *p = topic->commands;
	char name[40];
	bool is_hidden = false;

	printf("\n%s:\n", topic->heading);
	while (next_name(&p, name, &is_hidden))
		print_summary(ctl_find_command(name), 17);
}

static void
print_row(const CtlCommand *row)
{
	printf("\n  ");
	print_wrapped(stdout, row->help, 2);
	if (row->subcommands != NULL)
		puts("\nSubcommands, each with its own --help:");
	for (const CtlCommand *sub = row->subcommands; sub != NULL && sub->name != NULL; sub++)
		if (sub->examples != NULL)
			print_summary(sub, 7);
	print_options(row->options);
	if (row->examples == NULL)
		return;
	puts("\nExamples:");
	for (const char *line = row->examples; *line != '\0'; line += *line == '\n')
	{
		int length = (int) strcspn(line, "\n");

		printf("  %.*s\n", length, line);
		line += length;
	}
}

static int
print_help(const Ctl *ctl)
{
	print_usage(stdout, ctl);
	if (ctl->command != NULL)
	{
		print_row(row_of(ctl));
		return CTL_EXIT_OK;
	}
	puts("\n  Manage a PostgreSQL cluster of patroni_bgw or Patroni: list its members,\n"
		 "  switch over, restart, pause, and edit the dynamic configuration.");
	print_options(ctl_global_options);
	for (const CtlTopic *topic = ctl_topics; topic->heading != NULL; topic++)
		print_topic(topic);
	printf("\n%s COMMAND --help shows the options of a command, with examples.\n", ctl->program);
	return CTL_EXIT_OK;
}

static bool
is_number(const char *text, bool is_whole)
{
	char *end;

	if (text[0] == '\0' || ascii_is_space(text[0]))
		return false;
	if (is_whole)
		(void) strtol(text, &end, 10);
	else
		(void) strtod(text, &end);
	return *end == '\0';
}

/* "'--role' / '-r'" as messages name an option. */
static void
quote_names(const CtlOption *option, char *text, size_t size)
{
	const char *p = option->names;
	char names[4][40];
	int count = 0;
	bool is_hidden = false;
	size_t n = 0;

	while (count < 4 && next_name(&p, names[count], &is_hidden) && !is_hidden)
		count++;
	text[0] = '\0';
	/* the long ones first */
	for (int pass = 0; pass < 2; pass++)
		for (int i = 0; i < count; i++)
			if ((names[i][1] == '-') == (pass == 0))
				n += (size_t) snprintf(text + n, size - n, "%s'%s'", n > 0 ? " / " : "", names[i]);
}

static int
check_choice(const Ctl *ctl, const CtlOption *option, const char *value)
{
	char names[160];
	char list[300];
	size_t n = 0;
	bool is_shown = true;

	list[0] = '\0';
	for (int i = 0; option->choices[i] != NULL; i++)
	{
		if (strcmp(option->choices[i], value) == 0 && value[0] != '\0')
			return -1;
		is_shown = is_shown && option->choices[i][0] != '\0';
		if (is_shown)
			n += (size_t) snprintf(list + n, sizeof(list) - n, "%s'%s'", i > 0 ? ", " : "",
								   option->choices[i]);
	}
	quote_names(option, names, sizeof(names));
	return ctl_usage_error(ctl, "Invalid value for %s: '%s' is not one of %s.", names, value, list);
}

/* Translate a time such as "5 minutes" to what the commands read.  The result is never freed. */
static const char *
normalize_time(const CtlOption *option, const char *value)
{
	static char timeout[64];
	static char retention[sizeof(timeout)];
	Setting row = { .section = "", .kind = KEY_INT, .unit = "s" };
	char *text = timeout;
	json_t *normal;

	if (option->id == OPTION_TIMEOUT)
		row.accepts_unit = option->metavar != NULL && strcmp(option->metavar, "INTEGER") != 0;
	else if (option->id == OPTION_RETENTION)
	{
		row = *setting_find("dcs.backup", "retention");
		text = retention;
	}
	else
		return value;
	normal = setting_normalize(&row, value);
	if (normal != NULL && value_to_text(normal, text, sizeof(timeout)))
		value = text;
	json_decref(normal);
	return value;
}

static int
take_value(Ctl *ctl, const CtlOption *option, const char *value)
{
	char names[160];
	int status;

	value = normalize_time(option, value);
	if (option->metavar != NULL &&
		(strcmp(option->metavar, "INTEGER") == 0 || strcmp(option->metavar, "FLOAT") == 0) &&
		!is_number(value, option->metavar[0] == 'I'))
	{
		quote_names(option, names, sizeof(names));
		return ctl_usage_error(ctl, "Invalid value for %s: '%s' is not a valid %s.", names, value,
							   option->metavar[0] == 'I' ? "integer" : "float");
	}
	if (option->choices != NULL && (status = check_choice(ctl, option, value)) >= 0)
		return status;
	if (option->id == OPTION_PRELOAD && ctl->values[option->id] != NULL)
		return ctl_usage_error(ctl, "Give '--preload' once, with all libraries: --preload %s,%s",
							   ctl->values[option->id], value);
	ctl->values[option->id] = value;
	if (option->is_repeatable)
	{
		if (ctl->n_pairs == CTL_PAIRS_MAX)
		{
			quote_names(option, names, sizeof(names));
			return ctl_usage_error(ctl, "Option %s can be given at most %d times.", names,
								   CTL_PAIRS_MAX);
		}
		ctl->pair_is_pg[ctl->n_pairs] = option->id == OPTION_PG;
		ctl->pairs[ctl->n_pairs++] = value;
	}
	return -1;
}

/* The most similar name, NULL if none is. */
static const char *
similar_name(const CtlOption *options, const char *wanted, char found[40])
{
	for (const CtlOption *option = options; option->id != OPTION_NONE; option++)
	{
		const char *p = option->names;
		char name[40];
		bool is_hidden = false;

		while (next_name(&p, name, &is_hidden) && !is_hidden)
			if (strncmp(name, wanted, 4) == 0 && name[1] == '-')
			{
				snprintf(found, 40, "%s", name);
				return found;
			}
	}
	return NULL;
}

static int
no_such_option(const Ctl *ctl, const char *name)
{
	char found[40];
	const char *similar = similar_name(options_of(ctl), name, found);

	if (similar != NULL)
		return ctl_usage_error(ctl, "No such option: %s Did you mean %s?", name, similar);
	return ctl_usage_error(ctl, "No such option: %s", name);
}

/* The one mistake of usage that is told without the usage. */
static int
no_argument(const char *name)
{
	ctl_fail("Option '%s' requires an argument.", name);
	return CTL_EXIT_USAGE;
}

/* "--name", "--name=value", "--name value"; *used_next: the next word, too. */
static int
take_long(Ctl *ctl, const char *word, const char *next, bool *used_next)
{
	const char *equals = strchr(word, '=');
	char name[40];
	const CtlOption *option;

	snprintf(name, sizeof(name), "%.*s", equals != NULL ? (int) (equals - word) : 39, word);
	option = ctl_find_option(ctl->command, name);
	if (option == NULL)
		return no_such_option(ctl, name);
	if (option->metavar == NULL)
	{
		if (equals != NULL)
			return ctl_usage_error(ctl, "Option '%s' does not take a value.", name);
		ctl->flags[option->id] = true;
		return -1;
	}
	if (equals != NULL)
		return take_value(ctl, option, equals + 1);
	if (next == NULL)
		return no_argument(name);
	*used_next = true;
	return take_value(ctl, option, next);
}

/* "-tW", "-fjson", "-f json" */
static int
take_short(Ctl *ctl, const char *word, const char *next, bool *used_next)
{
	for (const char *p = word + 1; *p != '\0'; p++)
	{
		char name[3] = { '-', *p, '\0' };
		const CtlOption *option = ctl_find_option(ctl->command, name);

		if (option == NULL)
			return no_such_option(ctl, name);
		if (option->metavar == NULL)
		{
			ctl->flags[option->id] = true;
			continue;
		}
		if (p[1] != '\0')
			return take_value(ctl, option, p + 1);
		if (next == NULL)
			return no_argument(name);
		*used_next = true;
		return take_value(ctl, option, next);
	}
	return -1;
}

/* The listed subcommands, as "'node add', 'node replace'"; with "option", only those that have it. */
static void
quote_subcommands(const CtlCommand *command, const char *option, char *text, size_t size)
{
	size_t n = 0;

	text[0] = '\0';
	for (const CtlCommand *row = command->subcommands; row->name != NULL && n < size; row++)
		if (row->examples != NULL && (option == NULL || find_option(row->options, option) != NULL))
			n += (size_t) snprintf(text + n, size - n, "%s'%s %s'", n > 0 ? ", " : "",
								   command->name, row->name);
}

/* The name of a given option that is only for other subcommands, or NULL. */
static const char *
find_misplaced_option(const Ctl *ctl)
{
	for (const CtlCommand *row = ctl->command->subcommands; row->name != NULL; row++)
		for (const CtlOption *option = row->options; option->id != OPTION_NONE; option++)
		{
			const char *space = strrchr(option->names, ' ');
			const char *name = space != NULL ? space + 1 : option->names;

			if ((ctl->flags[option->id] || ctl->values[option->id] != NULL) &&
				find_option(options_of(ctl), name) == NULL &&
				find_option(ctl->command->options, name) == NULL)
				return name;
		}
	return NULL;
}

static int
check_subcommand(const Ctl *ctl)
{
	const char *option = find_misplaced_option(ctl);
	char list[300];

	if (ctl->subcommand == NULL && ctl->n_words > 0)
	{
		quote_subcommands(ctl->command, NULL, list, sizeof(list));
		return ctl_usage_error(ctl, "No such subcommand '%s'. Expected one of %s.", ctl->words[0],
							   list);
	}
	if (option == NULL)
		return -1;
	quote_subcommands(ctl->command, option, list, sizeof(list));
	return ctl_usage_error(ctl, "Option '%s' is only for %s.", option, list);
}

static int
check_words(Ctl *ctl)
{
	const CtlCommand *command = row_of(ctl);
	int first = ctl->subcommand != NULL ? 1 : 0;
	int n_words = ctl->n_words - first;
	int status = ctl->command->subcommands != NULL ? check_subcommand(ctl) : -1;

	if (status >= 0)
		return status;
	if (n_words < command->least)
	{
		const char *p = command->arguments;
		char name[64];

		/* those in brackets need not be there */
		for (int i = 0; i < command->least; i++)
		{
			p += strspn(p, " ");
			while (*p == '[')
				p += strcspn(p, " "), p += strspn(p, " ");
			snprintf(name, sizeof(name), "%.*s", (int) strcspn(p, " "), p);
			if (i < n_words)
				p += strcspn(p, " ");
			else
				break;
		}
		return ctl_usage_error(ctl, "Missing argument '%s'.", name);
	}
	if (command->most >= 0 && n_words > command->most)
		return ctl_usage_error(ctl, "Got unexpected extra argument (%s)",
							   ctl->words[first + command->most]);
	if (command->has_scope && ctl->n_words > 0)
		ctl->scope = ctl->words[0];
	return -1;
}

/*
 * Read the command line into *ctl.  Returns -1 to go on; otherwise the exit
 * code of a program that has said all there is to say.
 */
int
ctl_parse(Ctl *ctl, int argc, char **argv)
{
	bool has_options = true;

	ctl->words = calloc((size_t) argc + 1, sizeof(char *));
	if (ctl->words == NULL)
		return ctl_fail("out of memory");
	for (int i = 1; i < argc; i++)
	{
		char *word = argv[i];
		bool used_next = false;
		int status = -1;

		if (has_options && strcmp(word, "--") == 0)
			has_options = false;
		else if (has_options && strncmp(word, "--", 2) == 0)
			status = take_long(ctl, word, argv[i + 1], &used_next);
		else if (has_options && word[0] == '-' && word[1] != '\0')
			status = take_short(ctl, word, argv[i + 1], &used_next);
		else if (ctl->command == NULL)
		{
			ctl->command = ctl_find_command(word);
			if (ctl->command == NULL)
				return ctl_usage_error(ctl, "No such command '%s'.", word);
		}
		else
		{
			if (ctl->n_words == 0)
				ctl->subcommand = ctl_find_row(ctl->command->subcommands, word);
			ctl->words[ctl->n_words++] = word;
		}
		if (status >= 0)
			return status;
		if (ctl->flags[OPTION_HELP])
			return print_help(ctl);
		if (ctl->flags[OPTION_VERSION])
		{
			printf("%s version %s\n", ctl->program, PATRONI_BGW_VERSION);
			return CTL_EXIT_OK;
		}
		i += used_next;
	}
	if (ctl->command == NULL)
		return print_help(ctl);
	return check_words(ctl);
}

/* ------------------------------------------------------------- completion */

static void
complete_members(Ctl *ctl, const char *scope)
{
	CtlCluster *cluster;

	ctl->is_admitted = true;
	/* no questions, and no complaints into the line that is being typed */
	if (freopen("/dev/null", "w", stderr) == NULL || ctl_configure(ctl) != CTL_EXIT_OK)
		return;
	cluster = cluster_load(ctl, scope != NULL ? scope : ctl->scope);
	for (int i = 0; cluster != NULL && i < cluster->groups[0].n_members; i++)
		puts(cluster->groups[0].members[i].known.name);
	cluster_unload(cluster);
}

static void
complete_option_names(const CtlOption *options)
{
	for (const CtlOption *option = options; option->id != OPTION_NONE; option++)
	{
		const char *p = option->names;
		char name[40];
		bool is_hidden = false;

		while (next_name(&p, name, &is_hidden) && !is_hidden)
			puts(name);
	}
}

static void
complete_rows(const CtlCommand *table)
{
	for (; table->name != NULL; table++)
		if (table->examples != NULL)
			puts(table->name);
}

/* The words of "{restart|switchover}" in the arguments of a command, if it has such a choice. */
static void
complete_choice(const char *arguments)
{
	for (const char *p = strchr(arguments, '{'); p != NULL && *p != '}'; p = strpbrk(p + 1, "|}"))
		printf("%.*s\n", (int) strcspn(p + 1, "|}"), p + 1);
}

/*
 * Print what the last of the words could be, one on each line: for the shell,
 * which chooses among them.  Called with the words behind the hidden command.
 */
int
ctl_complete(Ctl *ctl, int argc, char **argv)
{
	const CtlOption *pending = NULL;
	int n_words = 0;
	const char *scope = NULL;

	for (int i = 0; i + 1 < argc; i++)
	{
		const CtlOption *option = NULL;

		if (pending != NULL)
		{
			ctl->values[pending->id] = argv[i];
			pending = NULL;
			continue;
		}
		if (argv[i][0] == '-')
		{
			option = ctl_find_option(ctl->command, argv[i]);
			if (option != NULL && option->metavar != NULL)
				pending = option;
			continue;
		}
		if (ctl->command == NULL)
		{
			ctl->command = ctl_find_command(argv[i]);
			if (ctl->command == NULL)
				return CTL_EXIT_OK;
		}
		else if (row_of(ctl)->subcommands != NULL)
		{
			ctl->subcommand = ctl_find_row(ctl->command->subcommands, argv[i]);
			if (ctl->subcommand == NULL)
				return CTL_EXIT_OK;
		}
		else if (n_words++ == 0 && ctl->subcommand == NULL)
			scope = argv[i];
	}
	if (pending != NULL)
	{
		for (int i = 0; pending->choices != NULL && pending->choices[i] != NULL &&
						pending->choices[i][0] != '\0';
			 i++)
			puts(pending->choices[i]);
		if (pending->id == OPTION_MEMBER || pending->id == OPTION_CANDIDATE ||
			pending->id == OPTION_LEADER)
			complete_members(ctl, scope);
		return CTL_EXIT_OK;
	}
	if (argc > 0 && argv[argc - 1][0] == '-')
		complete_option_names(options_of(ctl));
	else if (ctl->command == NULL)
		complete_rows(ctl_commands);
	else if (row_of(ctl)->subcommands != NULL)
		complete_rows(ctl->command->subcommands);
	else if (ctl->subcommand != NULL && n_words == 0)
	{
		if (strstr(ctl->subcommand->arguments, "NODE") != NULL)
			complete_members(ctl, NULL);
		complete_choice(ctl->subcommand->arguments);
	}
	else if (n_words > 0 && (ctl->command->most < 0 || n_words < ctl->command->most))
	{
		if (strstr(ctl->command->arguments, "MEMBER") != NULL)
			complete_members(ctl, scope);
		complete_choice(ctl->command->arguments);
	}
	else if (n_words == 0 && ctl->command->has_scope && freopen("/dev/null", "w", stderr) != NULL &&
			 ctl_configure(ctl) == CTL_EXIT_OK && ctl->scope != NULL)
		puts(ctl->scope);
	return CTL_EXIT_OK;
}
