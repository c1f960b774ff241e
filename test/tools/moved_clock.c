/*-------------------------------------------------------------------------
 *
 * moved_clock.c
 *      Preloaded, it moves the wall clock of a test's process, and no other clock.
 *
 * By as many seconds as the file $MOVED_CLOCK says, in one int64_t that may change at
 * any time.  Programs in Go, as etcd, ask no C library: they look the clock up in the
 * vDSO that their auxiliary vector names (runtime/vdso_linux.go).  So they are shown a
 * copy of its tables that leads here.
 *-------------------------------------------------------------------------
 */
#include <fcntl.h>
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *offset_s;

static int
moved(clockid_t clock, struct timespec *now)
{
	int status = (int) syscall(SYS_clock_gettime, clock, now);

	if (status == 0 && offset_s != NULL &&
		(clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
		now->tv_sec += *offset_s;
	return status;
}

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	return moved(clock, now);
}

int
gettimeofday(struct timeval *result, void *zone)
{
	struct timespec now = { 0 };

	(void) zone;
	moved(CLOCK_REALTIME, &now);
	TIMESPEC_TO_TIMEVAL(result, &now);
	return 0;
}

time_t
time(time_t *result)
{
	struct timespec now = { 0 };

	moved(CLOCK_REALTIME, &now);
	if (result != NULL)
		*result = now.tv_sec;
	return now.tv_sec;
}

/* A copy whose symbols lead to the original's functions, but for the clock. */
static uintptr_t
copy_vdso(const char *vdso)
{
	const Elf64_Ehdr *head = (const Elf64_Ehdr *) vdso;
	const Elf64_Shdr *sections = (const Elf64_Shdr *) (vdso + head->e_shoff);
	char *copy =
		mmap(NULL, head->e_shoff, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (copy == MAP_FAILED)
		abort();
	memcpy(copy, vdso, head->e_shoff);
	for (const Elf64_Shdr *table = sections; table < sections + head->e_shnum; table++)
	{
		if (table->sh_type != SHT_DYNSYM)
			continue;
		for (size_t at = 0; at < table->sh_size; at += sizeof(Elf64_Sym))
		{
			Elf64_Sym *symbol = (Elf64_Sym *) (copy + table->sh_offset + at);
			const char *name = vdso + sections[table->sh_link].sh_offset + symbol->st_name;

			symbol->st_value = strstr(name, "clock_gettime") != NULL
								   ? (uintptr_t) moved
								   : (uintptr_t) vdso + symbol->st_value;
			symbol->st_value -= (uintptr_t) copy;
		}
	}
	return (uintptr_t) copy;
}

/* The C library passes the arguments of main(); the vector is behind the environment. */
__attribute__((constructor)) static void
begin(int n_arguments, char **arguments)
{
	const char *path = getenv("MOVED_CLOCK");
	int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	char **word = arguments + n_arguments + 1;

	if (fd < 0)
		return;
	offset_s = mmap(NULL, sizeof(*offset_s), PROT_READ, MAP_SHARED, fd, 0);
	if (offset_s == MAP_FAILED)
		abort();
	close(fd);
	if (strcmp(basename(arguments[0]), "etcd") != 0)
		return;
	while (*word != NULL)
		word++;
	for (word++; word[0] != NULL; word += 2)
		if ((uintptr_t) word[0] == AT_SYSINFO_EHDR)
			*(uintptr_t *) &word[1] = copy_vdso(word[1]);
}
