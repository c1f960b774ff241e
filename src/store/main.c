/*-------------------------------------------------------------------------
 *
 * main.c
 *      The command line of patroni_store.
 *-------------------------------------------------------------------------
 */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/version.h"
#include "dcs/errand.h"
#include "store/keeper.h"
#include "supervisor/log.h"

enum
{
	STORE_EXIT_OK,
	STORE_EXIT_TROUBLE,
	STORE_EXIT_USAGE,
};

static void
print_help(void)
{
	printf("patroni_store runs this machine's server of a cluster's own consensus store.\n"
		   "\n"
		   "Usage:\n"
		   "  patroni_store CONFIG              run in the foreground\n"
		   "  patroni_store --validate CONFIG   check what it needs of a configuration\n"
		   "  patroni_store --help\n"
		   "  patroni_store --version\n"
		   "\n"
		   "CONFIG is the file of patroni_supervisor; only \"members\" and \"raft\" are needed.\n"
		   "The server is an etcd, which is set up, watched, and replaced if it loses its data.\n"
		   "\n"
		   "Signals:\n"
		   "  TERM, INT   stop the server, end\n"
		   "\n"
		   "Exit codes:\n"
		   "  0  it was told to end\n"
		   "  1  it cannot go on (trying again may help)\n"
		   "  2  the command line, the configuration or the user is wrong\n");
}

/* Its name and all of its addresses: etcd compares a certificate with where a server calls from. */
static void
list_names(const char *host, char *names)
{
	struct in6_addr unused;
	struct ifaddrs *list = NULL;

	path_add(names, "%s:%s",
			 inet_pton(AF_INET, host, &unused) == 1 || inet_pton(AF_INET6, host, &unused) == 1
				 ? "IP"
				 : "DNS",
			 host);
	if (getifaddrs(&list) != 0)
		return;
	for (const struct ifaddrs *item = list; item != NULL && strlen(names) < ERRAND_PATH_MAX / 2;
		 item = item->ifa_next)
	{
		int family = item->ifa_addr != NULL ? item->ifa_addr->sa_family : AF_UNSPEC;
		char text[INET6_ADDRSTRLEN];

		if (family == AF_INET)
			path_add(names, ",IP:%s",
					 inet_ntop(family, &((struct sockaddr_in *) item->ifa_addr)->sin_addr, text,
							   sizeof(text)));
		else if (family == AF_INET6)
			path_add(names, ",IP:%s",
					 inet_ntop(family, &((struct sockaddr_in6 *) item->ifa_addr)->sin6_addr, text,
							   sizeof(text)));
	}
	freeifaddrs(list);
}

/* False: it was said why not. */
static bool
read_settings(OwnStore *store, const char *path)
{
	LocalConfig *local = NULL;
	ConfigProblems problems;
	bool ok;

	config_problems_init(&problems);
	ok = local_config_read(&local, path, environ, &problems) &&
		 own_store_settings(store, local, &problems);
	for (int i = 0; i < problems.count; i++)
		log_problem(problems.items[i].is_error ? LOG_LEVEL_FATAL : LOG_LEVEL_WARNING,
					&problems.items[i]);
	config_problems_free(&problems);
	local_config_free(local);
	if (ok && store->self < 0)
		log_write(LOG_LEVEL_FATAL, "this machine is none of the store's servers",
				  "None of \"members\" is its host name or one of its addresses.",
				  "Say which one it is by \"raft.self_addr\".");
	return ok && store->self >= 0;
}

static int
run(Keeper *keeper)
{
	const OwnStore *store = &keeper->admin.store;
	char names[ERRAND_PATH_MAX] = "";
	uint64_t token = 0;
	bool ok = getrandom(&token, sizeof(token), 0) == sizeof(token) ||
			  error_set(&keeper->admin.error, "could not get a random number");

	snprintf(keeper->token, sizeof(keeper->token), "%016" PRIx64, token);
	list_names(store->voters[store->self].host, names);
	signal(SIGPIPE, SIG_IGN);
	log_format(LOG_LEVEL_LOG, "starting patroni_store %s as \"%s\", one of %d, in \"%s\"",
			   PATRONI_BGW_VERSION, store->voters[store->self].peer, store->n_voters,
			   store->data_dir);
	ok = ok && admin_open(&keeper->admin, names) && keeper_run(keeper, &keeper->admin.error);
	if (!ok)
		log_error(LOG_LEVEL_FATAL, &keeper->admin.error);
	admin_close(&keeper->admin);
	return ok ? STORE_EXIT_OK : STORE_EXIT_TROUBLE;
}

int
main(int argc, char **argv)
{
	static Keeper keeper;
	bool validates = argc > 1 && strcmp(argv[1], "--validate") == 0;
	const char *word = argv[1 + validates];

	if (word != NULL && strcmp(word, "--help") == 0)
		print_help();
	else if (word != NULL && strcmp(word, "--version") == 0)
		printf("patroni_store %s\n", PATRONI_BGW_VERSION);
	else if (word != NULL && (word[0] == '-' || argc > 2 + validates))
	{
		fprintf(stderr, "patroni_store: unknown argument \"%s\"\nTry \"patroni_store --help\".\n",
				word[0] == '-' ? word : argv[argc - 1]);
		return STORE_EXIT_USAGE;
	}
	else if (!read_settings(&keeper.admin.store, word))
		return STORE_EXIT_USAGE;
	else if (!validates && geteuid() == 0)
	{
		log_write(LOG_LEVEL_FATAL, "patroni_store cannot be run as root", NULL,
				  "Run it as the user \"postgres\".");
		return STORE_EXIT_USAGE;
	}
	else if (!validates)
		return run(&keeper);
	return STORE_EXIT_OK;
}
