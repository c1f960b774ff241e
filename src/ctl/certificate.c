/*-------------------------------------------------------------------------
 *
 * certificate.c
 *      The CA of a cluster, and the certificate that it issues to this node.
 *
 * STEM.ca.crt and STEM.ca.key are copied to all nodes along with STEM.yml, so that each node can
 * issue its own certificate and the loss of a node does not lose the CA.  STEM-node.pem does not
 * match "STEM.*": a node's private key never leaves it.
 *
 * Invariants:
 *  (1) A node's key and certificate are in one file, which is replaced by rename().  No
 *      interruption can leave a key with the wrong certificate.
 *  (2) The files of the CA are never replaced.
 *
 * The extensions follow RFC 5280, section 4.2.  Keys are ECDSA with SHA-256, because SCRAM's
 * channel binding (RFC 5929) needs a signature algorithm that names a hash.
 *-------------------------------------------------------------------------
 */
#include "ctl/certificate.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/privilege.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/own_store.h"
#include "config/proxy_ca.h"
#include "ctl/proxy_records.h"
#include "postgres/postgres_files.h"

#define NODE_SUFFIX	   "-node.pem"
#define CA_DAYS		   (20 * 365)
#define NODE_DAYS	   820
#define NODE_DAYS_MAX  825 /* macOS and iOS refuse a server certificate that is valid longer */
#define RENEWAL_DAYS   (NODE_DAYS / 3)
#define BACKDATED_DAYS 1 /* for nodes and clients whose clock is behind */
#define SERIAL_BITS	   127
#define NAME_PART_MAX  64 /* RFC 5280, ub-common-name */
#define PROBE_SECONDS  5

/* Name the files that begin with "stem", an absolute path. */
void
certificate_files_init(CertificateFiles *files, const char *stem)
{
	snprintf(files->stem, sizeof(files->stem), "%s", stem);
	snprintf(files->ca, sizeof(files->ca), "%s.ca.crt", stem);
	snprintf(files->ca_key, sizeof(files->ca_key), "%s.ca.key", stem);
	snprintf(files->node, sizeof(files->node), "%s" NODE_SUFFIX, stem);
}

/* Name the files that a configuration uses.  False: its certificates are not of this kind. */
bool
certificate_files_of(CertificateFiles *files, const json_t *document)
{
	const json_t *section = json_object_get(document, "ctl");
	const char *node = text_of(section, "certfile");
	int length = (int) strlen(node) - (int) strlen(NODE_SUFFIX);
	char stem[PATH_MAX];

	if (length <= 0 || length >= PATH_MAX)
		return false;
	snprintf(stem, sizeof(stem), "%.*s", length, node);
	certificate_files_init(files, stem);
	return strcmp(node, files->node) == 0 && strcmp(text_of(section, "cacert"), files->ca) == 0;
}

/* Change the names to those that root may use.  False: they are not the node's own; see "error". */
bool
certificate_files_for_root(CertificateFiles *files, Error *error)
{
	char own[PATH_MAX];

	if (!privilege_is_dropped())
		return true;
	if (privilege_own_path(files->node, own) && text_cut_suffix(own, NODE_SUFFIX))
	{
		certificate_files_init(files, own);
		return true;
	}
	error_set(error, "\"%s\" does not belong to this configuration file", files->ca);
	error_hint(error, CERTIFICATE_ACCESS_HINT);
	return false;
}

/* ---------------------------------------------------------------- files */

static bool
openssl_failed(Error *error, const char *action)
{
	const char *reason = ERR_reason_error_string(ERR_get_error());

	return error_set(error, "could not %s: %s", action, reason != NULL ? reason : "unknown error");
}

static FILE *
open_pem(const char *path, Error *error)
{
	int fd = privilege_open(path);
	FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
	int cause = errno;

	if (file != NULL)
		return file;
	if (fd >= 0)
		close(fd);
	error_set(error, "could not open file \"%s\": %s", path, strerror(cause));
	if (cause == EACCES)
		error_hint(error, CERTIFICATE_ACCESS_HINT);
	else if (cause == ENOENT)
		error_hint(error, "Copy the file from another node.");
	return NULL;
}

