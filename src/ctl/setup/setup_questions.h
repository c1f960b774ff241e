/*-------------------------------------------------------------------------
 *
 * setup_questions.h
 *      What "patroni_ctl setup" must know of a new cluster, from options or from questions.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SETUP_QUESTIONS_H
#define PATRONI_CTL_SETUP_QUESTIONS_H

#include "config/ports.h"
#include "ctl/ctl.h"

#define SETUP_ANSWER_MAX 1024

/* No text needs an escape in YAML's double quotes. */
typedef struct SetupAnswers
{
	char scope[SETUP_ANSWER_MAX];
	char members[SETUP_ANSWER_MAX]; /* the voters; with commas or spaces, as the clients */
	char clients[SETUP_ANSWER_MAX];
	char repository[SETUP_ANSWER_MAX]; /* of the backups; "": none */
	bool is_synchronous;
	bool is_secure;
	json_t *nodes;					  /* owned; the setting "nodes", or NULL */
	int64_t memory_mb;				  /* 0: PostgreSQL's defaults stay */
	char data_dir[SETTINGS_PATH_MAX]; /* "": the default, as for the next two */
	char wal_dir[SETTINGS_PATH_MAX];
	char dcs_dir[SETTINGS_PATH_MAX];
	NodePorts ports;
} SetupAnswers;

extern bool setup_check_clients(const char *answer, Error *error);
extern bool setup_ask(const Ctl *ctl, bool has_standby_names, SetupAnswers *answers) MUST_CHECK;

#endif /* PATRONI_CTL_SETUP_QUESTIONS_H */
