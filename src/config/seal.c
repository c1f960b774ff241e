/*-------------------------------------------------------------------------
 *
 * seal.c
 *      Encryption of secrets that are stored where others can read them, such as in the DCS.
 *
 * A sealed text is "sealed:1:" and, in hexadecimal, a nonce, the ciphertext and the tag of
 * AES-256-GCM (NIST SP 800-38D).  It does not name its key; the tag shows which one fits.
 *
 * The cluster's keys are random (rotation_key.c).  Until it has one, the configured key is used,
 * which is derived with scrypt (RFC 7914) from a password as it is written in the configuration.
 *
 * Invariant: the format, the salt and the costs never change, because sealed texts are stored.
 *-------------------------------------------------------------------------
 */
#include "config/seal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "cluster/text.h"
#include "config/config_internal.h"

#define PREFIX		 "sealed:1:"
#define SALT		 "patroni_bgw seal"
#define SCRYPT_N	 16384
#define SCRYPT_R	 8
#define KEY_BYTES	 32
#define KEY_DIGITS	 (SECRET_TEXT_SIZE - 1)
#define NONCE_BYTES	 12
#define TAG_BYTES	 16
#define PASSWORD_MAX 256

static void
write_hex(char *text, const unsigned char *bytes, size_t n_bytes)
{
	for (size_t i = 0; i < n_bytes; i++)
		snprintf(text + 2 * i, 3, "%02x", bytes[i]);
}

/* False: the text is not exactly that many bytes. */
static bool
read_hex(const char *text, unsigned char *bytes, size_t n_bytes)
{
	return strlen(text) == 2 * n_bytes && strspn(text, "0123456789abcdef") == 2 * n_bytes &&
		   OPENSSL_hexstr2buf_ex(bytes, n_bytes, NULL, text, '\0') == 1;
}

/* Overwrite and free a malloc'ed text.  NULL is fine. */
void
secret_free(char *plain)
{
	if (plain != NULL)
		explicit_bzero(plain, strlen(plain));
	free(plain);
}

/* A new key, private key or password.  False: see "error". */
bool
secret_random(char text[SECRET_TEXT_SIZE], Error *error)
{
	unsigned char bytes[KEY_BYTES];

	if (RAND_priv_bytes(bytes, sizeof(bytes)) != 1)
		return error_set(error, "could not generate a random number");
	write_hex(text, bytes, sizeof(bytes));
	explicit_bzero(bytes, sizeof(bytes));
	return true;
}

/* The SHA-256 of a text.  False: OpenSSL has failed. */
bool
secret_digest(const char *text, char digest[SECRET_TEXT_SIZE])
{
	unsigned char bytes[KEY_BYTES];

	if (EVP_Digest(text, strlen(text), bytes, NULL, EVP_sha256(), NULL) != 1)
		return false;
	write_hex(digest, bytes, sizeof(bytes));
	return true;
}

/* ---------------------------------------------------------------- with a given key */

/* Encrypt or decrypt in place the "length" bytes between the nonce and the tag of "box". */
static bool
run_cipher(const char *key, unsigned char *box, size_t length, bool encrypts)
{
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	unsigned char *text = box + NONCE_BYTES;
	unsigned char *tag = text + length;
	unsigned char bytes[KEY_BYTES];
	int n;
	bool ok =
		cipher != NULL && length <= INT_MAX && read_hex(key, bytes, sizeof(bytes)) &&
		EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, bytes, box, encrypts) == 1 &&
		EVP_CipherUpdate(cipher, text, &n, text, (int) length) == 1 &&
		(encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
		EVP_CipherFinal_ex(cipher, tag, &n) == 1 &&
		(!encrypts || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);

	explicit_bzero(bytes, sizeof(bytes));
	EVP_CIPHER_CTX_free(cipher);
	ERR_clear_error();
	return ok;
}

