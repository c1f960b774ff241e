/*-------------------------------------------------------------------------
 *
 * existing_listen.c
 *      The addresses on which an attached server listens.
 *
 * listen_addresses may be all that keeps some clients out, so a member opens no address that the
 * running server has left closed.  "running" is that parameter's value throughout.  Its items are
 * resolved as the postmaster does it (StreamServerPort() in pqcomm.c).
 *-------------------------------------------------------------------------
 */
#include "ctl/setup/existing_listen.h"

#include <jansson.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "config/own_store.h"

/* The items of a list with commas or spaces, as a new array. */
static json_t *
items_of(const char *list)
{
	static const char separators[] = ", \t\"";
	json_t *items = json_array();

	for (size_t length; *(list += strspn(list, separators)) != '\0'; list += length)
	{
		length = strcspn(list, separators);
		json_array_append_new(items, json_stringn(list, length));
	}
	return items;
}

static bool
can_bind(const struct addrinfo *address)
{
	int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool ok = fd >= 0 && bind(fd, address->ai_addr, address->ai_addrlen) == 0;

	if (fd >= 0)
		close(fd);
	return ok;
}

/* A new object whose keys are the numeric addresses that the list opens on this host. */
static json_t *
opened_by(const char *list)
{
	const struct addrinfo hints = { .ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM };
	json_auto_t *items = items_of(list);
	json_t *opened = json_object();
	const json_t *item;
	size_t i;

	json_array_foreach(items, i, item)
	{
		const char *host = json_string_value(item);
		char text[NI_MAXHOST];
		struct addrinfo *found;

		if (getaddrinfo(strcmp(host, "*") == 0 ? NULL : host, "0", &hints, &found) != 0)
			continue;
		for (const struct addrinfo *one = found; one != NULL; one = one->ai_next)
		{
			if (can_bind(one) && getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof(text),
											 NULL, 0, NI_NUMERICHOST) == 0)
				json_object_set_new(opened, text, json_true());
		}
		freeaddrinfo(found);
	}
	return opened;
}

/* An address that "wanted" has and "opened" lacks; borrowed, or NULL. */
static const char *
find_closed(json_t *wanted, const json_t *opened)
{
	const char *address;
	const json_t *unused;

	json_object_foreach(wanted, address, unused)
	{
		if (json_object_get(opened, address) == NULL &&
			json_object_get(opened, strchr(address, ':') != NULL ? "::" : "0.0.0.0") == NULL)
			return address;
	}
	return NULL;
}

/* The same as opened_by(), for this host's item in "members". */
static json_t *
own_addresses(const char *members)
{
	json_auto_t *items = items_of(members);
	const json_t *item;
	size_t i;

	json_array_foreach(items, i, item)
	{
		if (own_store_is_this_host(json_string_value(item)))
			return opened_by(json_string_value(item));
	}
	return json_object();
}

static void
append(char *list, size_t size, const char *item)
{
	size_t used = strlen(list);

	snprintf(list + used, size - used, strchr(item, ':') != NULL ? "%s[%s]" : "%s%s",
			 used > 0 ? "," : "", item);
}

/*
 * Set "listen" to the addresses of postgresql.listen in a file that all nodes share: the server's
 * own, with OWN_HOST_WORD for its address in "members".  False, with "error", if it does not
 * listen on that one, so that the other nodes could not connect.
 */
bool
existing_listen_derive(const char *running, const char *members, char *listen, size_t size,
					   Error *error)
{
	json_auto_t *items = items_of(running);
	json_auto_t *opened = opened_by(running);
	json_auto_t *own = own_addresses(members);
	const char *closed = find_closed(own, opened);
	bool has_own = false;
	const json_t *item;
	size_t i;

	if (closed != NULL || json_array_size(items) == 0)
	{
		error_set(error, "the server does not listen on %s, where the members would connect",
				  closed != NULL ? closed : "any address");
		error_detail(error, "listen_addresses is \"%s\".", running);
		error_hint(error, "Add this node's address to listen_addresses and restart the server, or "
						  "give --members an address on which it listens.");
		return false;
	}
	listen[0] = '\0';
	json_array_foreach(items, i, item)
	{
		json_auto_t *of_item = opened_by(json_string_value(item));
		bool is_own = json_object_size(of_item) > 0 && find_closed(of_item, own) == NULL;

		if (!is_own || !has_own)
			append(listen, size, is_own ? OWN_HOST_WORD : json_string_value(item));
		has_own |= is_own;
	}
	return strlen(listen) + 1 < size || error_set(error, "listen_addresses is too long");
}

/* Do the "configured" addresses open none that the server has left closed?  Else see "error". */
bool
existing_listen_check(const char *running, const char *configured, Error *error)
{
	json_auto_t *opened = opened_by(running);
	json_auto_t *wanted = opened_by(configured);
	const char *closed = find_closed(wanted, opened);

	if (closed == NULL)
		return true;
	error_set(error, "\"postgresql.listen\" would open %s, where the server does not listen",
			  closed);
	error_detail(error, "listen_addresses is \"%s\".", running);
	error_hint(error, "Correct the configuration file on this node, or change listen_addresses and "
					  "restart the server.");
	return false;
}
