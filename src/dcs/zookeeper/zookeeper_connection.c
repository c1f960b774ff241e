/*-------------------------------------------------------------------------
 *
 * zookeeper_connection.c
 *      Connections to ZooKeeper: greetings, frames, and whose reply is whose.
 *
 * Each connection is a session.  A handle reads and watches in sessions of its own, which
 * nothing hangs on.  The node's session it enters only when it is told to, as that throws
 * the node's other home out of it.
 *
 * Invariants:
 *  (1) Nothing is sent in the node's session but what an errand sends: no ping keeps it.
 *  (2) At most one errand is in it.
 *  (3) A connection that is over is freed when zk_process() returns.
 *-------------------------------------------------------------------------
 */
#include "dcs/zookeeper/zookeeper.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "dcs/link.h"

#define FRAME_MAX ((int64_t) 16 * 1024 * 1024)
#define AGAIN_MS  2

enum
{
	XID_CHANGE = -1,
	XID_PING = -2,
	XID_AUTH = -4,
};

/* ---------------------------------------------------------------- bytes */

static void
put_bytes(ZkBytes *bytes, const void *data, size_t length)
{
	unsigned char *larger =
		bytes->is_broken ? NULL : realloc(bytes->data, bytes->length + length + 1);

	if (larger == NULL)
	{
		bytes->is_broken = true;
		return;
	}
	bytes->data = larger;
	if (length > 0)
		memcpy(larger + bytes->length, data, length);
	bytes->length += length;
}

/* Of 1, 4 or 8 bytes. */
void
zk_put_number(ZkBytes *bytes, int64_t number, int size)
{
	unsigned char data[8];

	for (int i = 0; i < size; i++)
		data[i] = (unsigned char) ((uint64_t) number >> (8 * (size - 1 - i)));
	put_bytes(bytes, data, (size_t) size);
}

/* With its length in front, as the next one. */
void
zk_put_buffer(ZkBytes *bytes, const void *data, size_t length)
{
	zk_put_number(bytes, (int64_t) length, 4);
	put_bytes(bytes, data, length);
}

void
zk_put_text(ZkBytes *bytes, const char *text)
{
	zk_put_buffer(bytes, text, strlen(text));
}

/* Of more than 8 bytes the last 8 count. */
int64_t
zk_get_number(ZkBytes *bytes, int size)
{
	uint64_t number = 0;

	bytes->is_broken |= bytes->length - bytes->at < (size_t) size;
	for (int i = 0; i < size && !bytes->is_broken; i++)
		number = number << 8 | bytes->data[bytes->at++];
	return size == 4 ? (int32_t) number : (int64_t) number;
}

/* Borrowed, and not terminated. */
const char *
zk_get_buffer(ZkBytes *bytes, size_t *length)
{
	int64_t told = zk_get_number(bytes, 4);

	bytes->is_broken |= told > (int64_t) (bytes->length - bytes->at);
	*length = bytes->is_broken || told < 0 ? 0 : (size_t) told;
	bytes->at += *length;
	return *length > 0 ? (const char *) bytes->data + bytes->at - *length : "";
}

/* Frees "body". */
static void
put_request(ZkConnection *connection, int xid, ZkOperation operation, ZkBytes *body)
{
	connection->out.is_broken |= body->is_broken;
	zk_put_number(&connection->out, (int64_t) body->length + 8, 4);
	zk_put_number(&connection->out, xid, 4);
	zk_put_number(&connection->out, operation, 4);
	put_bytes(&connection->out, body->data, body->length);
	connection->sent_ms = clock_now_ms();
	free(body->data);
}

/* ---------------------------------------------------------------- the end */

/* One that uses it; NULL: none. */
static Errand *
user_of(const ZkConnection *connection)
{
	Errand *errand = connection->zk->line.errands;

	while (errand != NULL && errand->connection != connection)
		errand = errand->next;
	return errand;
}

