/*-------------------------------------------------------------------------
 *
 * seal.h
 *      Encryption of secrets that are stored where others can read them, such as in the DCS.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_SEAL_H
#define PATRONI_CONFIG_SEAL_H

#include <jansson.h>

#include "base/error.h"

/* Of 32 bytes as hexadecimal text.  All keys have this form. */
#define SECRET_TEXT_SIZE 65

typedef enum SealTarget
{
	SEAL_FOR_CLUSTER, /* the current key */
	SEAL_FOR_COPY,	  /* the configured key, with the same result each time; never for the DCS */
} SealTarget;

/* with the keys of a local configuration */
extern bool secrets_reseal(const json_t *document, json_t *value, SealTarget target, Error *error);
extern const char *secret_configured_key(const json_t *document, Error *error);
extern bool secret_configured_key_is_retired(const json_t *document);
extern char *secret_seal(const json_t *document, const char *plain, Error *error);
extern char *secret_unseal(const json_t *document, const char *sealed, Error *error);
extern bool secret_is_sealed(const char *text);
extern void secret_free(char *plain);
extern bool secret_random(char text[SECRET_TEXT_SIZE], Error *error) MUST_CHECK;
extern bool secret_digest(const char *text, char digest[SECRET_TEXT_SIZE]) MUST_CHECK;
extern const json_t *secret_as_written(const json_t *document, const char *dotted);

/* with a given key */
extern char *secret_seal_with(const char *key, const char *plain);
extern char *secret_unseal_with(const char *key, const char *sealed);

/* for the owner of a private key */
extern bool secret_public_key(const char *private_key,
							  char public_key[SECRET_TEXT_SIZE]) MUST_CHECK;
extern char *secret_seal_for(const char *public_key, const char *plain);
extern char *secret_unseal_as(const char *private_key, const char *sealed);

#endif /* PATRONI_CONFIG_SEAL_H */