/* NULL: see "error". */
static X509 *
read_certificate(const char *path, Error *error)
{
	FILE *file = open_pem(path, error);
	X509 *certificate;

	if (file == NULL)
		return NULL;
	certificate = PEM_read_X509(file, NULL, NULL, NULL);
	if (certificate == NULL)
		error_set(error, "file \"%s\" does not contain a certificate", path);
	fclose(file);
	return certificate;
}

/* NULL: see "error". */
static EVP_PKEY *
read_key(const char *path, Error *error)
{
	FILE *file = open_pem(path, error);
	EVP_PKEY *key;

	if (file == NULL)
		return NULL;
	key = PEM_read_PrivateKey(file, NULL, NULL, NULL);
	if (key == NULL)
		error_set(error, "file \"%s\" does not contain a private key", path);
	fclose(file);
	return key;
}

/*
 * Write a certificate, a key or both, and make the file appear complete and with its final owner
 * (NULL: this user).  Only a file without a key is readable by others.
 */
static bool
write_pem(const char *path, X509 *certificate, EVP_PKEY *key, const struct passwd *owner,
		  Error *error)
{
	NewFile file = { .path = path, .mode = key != NULL ? 0600 : 0644, .owner = owner };
	BIO *pem = BIO_new(BIO_s_secmem());
	bool ok = (pem != NULL && (certificate == NULL || PEM_write_bio_X509(pem, certificate)) &&
			   (key == NULL || PEM_write_bio_PrivateKey(pem, key, NULL, NULL, 0, NULL, NULL))) ||
			  error_set(error, "could not write file \"%s\": out of memory", path);

	if (ok)
		file.length = (size_t) BIO_get_mem_data(pem, &file.content);
	ok = ok && privilege_write(&file, error);
	BIO_free(pem);
	return ok;
}

/* Free a memory BIO, and return its malloc'ed text if "is_complete", or else NULL. */
static char *
finish_pem(BIO *pem, bool is_complete)
{
	char *data = NULL;
	long length = is_complete ? BIO_get_mem_data(pem, &data) : 0;
	char *text = length > 0 ? strndup(data, (size_t) length) : NULL;

	BIO_free(pem);
	return text;
}

/* The key may be NULL. */
static char *
pem_text(X509 *certificate, EVP_PKEY *key)
{
	BIO *pem = BIO_new(BIO_s_secmem());

	return finish_pem(
		pem, pem != NULL && PEM_write_bio_X509(pem, certificate) &&
				 (key == NULL || PEM_write_bio_PrivateKey(pem, key, NULL, NULL, 0, NULL, NULL)));
}

/* The certificates of a file, without any key in it, as malloc'ed PEM.  NULL: see "error". */
char *
certificate_read_authorities(const char *path, Error *error)
{
	FILE *file = open_pem(path, error);
	BIO *pem = file != NULL ? BIO_new(BIO_s_mem()) : NULL;
	bool ok = pem != NULL;
	X509 *certificate;
	char *text;

	if (file == NULL)
		return NULL;
	while (ok && (certificate = PEM_read_X509_AUX(file, NULL, NULL, NULL)) != NULL)
	{
		ok = PEM_write_bio_X509(pem, certificate);
		X509_free(certificate);
	}
	fclose(file);
	ERR_clear_error(); /* the end of the file */
	text = finish_pem(pem, ok);
	if (text == NULL)
		error_set(error, "file \"%s\" does not contain a certificate", path);
	return text;
}

/* ---------------------------------------------------------------- names */

/* Append a name to a JSON array unless it is there, or is no name of one host. */
void
certificate_add_name(json_t *names, const char *name)
{
	const json_t *known;
	size_t i;

	if (name[0] == '\0' || strpbrk(name, "*,") != NULL || strcmp(name, "0.0.0.0") == 0 ||
		strcmp(name, "::") == 0)
		return;
	json_array_foreach(names, i, known)
	{
		if (strcmp(json_string_value(known), name) == 0)
			return;
	}
	json_array_append_new(names, json_string(name));
}

