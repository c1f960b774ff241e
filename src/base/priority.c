/*-------------------------------------------------------------------------
 *
 * priority.c
 *      CPU priority for the processes that the leader lease or a promotion depends on.
 *
 * Among hundreds of busy backends, an equal share of the CPU is too little to finish a TLS
 * handshake before it times out.  Linux may first divide the CPU among sessions, and each backend
 * is one, so the session needs the priority too: see "The autogroup feature" in sched(7).
 *-------------------------------------------------------------------------
 */
#include "base/priority.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#define WANTED_NICE (-15) /* the weight of 28 other processes; LimitNICE in the units allows it */

/* False: the kernel, which accepts ten such changes a second, asks for another attempt. */
static bool
raise_session(pid_t pid)
{
	char path[64];
	bool is_done;
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/autogroup", (int) pid);
	/* a session that was begun by another process may be an operator's shell */
	fd = getsid(pid) == pid ? open(path, O_WRONLY | O_CLOEXEC) : -1;
	is_done = fd < 0 || dprintf(fd, "%d", WANTED_NICE) > 0 || errno != EAGAIN;
	if (fd >= 0)
		close(fd);
	return is_done;
}

static bool
raise_process(pid_t pid, bool is_inherited)
{
	static const struct sched_param normal = { 0 };

	/* a priority that the operator has set is left alone */
	if (getpriority(PRIO_PROCESS, (id_t) pid) == 0 && sched_getscheduler(pid) == SCHED_OTHER &&
		setpriority(PRIO_PROCESS, (id_t) pid, WANTED_NICE) == 0 && !is_inherited)
		(void) sched_setscheduler(pid, SCHED_OTHER | SCHED_RESET_ON_FORK, &normal);
	return getpriority(PRIO_PROCESS, (id_t) pid) != WANTED_NICE || raise_session(pid);
}

/*
 * Raise the priority of this process if it has the permission, and with "is_inherited" that of its
 * later children.  Never blocks.  Call it again until it returns true; further calls cost nothing.
 */
bool
priority_raise(bool is_inherited)
{
	static bool is_done;

	is_done = is_done || raise_process(getpid(), is_inherited);
	return is_done;
}

/* Try once to raise the priority of another process of this user.  Ignores errors and PID 0. */
void
priority_raise_other(pid_t pid)
{
	if (pid > 0)
		(void) raise_process(pid, false);
}
