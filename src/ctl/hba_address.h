/*-------------------------------------------------------------------------
 *
 * hba_address.h
 *      Does the address of a rule in pg_hba.conf match a host?
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_HBA_ADDRESS_H
#define PATRONI_CTL_HBA_ADDRESS_H

typedef enum HbaMatch
{
	HBA_NO_MATCH,
	HBA_MAY_MATCH, /* only the server can tell */
	HBA_MATCHES,
	HBA_NAMES_HOST, /* it matches no other host */
} HbaMatch;

/* Two columns of pg_hba_file_rules, and the server that has the rule. */
typedef struct HbaAddress
{
	const char *address;
	const char *netmask; /* "" for a name or a key word */
	const char *server;
} HbaAddress;

extern HbaMatch hba_address_match(const HbaAddress *rule, const char *client);

#endif /* PATRONI_CTL_HBA_ADDRESS_H */
