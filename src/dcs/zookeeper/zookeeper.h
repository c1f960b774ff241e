/*-------------------------------------------------------------------------
 *
 * zookeeper.h
 *      Connections to ZooKeeper and the bytes on them, for its wire.
 *
 * Records are those of zookeeper.jute, numbers those of ZooDefs.java and
 * KeeperException.java.  Debian's C client has no TLS, and waits for DNS.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_DCS_ZOOKEEPER_H
#define PATRONI_DCS_ZOOKEEPER_H

#include "dcs/errand.h"

#define ZK_PASSWORD_SIZE 16

typedef enum ZkOperation
{
	ZK_CLOSE = -11,
	ZK_ERROR = -1,
	ZK_CREATE = 1,
	ZK_DELETE = 2,
	ZK_GET_DATA = 4,
	ZK_SET_DATA = 5,
	ZK_GET_CHILDREN = 8,
	ZK_PING = 11,
	ZK_CHECK = 13,
	ZK_MULTI = 14,
	ZK_MULTI_READ = 22,
	ZK_AUTH = 100,
	ZK_ADD_WATCH = 106,
} ZkOperation;

enum
{
	ZK_UNIMPLEMENTED = -6,
	ZK_NO_NODE = -101,
	ZK_NO_AUTH = -102,
	ZK_BAD_VERSION = -103,
	ZK_NODE_EXISTS = -110,
	ZK_INVALID_ACL = -114,
	ZK_AUTH_FAILED = -115,
};

/* Bytes that are written or read.  After a failure nothing happens, and reads give 0. */
typedef struct ZkBytes
{
	unsigned char *data;
	size_t length;
	size_t at; /* read, or sent, so far */
	bool is_broken;
} ZkBytes;

typedef struct ZkSession
{
	int64_t id; /* 0: a new one is wanted */
	unsigned char password[ZK_PASSWORD_SIZE];
	int timeout_ms; /* as asked for */
} ZkSession;

typedef struct Zookeeper Zookeeper;
typedef struct ZkConnection ZkConnection;

struct ZkConnection
{
	Zookeeper *zk;
	ZkConnection *next;
	char endpoint[320];
	HttpRequest *socket; /* NULL: it is over */
	bool is_connected;
	bool is_nodes; /* its session is the node's, and outlives it */
	bool is_stale; /* it has not answered in time, or its session has moved: nothing new is asked */
	ZkSession session;
	int granted_ms; /* 0: the server has not accepted the session yet */
	int64_t sent_ms;
	ZkBytes out;
	size_t greeting; /* so much of "out" may be sent before that */
	ZkBytes in;
};

struct Zookeeper
{
	Line line;
	ZkConnection *connections;
	int last_xid;
	ErrandStep on_change; /* for the watch, when a node has changed */
	/* for on_reply */
	ZkBytes reply;
	int64_t zxid;
	int code;
	/* the wire's */
	json_t *names; /* of the nodes, as they were last listed */
};

extern void zk_put_number(ZkBytes *bytes, int64_t number, int size);
extern void zk_put_buffer(ZkBytes *bytes, const void *data, size_t length);
extern void zk_put_text(ZkBytes *bytes, const char *text);
extern int64_t zk_get_number(ZkBytes *bytes, int size);
extern const char *zk_get_buffer(ZkBytes *bytes, size_t *length);

extern bool zk_connect(Errand *errand, const ZkSession *session, ErrandStep retry) MUST_CHECK;
extern void zk_ask(Errand *errand, ZkOperation operation, ZkBytes *body, ErrandStep then);
extern void zk_refused(Errand *errand, int code);
extern void zk_errand_ended(Errand *errand);
extern int64_t zk_timer_at_ms(const void *line, int64_t now_ms);
extern void zk_process(void *line, int64_t now_ms);
extern void zk_close(void *line);

#endif /* PATRONI_DCS_ZOOKEEPER_H */