/* Does the text have the form of a sealed one?  NULL has not. */
bool
secret_is_sealed(const char *text)
{
	return text != NULL && text_after(text, PREFIX) != NULL;
}

/* A repeatable nonce is a keyed hash of the text, so different texts still get different ones. */
static bool
choose_nonce(const char *key, const char *plain, bool is_repeatable, unsigned char *nonce)
{
	unsigned char hash[EVP_MAX_MD_SIZE];

	if (!is_repeatable)
		return RAND_bytes(nonce, NONCE_BYTES) == 1;
	if (HMAC(EVP_sha256(), key, (int) strlen(key), (const unsigned char *) plain, strlen(plain),
			 hash, NULL) == NULL)
		return false;
	memcpy(nonce, hash, NONCE_BYTES);
	return true;
}

static char *
seal(const char *key, const char *plain, bool is_repeatable)
{
	size_t length = strlen(plain);
	size_t size = NONCE_BYTES + length + TAG_BYTES;
	unsigned char *box = malloc(size);
	char *sealed = NULL;

	if (box == NULL)
		return NULL;
	memcpy(box + NONCE_BYTES, plain, length + 1);
	if (choose_nonce(key, plain, is_repeatable, box) && run_cipher(key, box, length, true))
		sealed = malloc(sizeof(PREFIX) + 2 * size);
	if (sealed != NULL)
		write_hex(stpcpy(sealed, PREFIX), box, size);
	explicit_bzero(box, size);
	free(box);
	return sealed;
}

/* The sealed text, malloc'ed.  NULL: the key is malformed, or OpenSSL has failed. */
char *
secret_seal_with(const char *key, const char *plain)
{
	return seal(key, plain, false);
}

/* The plain text, for secret_free().  NULL: the key is wrong, or the text is damaged. */
char *
secret_unseal_with(const char *key, const char *sealed)
{
	const char *hex = secret_is_sealed(sealed) ? sealed + strlen(PREFIX) : "";
	size_t size = strlen(hex) / 2;
	unsigned char *box = size >= NONCE_BYTES + TAG_BYTES ? malloc(size) : NULL;
	char *plain = NULL;

	if (box == NULL)
		return NULL;
	if (read_hex(hex, box, size) && run_cipher(key, box, size - NONCE_BYTES - TAG_BYTES, false))
		plain = strndup((const char *) box + NONCE_BYTES, size - NONCE_BYTES - TAG_BYTES);
	explicit_bzero(box, size);
	free(box);
	return plain;
}

/* ---------------------------------------------------------------- with the cluster's key */

/* A setting of the local configuration before rotation.c replaced it; borrowed, or NULL. */
const json_t *
secret_as_written(const json_t *document, const char *dotted)
{
	const json_t *written = json_object_get(document_get(document, "rotation.written"), dotted);

	return written != NULL ? written : document_get(document, dotted);
}

static const char *
key_setting(const json_t *document)
{
	return document_get(document, "raft.password") != NULL
			   ? "raft.password"
			   : "postgresql.authentication.replication.password";
}

/*
 * The key of the configured password, valid until the next call.  scrypt is slow by design, so the
 * last result is kept.  NULL: see "error".
 */
const char *
secret_configured_key(const json_t *document, Error *error)
{
	static char last_password[PASSWORD_MAX];
	static char key[SECRET_TEXT_SIZE];
	const char *setting = key_setting(document);
	char password[PASSWORD_MAX] = "";
	unsigned char bytes[KEY_BYTES];
	bool ok = value_to_text(secret_as_written(document, setting), password, sizeof(password)) &&
			  password[0] != '\0';

	if (!ok)
	{
		error_set(error, "there is no key for secrets, because \"%s\" is not set", setting);
		error_hint(error, "Use the configuration file of a member.");
	}
	else if (strcmp(password, last_password) != 0)
	{
		ok = EVP_PBE_scrypt(password, strlen(password), (const unsigned char *) SALT, strlen(SALT),
							SCRYPT_N, SCRYPT_R, 1, 0, bytes, sizeof(bytes)) == 1;
		if (ok)
		{
			write_hex(key, bytes, sizeof(bytes));
			memcpy(last_password, password, sizeof(password));
		}
		else
			error_set(error, "could not derive the key for secrets");
	}
	return ok ? key : NULL;
}

