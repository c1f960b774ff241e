/*-------------------------------------------------------------------------
 *
 * facts.h
 *      What a decision can depend on, what can be decided, and the tables.
 *
 * No dependency beyond the C library's headers: see rules.h.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_FACTS_H
#define PATRONI_HA_FACTS_H

#include <stdint.h>

/* One word of bits; there are more than 64 facts. */
__extension__ typedef unsigned __int128 HaFacts;

#define HA_FACT_BITS	128

/*
 * Why a member may not lead, in words that follow its name: the same in the
 * tables, in what people are told of other members (fitness.c) and below.
 */
#define HA_IS_TAGGED		"is tagged nofailover"
#define HA_HANGS			"hangs"
#define HA_GIVES_WAY		"could not mark timeline ids as taken in its data directory, and gives way to others for a ttl"
#define HA_IS_UNREADY		"cannot get ready to be a primary"
#define HA_HAS_PROMISED		"has promised not to lead"
#define HA_IS_OUTDATED		"is on an older timeline than the cluster"
#define HA_HOLDS_REPLAY		"has WAL replay paused: run SELECT pg_wal_replay_resume() there before a switchover to it"
#define HA_LAGS				"lags more than maximum_lag_on_failover"

#define HA_FACTS(X) \
	X(PAUSED,			"the cluster is paused") \
	X(STANDBY_CLUSTER,	"this is a standby cluster") \
	X(SOURCE_SURE,		"the store has just confirmed which server is its source") \
	X(LEADER_STREAMS,	"the standby leader streams from the source") \
	X(STORE_SILENT,		"the store does not answer") \
	X(LEASE_MINE,		"this member holds the leader lease") \
	X(LEASE_UNSURE,		"the leader key names this member but the lease is not confirmed") \
	X(LEASE_FREE,		"the leader lease is free") \
	X(LEASE_OTHER,		"another member holds the leader lease") \
	X(LEASE_OVER,		"the deadline of the lease has passed") \
	X(GRACE_OVER,		"the store has been silent for longer than the grace period") \
	X(INITIALIZED,		"the cluster has a system identifier") \
	X(INITIALIZE_TAKEN,	"another member is bootstrapping the cluster") \
	X(NAME_TAKEN,		"another node runs under this member's name") \
	X(FOREIGN,			"the data directory belongs to another cluster") \
	X(MAY_BOOTSTRAP,	"the configuration has a bootstrap section") \
	X(NAME_MINE,		"the store shows this node under its member's name") \
	X(BOOTSTRAPPING,	"this member is bootstrapping the cluster") \
	X(BOOTSTRAP_VOID,	"the new cluster could not be set up") \
	X(DATA_UNKNOWN,		"the data directory has not been looked at") \
	X(DATA_EMPTY,		"the data directory is empty") \
	X(DATA_UNREADABLE,	"the data directory cannot be used") \
	X(STOPPED,			"the server is not running") \
	X(STARTING,			"the server is starting") \
	X(STOPPING,			"the server is stopping") \
	X(RUNNING,			"the server is running") \
	X(OBSERVED,			"the worker sees the server") \
	X(PRIMARY,			"the server is a primary") \
	X(WAS_PRIMARY,		"the data directory is that of a primary") \
	X(CLEAN,			"the server was shut down cleanly") \
	X(PROMOTING,		"the server is being promoted") \
	X(TIMELINE_CLAIMED,	"the id of the next timeline is recorded in the store") \
	X(TIMELINES_UNMARKED,	"the server would choose a timeline id that another promotion took") \
	X(CANNOT_MARK,		"this member tried in vain to mark timeline ids as taken") \
	X(TIMELINE_OLD,		"the cluster is on a newer timeline") \
	X(TIMELINE_LACKED,	"check_timeline is off and this member has nothing of the last leader's timeline") \
	X(TASK,				"a task is running") \
	X(TASK_PAUSE,		"the last task failed a moment ago") \
	X(GOAL_SWITCHOVER,	"a switchover away from this member is under way") \
	X(GOAL_RESTART,		"a restart of this member is under way") \
	X(GOAL_DEMOTE,		"this member is being demoted") \
	X(GOAL_REINIT,		"this member is being reinitialized") \
	X(GOAL_REPAIR,		"it has to be found out why this standby does not stream") \
	X(GOAL_SHUTDOWN,	"the supervisor was told to stop") \
	X(GOAL_REFUSE,		"this member refuses to take part") \
	X(GOAL_PREPARE,		"the promotion of this member is being prepared") \
	X(UNPREPARED,		"something has to be done before a promotion") \
	X(UNREADY,			"this member " HA_IS_UNREADY) \
	X(BACKS_OFF,		"WAL still arrives and primary_race_backoff is not over") \
	X(HANDED_OVER,		"a candidate has all of this member's WAL") \
	X(TAKER_UNPROMOTED,	"the member that leadership was handed over to is not a primary yet") \
	X(LEADER_UNPROMOTED,	"the new leader is not a primary yet") \
	X(HANDOVER_LATE,	"no candidate confirmed all of the WAL in time") \
	X(REQUEST,			"a switchover or failover is requested") \
	X(REQUEST_DUE,		"the requested time has come") \
	X(REQUEST_FOR_ME,	"the request names this member as the candidate") \
	X(REQUEST_FOR_OTHER,	"the request names another member that can take over") \
	X(NO_FAILOVER,		"this member " HA_IS_TAGGED) \
	X(LAGS,				"this member " HA_LAGS) \
	X(ASKING,			"the answers of the other members are awaited") \
	X(ASKED,			"the other members have been asked") \
	X(PRIMARY_ALIVE,	"another member says it is a primary") \
	X(PAUSED_LEADER,	"the leader during a pause may still accept writes") \
	X(MOST_WAL,			"no reachable member is better placed") \
	X(MISSED_WRITES,	"a member that may have more of the last leader's WAL has not answered") \
	X(START_TIMEOUT,	"primary_start_timeout is over or zero") \
	X(START_FAILED,		"the last start of the server failed") \
	X(START_STALLED,	"the standby is starting and its recovery has not advanced for longer than primary_start_timeout") \
	X(START_CHECK_DUE,	"the standby is still starting and has not been compared with the leader lately") \
	X(MAYBE_RESTORED,	"the DCS knows of later WAL than the last checkpoint of a server that this supervisor has not seen running") \
	X(RESTORED,			"the data directory is older than the WAL that the DCS knows of") \
	X(LOSSLESS,			"a candidate has all of the crashed primary's WAL that clients know of") \
	X(CANDIDATE,		"another member could take over") \
	X(WAL_END_KNOWN,	"the end of the WAL on disk is known") \
	X(CLONE_SOURCE,		"there is a member to clone from") \
	X(CLONES_ALONE,		"a replica method needs no leader") \
	X(CHECKED,			"it is known whether the data directory has diverged") \
	X(DIVERGED,			"this member has WAL that the leader does not have") \
	X(CAN_REWIND,		"pg_rewind can be used") \
	X(REWIND_FAILED,	"pg_rewind has failed") \
	X(MAY_REMOVE,		"the configuration allows the data directory to be removed") \
	X(LEADER_CHECKPOINT_PENDING,	"the leader is not promoted yet or has not finished its checkpoint after that") \
	X(FOLLOWS,			"the server follows the right member") \
	X(STREAM_LOST,		"the server has not streamed for a while or cannot") \
	X(REPLAY_PAUSED,	"replay of WAL is paused") \
	X(SYNC_DENIES,		"the sync key does not let this member lead") \
	X(SYNC_UNREADY,		"synchronous replication is not prepared for a primary here") \
	X(FAILSAFE,			"all members agree that this one goes on leading") \
	X(PROMISED,			"this member " HA_HAS_PROMISED) \
	X(NOT_LISTED,		"the failsafe key names other members only") \
	X(HANGS,			"this server " HA_HANGS) \
	X(SUCCESSOR,		"another member has answered that can take over from it") \
	X(CUT_OFF,			"commits wait for standbys and no other member answers") \
	X(MISSED,			"a synchronous standby reaches other members and not this one") \
	X(GAVE_LEAD,		"this member gave the lead to members that do not reach it") \
	X(CRASH_GAVE_LEAD,	"this member has just given the lead away after a crash")

