/*-------------------------------------------------------------------------
 *
 * errand.h
 *      For wires whose store needs several exchanges to answer one question.
 *
 * Only etcd 3 can make all checks of a request itself.  With the others a wire reads
 * the keys, makes the checks on what it has read (errand_judge()), and writes on the
 * condition that those keys are as they were.  If they are not it begins again.
 *
 * Invariants:
 *  (1) An errand begins and ends in line_process(), and ends by its deadline.
 *  (2) It ends as WIRE_NOT_SENT only if no write of it may have happened.
 *  (3) One that is over is freed when line_process() returns.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_DCS_ERRAND_H
#define PATRONI_DCS_ERRAND_H

#include <jansson.h>

#include "cluster/text.h"
#include "dcs/http.h"
#include "dcs/wire.h"

#define ERRAND_PATH_MAX 4096

typedef struct Errand Errand;
typedef void (*ErrandStep)(Errand *errand);
/* "json" is the body, borrowed; NULL: it is none. */
typedef void (*ErrandReader)(Errand *errand, const HttpAnswer *http, json_t *json);

/* The first member of what a wire keeps for a handle. */
typedef struct Line Line;
struct Line
{
	const DcsConfig *config;
	json_t *options; /* those of the configuration */
	uint64_t options_hash;
	Http *http;
	Errand *errands;
	/* set by the wire */
	const char *title;
	ErrandStep begin;
	ErrandStep end;									/* however it has ended; may be NULL */
	void (*sign)(Line *line, HttpOptions *options); /* says who asks; may be NULL */
};

/* One attempt. */
struct Errand
{
	Line *line;
	Errand *next;
	WireAttempt *attempt; /* NULL: it is over */
	const WireRequest *request;
	char endpoint[320];
	int64_t deadline_ms; /* 0 = none */
	int64_t wake_ms;
	ErrandStep on_wake; /* NULL: it waits for no time */
	HttpRequest *exchange;
	ErrandReader on_answer;
	void *connection; /* in the place of these two, where the store speaks no HTTP */
	ErrandStep on_reply;
	bool is_writing;	 /* the exchange under way is a write */
	bool may_be_written; /* an earlier one may have changed the store */
	int n_rounds;
	int position;	   /* the wire's, as the next one */
	json_t *notes;	   /* an object */
	WireAnswer answer; /* so far: its keys are those that were read last */
};

/* The members of a Wire; "size" is that of the wire's own struct. */
extern void *line_open(size_t size, const DcsConfig *config, const char *title, ErrandStep begin,
					   Error *error);
extern void line_close(void *line);
extern int line_fd(const void *line);
extern int64_t line_timer_at_ms(const void *line, int64_t now_ms);
extern void line_process(void *line, int64_t now_ms);
extern void *line_compose(void *line, const WireRequest *request);
extern bool line_send(void *line, WireAttempt *attempt);
extern void line_cancel(void *line, WireAttempt *attempt);

extern HttpOptions errand_options(Errand *errand);
extern void errand_ask(Errand *errand, const char *method, const char *path, const char *body,
					   ErrandReader then);
extern void errand_ask_json(Errand *errand, const char *method, const char *path, json_t *body,
							ErrandReader then);
extern void errand_wait(Errand *errand, int64_t wait_ms, ErrandStep then);
extern void errand_again(Errand *errand);
extern void errand_end(Errand *errand);
extern void errand_fail(Errand *errand, WireOutcome outcome, const char *format, ...)
	PRINTF_LIKE(3, 4);
extern void errand_note_retry_after(Errand *errand, const HttpAnswer *http);
extern void errand_refused(Errand *errand, const HttpAnswer *http, const json_t *json);
extern bool errand_tell(Errand *errand);

/* errand_keys.c */
extern void errand_forget_keys(Errand *errand);
extern bool errand_add_key(Errand *errand, const char *name, const char *value, const char *session,
						   uint64_t version) MUST_CHECK;
extern const DcsKey *errand_key(const Errand *errand, const char *name);
extern bool errand_checks_hold(const Errand *errand);
extern bool errand_judge(Errand *errand);
extern void errand_written(Errand *errand, uint64_t version);
extern bool errand_invent_session(Errand *errand) MUST_CHECK;
extern int64_t invented_session_ttl_ms(const char *session);
extern void path_add(char *path, const char *format, ...) PRINTF_LIKE(2, 3);
extern void path_add_escaped(char *path, size_t size, const char *text);

#endif /* PATRONI_DCS_ERRAND_H */
