/*-------------------------------------------------------------------------
 *
 * program.h
 *      The one way for patroni_ctl to run another program.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_PROGRAM_H
#define PATRONI_POSTGRES_PROGRAM_H

#include <limits.h>
#include <sys/types.h>

#include <libpq-fe.h>

#include "config/settings.h"

#define PROGRAM_NO_FILE		(-1) /* as a descriptor: /dev/null */
#define PROGRAM_NOT_STARTED 127	 /* the exit code, as in the shell */

#define PROGRAM_WORDS(...) ((const char *const[]){ __VA_ARGS__, NULL })

/* What is 0 or NULL is inherited from this process. */
typedef struct Program
{
	const char *const *words; /* PROGRAM_WORDS(); the first is searched in PATH */
	int input_fd;
	int output_fd;
	int error_fd; /* if set, it also receives the reason for PROGRAM_NOT_STARTED */
	const char *directory;
	int death_signal; /* sent to the program when this process exits */

	/* With either of the next two it is a client program, whose sessions are SESSION_SQL. */
	PGconn *session;	  /* it logs in as this connection has */
	int version_num;	  /* of the oldest server that it uses; by default that of "session" */
	const char *settings; /* further "-c name=value" for its sessions */
} Program;

extern const char *program_path(const Settings *settings, const char *name, char path[PATH_MAX]);
extern pid_t program_start(const Program *program, Error *error);
extern int program_wait(pid_t pid);
extern int program_run(const Program *program, Error *error);
extern bool program_call(bool (*work)(void *context, Error *error), void (*tick)(void *context),
						 void *context, Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_PROGRAM_H */