/* False: it is broken. */
static bool
flush(ZkConnection *connection)
{
	ZkBytes *out = &connection->out;
	size_t end = connection->granted_ms > 0 ? out->length : connection->greeting;
	ssize_t n = 1;

	while (!out->is_broken && out->at < end &&
		   (n = http_send(connection->socket, out->data + out->at, end - out->at)) > 0)
		out->at += (size_t) n;
	if (connection->granted_ms > 0 && out->at == out->length)
		out->at = out->length = 0;
	return n >= 0 && !out->is_broken;
}

/* It ends, and all errands in it with this outcome. */
static void
disconnect(ZkConnection *connection, WireOutcome outcome, const char *why)
{
	Errand *errand;

	if (connection->socket != NULL && connection->granted_ms > 0 && !connection->is_nodes &&
		connection->out.length == 0)
	{
		put_request(connection, 0, ZK_CLOSE, &(ZkBytes){ .data = NULL });
		(void) flush(connection);
	}
	http_cancel(connection->socket);
	connection->socket = NULL;
	while ((errand = user_of(connection)) != NULL)
	{
		errand->is_writing &= connection->granted_ms > 0;
		errand_fail(errand, outcome, "%s", why);
	}
}

/* For Line.end.  A server that owes a reply is asked for no more in that connection. */
void
zk_errand_ended(Errand *errand)
{
	ZkConnection *connection = errand->connection;

	if (connection != NULL && (errand->on_reply != NULL || errand->answer.outcome != WIRE_ANSWERED))
		connection->is_stale = true;
	errand->connection = NULL;
}

/* End an errand for one of ZooKeeper's errors. */
void
zk_refused(Errand *errand, int code)
{
	if (code == ZK_NO_AUTH || code == ZK_AUTH_FAILED)
		errand_fail(errand, WIRE_NO_LOGIN,
					"ZooKeeper denies access to \"%s\"; check \"auth_data\" and the certificate",
					errand->line->config->base);
	else if (code == ZK_INVALID_ACL)
		errand_fail(errand, WIRE_REFUSED, "ZooKeeper does not accept \"set_acls\"");
	else if (code == ZK_UNIMPLEMENTED)
		errand_fail(errand, WIRE_REFUSED, "this ZooKeeper is older than version 3.6");
	else
		errand_fail(errand, WIRE_NOT_SENT, "it responded with error %d", code);
}

/* ---------------------------------------------------------------- questions */

static void
connected(void *context, const HttpAnswer *http)
{
	ZkConnection *connection = context;

	connection->is_connected = http->outcome == HTTP_ANSWERED;
	if (connection->is_connected)
		return;
	connection->socket = NULL;
	disconnect(connection, WIRE_NOT_SENT, http->error->message);
}

/* A ConnectRequest, and who we are. */
static void
greet(ZkConnection *connection)
{
	ZkBytes *out = &connection->out;
	const char *scheme;
	const json_t *credential;

	zk_put_number(out, 29 + ZK_PASSWORD_SIZE, 4);
	zk_put_number(out, 0, 4); /* protocol */
	zk_put_number(out, 0, 8); /* the last change that we know of: the link judges that */
	zk_put_number(out, connection->session.timeout_ms, 4);
	zk_put_number(out, connection->session.id, 8);
	zk_put_buffer(out, connection->session.password, ZK_PASSWORD_SIZE);
	zk_put_number(out, false, 1); /* no server that is cut off */
	connection->greeting = out->length;
	json_object_foreach(json_object_get(connection->zk->line.options, "auth_data"), scheme,
						credential)
	{
		ZkBytes body = { .data = NULL };

		zk_put_number(&body, 0, 4);
		zk_put_text(&body, scheme);
		zk_put_buffer(&body, json_string_value(credential), json_string_length(credential));
		put_request(connection, XID_AUTH, ZK_AUTH, &body);
	}
}

