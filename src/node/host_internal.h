/*-------------------------------------------------------------------------
 *
 * host_internal.h
 *      The inside of a Host, for the files of src/node only.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_HOST_INTERNAL_H
#define PATRONI_NODE_HOST_INTERNAL_H

#include <string.h>

#include "node/decision_log.h"
#include "node/events.h"
#include "node/host.h"
#include "node/move.h"
#include "node/peers.h"
#include "node/trace.h"

#define HOST_QUEUE         512 /* inputs that wait */
#define HOST_STEPS_MAX     256 /* inputs handled in one host_process() */
#define HOST_EDITS         8   /* changes of the configuration under way */
#define HOST_MOVES         (2 * HA_COMMANDS_MAX) /* of SQL and of REST */
#define HOST_PUTS          (HOST_MOVES + 8)
#define HOST_EDIT_ATTEMPTS 4   /* the first one and three more */
#define HOST_PEER_TIMEOUT  300
#define HOST_ASK_TIMEOUT   1500 /* a second member of the store is asked after 1000 */

/* Our own requests to the store have this bit, the engine's do not. */
#define HOST_REQUEST_BIT (UINT64_C(1) << 63)

/* What waits for the engine.  Its pointers are set when its turn comes: host_take_input(). */
typedef struct HostInput
{
	HaInput input;
	bool has_text;
	union
	{
		char text[HA_TEXT_MAX]; /* REACHABLE, REPLY, TASK: what went wrong */
		HaPeer peer;
		HaCommand command;
	};
} HostInput;

/* A change of the dynamic configuration under way; edit_config.c. */
typedef enum HostEditState
{
	HOST_EDIT_FREE,
	HOST_EDIT_NEW,     /* not looked at yet */
	HOST_EDIT_WRITING, /* request_id is with the store */
	HOST_EDIT_RACING,  /* lost the race: wait for a view newer than seen_version */
	HOST_EDIT_WAITING, /* written; members have to show the pause state */
} HostEditState;

typedef struct HostEdit
{
	HostEditState state;
	uint64_t command_id;
	uint64_t request_id;
	uint64_t seen_version; /* of the configuration it was based on */
	int attempts;
	bool wait;
	bool is_about_pause;
	bool is_only_pause; /* the patch has no other key, and must change something */
	bool is_whole;      /* "patch" is the whole configuration */
	bool pause_wanted;
	int64_t deadline_ms;
	char *patch;   /* owned */
	char *written; /* owned; what was, or is being, written */
} HostEdit;

/* A key being written; put_key.c. */
typedef struct HostPut
{
	uint64_t request_id; /* 0 = free */
	uint64_t command_id;
	const char *rule; /* for patroni.event; static */
	uint64_t move_id; /* not 0: a HostMove waits for it, and answers */
} HostPut;

/* A switchover or failover that was asked for, or the end of a scheduled one; host_move.c. */
typedef enum HostMoveState
{
	HOST_MOVE_FREE,
	HOST_MOVE_NEW,      /* not looked at yet */
	HOST_MOVE_WRITING,  /* the request is with the store */
	HOST_MOVE_WATCHING, /* written; the view shows how it ends */
} HostMoveState;

typedef struct HostMove
{
	HostMoveState state;
	uint64_t id; /* whom to answer; 0 = nobody */
	Move move;
	bool waits;                 /* SQL: for the end, not for the request alone */
	char reason[HA_REASON_MAX]; /* SQL: of the operator, for the log */
	int seconds;                /* REST is told how long it has waited */
	uint64_t put_id;
	int64_t deadline_ms;
	char warning[HA_REASON_MAX]; /* added to the answer */
} HostMove;

struct Host
{
	HaHome home;
	LeasePage *page;
	HostOps ops;
	CycleClock cycles; /* as of the engine's steps */
	HaNode *node;
	HaActions actions;
	int epoll_fd;

	LocalConfig *local;       /* NULL: not configured yet */
	Settings settings;        /* valid when local is */
	char *dynamic;            /* owned; dynamic configuration in force, NULL none */
	uint64_t refused_version; /* of a dynamic configuration that cannot be used */
	ConfigProblems said;      /* warnings of the configuration that were given to somebody */
	uint64_t partial_version; /* of one of which "dynamic" is what can be used */
	bool withholds_bootstrap; /* see host_withhold_bootstrap() */
	bool has_bad_source; /* "standby_cluster" is among what is left out */
	HaSettings ha_settings;
	json_t *failsafe_slots; /* owned; HaCommand.slots of the command with the id below */
	uint64_t failsafe_slots_id;

	Dcs *dcs; /* NULL until configured */
	DcsConfig dcs_config;
	bool is_reachable;
	bool has_been_told; /* the store has answered, or failed to, since it was opened */
	Peers *peers;