/* The names and addresses at which this node is reached, the main one first.  The caller's. */
json_t *
certificate_names(const json_t *document)
{
	static const char *const settings[] = {
		"postgresql.connect_address", "restapi.connect_address",  "raft.self_addr",
		"postgresql.listen",		  "postgresql.proxy_address",
	};
	json_t *names = json_array();
	json_t *proxies = proxy_names_for_node(document);
	char host[256] = "";
	int port;

	for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++)
	{
		const char *address = json_string_value(document_get(document, settings[i]));

		if (address != NULL && split_address(address, host, sizeof(host), &port, 1))
			certificate_add_name(names, host);
	}
	for (size_t i = 0; i < json_array_size(proxies); i++)
		certificate_add_name(names, json_string_value(json_array_get(proxies, i)));
	json_decref(proxies);
	if (gethostname(host, sizeof(host)) == 0)
		certificate_add_name(names, host);
	/* the supervisor connects to its own server there */
	certificate_add_name(names, "localhost");
	certificate_add_name(names, "127.0.0.1");
	certificate_add_name(names, "::1");
	return names;
}

/* Is the certificate valid for this host name or IP address? */
bool
certificate_has_name(X509 *certificate, const char *name)
{
	return X509_check_ip_asc(certificate, name, 0) == 1 ||
		   X509_check_host(certificate, name, 0, 0, NULL) == 1;
}

/* Has the cluster's CA issued it?  False if the CA's file cannot be read. */
bool
certificate_is_issued(const CertificateFiles *files, X509 *certificate)
{
	Error ignored;
	X509 *ca = read_certificate(files->ca, &ignored);
	bool is_issued = ca != NULL && X509_check_issued(ca, certificate) == X509_V_OK;

	X509_free(ca);
	return is_issued;
}

/* The DNS is not asked: anybody can make a name resolve to this host. */
static bool
is_name_of_host(const char *name)
{
	struct in6_addr address;
	char host[256] = "";

	if (inet_pton(AF_INET, name, &address) == 1 || inet_pton(AF_INET6, name, &address) == 1)
		return strcmp(name, "127.0.0.1") == 0 || strcmp(name, "::1") == 0 ||
			   own_store_is_this_host(name);
	return strcmp(name, "localhost") == 0 ||
		   (gethostname(host, sizeof(host)) == 0 && strcmp(name, host) == 0);
}

/*
 * Is it the name or an address of this host, or has the CA signed it for this node's key before?
 * The user postgres can replace the node's file, so its signature and key are checked.
 */
bool
certificate_name_is_own(const CertificateFiles *files, const char *name)
{
	Error ignored;
	X509 *ca = read_certificate(files->ca, &ignored);
	X509 *node = read_certificate(files->node, &ignored);
	EVP_PKEY *key = read_key(files->node, &ignored);
	EVP_PKEY_CTX *pair = key != NULL ? EVP_PKEY_CTX_new(key, NULL) : NULL;
	/* X509_check_private_key() compares only the public parts */
	bool is_signed = ca != NULL && node != NULL && pair != NULL &&
					 X509_verify(node, X509_get0_pubkey(ca)) == 1 &&
					 X509_check_private_key(node, key) == 1 && EVP_PKEY_pairwise_check(pair) == 1 &&
					 certificate_has_name(node, name);

	EVP_PKEY_CTX_free(pair);
	EVP_PKEY_free(key);
	X509_free(node);
	X509_free(ca);
	ERR_clear_error();
	return is_signed || is_name_of_host(name);
}

static bool
push_name(GENERAL_NAMES *list, int type, const char *text)
{
	GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, text, 0);

	if (name != NULL && sk_GENERAL_NAME_push(list, name) > 0)
		return true;
	GENERAL_NAME_free(name);
	return false;
}