static ZkConnection *
connection_open(Errand *errand, const ZkSession *session)
{
	Zookeeper *zk = (Zookeeper *) errand->line;
	ZkConnection *connection = calloc(1, sizeof(*connection));
	HttpOptions options = errand_options(errand);

	options.url = errand->endpoint;
	options.is_raw = true;
	options.done = connected;
	options.context = connection;
	if (connection == NULL || (connection->socket = http_start(zk->line.http, &options)) == NULL)
	{
		free(connection);
		return NULL;
	}
	connection->zk = zk;
	connection->next = zk->connections;
	zk->connections = connection;
	snprintf(connection->endpoint, sizeof(connection->endpoint), "%s", errand->endpoint);
	connection->is_nodes = session != NULL;
	connection->session =
		session != NULL ? *session : (ZkSession){ .timeout_ms = (int) zk->line.config->ttl_ms };
	greet(connection);
	return connection;
}

/*
 * Give the errand a connection: a new one in this session of the node, or with NULL any of
 * the handle's own.  False: it has ended, or goes on with "retry" when it is its turn.
 */
bool
zk_connect(Errand *errand, const ZkSession *session, ErrandStep retry)
{
	errand->connection = NULL;
	for (ZkConnection *other = ((Zookeeper *) errand->line)->connections; other != NULL;
		 other = other->next)
	{
		if (other->socket == NULL || other->is_nodes != (session != NULL))
			continue;
		if (session != NULL && user_of(other) != NULL)
		{
			errand_wait(errand, AGAIN_MS, retry);
			return false;
		}
		if (session == NULL && !other->is_stale && strcmp(other->endpoint, errand->endpoint) == 0)
			errand->connection = other;
	}
	if (errand->connection == NULL)
		errand->connection = connection_open(errand, session);
	if (errand->connection == NULL)
		errand_fail(errand, WIRE_NOT_SENT, "could not start a connection");
	return errand->connection != NULL;
}

/* Send a request, whose body is freed.  "then" gets the reply; NULL: nobody, and more follow. */
void
zk_ask(Errand *errand, ZkOperation operation, ZkBytes *body, ErrandStep then)
{
	Zookeeper *zk = (Zookeeper *) errand->line;

	zk->last_xid = zk->last_xid % (INT32_MAX - 1) + 1;
	errand->position = zk->last_xid;
	errand->on_reply = then;
	put_request(errand->connection, zk->last_xid, operation, body);
}

/* ---------------------------------------------------------------- replies */

static void
greeting_answered(ZkConnection *connection, ZkBytes *reply)
{
	const char *password;
	size_t length;
	int granted_ms;

	(void) zk_get_number(reply, 4);
	granted_ms = (int) zk_get_number(reply, 4);
	connection->session.id = zk_get_number(reply, 8);
	password = zk_get_buffer(reply, &length);
	if (length != ZK_PASSWORD_SIZE)
		disconnect(connection, WIRE_NOT_SENT, "the server is not ZooKeeper");
	else if (granted_ms <= 0)
		disconnect(connection, connection->is_nodes ? WIRE_UNLEASED : WIRE_NOT_SENT,
				   "the session has expired");
	else
	{
		memcpy(connection->session.password, password, length);
		connection->granted_ms = granted_ms;
		/* not before: a server that closes one itself does not complain of it in its log */
		for (ZkConnection *older = connection->next; older != NULL; older = older->next)
			older->is_stale |= older->is_nodes && connection->is_nodes;
	}
}

static void
request_answered(ZkConnection *connection, ZkBytes *reply)
{
	Zookeeper *zk = connection->zk;
	int xid = (int) zk_get_number(reply, 4);

	zk->zxid = zk_get_number(reply, 8);
	zk->code = (int) zk_get_number(reply, 4);
	zk->reply = *reply;
	for (Errand *errand = zk->line.errands; errand != NULL && !reply->is_broken;
		 errand = errand->next)
	{
		ErrandStep then = errand->on_reply;

		if (errand->connection != connection)
			continue;
		if (xid == XID_AUTH && zk->code != 0)
			zk_refused(errand, zk->code);
		/* a reply that comes after this shows the change (Programmer's Guide, "ZooKeeper Watches") */
		else if (xid == XID_CHANGE && errand->request->kind == WIRE_WATCH && then == NULL)
			zk->on_change(errand);
		else if (xid == errand->position && then != NULL)
		{
			errand->on_reply = NULL;
			then(errand);
		}
	}
}

