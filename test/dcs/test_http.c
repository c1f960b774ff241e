/* Tests of src/dcs/http.c on local servers that misbehave, and with a name server that is silent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "dcs/http.h"

#define ROUNDS			 40
#define REQUESTS		 12
#define CONNECTIONS_MAX	 1024
#define TIMEOUT_MS		 60
#define NAME_SERVER_PORT 53
#define HELD_UP_MS		 3000 /* a lookup that is waited for takes at least 5000 */

typedef enum Manner
{
	REFUSES,
	HANGS,
	CLOSES,
	HALF_ANSWERS,
	ANSWERS,
	STREAMS,
	MANNERS,
} Manner;

typedef struct Connection
{
	int fd;
	Manner manner;
} Connection;

typedef struct Asked
{
	HttpRequest *request; /* NULL: over or never begun */
} Asked;

static Http *http;
static bool is_closed;
static int listeners[MANNERS];
static int ports[MANNERS];
static Connection connections[CONNECTIONS_MAX];
static int n_connections;
static Asked asked[REQUESTS];
static int n_ended;

static void
listen_for(Manner manner)
{
	struct sockaddr_in address = { .sin_family = AF_INET };
	socklen_t length = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	assert_int_equal(bind(fd, (struct sockaddr *) &address, sizeof(address)), 0);
	/* a port that is bound and not listened to refuses */
	if (manner != REFUSES)
		assert_int_equal(listen(fd, 128), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *) &address, &length), 0);
	listeners[manner] = fd;
	ports[manner] = ntohs(address.sin_port);
}

static void
say(int fd, const char *text)
{
	(void) !send(fd, text, strlen(text), MSG_NOSIGNAL);
}

/* A request or a part of it is there; false: the connection is over. */
static bool
serve(const Connection *connection)
{
	char buffer[4096];

	if (read(connection->fd, buffer, sizeof(buffer)) <= 0)
		return false;
	switch (connection->manner)
	{
		case CLOSES:
			return false;
		case HALF_ANSWERS:
			say(connection->fd, "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf");
			return false;
		case ANSWERS:
			say(connection->fd, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
			return true;
		case STREAMS:
			say(connection->fd, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n");
			return true;
		default:
			return true;
	}
}

static void
serve_all(void)
{
	for (int manner = REFUSES + 1; manner < MANNERS; manner++)
	{
		int fd;

		while (n_connections < CONNECTIONS_MAX &&
			   (fd = accept4(listeners[manner], NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0)
			connections[n_connections++] = (Connection){ .fd = fd, .manner = (Manner) manner };
	}
	for (int i = 0; i < n_connections; i++)
	{
		struct pollfd poll_fd = { .fd = connections[i].fd, .events = POLLIN };

		if (poll(&poll_fd, 1, 0) > 0 && !serve(&connections[i]))
		{
			close(connections[i].fd);
			connections[i--] = connections[--n_connections];
		}
	}
}

static void meddle(void);

static void
on_done(void *context, const HttpAnswer *answer)
{
	Asked *request = context;

	assert_false(is_closed);
	assert_non_null(request->request);
	assert_true((answer->outcome == HTTP_ANSWERED) == (answer->error == NULL));
	request->request = NULL;
	n_ended++;
	meddle();
}

static bool
on_data(void *context, const char *data, size_t length)
{
	Asked *request = context;

	assert_false(is_closed);
	assert_non_null(request->request);
	assert_true(length > 0 && data[0] != '\0');
	meddle();
	return rand() % 2 == 0;
}

static void
ask(Asked *request, Manner manner)
{
	HttpOptions options = {
		.method = "GET", .timeout_ms = TIMEOUT_MS, .done = on_done, .context = request
	};
	char url[64];

	snprintf(url, sizeof(url), "http://127.0.0.1:%d/", ports[manner]);
	options.url = url;
	if (manner == STREAMS)
		options.data = on_data;
	request->request = http_start(http, &options);
	assert_non_null(request->request);
}

/* What a callback may do: begin, cancel, close. */
static void
meddle(void)
{
	Asked *request = &asked[rand() % REQUESTS];
	int what = rand() % 60;

	if (what == 0)
	{
		http_close(http);
		is_closed = true;
	}
	else if (what < 20 && request->request != NULL)
	{
		http_cancel(request->request);
		request->request = NULL;
	}
	else if (what < 30 && request->request == NULL)
		ask(request, (Manner) (rand() % MANNERS));
}

static bool
is_any_left(void)
{
	for (int i = 0; i < REQUESTS; i++)
		if (asked[i].request != NULL)
			return true;
	return false;
}

/* Callbacks end requests that are being worked on, whatever the servers do. */
static void
callbacks_may_end_anything(void **state)
{
	Error error;

	(void) state;
	srand(1);
	for (int manner = 0; manner < MANNERS; manner++)
		listen_for((Manner) manner);
	for (int round = 0; round < ROUNDS; round++)
	{
		is_closed = false;
		memset(asked, 0, sizeof(asked));
		assert_true(http_open(&http, &error));
		for (int i = 0; i < REQUESTS; i++)
			ask(&asked[i], (Manner) (i % MANNERS));
		while (!is_closed && is_any_left())
		{
			struct pollfd poll_fd = { .fd = http_fd(http), .events = POLLIN };

			(void) poll(&poll_fd, 1, 1);
			serve_all();
			http_process(http, clock_now_ms());
		}
		if (!is_closed)
			http_close(http);
	}
	assert_true(n_ended > ROUNDS);
	while (n_connections > 0)
		close(connections[--n_connections].fd);
	for (int manner = 0; manner < MANNERS; manner++)
		close(listeners[manner]);
}

/* A network of our own with a name server that takes questions and never answers. */
static bool
silence_name_server(void)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(NAME_SERVER_PORT) };
	struct ifreq loopback = { .ifr_name = "lo", .ifr_flags = IFF_UP | IFF_RUNNING };
	static const char text[] = "nameserver 127.0.0.1\n";
	char path[] = "/tmp/resolv.conf.XXXXXX";
	int fd;
	bool ok;

	if (unshare(CLONE_NEWNS | CLONE_NEWNET) != 0 &&
		unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWNET) != 0)
		return false;
	fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	if (ioctl(fd, SIOCSIFFLAGS, &loopback) != 0 ||
		bind(fd, (struct sockaddr *) &address, sizeof(address)) != 0)
		return false;
	if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0)
		return false;
	fd = mkstemp(path);
	ok = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t) strlen(text) &&
		 mount(path, "/etc/resolv.conf", NULL, MS_BIND, NULL) == 0;
	(void) unlink(path);
	return ok;
}

