/*-------------------------------------------------------------------------
 *
 * subnets.c
 *      The subnets of this host, which pg_hba.conf calls "samenet".
 *-------------------------------------------------------------------------
 */
#include "ctl/subnets.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>

static const unsigned char *
bytes_of(const struct sockaddr *address, int family)
{
	if (family == AF_INET)
		return (const unsigned char *) &((const struct sockaddr_in *) address)->sin_addr;
	return ((const struct sockaddr_in6 *) address)->sin6_addr.s6_addr;
}

/*
 * Append those of AF_INET or AF_INET6 in CIDR notation, except the loopback interface's.  Appends
 * nothing if the interfaces cannot be listed.
 */
void
subnets_append(json_t *list, int family)
{
	size_t size = family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0)
		return;
	for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next)
	{
		unsigned char network[sizeof(struct in6_addr)];
		char text[INET6_ADDRSTRLEN];
		int n_bits = 0;

		if (one->ifa_addr == NULL || one->ifa_netmask == NULL ||
			one->ifa_addr->sa_family != family || (one->ifa_flags & IFF_LOOPBACK) != 0)
			continue;
		for (size_t i = 0; i < size; i++)
		{
			unsigned char mask = bytes_of(one->ifa_netmask, family)[i];

			network[i] = bytes_of(one->ifa_addr, family)[i] & mask;
			n_bits += __builtin_popcount(mask);
		}
		if (inet_ntop(family, network, text, sizeof(text)) != NULL)
			json_array_append_new(list, json_sprintf("%s/%d", text, n_bits));
	}
	freeifaddrs(all);
}
