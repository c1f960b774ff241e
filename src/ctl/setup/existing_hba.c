/*-------------------------------------------------------------------------
 *
 * existing_hba.c
 *      The entries of a running server's pg_hba.conf, with the files that they name written out.
 *
 * Include directives and "@file" are described in the PostgreSQL manual, "The pg_hba.conf File".
 * The server reads the files, so this needs no more privileges than it has.
 *-------------------------------------------------------------------------
 */
#include "ctl/setup/existing_hba.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/ascii.h"
#include "cluster/text.h"

#define DEPTH_MAX 10 /* the server's limit */

/* Each query returns the files for the path $1. */
static const struct
{
	const char *word;
	const char *sql;
} directives[] = {
	{ "include ", "SELECT $1::text" },
	{ "include_if_exists ", "SELECT $1::text WHERE (pg_stat_file($1, true)).size IS NOT NULL" },
	{ "include_dir ",
	  "SELECT $1 || '/' || name FROM pg_ls_dir($1) AS name WHERE CASE WHEN name ~ "
	  "'^[^.].*[.]conf$' "
	  "THEN NOT (pg_stat_file($1 || '/' || name)).isdir END ORDER BY name COLLATE \"C\"" },
};

/* A file that is being read. */
typedef struct Source
{
	PGconn *conn;
	const char *path; /* absolute */
	int depth;
} Source;

/*
 * The entries of a pg_hba.conf, each on one line, without comments and repeated spaces (the
 * PostgreSQL manual, "The pg_hba.conf File").  Changes "text".  NULL: one is not valid UTF-8.
 */
json_t *
existing_hba_entries(char *text)
{
	json_t *entries = json_array();

	for (const char *from = text; *from != '\0';)
	{
		char *to = text;
		bool is_quoted = false;
		bool is_comment = false;

		for (; *from != '\0' && *from != '\n'; from++)
		{
			if (*from == '\\' && from[1 + (from[1] == '\r')] == '\n')
				from += 1 + (from[1] == '\r');
			else if (is_comment || (*from == '#' && !is_quoted))
				is_comment = true;
			else if (is_quoted || !ascii_is_space(*from))
			{
				is_quoted ^= *from == '"';
				*to++ = *from;
			}
			else if (to > text && to[-1] != ' ')
				*to++ = ' ';
		}
		from += *from == '\n';
		to -= to > text && to[-1] == ' ';
		if (to > text && json_array_append_new(entries, json_stringn(text, to - text)) != 0)
		{
			json_decref(entries);
			return NULL;
		}
	}
	return entries;
}

/* The entries of one file as they are written; a new array.  NULL: see "error". */
json_t *
existing_hba_read(PGconn *conn, const char *path, Error *error)
{
	PGresult *result = local_server_query(conn, "SELECT pg_read_file($1)", path, error);
	json_t *entries = result != NULL ? existing_hba_entries(PQgetvalue(result, 0, 0)) : NULL;

	if (result == NULL)
		error_wrap(error, "could not read file \"%s\"", path);
	else if (entries == NULL)
		error_set(error, "file \"%s\" is not valid UTF-8", path);
	PQclear(result);
	return entries;
}

static const char *
token_end(const char *token)
{
	for (bool is_quoted = false; *token != '\0' && (is_quoted || strchr(" ,", *token) == NULL);
		 token++)
		is_quoted ^= *token == '"';
	return token;
}

/* The path of the file that a token names. */
static bool
resolve(const Source *source, const char *token, char path[PATH_MAX], Error *error)
{
	const char *end = token_end(token);
	size_t length = token[token[0] == '"'] == '/'
						? 0
						: (size_t) (strrchr(source->path, '/') + 1 - source->path);

	path[0] = '\0';
	if (source->depth >= DEPTH_MAX || length + (size_t) (end - token) >= PATH_MAX)
		return error_set(error, "the files that \"%s\" names are nested too deeply", source->path);
	memcpy(path, source->path, length);
	for (; token < end; token++)
		if (*token != '"')
			path[length++] = *token;
	path[length] = '\0';
	return true;
}