	bool is_driving;
	uint32_t generation;
	bool has_lost_baton; /* to a newer generation, and has not told the other home that it knows */
	int64_t wake_at_ms; /* INT64_MAX = none */
	int64_t last_tick_ms;

	HaPostgres postgres;
	bool has_postgres;
	int64_t postgres_at_ms; /* when we were told */
	bool postgres_is_queued;
	bool view_is_queued;
	bool is_cluster_hidden; /* host_hide_cluster() */
	bool tick_is_queued;
	bool ask_members_is_queued;

	HostInput *queue; /* HOST_QUEUE of them, a ring */
	int queue_first;
	int queue_count;
	uint64_t commands[HA_COMMANDS_MAX * 2]; /* given to the engine, not answered yet */
	int n_commands;

	HostEdit edits[HOST_EDITS];
	HostPut puts[HOST_PUTS];
	HostMove moves[HOST_MOVES];
	int n_moves;
	uint64_t next_request_id;
	uint64_t ask_id;     /* of host_ask_store(); 0 = none under way */
	uint64_t release_id; /* of the last HA_RELEASE; 0 = it can do nothing any more */
	uint64_t refusals[DCS_DELETE + 1]; /* by operation: hash of what was said of its last failure */
	int64_t answered_ms; /* host_store_answered_ms() */

	HostEvents events;
	DecisionLog decision_log;
	uint64_t snapshot_number;
	json_t *health;     /* owned; in the worker: the supervisor's last verdict, or NULL */
	int32_t health_pid; /* of that supervisor */

	Trace *trace;     /* NULL: nothing is recorded */
	bool has_stepped; /* the engine's node is not as ha_node_create() made it */
};

/* Copy a text, cutting it if it must be. */
static inline void
host_copy_text(char *to, size_t size, const char *from)
{
	size_t length = from == NULL ? 0 : strlen(from);

	if (length >= size)
		length = size - 1;
	if (length > 0)
		memcpy(to, from, length);
	to[length] = '\0';
}

/* host.c */
extern void host_log(const Host *host, int level, const char *message, const char *detail);
extern void host_event(Host *host, const char *kind, const char *rule, const char *reason);
extern void host_answer(Host *host, uint64_t command_id, bool ok, const char *text,
                        const char *detail, const char *sqlstate);
extern bool host_watch_fd(Host *host, int fd, Error *error) MUST_CHECK;

/* queue.c */
extern HostInput *queue_push(Host *host, HaInputKind kind); /* NULL: full */
extern void queue_set_text(HostInput *input, const char *text);
extern bool queue_pop(Host *host, HostInput *input);
extern void queue_push_once(Host *host, HaInputKind kind, bool *is_queued);
extern void queue_push_reachable(Host *host, const char *reason);
extern void queue_push_not_sent(Host *host, uint64_t request_id, const char *reason);
extern void queue_clear(Host *host);
extern bool command_remember(Host *host, uint64_t id);
extern void command_forget(Host *host, uint64_t id);
extern void commands_give_up(Host *host, const char *reason);

/* host_trace.c */
extern void host_step_engine(Host *host, const HaInput *input, HaActions *actions);
extern bool host_load_engine(Host *host, const char *saved, int64_t now_ms);

/* host_drive.c */
extern bool host_holds_baton(Host *host);
extern void host_lose_baton(Host *host);

/* host_settings.c */
extern bool host_apply_dynamic(Host *host, const ClusterView *view);

/* host_store.c */
extern bool host_configure_dcs(Host *host, const Settings *settings, Error *error) MUST_CHECK;
extern void host_act_on_store(Host *host, const HaAction *action);
extern void host_tell_sighting(Host *host);
extern void host_hear_sighting(Host *host);

/* host_act.c */
extern void host_log_held_decision(Host *host);
extern void host_carry_out(Host *host, const HaAction *action);

/* edit_config.c */
extern void edit_reply(Host *host, const DcsReply *reply);
extern void edit_process(Host *host, int64_t now_ms);
extern int64_t edit_deadline_ms(const Host *host); /* INT64_MAX = none */
extern void edit_give_up(Host *host, const char *reason);

/* host_move.c */
extern bool move_take(Host *host, const HaCommand *command);
extern void move_replied(Host *host, uint64_t put_id, const DcsReply *reply);
extern void move_process(Host *host, int64_t now_ms);
extern int64_t move_deadline_ms(const Host *host); /* INT64_MAX = none */
extern void move_give_up(Host *host, const char *reason);

/* put_key.c */
extern bool put_for_move(Host *host, uint64_t move_id, const FailoverRequest *request);
extern void put_reply(Host *host, const DcsReply *reply);
extern void put_give_up(Host *host, const char *reason);

#endif /* PATRONI_NODE_HOST_INTERNAL_H */