/* An IPv4 address is also listed as a DNS name: libpq before version 15 compares only those. */
static bool
set_alternative_names(X509 *certificate, const json_t *names)
{
	GENERAL_NAMES *list = GENERAL_NAMES_new();
	bool ok = list != NULL;

	for (size_t i = 0; ok && i < json_array_size(names); i++)
	{
		const char *name = json_string_value(json_array_get(names, i));
		struct in_addr address;
		bool is_ipv6 = strchr(name, ':') != NULL;

		if (is_ipv6 || inet_pton(AF_INET, name, &address) == 1)
			ok = push_name(list, GEN_IPADD, name);
		if (ok && !is_ipv6)
			ok = push_name(list, GEN_DNS, name);
	}
	ok = ok && X509_add1_ext_i2d(certificate, NID_subject_alt_name, list, 0, 0) == 1;
	GENERAL_NAMES_free(list);
	return ok;
}

/* ---------------------------------------------------------------- issuing */

/* The subject is only a label; clients compare the alternative names. */
static bool
add_subject_part(X509 *certificate, const char *field, const char *text)
{
	return X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), field, MBSTRING_ASC,
									  (const unsigned char *) text,
									  (int) strnlen(text, NAME_PART_MAX), -1, 0) == 1;
}

/* An unsigned certificate without issuer and extensions; NULL: OpenSSL has failed. */
static X509 *
new_certificate(EVP_PKEY *key, const char *scope, const char *common_name, int days)
{
	X509 *certificate = X509_new();
	BIGNUM *serial = BN_new();
	bool ok = certificate != NULL && serial != NULL && key != NULL &&
			  X509_set_version(certificate, X509_VERSION_3) &&
			  BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
			  BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) != NULL &&
			  X509_time_adj_ex(X509_getm_notBefore(certificate), -BACKDATED_DAYS, 0, NULL) &&
			  X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, NULL) &&
			  (scope[0] == '\0' || add_subject_part(certificate, "O", scope)) &&
			  add_subject_part(certificate, "CN", common_name) && X509_set_pubkey(certificate, key);

	BN_free(serial);
	if (ok)
		return certificate;
	X509_free(certificate);
	return NULL;
}

static bool
add_extension(X509 *certificate, X509 *issuer, int kind, const char *value)
{
	X509V3_CTX context = { 0 };
	X509_EXTENSION *extension;
	bool ok;

	X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
	extension = X509V3_EXT_conf_nid(NULL, &context, kind, value);
	ok = extension != NULL && X509_add_ext(certificate, extension, -1) == 1;
	X509_EXTENSION_free(extension);
	return ok;
}

/* The CA's certificate is its own issuer, and has no "usage". */
static bool
sign(X509 *certificate, X509 *issuer, EVP_PKEY *issuer_key, const char *usage)
{
	bool is_ca = certificate == issuer;

	return X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) &&
		   add_extension(certificate, issuer, NID_basic_constraints,
						 is_ca ? "critical,CA:TRUE,pathlen:0" : "critical,CA:FALSE") &&
		   add_extension(certificate, issuer, NID_key_usage,
						 is_ca ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature") &&
		   add_extension(certificate, issuer, NID_subject_key_identifier, "hash") &&
		   (is_ca ||
			(add_extension(certificate, issuer, NID_authority_key_identifier, "keyid,issuer") &&
			 add_extension(certificate, issuer, NID_ext_key_usage, usage))) &&
		   X509_sign(certificate, issuer_key, EVP_sha256()) > 0;
}

/*
 * Create the CA of the cluster "scope".  Files that exist are kept, so an interrupted call can be
 * repeated.  False: see "error".
 */
bool
certificate_create_ca(const CertificateFiles *files, const char *scope, Error *error)
{
	bool has_key = access(files->ca_key, F_OK) == 0;
	EVP_PKEY *key;
	X509 *ca;
	bool ok;

	if (access(files->ca, F_OK) == 0)
		return true;
	key = has_key ? read_key(files->ca_key, error) : EVP_EC_gen("P-256");
	if (has_key && key == NULL)
		return false;
	ca = new_certificate(key, scope, "patroni_bgw CA", CA_DAYS);
	ok = ((ca != NULL && sign(ca, ca, key, NULL)) || openssl_failed(error, "create the CA")) &&
		 (has_key || write_pem(files->ca_key, NULL, key, NULL, error)) &&
		 write_pem(files->ca, ca, NULL, NULL, error);
	X509_free(ca);
	EVP_PKEY_free(key);
	return ok;
}

