/*-------------------------------------------------------------------------
 *
 * shared_files.c
 *      Restores the lease page and the socket after they were removed from /dev/shm.
 *
 * systemd-logind removes them, with the server's own files there, if RemoveIPC is on and their owner
 * is no system user (logind.conf(5)).  The running processes keep the page that they have mapped, so
 * the fence still works.  It is replaced only when no server runs.
 *-------------------------------------------------------------------------
 */
#include "supervisor/shared_files.h"

#include <errno.h>
#include <signal.h>
#include <sys/stat.h>

#include "daemon/log.h"
#include "supervisor/supervisor_internal.h"

#define REMOVE_IPC_HINT "Set RemoveIPC=no in /etc/systemd/logind.conf."

/* Create what is missing, as far as that is possible now.  Failures are tried again later. */
void
shared_files_restore(Supervisor *supervisor)
{
	LeaseHealth *health = &supervisor->page->health;
	struct stat status;
	Error error;

	error_clear(&error);
	if (supervisor->listen_event != NULL && lstat(supervisor->socket_path, &status) != 0 &&
		errno == ENOENT && link_listen(supervisor, &error))
		log_write(LOG_LEVEL_WARNING, "created the worker's socket again: it was removed", NULL,
				  REMOVE_IPC_HINT);
	if (fstat(supervisor->page_fd, &status) != 0 || status.st_nlink > 0)
		return;
	if (atomic_exchange(&health->is_unlinked, 1) == 0)
		log_write(LOG_LEVEL_WARNING, "the lease page was removed from /dev/shm",
				  "It is created again when PostgreSQL is restarted.", REMOVE_IPC_HINT);
	if (postmaster_attach(supervisor->postmaster) ||
		task_running(supervisor->tasks) != HA_TASK_NONE ||
		!lease_page_restore(supervisor->page_name, supervisor->page, &supervisor->page_fd, &error))
		return;
	atomic_store(&health->is_unlinked, 0);
	log_write(LOG_LEVEL_LOG, "created the lease page again", NULL, NULL);
}

/* Likewise, and stop a server that needs a restart.  The HA loop then starts it again. */
void
shared_files_turn(Supervisor *supervisor)
{
	static pid_t stopped;
	const HaPostgres *postgres = host_last_postgres(supervisor->host);
	SelfFacts facts = observe_self_facts(supervisor);
	pid_t server = postmaster_pid(supervisor->postmaster);
	const char *because;
	Error error;

	shared_files_restore(supervisor);
	if (postgres == NULL || server == 0 || server == stopped ||
		task_running(supervisor->tasks) != HA_TASK_NONE ||
		(because = self_check_needs_restart(&facts, postgres)) == NULL)
		return;
	stopped = server;
	log_write(LOG_LEVEL_WARNING, "restarting PostgreSQL", because, REMOVE_IPC_HINT);
	error_clear(&error);
	if (!postmaster_signal(supervisor->postmaster, SIGINT, &error))
		log_error(LOG_LEVEL_WARNING, &error);
}