enum
{
#define HA_FACT_BIT(name, text) HA_BIT_##name,
	HA_FACTS(HA_FACT_BIT)
#undef HA_FACT_BIT
	HA_FACT_COUNT
};

/* One constant a fact: LEASE_FREE, ... */
#define HA_FACT(name)	((HaFacts) 1 << HA_BIT_##name)

/* What can be decided.  The words are those of patroni.rules(). */
#define HA_VERBS(X) \
	X(WAIT,				"wait") \
	X(SUPERVISE_TASK,	"let the task go on, or cancel it") \
	X(REGAIN_LEASE,		"confirm the lease") \
	X(ACQUIRE,			"acquire the leader lease") \
	X(RELEASE,			"release the leader lease") \
	X(ASK_PEERS,		"ask the other members") \
	X(CLAIM_TIMELINE,	"record the id of the next timeline") \
	X(MARK_TIMELINES,	"mark timeline ids as taken") \
	X(PREPARE,			"prepare the promotion") \
	X(PROMOTE,			"promote the server") \
	X(LEAD,				"lead") \
	X(FOLLOW,			"follow the leader") \
	X(RESUME_REPLAY,	"resume replay") \
	X(DEMOTE,			"stop at once and come back as a standby") \
	X(DEMOTE_OFFLINE,	"restart as a standby of nobody") \
	X(REPAIR,			"find out why it does not stream") \
	X(SWITCHOVER,		"check the request and hand over") \
	X(STOP_FAST,		"stop the server") \
	X(STOP_IMMEDIATE,	"stop the server at once") \
	X(FOLLOW_NOBODY,	"follow nobody") \
	X(FINISH_HANDOVER,	"release the leader lease to the candidate") \
	X(ABORT_HANDOVER,	"give up the switchover and start again as primary") \
	X(CLAIM_INITIALIZE,	"claim the bootstrap of the cluster") \
	X(INITDB,			"create a new cluster") \
	X(POST_BOOTSTRAP,	"create roles and the extension") \
	X(MOVE_ASIDE,		"keep the data directory under another name") \
	X(GIVE_UP_BOOTSTRAP,	"let others create the cluster and end the supervisor") \
	X(CLONE,			"clone another member") \
	X(START_PRIMARY,	"start as primary") \
	X(START_STANDBY,	"start as standby") \
	X(CHECK_START,		"compare with the leader while the server keeps starting") \
	X(CHECK_DIVERGENCE,	"compare the timelines with the leader's") \
	X(REWIND,			"run pg_rewind") \
	X(REMOVE_DATA,		"remove the data directory") \
	X(FIND_WAL_END,		"find the end of the WAL on disk") \
	X(HAND_OVER_CRASHED,	"release the leader lease instead of restarting") \
	X(EXIT_STOPPED,		"release the leader lease and end the supervisor") \
	X(REFUSE,			"refuse to take part")

