/*-------------------------------------------------------------------------
 *
 * redact.c
 *      Removing passwords and tokens from a text, for the log and the trace.
 *-------------------------------------------------------------------------
 */
#include "base/redact.h"

#include <string.h>

#include "base/address.h"

/* The length of "word", which is in lower case, if the text begins with it in any case; else 0. */
static size_t
match(const char *text, const char *word)
{
	size_t i = 0;

	for (; word[i] != '\0'; i++)
		if ((text[i] >= 'A' && text[i] <= 'Z' ? text[i] - 'A' + 'a' : text[i]) != word[i])
			return 0;
	return i;
}

/*
 * If the text begins with a keyword, "=" or ":", and a value, return the length of the value
 * and set *secret to it; else return 0.  "password" also covers sslpassword and PGPASSWORD,
 * because every position is tried.
 */
static size_t
keyword_secret(const char *text, const char **secret)
{
	static const char *const words[] = {
		"password", "passwd", "token", "authorization", "secret", "radiussecrets", "auth_data",
	};
	char quote[2] = "";
	const char *stops;
	size_t n = 0;

	for (size_t i = 0; n == 0 && i < sizeof(words) / sizeof(words[0]); i++)
		n = match(text, words[i]);
	if (n == 0)
		return 0;
	text += n + (text[n] == '"' || text[n] == '\'');
	text += strspn(text, " ");
	if (*text != '=' && *text != ':')
		return 0;
	/* in a connection string, punctuation is part of the value */
	stops = *text == '=' ? " &\n" : " ,;&})\n";
	text += 1 + strspn(text + 1, " ");
	if (*text == '"' || *text == '\'')
	{
		quote[0] = *text++;
		stops = quote;
	}
	n = match(text, "bearer ") + match(text, "basic ");
	while (text[n] != '\0' && strchr(stops, text[n]) == NULL)
		n += text[n] == '\\' && text[n + 1] != '\0' ? 2 : 1;
	*secret = text;
	return n;
}

/* The same for "user:secret@host".  The password may contain an unescaped "@", "?" or "#". */
static size_t
url_secret(const char *text, const char **secret)
{
	const char *end = memrchr(text, '@', strcspn(text, " /?#\"'\n"));
	const char *colon;

	if (end == NULL)
		end = text + strcspn(text, "@ /\"'\n");
	colon = memchr(text, ':', (size_t) (end - text));
	if (*end != '@' || colon == NULL)
		return 0;
	*secret = colon + 1;
	return (size_t) (end - *secret);
}

/*
 * Copy a text with "***" in place of each secret: the value of password, token and the like in
 * conninfo, JSON, YAML or HTTP syntax, and the password of a URL.  The copy is cut at "size",
 * which must be positive; twice the size of the text is always enough.
 */
void
redact_text(const char *text, char *clean, size_t size)
{
	const char *from = text; /* the current or next secret; overlapping ones are merged */
	const char *to = text;
	const char *host_end = text;
	size_t used = 0;

	for (const char *at = text; *at != '\0' && used + 1 < size; at++)
	{
		const char *secret = NULL;
		size_t length = at < host_end ? 0 : keyword_secret(at, &secret);
		HostPort address;

		if (at[0] == '/' && at[1] == '/')
		{
			size_t n = strcspn(at + 2, " /?#\"'\n=@");

			length = url_secret(at + 2, &secret);
			/* the port in "//db-secret:5432/" is not the value of a keyword */
			if (at[2 + n] == '/' && address_split(at + 2, n, &address) && address.port > 0 &&
				memchr(address.host, ':', address.host_length) == NULL)
				host_end = address.port_text;
		}
		if (length > 0)
		{
			from = at >= to || secret < from ? secret : from;
			to = secret + length > to ? secret + length : to;
		}
		if (at < from || at >= to)
			clean[used++] = *at;
		else if (at == from)
			for (int i = 0; i < 3 && used + 1 < size; i++)
				clean[used++] = '*';
	}
	clean[used] = '\0';
}
