/* Tests that the header Retry-After of Kubernetes is respected, with a server on the loopback interface. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "dcs/dcs.h"

static const char too_many[] = "HTTP/1.1 429 Too Many Requests\r\nRetry-After: 1\r\n"
							   "Content-Length: 0\r\nConnection: close\r\n\r\n";

/* Let the handle work until "fd" is readable. */
static void
wait_for(Dcs *dcs, int fd)
{
	struct pollfd readable = { .fd = fd, .events = POLLIN };

	while (poll(&readable, 1, 5) <= 0)
		dcs_process(dcs, clock_now_ms());
}

static void
nothing_is_sent_before_the_time(void **state)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
								   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t size = sizeof(address);
	DcsConfig config = { .driver = "kubernetes",
						 .base = "/service/batman",
						 .n_hosts = 1,
						 .use_proxies = true,
						 .options = "{\"namespace\": \"default\"}",
						 .ttl_ms = 30000,
						 .loop_wait_ms = 10000,
						 .retry_timeout_ms = 10000 };
	int listener = socket(AF_INET, SOCK_STREAM, 0);
	char request[4096];
	int64_t refused_ms;
	Error error;
	Dcs *dcs;
	int fd;

	(void) state;
	assert_int_equal(bind(listener, (struct sockaddr *) &address, size), 0);
	assert_int_equal(listen(listener, 8), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *) &address, &size), 0);
	snprintf(config.hosts[0], sizeof(config.hosts[0]), "127.0.0.1:%d", ntohs(address.sin_port));
	assert_true(dcs_open(&dcs, &config, NULL, &error));

	wait_for(dcs, listener);
	fd = accept(listener, NULL, NULL);
	wait_for(dcs, fd);
	assert_true(read(fd, request, sizeof(request)) > 0);
	refused_ms = clock_now_ms();
	assert_int_equal(write(fd, too_many, strlen(too_many)), strlen(too_many));
	wait_for(dcs, listener);
	assert_true(clock_now_ms() >= refused_ms + 1000);
	dcs_close(dcs);
	close(fd);
	close(listener);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_is_sent_before_the_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
