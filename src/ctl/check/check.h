/*-------------------------------------------------------------------------
 *
 * check.h
 *      What "patroni_ctl check" has looked at so far.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CHECK_H
#define PATRONI_CTL_CHECK_H

#include "ctl/ctl.h"

/* A certificate or password that ends sooner is a problem. */
#define CHECK_DAYS 60
#define CHECK_RENEW \
	"patroni_ctl renew-certificate on that node if setup made it; else replace the files, then: " \
	"patroni_ctl reload $"

typedef struct Check
{
	Ctl *ctl;
	const CtlGroup *group;
	const json_t *health;	 /* the verdict */
	const CtlMember *member; /* that is being looked at; NULL: the whole cluster */
	json_t *overview;		 /* of that member; NULL: it has given none */
	json_t *alike;			 /* what all should have alike: by its name, who had it first and how */
	json_t *remarks;		 /* by text: its remedy and the members that it applies to */
	json_t *rows;			 /* the findings, for a format other than pretty; else NULL */
	bool is_in_operation;	 /* an upgrade or a restore stops and starts the servers */
	int n_problems;
} Check;

extern void check_found(Check *check, const char *remedy, const char *format, ...)
	PRINTF_LIKE(3, 4);
extern void check_remark(Check *check, const char *remedy, const char *text);
extern void check_alike(Check *check, const char *what, const char *value, const char *remedy);
extern void check_server(Check *check);

#endif /* PATRONI_CTL_CHECK_H */