typedef enum HaVerb
{
#define HA_VERB_ENUM(name, text) HA_DO_##name,
	HA_VERBS(HA_VERB_ENUM)
#undef HA_VERB_ENUM
	HA_VERB_COUNT
} HaVerb;

/* Which words a decision is told in: those of its row, or others with what is known then.  words.c has them. */
typedef enum HaSays
{
	HA_SAYS_BECAUSE,			/* as the row has it */
	HA_SAYS_ROUND,				/* likewise, but once for all rounds of questions that end alike */
	HA_SAYS_BETTER,				/* who is better placed */
	HA_SAYS_GIVING_WAY,			/* who gives way, if anybody does */
	HA_SAYS_LEADER,				/* whom it follows */
	HA_SAYS_LEAD,				/* that it leads in spite of a hanging server, if so */
	HA_SAYS_HANG,				/* and what was measured */
	HA_SAYS_DATA,				/* what is wrong with the data directory */
	HA_SAYS_WAITING,			/* and what the member is waiting for */
	HA_SAYS_TASK,				/* which task runs */
	HA_SAYS_FAILED_TASK,		/* which one failed, and why */
	HA_SAYS_REFUSAL,			/* and who did not agree that it goes on without the store */
	HA_SAYS_PROMISE,			/* to whom it has promised not to lead */
	HA_SAYS_PAUSED_LEADER,		/* who may still accept writes, and what the operator can do */
	HA_SAYS_SYNC,				/* what the sync key says */
	HA_SAYS_UNREADY,			/* and what is in the way */
} HaSays;

typedef struct HaRule
{
	const char *name;
	HaFacts		when;			/* all of these hold */
	HaFacts		unless;			/* none of these holds */
	HaVerb		then;
	const char *because;
	HaSays		says;
} HaRule;

/* The first row whose facts hold decides; the last row matches always. */
extern const HaRule ha_life_rules[];		/* no server, or a goal for the supervisor */
extern const HaRule ha_leader_rules[];		/* a running server, the lease is ours */
extern const HaRule ha_standby_leader_rules[];	/* likewise, in a standby cluster */
extern const HaRule ha_race_rules[];		/* a running server, the lease is free */
extern const HaRule ha_follower_rules[];	/* a running server, another leads */
extern const HaRule ha_outage_rules[];		/* a running server, the store is silent */

extern const HaRule *ha_match(const HaRule *rules, HaFacts facts);

/* The tables by name, for tests and patroni.rules(). */
typedef struct HaRuleTable
{
	const char *name;
	const HaRule *rules;
	int			n_rules;
} HaRuleTable;

extern const HaRuleTable ha_rule_tables[];
extern const int ha_n_rule_tables;

#endif							/* PATRONI_HA_FACTS_H */
