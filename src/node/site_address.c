/*-------------------------------------------------------------------------
 *
 * site_address.c
 *      Authenticates the addresses that the sites publish in the witness DCS.
 *
 * A site sends its passwords to the address of the other.  The site lease and the reports therefore
 * have an HMAC of it, whose key comes from the data, like that of the orders.
 *
 * A genuine address can lack a valid HMAC: version 1.6 writes none, a major upgrade changes the key,
 * and a member without data has no key.  The site then uses the addresses that it has authenticated
 * before, and trusts the lease only if it has none (cluster/site_hosts.c).
 *-------------------------------------------------------------------------
 */
#include "node/site_address.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "cluster/records/address_record.h"
#include "cluster/text.h"
#include "node/host_internal.h"
#include "postgres/data_secret.h"

/* NULL = none.  It is kept, so that a stalled volume does not delay the site lease. */
static const char *
key_of(const Host *host)
{
	static char key[SECRET_TEXT_SIZE];
	static uint64_t identifier; /* of the data that it is from */
	uint64_t present = host->has_postgres ? host->postgres.system_identifier : 0;

	if (present != 0 && present != identifier)
		identifier = data_secret_derive(host->settings.data_dir, "addresses", key) ? present : 0;
	return identifier != 0 ? key : NULL;
}

/* "record" is a lease or a report.  Sites with different releases must agree on the result. */
static bool
compute_mac(const Host *host, const json_t *record, char mac[SECRET_TEXT_SIZE])
{
	json_auto_t *fields = json_pack("[s, s, s, s]", host->settings.multisite.witness->base,
									address_record_site(record), address_record_host(record),
									address_record_port(record));
	char *text = json_dumps(fields, JSON_COMPACT);
	const char *key = key_of(host);
	unsigned char hash[EVP_MAX_MD_SIZE];
	bool ok = text != NULL && key != NULL &&
			  HMAC(EVP_sha256(), key, (int) strlen(key), (unsigned char *) text, strlen(text), hash,
				   NULL) != NULL;

	for (size_t i = 0; ok && i < SECRET_TEXT_SIZE / 2; i++)
		snprintf(mac + 2 * i, 3, "%02x", hash[i]);
	free(text);
	return ok;
}

/* The text of this site's lease or report with its HMAC, malloc'ed.  NULL: it cannot get one. */
char *
site_address_sign(const Host *host, const char *text)
{
	bool can_sign = host->settings.multisite.is_enabled && key_of(host) != NULL;
	json_auto_t *record = can_sign ? json_loads(text, 0, NULL) : NULL;
	char mac[SECRET_TEXT_SIZE];

	if (record == NULL || !compute_mac(host, record, mac) ||
		address_record_set_address_mac(record, mac) != 0)
		return NULL;
	return json_dumps(record, JSON_COMPACT);
}

static bool
is_authentic(const Host *host, const json_t *record)
{
	const char *shown = address_record_address_mac(record);
	char mac[SECRET_TEXT_SIZE];

	return strlen(shown) == sizeof(mac) - 1 && compute_mac(host, record, mac) &&
		   CRYPTO_memcmp(shown, mac, sizeof(mac)) == 0;
}

/* The other site's lease or else its report, if that can be trusted.  A new reference, or NULL. */
static json_t *
trusted_record(const Host *host, const ClusterView *witness)
{
	const json_t *setting =
		json_object_get(json_object_get(host->settings.document, "multisite"), "verify_address");
	bool verifies;

	if (!value_to_bool(setting, &verifies))
		verifies = true;
	if (!host->settings.multisite.is_enabled || (verifies && key_of(host) == NULL))
		return NULL;
	for (int key = SITE_KEY_LEASE; key <= SITE_KEY_REPORT_2; key++)
	{
		json_auto_t *record = json_loads(witness->sites_json[key], 0, NULL);

		if (record != NULL && !address_record_site_is(record, host->settings.multisite.name))
			return !verifies || is_authentic(host, record) ? json_incref(record) : NULL;
	}
	return NULL;
}

/* Set site->other_host and other_port from the keys of the witness.  True: they have changed. */
bool
site_address_verify(const Host *host, const ClusterView *witness, SiteSettings *site)
{
	json_auto_t *record = witness != NULL ? trusted_record(host, witness) : NULL;

	if (strcmp(site->other_host, address_record_host(record)) == 0 &&
		strcmp(site->other_port, address_record_port(record)) == 0)
		return false;
	host_copy_text(site->other_host, sizeof(site->other_host), address_record_host(record));
	host_copy_text(site->other_port, sizeof(site->other_port), address_record_port(record));
	return true;
}
