/*-------------------------------------------------------------------------
 *
 * futex.c
 *      A wait in shared memory that is cheap enough for every commit.
 *
 * A ConditionVariable costs a kill() for each sleeper, who then needs epoll_wait() and a
 * read() of its signalfd.  Here each sleeper makes one system call, and the waker one
 * for all of them.  No function raises an error.
 *
 * Source: futex(2).
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/futex.h"

#include <limits.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "utils/wait_event.h"

/* Initialize a futex in new shared memory. */
void
futex_init(Futex *futex)
{
	pg_atomic_init_u32(&futex->word, 0);
}

/* Ask to be woken.  Test the condition after this, then pass the result to futex_sleep(). */
uint32
futex_prepare(Futex *futex)
{
	return pg_atomic_fetch_or_u32(&futex->word, 1) | 1;
}

/*
 * Sleep for at most "timeout_us", unless futex_wake_all() was called after the
 * futex_prepare() that returned "ticket".  May return early.
 */
void
futex_sleep(Futex *futex, uint32 ticket, int64 timeout_us)
{
	const struct timespec timeout = { .tv_sec = timeout_us / 1000000,
									  .tv_nsec = timeout_us % 1000000 * 1000 };

	pgstat_report_wait_start(PG_WAIT_EXTENSION);
	(void) syscall(SYS_futex, &futex->word.value, FUTEX_WAIT, ticket, &timeout, NULL, 0);
	pgstat_report_wait_end();
}

/* Wake all sleepers, after the condition was changed.  Makes no system call if there is none. */
void
futex_wake_all(Futex *futex)
{
	uint32 word;

	pg_memory_barrier();
	word = pg_atomic_read_u32(&futex->word);
	/* if the exchange fails, another process has changed the word, and wakes them */
	if ((word & 1) != 0 && pg_atomic_compare_exchange_u32(&futex->word, &word, word + 1))
		(void) syscall(SYS_futex, &futex->word.value, FUTEX_WAKE, INT_MAX, NULL, NULL, 0);
}