static void
note_end(void *context, const HttpAnswer *answer)
{
	*(HttpOutcome *) context = answer->outcome;
}

/* The longest that http_process() or http_close() took; the outcome of the request that ran out. */
static int64_t
longest_call_ms(HttpOutcome *outcome)
{
	HttpOptions options = { .method = "GET",
							.url = "http://etcd.example.com:2379/",
							.timeout_ms = 200,
							.done = note_end,
							.context = outcome };
	int64_t longest_ms = 0;
	int64_t begun_ms;
	Error error;

	if (!http_open(&http, &error) || http_start(http, &options) == NULL)
		return -1;
	while ((int) *outcome < 0)
	{
		struct pollfd poll_fd = { .fd = http_fd(http), .events = POLLIN };

		(void) poll(&poll_fd, 1, 10);
		begun_ms = clock_now_ms();
		http_process(http, begun_ms);
		if (clock_now_ms() - begun_ms > longest_ms)
			longest_ms = clock_now_ms() - begun_ms;
	}
	/* and one that is under way when the client is closed */
	if (http_start(http, &options) == NULL)
		return -1;
	http_process(http, clock_now_ms() + 1);
	begun_ms = clock_now_ms();
	http_close(http);
	return clock_now_ms() - begun_ms > longest_ms ? clock_now_ms() - begun_ms : longest_ms;
}

static void
silent_name_server_holds_up_nobody(void **state)
{
	enum
	{
		GOOD,
		HELD_UP,
		WRONG,
		CANNOT,
	};
	int status;
	pid_t pid;

	(void) state;
	pid = fork();
	if (pid == 0)
	{
		HttpOutcome outcome = (HttpOutcome) -1;
		int64_t longest_ms;

		if (!silence_name_server())
			_exit(CANNOT);
		longest_ms = longest_call_ms(&outcome);
		_exit(longest_ms < 0 || outcome != HTTP_NOT_SENT ? WRONG
			  : longest_ms >= HELD_UP_MS				 ? HELD_UP
														 : GOOD);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	if (WEXITSTATUS(status) == CANNOT)
		skip(); /* no namespaces here */
	assert_int_equal(WEXITSTATUS(status), GOOD);
}

/* A loop reads the clock before it starts a request, and must not sleep before that is sent. */
static void
new_request_is_due_at_once(void **state)
{
	HttpOutcome outcome;
	HttpOptions options = { .url = "http://127.0.0.1/", .done = note_end, .context = &outcome };
	int64_t before_ms = clock_now_ms() - 1;
	Error error;

	(void) state;
	assert_true(http_open(&http, &error));
	assert_non_null(http_start(http, &options));
	assert_int_equal(http_timeout_ms(http, before_ms), 0);
	http_close(http);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(callbacks_may_end_anything),
		cmocka_unit_test(silent_name_server_holds_up_nobody),
		cmocka_unit_test(new_request_is_due_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