static bool
load_authorities(X509_STORE *store, const char *path)
{
	FILE *file = open_pem(path, NULL);
	X509 *certificate;
	bool ok = file != NULL;

	while (ok && (certificate = PEM_read_X509_AUX(file, NULL, NULL, NULL)) != NULL)
	{
		ok = X509_STORE_add_cert(store, certificate) == 1;
		X509_free(certificate);
	}
	if (file != NULL)
		fclose(file);
	ERR_clear_error(); /* the end of the file */
	return ok;
}

/* Would a client that trusts the CA file accept the certificate?  False: see "error". */
static bool
is_trusted(const CertificateFiles *files, X509 *certificate, Error *error)
{
	X509_STORE *store = X509_STORE_new();
	X509_STORE_CTX *context = X509_STORE_CTX_new();
	bool ok = store != NULL && context != NULL && load_authorities(store, files->ca) &&
			  X509_STORE_CTX_init(context, store, certificate, NULL);

	if (!ok)
		openssl_failed(error, "verify the certificate");
	else if (X509_verify_cert(context) != 1)
		ok = error_set(error, "the CA in \"%s\" cannot be used: %s", files->ca,
					   X509_verify_cert_error_string(X509_STORE_CTX_get_error(context)));
	X509_STORE_CTX_free(context);
	X509_STORE_free(store);
	return ok;
}

static bool
digest_of(const X509 *certificate, char digest[CERTIFICATE_DIGEST_SIZE])
{
	unsigned char bytes[EVP_MAX_MD_SIZE];
	unsigned int length;

	return certificate != NULL && X509_digest(certificate, EVP_sha256(), bytes, &length) &&
		   OPENSSL_buf2hexstr_ex(digest, CERTIFICATE_DIGEST_SIZE, NULL, bytes, length, '\0');
}

static bool
expiry_of(const X509 *certificate, char *date, size_t size)
{
	struct tm time;

	return certificate != NULL && ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) &&
		   strftime(date, size, "%Y-%m-%d", &time) > 0;
}

static bool
export_certificate(X509 *certificate, EVP_PKEY *key, IssuedCertificate *issued, Error *error)
{
	issued->pem = pem_text(certificate, key);
	return (issued->pem != NULL && digest_of(certificate, issued->digest) &&
			expiry_of(certificate, issued->expires, sizeof(issued->expires))) ||
		   openssl_failed(error, "export the certificate");
}

typedef struct Request
{
	const char *scope;
	const json_t *names;
	const char *usage; /* the extended key usage */
	const char *path;
	const struct passwd *owner; /* NULL: this user */
	IssuedCertificate *issued;	/* if there is no "path" */
} Request;

static bool
issue_with(const CertificateFiles *files, const Request *request, X509 *ca, EVP_PKEY *ca_key,
		   Error *error)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	const char *main_name = json_string_value(json_array_get(request->names, 0));
	X509 *node =
		main_name == NULL ? NULL : new_certificate(key, request->scope, main_name, NODE_DAYS);
	bool ok = node != NULL;

	/* it cannot be verified any longer than its CA, and "check" reads only its own date */
	if (ok && ASN1_TIME_compare(X509_get0_notAfter(ca), X509_get0_notAfter(node)) < 0)
		ok = X509_set1_notAfter(node, X509_get0_notAfter(ca));
	ok = ((ok && set_alternative_names(node, request->names) &&
		   sign(node, ca, ca_key, request->usage)) ||
		  openssl_failed(error, "create the certificate")) &&
		 (files == NULL || is_trusted(files, node, error)) &&
		 (request->issued != NULL ? export_certificate(node, key, request->issued, error)
								  : write_pem(request->path, node, key, request->owner, error));
	X509_free(node);
	EVP_PKEY_free(key);
	return ok;
}