/* Has a rotation replaced the password that secret_configured_key() uses? */
bool
secret_configured_key_is_retired(const json_t *document)
{
	const char *setting = key_setting(document);
	const json_t *written = secret_as_written(document, setting);

	return written != NULL && !json_equal(written, document_get(document, setting));
}

/* Index 0 is the current one.  NULL: there are no more. */
static const char *
random_key(const json_t *document, size_t index)
{
	return json_string_value(json_array_get(document_get(document, "rotation.keys"), index));
}

static const char *
current_key(const json_t *document, Error *error)
{
	const char *key = random_key(document, 0);

	return key != NULL ? key : secret_configured_key(document, error);
}

/* Seal a text for all nodes; "document" is the local configuration.  malloc'ed; NULL: see "error". */
char *
secret_seal(const json_t *document, const char *plain, Error *error)
{
	const char *key = current_key(document, error);
	char *sealed = key != NULL ? secret_seal_with(key, plain) : NULL;

	if (key != NULL && sealed == NULL)
		error_set(error, "could not encrypt a secret");
	return sealed;
}

/* The reverse of secret_seal(), for secret_free().  NULL: see "error". */
char *
secret_unseal(const json_t *document, const char *sealed, Error *error)
{
	char *plain = NULL;
	const char *key;

	for (size_t i = 0; plain == NULL && (key = random_key(document, i)) != NULL; i++)
		plain = secret_unseal_with(key, sealed);
	if (plain != NULL || (key = secret_configured_key(document, error)) == NULL)
		return plain;
	plain = secret_unseal_with(key, sealed);
	if (plain == NULL)
	{
		error_set(error, "could not decrypt a secret");
		error_detail(error,
					 "This host lacks the cluster's key, \"%s\" in the configuration file has "
					 "changed, or the secret is damaged.",
					 key_setting(document));
		error_hint(error, "On a running member, repeat the command that stored the secret.");
	}
	return plain;
}

static bool
reseal_text(const json_t *document, json_t *text, SealTarget target, Error *error)
{
	const char *key = target == SEAL_FOR_COPY ? secret_configured_key(document, error)
											  : current_key(document, error);
	char *plain = key != NULL ? secret_unseal_with(key, json_string_value(text)) : NULL;
	bool ok = plain != NULL;

	if (!ok && key != NULL &&
		(plain = secret_unseal(document, json_string_value(text), error)) != NULL)
	{
		char *sealed = seal(key, plain, target == SEAL_FOR_COPY);

		ok = json_string_set(text, sealed) == 0 || error_set(error, "could not encrypt a secret");
		free(sealed);
	}
	secret_free(plain);
	return ok;
}

/*
 * Change in place each sealed text in "value" and its objects that does not have the key of
 * "target".  False: see "error"; that text is unchanged, and the others are done.
 */
bool
secrets_reseal(const json_t *document, json_t *value, SealTarget target, Error *error)
{
	const char *name;
	json_t *item;
	bool ok = true;

	if (secret_is_sealed(json_string_value(value)))
		return reseal_text(document, value, target, error);
	json_object_foreach(value, name, item)
	{
		ok = secrets_reseal(document, item, target, error) && ok;
	}
	return ok;
}

/* ---------------------------------------------------------------- for one recipient */

