/*-------------------------------------------------------------------------
 *
 * https.c
 *      The HTTPS server of a child of patroni_store.
 *
 * Like etcd, it admits only clients with a certificate that is derived from "raft.password".
 *-------------------------------------------------------------------------
 */
#include "store/https.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include <event2/bufferevent_ssl.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

/* A socket that listens at "host", on the port of "address" ("host:port"); -1: see "error". */
int
https_listen(const char *host, const char *address, Error *error)
{
	struct addrinfo hints = { .ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM };
	struct addrinfo *found;
	int on = 1;
	int fd;

	error_set(error, "\"%s\" is not a valid listen address", address);
	if (getaddrinfo(host, strrchr(address, ':') + 1, &hints, &found) != 0)
		return -1;
	fd = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
		setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) != 0 ||
		bind(fd, found->ai_addr, found->ai_addrlen) != 0 || listen(fd, SOMAXCONN) != 0)
	{
		error_set(error, "could not listen on \"%s\": %s", address, strerror(errno));
		error_hint(
			error,
			"Check that this node has that address, and that no other program uses the port.");
		if (fd >= 0)
			close(fd);
		fd = -1;
	}
	freeaddrinfo(found);
	return fd;
}

static struct bufferevent *
accept_tls(struct event_base *base, void *tls)
{
	return bufferevent_openssl_socket_new(base, -1, SSL_new(tls), BUFFEREVENT_SSL_ACCEPTING,
										  BEV_OPT_CLOSE_ON_FREE);
}

static X509 *
read_certificate(const char *pem)
{
	BIO *input = BIO_new_mem_buf(pem, -1);
	X509 *certificate = input != NULL ? PEM_read_bio_X509(input, NULL, NULL, NULL) : NULL;

	BIO_free(input);
	return certificate;
}

static bool
trust_authorities(SSL_CTX *tls, const char *pem)
{
	bool ok = true;

	for (; ok && pem != NULL; pem = strstr(pem + 1, "-----BEGIN "))
	{
		X509 *authority = read_certificate(pem);

		ok = authority != NULL && X509_STORE_add_cert(SSL_CTX_get_cert_store(tls), authority) == 1;
		X509_free(authority);
	}
	return ok;
}

static bool
use_keys(SSL_CTX *tls, const OwnKeys *keys)
{
	BIO *input = BIO_new_mem_buf(keys->key, -1);
	EVP_PKEY *key = input != NULL ? PEM_read_bio_PrivateKey(input, NULL, NULL, NULL) : NULL;
	X509 *certificate = read_certificate(keys->certificate);
	bool ok = key != NULL && certificate != NULL && trust_authorities(tls, keys->authority) &&
			  SSL_CTX_use_certificate(tls, certificate) == 1 &&
			  SSL_CTX_use_PrivateKey(tls, key) == 1;

	X509_free(certificate);
	EVP_PKEY_free(key);
	BIO_free(input);
	return ok;
}

/*
 * Call "answer" for each request at the listening socket "fd".  Returns on a failure, also if
 * "base" is NULL, or when the event loop is ended.  Nothing is freed, so the process must then exit.
 */
void
https_serve(struct event_base *base, const OwnKeys *keys, int fd, int idle_seconds,
			void (*answer)(struct evhttp_request *request, void *context), void *context)
{
	SSL_CTX *tls = SSL_CTX_new(TLS_server_method());
	struct evhttp *server = base != NULL ? evhttp_new(base) : NULL;

	if (tls == NULL || server == NULL || !use_keys(tls, keys))
		return;
	SSL_CTX_set_verify(tls, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	SSL_CTX_set_num_tickets(tls, 0);
	evhttp_set_bevcb(server, accept_tls, tls);
	evhttp_set_gencb(server, answer, context);
	evhttp_set_timeout(server, idle_seconds);
	if (evhttp_accept_socket(server, fd) == 0)
		event_base_dispatch(base);
}
