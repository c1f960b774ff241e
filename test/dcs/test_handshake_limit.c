/* src/dcs/handshake_limit.c, alone and in the HTTP client with a server that never responds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <arpa/inet.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "dcs/handshake_limit.h"
#include "dcs/http.h"
#include "dcs/own_keys.h"

#define N_REQUESTS 30

static void
time_out(HandshakeLimit *limit, uint64_t id, int64_t now_ms)
{
	for (int i = 0; i < HANDSHAKE_TIMEOUTS; i++)
	{
		assert_true(handshake_may_begin(limit, id, now_ms));
		handshake_timed_out(limit, id, now_ms);
	}
}

static void
one_connection_in_each_pause(void **state)
{
	HandshakeLimit limit = { 0 };

	(void) state;
	time_out(&limit, 1, 10000);
	assert_false(handshake_may_begin(&limit, 1, 10000 + HANDSHAKE_PAUSE_MS - 1));
	assert_true(handshake_may_begin(&limit, 2, 10000));
	assert_true(handshake_may_begin(&limit, 1, 10000 + HANDSHAKE_PAUSE_MS));
	assert_false(handshake_may_begin(&limit, 1, 10000 + HANDSHAKE_PAUSE_MS));
}

static void
success_or_time_ends_the_limit(void **state)
{
	HandshakeLimit limit = { 0 };

	(void) state;
	time_out(&limit, 1, 10000);
	time_out(&limit, 2, 10000);
	handshake_ended(&limit, 1, 10000);
	time_out(&limit, 1, 10000);
	assert_false(handshake_may_begin(&limit, 2, 10000));
	time_out(&limit, 2, 10000 + HANDSHAKE_FORGET_MS);
}

static void
note_end(void *context, const HttpAnswer *answer)
{
	assert_int_equal(answer->outcome, HTTP_NOT_SENT);
	*(bool *) context = true;
}

static void
a_stalled_server_gets_few_connections(void **state)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
								   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t length = sizeof(address);
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	int n_connections = 0;
	static OwnKeys keys;
	char url[64];
	Http *http;
	Error error;

	(void) state;
	assert_true(own_keys_make(&keys, "secret", NULL));
	assert_int_equal(bind(listener, (struct sockaddr *) &address, length), 0);
	assert_int_equal(listen(listener, N_REQUESTS), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *) &address, &length), 0);
	assert_true(http_open(&http, &error));
	for (int i = 0; i < N_REQUESTS; i++)
	{
		bool is_done = false;
		const HttpOptions options = { .url = url,
									  .cacert = keys.authority,
									  .limits_handshakes = true,
									  .timeout_ms = 200,
									  .done = note_end,
									  .context = &is_done };

		snprintf(url, sizeof(url), "https://127.0.0.1:%d/%d", ntohs(address.sin_port), i);
		assert_non_null(http_start(http, &options));
		while (!is_done)
		{
			(void) poll(&(struct pollfd){ .fd = http_fd(http), .events = POLLIN }, 1, 1);
			http_process(http, clock_now_ms());
		}
	}
	http_close(http);
	for (int fd; (fd = accept(listener, NULL, NULL)) >= 0; close(fd))
		n_connections++;
	close(listener);
	assert_in_range(n_connections, HANDSHAKE_TIMEOUTS, N_REQUESTS / 2);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_connection_in_each_pause),
		cmocka_unit_test(success_or_time_ends_the_limit),
		cmocka_unit_test(a_stalled_server_gets_few_connections),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