/* Write a token, or those of the file that it names.  *n_written counts the tokens of the field. */
static bool
write_token(FILE *out, const Source *source, const char *token, int *n_written, Error *error)
{
	int length = (int) (token_end(token) - token);
	char path[PATH_MAX];
	Source inner = { source->conn, path, source->depth + 1 };
	json_t *lines;
	bool ok = true;

	if (token[0] != '@' || length == 1)
	{
		fprintf(out, "%s%.*s", (*n_written)++ > 0 ? "," : "", length, token);
		return true;
	}
	if (!resolve(source, token + 1, path, error) ||
		(lines = existing_hba_read(source->conn, path, error)) == NULL)
		return false;
	for (size_t i = 0; i < json_array_size(lines); i++)
		for (const char *at = json_string_value(json_array_get(lines, i));
			 ok && at != NULL && *(at += strspn(at, " ,")) != '\0'; at = token_end(at))
			ok = write_token(out, &inner, at, n_written, error);
	json_decref(lines);
	return ok;
}

/* A field continues after a token that a comma follows directly. */
static bool
add_entry(json_t *entries, const Source *source, const char *entry, Error *error)
{
	char *text = NULL;
	size_t length;
	FILE *out = open_memstream(&text, &length);
	int n_written = 0;
	bool ok = true;

	if (out == NULL)
		return error_set(error, "out of memory");
	while (ok && *(entry += strspn(entry, " ,")) != '\0')
	{
		ok = write_token(out, source, entry, &n_written, error);
		entry = token_end(entry);
		if (*entry != ' ')
			continue;
		ok = ok && (n_written > 0 ||
					error_set(error, "a field in \"%s\" names only empty files", source->path));
		fputc(' ', out);
		n_written = 0;
	}
	if (fclose(out) != 0 || (ok && json_array_append_new(entries, json_string(text)) != 0))
		ok = error_set(error, "out of memory");
	free(text);
	return ok;
}

static bool add_file(json_t *entries, const Source *source, Error *error);

static bool
add_line(json_t *entries, const Source *source, const char *line, Error *error)
{
	for (size_t i = 0; i < sizeof(directives) / sizeof(directives[0]); i++)
	{
		const char *name = text_after(line, directives[i].word);
		char path[PATH_MAX];
		PGresult *files = NULL;
		bool ok;

		if (name == NULL || *token_end(name) != '\0')
			continue;
		ok = resolve(source, name, path, error) &&
			 (files = local_server_query(source->conn, directives[i].sql, path, error)) != NULL;
		for (int row = 0; ok && row < PQntuples(files); row++)
			ok = add_file(entries,
						  &(Source){ source->conn, PQgetvalue(files, row, 0), source->depth + 1 },
						  error);
		PQclear(files);
		return ok;
	}
	return add_entry(entries, source, line, error);
}

static bool
add_file(json_t *entries, const Source *source, Error *error)
{
	json_t *lines = existing_hba_read(source->conn, source->path, error);
	bool ok = lines != NULL;

	for (size_t i = 0; ok && i < json_array_size(lines); i++)
	{
		const char *line = json_string_value(json_array_get(lines, i));

		ok = line == NULL || add_line(entries, source, line, error);
	}
	json_decref(lines);
	return ok;
}

/*
 * Entries that mean the same as the pg_hba.conf or pg_ident.conf at the absolute "path", and name no
 * other file; a new array.  NULL: see "error".
 */
json_t *
existing_hba_expand(PGconn *conn, const char *path, Error *error)
{
	json_t *entries = json_array();

	if (add_file(entries, &(Source){ conn, path, 0 }, error))
		return entries;
	json_decref(entries);
	return NULL;
}