static bool
issue(const CertificateFiles *files, const Request *request, Error *error)
{
	X509 *ca = read_certificate(files->ca, error);
	EVP_PKEY *ca_key = ca != NULL ? read_key(files->ca_key, error) : NULL;
	bool ok = ca_key != NULL;

	if (ok && X509_check_private_key(ca, ca_key) != 1)
	{
		ok = error_set(error, "\"%s\" is not the key of \"%s\"", files->ca_key, files->ca);
		error_hint(error, "Copy both files from another node.");
	}
	ok = ok && issue_with(files, request, ca, ca_key, error);
	EVP_PKEY_free(ca_key);
	X509_free(ca);
	return ok;
}

/*
 * Replace this node's key and certificate by new ones for "names", an array like that of
 * certificate_names().  If root calls this, the file belongs to postgres.  False: see "error"; the
 * previous file is still valid.
 */
bool
certificate_issue(const CertificateFiles *files, const char *scope, const json_t *names,
				  Error *error)
{
	const Request request = {
		.scope = scope,
		.names = names,
		.usage = "serverAuth,clientAuth",
		.path = files->node,
		.owner = geteuid() == 0 ? getpwnam("postgres") : NULL,
	};

	return issue(files, &request, error);
}

/*
 * Create a key and a server certificate for a proxy, in memory.  "names" is an array of its host
 * names and addresses.  The issuer is the cluster's CA, or if "files" is NULL, the one that is derived
 * from "password".  The caller frees the texts of "issued" in any case.  False: see "error".
 */
bool
certificate_issue_for(const CertificateFiles *files, const char *password, const char *scope,
					  const json_t *names, IssuedCertificate *issued, Error *error)
{
	const Request request = {
		.scope = scope, .names = names, .usage = "serverAuth", .issued = issued
	};
	ProxyCa ca;
	bool ok;

	if (files != NULL)
	{
		issued->ca = certificate_read_authorities(files->ca, error);
		return issued->ca != NULL && issue(files, &request, error);
	}
	issued->ca = proxy_ca_derive(&ca, password) ? pem_text(ca.certificate, NULL) : NULL;
	ok = issued->ca != NULL ? issue_with(NULL, &request, ca.certificate, ca.key, error)
							: openssl_failed(error, "create the proxy's CA");
	proxy_ca_free(&ca);
	return ok;
}

/* ---------------------------------------------------------------- inspecting */

static int
days_until_expiry(const ASN1_TIME *from, const X509 *certificate)
{
	int days;
	int seconds;

	return ASN1_TIME_diff(&days, &seconds, from, X509_get0_notAfter(certificate)) ? days : 0;
}

/*
 * Should the node's certificate be renewed?  True if it is unreadable, expires soon and before its
 * CA, is valid for too long, or lacks one of "names".
 * A certificate from another issuer is never due.
 */
bool
certificate_is_due(const CertificateFiles *files, const json_t *names)
{
	Error ignored;
	X509 *node = read_certificate(files->node, &ignored);
	X509 *ca = read_certificate(files->ca, &ignored);
	bool is_due = node == NULL || ca == NULL;

	if (!is_due && X509_check_issued(ca, node) == X509_V_OK)
		is_due = !certificate_is_usable(files, names) ||
				 days_until_expiry(X509_get0_notBefore(node), node) > NODE_DAYS_MAX ||
				 (days_until_expiry(NULL, node) < RENEWAL_DAYS &&
				  days_until_expiry(X509_get0_notAfter(node), ca) > 0);
	X509_free(ca);
	X509_free(node);
	return is_due;
}

/* Does the node have a key, and a valid certificate of the CA for all "names"? */
bool
certificate_is_usable(const CertificateFiles *files, const json_t *names)
{
	Error ignored;
	X509 *node = read_certificate(files->node, &ignored);
	EVP_PKEY *key = read_key(files->node, &ignored);
	bool ok = node != NULL && key != NULL && X509_check_private_key(node, key) == 1 &&
			  is_trusted(files, node, &ignored);

	for (size_t i = 0; ok && i < json_array_size(names); i++)
		ok = certificate_has_name(node, json_string_value(json_array_get(names, i)));
	EVP_PKEY_free(key);
	X509_free(node);
	ERR_clear_error();
	return ok;
}

