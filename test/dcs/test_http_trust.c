/* Which CAs src/dcs/http.c trusts, in a mount namespace whose system CA has signed the server. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "base/clock.h"
#include "dcs/own_keys.h"

#define SYSTEM_CAS "/etc/ssl/certs"

static OwnKeys server_keys;
static OwnKeys other_keys;

static void
write_file(const char *path, const char *text)
{
	FILE *file = fopen(path, "w");

	assert_non_null(file);
	fputs(text, file);
	assert_int_equal(fclose(file), 0);
}

/* Hide the system's CAs from this process, and put the server's in their place. */
static bool
replace_system_cas(void)
{
	BIO *text;
	X509 *authority;
	char path[64];

	if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
		mount("tmpfs", SYSTEM_CAS, "tmpfs", 0, NULL) != 0)
		return false;
	text = BIO_new_mem_buf(server_keys.authority, -1);
	authority = PEM_read_bio_X509(text, NULL, NULL, NULL);
	assert_non_null(authority);
	snprintf(path, sizeof(path), SYSTEM_CAS "/%08lx.0", X509_subject_name_hash(authority));
	write_file(path, server_keys.authority);
	write_file(SYSTEM_CAS "/ca-certificates.crt", server_keys.authority);
	X509_free(authority);
	BIO_free(text);
	return true;
}

/* Answer every request until the parent kills this process. */
static void
serve(int listener)
{
	static const char response[] = "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n";
	SSL_CTX *context = SSL_CTX_new(TLS_server_method());

	if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 ||
		SSL_CTX_use_certificate_file(context, SYSTEM_CAS "/server.crt", SSL_FILETYPE_PEM) != 1 ||
		SSL_CTX_use_PrivateKey_file(context, SYSTEM_CAS "/server.key", SSL_FILETYPE_PEM) != 1)
		_exit(1);
	for (;;)
	{
		int fd = accept(listener, NULL, NULL);
		SSL *tls = SSL_new(context);
		char request[1024];

		if (SSL_set_fd(tls, fd) == 1 && SSL_accept(tls) == 1 &&
			SSL_read(tls, request, sizeof(request)) > 0)
			(void) SSL_write(tls, response, sizeof(response) - 1);
		SSL_free(tls);
		close(fd);
	}
}

static void
note_end(void *context, const HttpAnswer *answer)
{
	*(int *) context = (int) answer->outcome;
}

static bool
is_trusted(Http *http, const char *url, const char *cacert)
{
	int outcome = -1;
	HttpOptions options = {
		.method = "GET", .url = url, .cacert = cacert, .done = note_end, .context = &outcome
	};

	assert_non_null(http_start(http, &options));
	while (outcome < 0)
	{
		struct pollfd poll_fd = { .fd = http_fd(http), .events = POLLIN };

		(void) poll(&poll_fd, 1, 10);
		http_process(http, clock_now_ms());
	}
	return outcome == HTTP_ANSWERED;
}

static void
cacert_excludes_the_system_cas(void **state)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
								   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t length = sizeof(address);
	char url[64];
	int listener;
	pid_t pid;
	Http *http;
	Error error;

	(void) state;
	assert_true(own_keys_make(&server_keys, "one", "IP:127.0.0.1"));
	assert_true(own_keys_make(&other_keys, "two", NULL));
	if (!replace_system_cas())
		skip(); /* it needs root */
	write_file(SYSTEM_CAS "/server.crt", server_keys.certificate);
	write_file(SYSTEM_CAS "/server.key", server_keys.key);
	write_file(SYSTEM_CAS "/right.crt", server_keys.authority);
	write_file(SYSTEM_CAS "/other.crt", other_keys.authority);
	listener = socket(AF_INET, SOCK_STREAM, 0);
	assert_int_equal(bind(listener, (struct sockaddr *) &address, length), 0);
	assert_int_equal(listen(listener, 4), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *) &address, &length), 0);
	snprintf(url, sizeof(url), "https://127.0.0.1:%d/", ntohs(address.sin_port));
	(void) signal(SIGPIPE, SIG_IGN);
	pid = fork();
	assert_true(pid >= 0);
	if (pid == 0)
		serve(listener);
	close(listener);

	assert_true(http_open(&http, &error));
	assert_true(is_trusted(http, url, NULL));
	assert_true(is_trusted(http, url, SYSTEM_CAS "/right.crt"));
	assert_false(is_trusted(http, url, SYSTEM_CAS "/other.crt"));
	assert_false(is_trusted(http, url, other_keys.authority));

	/* a file that has changed is read again, in both directions */
	assert_false(is_trusted(http, url, SYSTEM_CAS "/other.crt"));
	write_file(SYSTEM_CAS "/other.crt", server_keys.authority);
	assert_true(is_trusted(http, url, SYSTEM_CAS "/other.crt"));
	write_file(SYSTEM_CAS "/other.crt", other_keys.authority);
	assert_false(is_trusted(http, url, SYSTEM_CAS "/other.crt"));
	http_close(http);
	kill(pid, SIGKILL);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(cacert_excludes_the_system_cas),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
