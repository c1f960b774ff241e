/*-------------------------------------------------------------------------
 *
 * hba_members.c
 *      Lines of pg_hba.conf that follow the setting "members".
 *
 * The address field is described in the PostgreSQL manual, "The pg_hba.conf File".
 *-------------------------------------------------------------------------
 */
#include "config/hba_members.h"

#include <arpa/inet.h>
#include <string.h>

#include "config/config_internal.h"

/* What makes a single host of an address; a host name needs nothing. */
static const char *
mask_of(const char *host)
{
	struct in6_addr address;

	if (inet_pton(AF_INET, host, &address) == 1)
		return "/32";
	return inet_pton(AF_INET6, host, &address) == 1 ? "/128" : "";
}

/*
 * Write one entry of postgresql.pg_hba, with a line feed.  An entry with HBA_MEMBERS is written
 * once for each of the document's "members".  Without members it is written as it is, and matches
 * no client.  The caller checks the stream for errors.
 */
void
hba_write_line(FILE *out, const char *line, const json_t *document)
{
	const json_t *members = json_object_get(document, "members");
	const char *mark = strstr(line, HBA_MEMBERS);
	const json_t *member;
	size_t i;

	if (mark == NULL || json_array_size(members) == 0 || memchr(line, '#', mark - line) != NULL)
	{
		fprintf(out, "%s\n", line);
		return;
	}
	json_array_foreach(members, i, member)
	{
		char host[256];
		int port;

		if (json_is_string(member) &&
			split_address(json_string_value(member), host, sizeof(host), &port, 1))
			fprintf(out, "%.*s%s%s%s\n", (int) (mark - line), line, host, mask_of(host),
					mark + strlen(HBA_MEMBERS));
	}
}
