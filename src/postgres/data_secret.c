/*-------------------------------------------------------------------------
 *
 * data_secret.c
 *      Keys that all physical copies of a database cluster have in common.
 *
 * initdb fills mock_authentication_nonce in pg_control from pg_strong_random() (InitControlFile()
 * in xlog.c).  It is the last field before the CRC, followed from version 18 on by three bytes of
 * zeroed padding (catalog/pg_control.h).  The server keeps it from clients (scram_mock_salt() in
 * auth-scram.c).  It survives cloning, rewinding and restoring, but not a major upgrade.
 *
 * Invariant: the derivation never changes, because sites with different releases must agree.
 *-------------------------------------------------------------------------
 */
#include "postgres/data_secret.h"

#include <stdio.h>
#include <string.h>

#include <openssl/hmac.h>

#include "postgres/postgres_files.h"

/* The HMAC-SHA-256 of "purpose" under the nonce.  False: there is no usable pg_control. */
bool
data_secret_derive(const char *data_directory, const char *purpose, char key[SECRET_TEXT_SIZE])
{
	unsigned char hash[EVP_MAX_MD_SIZE];
	ControlFile control;

	/* A file that pg_resetwal has had to create anew has no nonce (GuessControlValues()). */
	static const unsigned char none[sizeof(control.nonce)] = { 0 };

	if (!control_file_load(data_directory, &control, NULL) ||
		memcmp(control.nonce, none, sizeof(none)) == 0 ||
		HMAC(EVP_sha256(), control.nonce, sizeof(control.nonce), (const unsigned char *) purpose,
			 strlen(purpose), hash, NULL) == NULL)
		return false;
	for (size_t i = 0; i < SECRET_TEXT_SIZE / 2; i++)
		snprintf(key + 2 * i, 3, "%02x", hash[i]);
	return true;
}