/* The day (UTC) on which the node's certificate expires, as "2031-12-25".  False: unreadable. */
bool
certificate_expiry(const CertificateFiles *files, char *date, size_t size)
{
	Error ignored;
	X509 *node = read_certificate(files->node, &ignored);
	bool ok = expiry_of(node, date, size);

	X509_free(node);
	return ok;
}

/* A blocking socket with timeouts, connected to "host:port"; -1: see errno. */
static int
connect_to(const char *address, int default_port)
{
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct timeval timeout = { .tv_sec = PROBE_SECONDS };
	struct addrinfo *found;
	char host[256];
	char service[16];
	int port = 0;
	int fd = -1;
	int cause = EHOSTUNREACH;
	bool is_valid = split_address(address, host, sizeof(host), &port, default_port);

	snprintf(service, sizeof(service), "%d", port);
	if (is_valid && getaddrinfo(host, service, &hints, &found) == 0)
	{
		for (const struct addrinfo *item = found; item != NULL && fd < 0; item = item->ai_next)
		{
			fd = socket(item->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
			if (fd >= 0 &&
				(setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) != 0 ||
				 setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) != 0 ||
				 connect(fd, item->ai_addr, item->ai_addrlen) != 0))
			{
				cause = errno;
				close(fd);
				fd = -1;
			}
		}
		freeaddrinfo(found);
	}
	errno = cause;
	return fd;
}

/* The PostgreSQL manual, "Message Formats", SSLRequest.  Returns the response, or 0. */
static int
request_tls(int fd)
{
	const uint32_t request[2] = { htonl(8), htonl(80877103) };
	unsigned char answer;

	return write(fd, request, sizeof(request)) == sizeof(request) && read(fd, &answer, 1) == 1
			   ? answer
			   : 0;
}

/* The SHA-256 digest of the node's certificate, in hexadecimal.  False: unreadable. */
bool
certificate_digest(const CertificateFiles *files, char digest[CERTIFICATE_DIGEST_SIZE])
{
	Error ignored;
	X509 *node = read_certificate(files->node, &ignored);
	bool ok = digest_of(node, digest);

	X509_free(node);
	return ok;
}

/* The server may require a client certificate.  OpenSSL must not ask for a key's password. */
static void
offer_certificate(SSL_CTX *context, const TlsProbe *probe)
{
	bool has_keyfile = probe->keyfile != NULL && probe->keyfile[0] != '\0';

	SSL_CTX_set_default_passwd_cb_userdata(context, "");
	if (probe->certfile != NULL &&
		SSL_CTX_use_certificate_chain_file(context, probe->certfile) == 1)
		(void) SSL_CTX_use_PrivateKey_file(context, has_keyfile ? probe->keyfile : probe->certfile,
										   SSL_FILETYPE_PEM);
	ERR_clear_error();
}

/* A server may choose its certificate by this name, which must not be an address (RFC 6066, 3). */
static void
name_server(SSL *tls, const char *address)
{
	char host[256];
	int port;

	if (split_address(address, host, sizeof(host), &port, 1) && strchr(host, ':') == NULL &&
		host[strspn(host, "0123456789.")] != '\0')
		(void) SSL_set_tlsext_host_name(tls, host);
}

/*
 * Set *chain to the certificates that a server presents, or to NULL; nothing is verified.  The
 * caller frees them with sk_X509_pop_free(), and ignores SIGPIPE.  False: no connection, see errno.
 * Blocks as certificate_use() does.
 */
