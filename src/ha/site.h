/*-------------------------------------------------------------------------
 *
 * site.h
 *      Failover between two sites: the engine's state, and what site_*.c and
 *      goal/site_switchover.c share.  See docs/internals/multisite.md.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_SITE_H
#define PATRONI_HA_SITE_H

#include <jansson.h>

#include "base/error.h"
#include "ha/facts.h"
#include "ha/ha.h"

/* What the site lease in the witness means for this site. */
typedef enum SiteStanding
{
	SITE_UNKNOWN,  /* the witness or the local DCS has not been read */
	SITE_CONFLICT, /* another program uses the path in the witness */
	SITE_MISNAMED, /* multisite.name is not the name of this site */
	SITE_FOREIGN,  /* it is the lease of another database cluster */
	SITE_MISSING,  /* it is absent, of a former witness, or older than a known term */
	SITE_OURS,
	SITE_OTHER,
} SiteStanding;

/* The site lease as this member has watched it.  Saved. */
typedef struct SiteWatch
{
	uint64_t hash;	  /* of its text; 0 = never read */
	int64_t since_ms; /* when that text was first seen */
	uint64_t number;
	uint64_t highest_number;
	uint32_t highest_timeline;
	bool is_rolled_back; /* this text replaced a newer one */
	int64_t heard_again_ms;
} SiteWatch;

/* What this member's own writes have gained, under its current leader lock.  Saved. */
typedef struct SiteHold
{
	int64_t deadline_ms; /* 0 = none */
	int64_t renewed_ms;
	uint64_t term;
	uint32_t timeline;		 /* reserved for its promotion; 0 = none */
	bool is_pause_confirmed; /* the lease forbids a takeover */
} SiteHold;

typedef struct HaSite
{
	/* read anew by each process */
	SitesView witness;
	SiteMirror mirror;
	bool is_silent;
	int64_t silent_since_ms;
	int64_t other_at_ms;   /* SiteReport.at_ms of the other site; 0 = it has no report */
	int64_t other_seen_ms; /* when this process last saw that change; 0 = never */
	int64_t observed_ms;   /* when the worker last reported the WAL position */

	/* derived at the start of each step */
	SiteStanding standing;
	uint64_t known_term; /* the newest that is known apart from the lease; 0 = none */
	char known_site[CLUSTER_SITE_MAX];

	/* the last write of the lease */
	SiteHold sent;		/* what it gains if it succeeds */
	uint64_t sent_base; /* hash of the text that it replaces */
	bool is_sent_offer;
	int64_t confirmed_ms;

	int64_t reported_ms;
	const char *logged_rule; /* static */

	/* saved */
	SiteWatch watch;
	SiteHold hold;
	bool was_enabled;
	bool is_bound;					  /* this member accepts writes only under the site lease */
	bool is_offering;				  /* the other site may still accept an offer of the lease */
	bool is_superseded;				  /* see site_replaced.c */
	char request_id[SITE_ID_MAX];	  /* the switchover that this member handled last */
	int64_t request_seen_ms;		  /* when it first saw that request */
	char refusal[CLUSTER_REASON_MAX]; /* why that failed; "" = it has not */
} HaSite;

/* Why this site does or does not act. */
typedef struct SiteVerdict
{
	const char *rule; /* static */
	bool has_problem;
	char because[HA_REASON_MAX];
} SiteVerdict;

/* site_watch.c */
extern void ha_site_take_witness(HaNode *node, const ClusterView *view);
extern void ha_site_take_reachable(HaNode *node, bool is_reachable);
extern void ha_site_judge_standing(HaNode *node);
extern bool ha_site_is_own(const HaNode *node, const char *site);
extern uint64_t ha_site_system_identifier(const HaNode *node);
extern int64_t ha_site_expiry_ms(const HaNode *node);
extern int64_t ha_site_interval_ms(const HaNode *node);
extern int64_t ha_site_timeout_ms(const HaNode *node);
extern bool ha_site_request_is_fresh(const HaNode *node);

/* site_lease.c */
extern void ha_site_look(HaNode *node);
extern void ha_site_act(HaNode *node);
extern void ha_site_replied(HaNode *node, const HaReply *reply);
extern bool ha_site_obeys(const HaNode *node);
extern bool ha_site_leads(const HaNode *node);
extern int64_t ha_site_fence_limit_ms(const HaNode *node);
extern bool ha_site_allows_pause(const HaNode *node);
extern uint32_t ha_site_claimed_timeline(const HaNode *node);
extern bool ha_site_cannot_renew(const HaNode *node, SiteVerdict *verdict);
extern void ha_site_begin_lease(const HaNode *node, SiteLease *next);
extern void ha_site_write_lease(HaNode *node, SiteLease *next, const char *rule,
								const char *because);
extern HaFacts ha_site_facts(HaNode *node);
extern bool ha_site_save(const HaNode *node, json_t *all);
extern void ha_site_load(HaNode *node, const json_t *all);

/* site_replaced.c */
extern bool ha_site_is_related(const HaNode *node);
extern void ha_site_describe_mark(const HaNode *node, SiteLease *next);
extern void ha_site_look_at_mark(HaNode *node);

/* site_takeover.c */
extern bool ha_site_is_forced(const HaNode *node);
extern bool ha_site_is_unfit(const HaNode *node, SiteVerdict *verdict);
extern bool ha_site_cannot_take_over(const HaNode *node, bool accepts_loss, SiteVerdict *verdict);
extern bool ha_site_expects_takeover(const HaNode *node);
extern bool ha_site_lacks_resumed_wal(const HaNode *node);
extern bool ha_site_awaits_other(const HaNode *node);
extern bool ha_site_is_chosen(const HaNode *node);
extern void ha_site_take_over(HaNode *node);

/* site_publish.c */
extern void ha_site_addresses(const HaNode *node, char host[SITE_HOSTS_MAX],
							  char port[SITE_PORTS_MAX]);
extern const char *ha_site_unfenced_member(const HaNode *node);
extern void ha_site_put_witness(HaNode *node, SiteKey key, char *text, const char *rule,
								const char *because);
extern void ha_site_publish(HaNode *node);

/* site_status.c */
extern bool ha_site_say(SiteVerdict *verdict, bool has_problem, const char *rule,
						const char *because, ...) PRINTF_LIKE(4, 5);
extern void ha_site_verdict(const HaNode *node, SiteVerdict *verdict);
extern void ha_site_log(HaNode *node);

/* goal/site_switchover.c */
extern bool ha_site_switchover_is_requested(const HaNode *node);
extern void ha_do_site_switchover(HaNode *node, const HaRule *rule);
extern void ha_site_describe_switchover(const HaNode *node, SiteLease *next);

#endif /* PATRONI_HA_SITE_H */