/* Hand out the frames that are complete. */
static void
take_frames(ZkConnection *connection)
{
	ZkBytes *in = &connection->in;

	while (connection->socket != NULL && in->length >= 4)
	{
		ZkBytes frame = { .data = in->data, .length = in->length };
		int64_t length = zk_get_number(&frame, 4);

		if (length < 0 || length > FRAME_MAX)
		{
			disconnect(connection, WIRE_NOT_SENT,
					   "the server is not ZooKeeper, or requires \"use_ssl\"");
			return;
		}
		frame.length = (size_t) length + 4;
		if (frame.length > in->length)
			return;
		if (connection->granted_ms == 0)
			greeting_answered(connection, &frame);
		else
			request_answered(connection, &frame);
		in->length -= frame.length;
		memmove(in->data, in->data + frame.length, in->length);
	}
}

static void
receive(ZkConnection *connection)
{
	char data[16384];
	ssize_t n;

	while (connection->socket != NULL && connection->is_connected &&
		   (n = http_receive(connection->socket, data, sizeof(data))) != 0)
	{
		if (n > 0)
			put_bytes(&connection->in, data, (size_t) n);
		if (n < 0 || connection->in.is_broken)
			disconnect(connection, WIRE_NOT_SENT, "the connection was closed");
		take_frames(connection);
	}
}

/* ---------------------------------------------------------------- turns */

/* -1 = never. */
static int64_t
ping_at_ms(const ZkConnection *connection)
{
	return connection->granted_ms > 0 && !connection->is_nodes
			   ? connection->sent_ms + connection->granted_ms / 3 + 1
			   : -1;
}

static void
keep(ZkConnection *connection, int64_t now_ms)
{
	bool is_idle = ping_at_ms(connection) >= 0 && ping_at_ms(connection) <= now_ms;

	if ((is_idle || connection->is_stale) && user_of(connection) == NULL)
		disconnect(connection, WIRE_NOT_SENT, "");
	else if (is_idle)
		put_request(connection, XID_PING, ZK_PING, &(ZkBytes){ .data = NULL });
	if (connection->socket != NULL && connection->is_connected && !flush(connection))
		disconnect(connection, WIRE_NOT_SENT, "the connection was closed");
}

static void
sweep(Zookeeper *zk)
{
	ZkConnection **next = &zk->connections;

	while (*next != NULL)
	{
		ZkConnection *connection = *next;

		if (connection->socket != NULL)
		{
			next = &connection->next;
			continue;
		}
		*next = connection->next;
		free(connection->in.data);
		free(connection->out.data);
		free(connection);
	}
}

/* As in Wire, as the next ones. */
int64_t
zk_timer_at_ms(const void *line, int64_t now_ms)
{
	int64_t at_ms = line_timer_at_ms(line, now_ms);

	for (const ZkConnection *connection = ((const Zookeeper *) line)->connections;
		 connection != NULL; connection = connection->next)
		link_earlier(&at_ms, connection->granted_ms > 0 && connection->out.length > 0
								 ? now_ms + AGAIN_MS
								 : ping_at_ms(connection));
	return at_ms;
}

void
zk_process(void *line, int64_t now_ms)
{
	Zookeeper *zk = line;

	for (ZkConnection *connection = zk->connections; connection != NULL;
		 connection = connection->next)
		receive(connection);
	line_process(line, now_ms);
	for (ZkConnection *connection = zk->connections; connection != NULL;
		 connection = connection->next)
		keep(connection, now_ms);
	sweep(zk);
}

void
zk_close(void *line)
{
	Zookeeper *zk = line;

	for (ZkConnection *connection = zk->connections; connection != NULL;
		 connection = connection->next)
		disconnect(connection, WIRE_NOT_SENT, "");
	sweep(zk);
	json_decref(zk->names);
	line_close(line);
}