bool
certificate_chain_at(const TlsProbe *probe, CertificateStack **chain)
{
	int fd = connect_to(probe->address, probe->is_postgres ? 5432 : 8008);
	SSL_CTX *context;
	SSL *tls = NULL;

	*chain = NULL;
	if (fd < 0)
		return false;
	context = SSL_CTX_new(TLS_client_method());
	if (context != NULL)
	{
		offer_certificate(context, probe);
		tls = SSL_new(context);
	}
	if (tls != NULL && (!probe->is_postgres || request_tls(fd) == 'S') && SSL_set_fd(tls, fd))
	{
		name_server(tls, probe->address);
		/* the second call waits for the server, which would log a reset otherwise */
		if (SSL_connect(tls) == 1 && SSL_shutdown(tls) == 0)
			(void) SSL_shutdown(tls);
		/* a server that rejects this client has presented its certificates before */
		if (SSL_get_peer_cert_chain(tls) != NULL)
			*chain = X509_chain_up_ref(SSL_get_peer_cert_chain(tls));
	}
	SSL_free(tls);
	SSL_CTX_free(context);
	close(fd);
	ERR_clear_error();
	return true;
}

/*
 * As certificate_digest(), for the certificate of the TLS or PostgreSQL server at "host:port"; "" if
 * it presents none.  Fails and blocks as certificate_chain_at() does.  "files" may be NULL.
 */
bool
certificate_digest_at(const CertificateFiles *files, const char *address, bool is_postgres,
					  char digest[CERTIFICATE_DIGEST_SIZE])
{
	const TlsProbe probe = { address, is_postgres, .certfile = files != NULL ? files->node : NULL };
	CertificateStack *chain;

	digest[0] = '\0';
	if (!certificate_chain_at(&probe, &chain))
		return false;
	(void) digest_of(sk_X509_value(chain, 0), digest);
	sk_X509_pop_free(chain, X509_free);
	return true;
}

/* libpq also accepts an IP address as the common name (fe-secure-openssl.c), as certificate_has_name() does. */
static bool
is_verified(SSL *tls, const char *host)
{
	X509 *certificate = SSL_get0_peer_certificate(tls);

	return certificate != NULL && SSL_get_verify_result(tls) == X509_V_OK &&
		   certificate_has_name(certificate, host);
}

/*
 * Does this PostgreSQL server offer TLS, and would sslmode=verify-full succeed with "ca_file", which
 * may be ""?  No login is needed.  Blocks as certificate_use() does.  The caller ignores SIGPIPE.
 */
ServerTls
certificate_probe_postgres(const char *host, int port, const char *ca_file)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	SSL *tls = context != NULL ? SSL_new(context) : NULL;
	ServerTls result = SERVER_TLS_UNREACHABLE;
	char address[NI_MAXHOST + 16];
	int answer;
	int fd;

	join_address(address, sizeof(address), host, port);
	fd = tls != NULL ? connect_to(address, port) : -1;
	answer = fd >= 0 ? request_tls(fd) : 0;
	if (answer == 'N')
		result = SERVER_TLS_NONE;
	else if (answer == 'S')
	{
		bool has_ca =
			ca_file[0] != '\0' && load_authorities(SSL_CTX_get_cert_store(context), ca_file);

		if (SSL_set_fd(tls, fd) && SSL_connect(tls) == 1)
			result = has_ca && is_verified(tls, host) ? SERVER_TLS_VERIFIED : SERVER_TLS_UNVERIFIED;
		if (SSL_shutdown(tls) == 0)
			(void) SSL_shutdown(tls);
	}
	SSL_free(tls);
	SSL_CTX_free(context);
	if (fd >= 0)
		close(fd);
	ERR_clear_error();
	return result;
}

/*
 * Does the HTTPS or PostgreSQL server at "host:port" present the certificate that is in the node's
 * file?  Blocks for a few seconds at most in each step.  The caller ignores SIGPIPE.
 */
CertificateUse
certificate_use(const CertificateFiles *files, const char *address, bool is_postgres)
{
	char presented[CERTIFICATE_DIGEST_SIZE];
	char own[CERTIFICATE_DIGEST_SIZE];

	if (!certificate_digest_at(files, address, is_postgres, presented))
		return errno == ECONNREFUSED ? CERTIFICATE_NO_SERVER : CERTIFICATE_NOT_SERVED;
	return certificate_digest(files, own) && strcmp(own, presented) == 0 ? CERTIFICATE_SERVED
																		 : CERTIFICATE_NOT_SERVED;
}