/* Any 32 bytes are a key of X25519 (RFC 7748).  The caller frees it; NULL: malformed. */
static EVP_PKEY *
read_curve_key(const char *text, bool is_private)
{
	unsigned char bytes[KEY_BYTES];
	EVP_PKEY *key = NULL;

	if (read_hex(text, bytes, sizeof(bytes)))
		key = is_private ? EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, bytes, sizeof(bytes))
						 : EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, bytes, sizeof(bytes));
	explicit_bzero(bytes, sizeof(bytes));
	return key;
}

/* The public key of a result of secret_random().  False: that is malformed. */
bool
secret_public_key(const char *private_key, char public_key[SECRET_TEXT_SIZE])
{
	EVP_PKEY *key = read_curve_key(private_key, true);
	unsigned char bytes[KEY_BYTES];
	size_t length = sizeof(bytes);
	bool ok = key != NULL && EVP_PKEY_get_raw_public_key(key, bytes, &length) == 1;

	if (ok)
		write_hex(public_key, bytes, sizeof(bytes));
	EVP_PKEY_free(key);
	return ok;
}

/* RFC 7748, section 6.1: the hash of the shared secret and both public keys, the lesser first. */
static bool
agree_on_key(const char *own_private, const char *other_public, char key[SECRET_TEXT_SIZE])
{
	EVP_PKEY *own = read_curve_key(own_private, true);
	EVP_PKEY *other = read_curve_key(other_public, false);
	EVP_PKEY_CTX *context = own != NULL && other != NULL ? EVP_PKEY_CTX_new(own, NULL) : NULL;
	char own_public[SECRET_TEXT_SIZE];
	char input[3 * SECRET_TEXT_SIZE];
	unsigned char shared[KEY_BYTES];
	size_t length = sizeof(shared);
	bool ok = context != NULL && secret_public_key(own_private, own_public) &&
			  EVP_PKEY_derive_init(context) == 1 && EVP_PKEY_derive_set_peer(context, other) == 1 &&
			  EVP_PKEY_derive(context, shared, &length) == 1;

	if (ok)
	{
		bool is_first = strcmp(own_public, other_public) < 0;

		write_hex(input, shared, sizeof(shared));
		snprintf(input + KEY_DIGITS, sizeof(input) - KEY_DIGITS, "%.64s%.64s",
				 is_first ? own_public : other_public, is_first ? other_public : own_public);
		ok = secret_digest(input, key);
	}
	explicit_bzero(shared, sizeof(shared));
	explicit_bzero(input, sizeof(input));
	EVP_PKEY_CTX_free(context);
	EVP_PKEY_free(other);
	EVP_PKEY_free(own);
	ERR_clear_error();
	return ok;
}

/* An ephemeral public key followed by a sealed text, malloc'ed.  NULL: as for secret_seal_with(). */
char *
secret_seal_for(const char *public_key, const char *plain)
{
	char ephemeral[SECRET_TEXT_SIZE];
	char sender[SECRET_TEXT_SIZE];
	char key[SECRET_TEXT_SIZE];
	char *sealed = NULL;
	char *whole;

	if (secret_random(ephemeral, NULL) && secret_public_key(ephemeral, sender) &&
		agree_on_key(ephemeral, public_key, key))
		sealed = secret_seal_with(key, plain);
	if (sealed == NULL || asprintf(&whole, "%s%s", sender, sealed) < 0)
		whole = NULL;
	explicit_bzero(ephemeral, sizeof(ephemeral));
	explicit_bzero(key, sizeof(key));
	free(sealed);
	return whole;
}

/* The reverse of secret_seal_for(), for secret_free().  NULL: it is for another key, or damaged. */
char *
secret_unseal_as(const char *private_key, const char *sealed)
{
	char sender[SECRET_TEXT_SIZE];
	char key[SECRET_TEXT_SIZE];
	char *plain = NULL;

	snprintf(sender, sizeof(sender), "%.64s", sealed);
	if (agree_on_key(private_key, sender, key))
		plain = secret_unseal_with(key, sealed + KEY_DIGITS);
	explicit_bzero(key, sizeof(key));
	return plain;
}
