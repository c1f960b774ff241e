/*-------------------------------------------------------------------------
 *
 * own_keys.c
 *      Certificates for the cluster's own store, made of its password.
 *
 * The key of the authority is derived from the password (scrypt, RFC 7914; any 32 bytes
 * are a key of Ed25519, RFC 8032), so that each node signs its own certificate and
 * nothing has to be carried from one to another.
 *
 * Invariants:
 *  (1) Salt, costs and the name of the authority never change: nodes of two releases
 *      would not know each other.
 *  (2) No certificate begins or ends at a time that a clock could show.
 *-------------------------------------------------------------------------
 */
#include "dcs/own_keys.h"

#include <stdio.h>
#include <string.h>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "config/rotation.h"

#define AUTHORITY "patroni_store"
#define SCRYPT_N  16384
#define SCRYPT_R  8

static bool
add_name(X509_NAME *name, const char *text)
{
	return X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC, (const unsigned char *) text, -1, -1,
									  0) == 1;
}

static bool
add_extension(X509 *certificate, int kind, const char *value)
{
	X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, kind, value);
	bool ok = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;

	X509_EXTENSION_free(extension);
	return ok;
}

/* All that was written there. */
static bool
take_text(BIO *from, char *to, int size)
{
	int n = BIO_read(from, to, size - 1);

	to[n > 0 ? n : 0] = '\0';
	return n > 0 && BIO_eof(from);
}

static bool
write_certificate(BIO *to, EVP_PKEY *key, EVP_PKEY *authority, const char *names)
{
	X509 *certificate = X509_new();
	bool is_authority = key == authority;
	unsigned char public[32] = { 0 };
	size_t length = sizeof(public);
	char issuer[64];
	bool ok = EVP_PKEY_get_raw_public_key(authority, public, &length) == 1;

	/* so another password is another issuer, and not a signature that looks forged */
	snprintf(issuer, sizeof(issuer), AUTHORITY " %02x%02x%02x%02x", public[0], public[1], public[2],
			 public[3]);
	ok = ok && certificate != NULL && X509_set_version(certificate, X509_VERSION_3) &&
		 ASN1_INTEGER_set(X509_get_serialNumber(certificate), is_authority ? 1 : 2) &&
		 ASN1_TIME_set_string_X509(X509_getm_notBefore(certificate), "19600101000000Z") &&
		 ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate), "99991231235959Z") &&
		 add_name(X509_get_issuer_name(certificate), issuer) &&
		 add_name(X509_get_subject_name(certificate), is_authority ? issuer : "member") &&
		 X509_set_pubkey(certificate, key) &&
		 add_extension(certificate, NID_basic_constraints,
					   is_authority ? "critical,CA:TRUE" : "CA:FALSE") &&
		 (names == NULL || add_extension(certificate, NID_subject_alt_name, names)) &&
		 X509_sign(certificate, authority, NULL) > 0 && PEM_write_bio_X509(to, certificate);

	X509_free(certificate);
	return ok;
}

/*
 * The authority's key, which the caller frees; NULL if OpenSSL fails.  scrypt is slow by design,
 * and a process opens several clients with the same passwords, so the last two results are kept.
 */
static EVP_PKEY *
authority_of(const char *password, size_t length)
{
	static struct
	{
		char password[sizeof(((OwnKeys *) NULL)->password)];
		unsigned char seed[32];
	} kept[2];
	static int last;
	bool is_kept = false;

	for (int i = 0; i < 2 && !is_kept; i++)
	{
		last = 1 - last;
		is_kept = length > 0 && strlen(kept[last].password) == length &&
				  memcmp(kept[last].password, password, length) == 0;
	}
	if (!is_kept)
	{
		last = 1 - last;
		explicit_bzero(&kept[last], sizeof(kept[last]));
		if (!EVP_PBE_scrypt(password, length, (const unsigned char *) AUTHORITY, strlen(AUTHORITY),
							SCRYPT_N, SCRYPT_R, 1, 0, kept[last].seed, sizeof(kept[last].seed)))
			return NULL;
		if (length < sizeof(kept[last].password))
			memcpy(kept[last].password, password, length);
	}
	return EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, kept[last].seed,
										sizeof(kept[last].seed));
}

/*
 * A new key and its certificate; for a server with its "names": "DNS:db1,IP:10.0.0.1".
 * The authority of a second password, after ROTATION_SEPARATOR, is also trusted.
 * Takes 16 MB for a moment.  False: OpenSSL cannot.
 */
bool
own_keys_make(OwnKeys *keys, const char *password, const char *names)
{
	const char *end = strchrnul(password, ROTATION_SEPARATOR);
	EVP_PKEY *authority = authority_of(password, (size_t) (end - password));
	EVP_PKEY *second = *end != '\0' ? authority_of(end + 1, strlen(end + 1)) : NULL;
	EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
	BIO *text = BIO_new(BIO_s_secmem());
	bool ok;

	ok = authority != NULL && key != NULL && text != NULL &&
		 write_certificate(text, authority, authority, NULL) &&
		 (*end == '\0' || (second != NULL && write_certificate(text, second, second, NULL))) &&
		 take_text(text, keys->authority, sizeof(keys->authority)) &&
		 write_certificate(text, key, authority, names) &&
		 take_text(text, keys->certificate, sizeof(keys->certificate)) &&
		 PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL) &&
		 take_text(text, keys->key, sizeof(keys->key));
	snprintf(keys->password, sizeof(keys->password), "%s", ok ? password : "");
	BIO_free(text);
	EVP_PKEY_free(key);
	EVP_PKEY_free(second);
	EVP_PKEY_free(authority);
	return ok;
}

/* Let a request show them, and trust nobody else; it borrows them. */
void
own_keys_use(const OwnKeys *keys, HttpOptions *options)
{
	options->cacert = keys->authority;
	options->cert = keys->certificate;
	options->key = keys->key;
}
