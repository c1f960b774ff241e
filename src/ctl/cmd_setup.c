/*-------------------------------------------------------------------------
 *
 * cmd_setup.c
 *      patroni_ctl setup: from an installed package to a running machine of a new cluster.
 *
 * It can be run again at any point: a file that is there is never written, and nothing
 * is started while something stands in the way.
 *-------------------------------------------------------------------------
 */
#include "ctl/ctl.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <locale.h>
#include <netinet/in.h>
#include <pwd.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/text.h"
#include "config/own_store.h"
#include "config/sample.h"

#define DIRECTORY  "/etc/patroni_bgw/"
#define WORD	   "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
#define FREE_BYTES (UINT64_C(2) << 30) /* twice the default of max_wal_size */

typedef struct Setup
{
	const Ctl *ctl;
	const char *path;
	char stem[PATH_MAX]; /* the absolute path without ".yml" */
	char certificate[PATH_MAX + 8];
	char key[PATH_MAX + 8];
	bool is_witness;
	char store_unit[300]; /* "": systemd does not know of such a file, as the next one */
	char supervisor_unit[300];
	OwnStore store;
	Settings settings; /* not of a witness */
} Setup;

/* Does it end well?  Its output is dropped, its errors are not. */
static bool
run(const char *const *words)
{
	posix_spawn_file_actions_t actions;
	pid_t pid;
	int status = -1;

	fflush(stdout);
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
	if (posix_spawnp(&pid, words[0], &actions, NULL, (char *const *) words, environ) == 0)
		waitpid(pid, &status, 0);
	posix_spawn_file_actions_destroy(&actions);
	return status == 0;
}

#define RUN(...) run((const char *const[]){ __VA_ARGS__, NULL })

/* ---------------------------------------------------------------- the file */

/* The option, or the answer to the question, in 1024 bytes.  False: it was said why not, as of all below. */
static bool
learn(const Ctl *ctl, OptionId option, const char *question, const char *otherwise,
	  const char *letters, char *answer)
{
	char *typed = ctl->values[option] == NULL && !ctl->flags[OPTION_FORCE]
					  ? ctl_prompt(question, otherwise)
					  : NULL;
	const char *text = typed != NULL				 ? typed
					   : ctl->values[option] != NULL ? ctl->values[option]
													 : otherwise;
	bool ok = snprintf(answer, 1024, "%s", text != NULL ? text : "") < 1024 && answer[0] != '\0' &&
			  answer[strspn(answer, letters)] == '\0';

	free(typed);
	return ok || ctl_refuse("%s: \"%s\" cannot be used", question, answer);
}

/* In pg_hba.conf an address without a mask would keep the server from starting. */
static bool
are_networks(const char *list)
{
	while (*(list += strspn(list, ", ")) != '\0')
	{
		size_t length = strcspn(list, ", ");

		if (memchr(list, '/', length) == NULL &&
			(strspn(list, "0123456789.") == length || memchr(list, ':', length) != NULL))
			return ctl_refuse("\"%.*s\" is no network like 10.0.0.0/24", (int) length, list);
		list += length;
	}
	return true;
}

static bool
name_files(Setup *setup)
{
	char here[PATH_MAX] = "";
	bool is_relative = setup->path[0] != '/';
	const char *dot = strrchr(setup->path, '.');
	int length = dot != NULL && strchr(dot, '/') == NULL ? (int) (dot - setup->path) : PATH_MAX;

	if ((is_relative && getcwd(here, sizeof(here)) == NULL) ||
		snprintf(setup->stem, PATH_MAX, "%s%s%.*s", here, is_relative ? "/" : "", length,
				 setup->path) >= PATH_MAX ||
		strpbrk(setup->stem, "\"\\\n") != NULL)
		return ctl_refuse("The path %s cannot be used", setup->path);
	snprintf(setup->certificate, sizeof(setup->certificate), "%s.crt", setup->stem);
	snprintf(setup->key, sizeof(setup->key), "%s.key", setup->stem);
	return true;
}

/* One for all machines, signed by itself; unless there is one. */
static bool
make_certificate(const Setup *setup)
{
	return ((access(setup->key, F_OK) == 0 ||
			 RUN("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256",
				 "-out", setup->key)) &&
			(access(setup->certificate, F_OK) == 0 ||
			 RUN("openssl", "req", "-x509", "-days", "3650", "-subj", "/CN=patroni_bgw", "-key",
				 setup->key, "-out", setup->certificate))) ||
		   ctl_refuse("Could not make %s; it takes openssl: apt install openssl",
					  setup->certificate);
}

/* As it may have been copied. */
static bool
protect(const char *path)
{
	const struct passwd *postgres = geteuid() == 0 ? getpwnam("postgres") : NULL;

	if (geteuid() == 0 && postgres == NULL)
		return ctl_refuse("There is no user postgres: apt install postgresql-common");
	if (access(path, F_OK) != 0)
		return ctl_refuse("%s is missing: copy it from the machine that was set up first", path);
	if (chmod(path, 0600) != 0 ||
		(postgres != NULL && lchown(path, postgres->pw_uid, postgres->pw_gid) != 0))
		return ctl_refuse("Could not protect %s: %s", path, strerror(errno));
	return true;
}

/* Those that the file names, if they are ours. */
static bool
protect_certificate(const Setup *setup)
{
	const json_t *server = json_object_get(setup->settings.document, "postgresql");

	return strcmp(text_of(json_object_get(server, "parameters"), "ssl_key_file"), setup->key) !=
			   0 ||
		   (protect(setup->certificate) && protect(setup->key));
}

static bool
write_file(const Setup *setup)
{
	char scope[1024];
	char members[1024];
	char clients[1024];
	char synchronous[1024];
	Sample sample = { .scope = scope,
					  .members = members,
					  .clients = clients,
					  .tls = setup->stem,
					  .major = sample_newest_major() };
	FILE *out;
	bool ok;

	if (!learn(setup->ctl, OPTION_SCOPE, "Name of the cluster", "batman", WORD, scope) ||
		!learn(setup->ctl, OPTION_MEMBERS, "Addresses of its three machines, with commas", NULL,
			   WORD ".:, ", members) ||
		!learn(setup->ctl, OPTION_CLIENTS, "Networks that clients connect from", "samenet",
			   WORD ".:/, ", clients) ||
		!are_networks(clients) ||
		!learn(setup->ctl, OPTION_SYNCHRONOUS,
			   "Shall commits wait for a standby, so that a failover loses none", "yes", "yesno",
			   synchronous))
		return false;
	sample.is_synchronous = synchronous[0] != 'n';
	umask(077);
	out = fopen(setup->path, "wxe");
	if (out == NULL)
		return ctl_refuse("Could not create %s: %s", setup->path, strerror(errno));
	ok = sample_write(out, &sample);
	if (fclose(out) == 0 && ok)
		return true;
	ctl_fail("Could not write %s: %s", setup->path, strerror(errno));
	unlink(setup->path);
	return false;
}

static bool
read_file(Setup *setup)
{
	LocalConfig *local = NULL;
	ConfigProblems problems;
	bool ok;

	config_problems_init(&problems);
	ok = local_config_read(&local, setup->path, environ, &problems) &&
		 own_store_settings(&setup->store, local, &problems) &&
		 (setup->store.self < 0 || setup->is_witness ||
		  settings_merge(&setup->settings, local, NULL, &problems));
	if (!ok)
		ctl_fail_with_problems(&problems);
	config_problems_free(&problems);
	local_config_free(local);
	if (!ok)
		return false;
	if (setup->store.self < 0)
		return ctl_refuse(
			"None of the members is this machine's host name or one of its addresses");
	return protect(setup->path);
}

/* ---------------------------------------------------------------- this machine */

static bool
port_is_free(int port, const char *remedy)
{
	struct sockaddr_in any = { .sin_family = AF_INET, .sin_port = htons((uint16_t) port) };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int on = 1;
	bool is_used;

	if (fd < 0)
		return true;
	(void) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	is_used = bind(fd, (struct sockaddr *) &any, sizeof(any)) != 0 && errno == EADDRINUSE;
	close(fd);
	return !is_used || ctl_refuse("Port %d is in use; \"ss -ltnp\" says by whom%s", port, remedy);
}

static bool
is_active(const char *unit)
{
	return unit[0] != '\0' && RUN("systemctl", "is-active", unit);
}

static bool
store_can_run(const Setup *setup)
{
	struct timex clock = { .modes = 0 };
	bool ok =
		RUN("etcd", "--version") || ctl_refuse("etcd is not installed: apt install etcd-server");

	if (adjtimex(&clock) == TIME_ERROR)
		ctl_warn("The clock is not synchronized: timedatectl set-ntp true");
	if (is_active(setup->store_unit))
		return ok;
	ok &= port_is_free((int) strtol(strrchr(setup->store.bound.peer, ':') + 1, NULL, 10), "");
	ok &= port_is_free((int) strtol(strrchr(setup->store.bound.client, ':') + 1, NULL, 10), "");
	return ok;
}

static bool
has_locales(const Settings *settings)
{
	const json_t *option;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(settings->document, "bootstrap"), "initdb"),
					   i, option)
	{
		const char *name = text_of(option, "locale");
		locale_t locale = newlocale(LC_ALL_MASK, name[0] != '\0' ? name : "C", (locale_t) 0);

		if (locale == (locale_t) 0)
			return ctl_refuse("The locale %s is not installed: dpkg-reconfigure locales", name);
		freelocale(locale);
	}
	return true;
}

static bool
server_can_run(const Setup *setup)
{
	const Settings *settings = &setup->settings;
	const char *major = text_after(settings->bin_dir, "/usr/lib/postgresql/");
	char path[SETTINGS_PATH_MAX + 32];
	bool ok = has_locales(settings);
	struct statvfs disk = { .f_bavail = 0 };

	snprintf(path, sizeof(path), "%s/../lib/patroni_bgw.so", settings->bin_dir);
	if (major != NULL && access(path, F_OK) != 0)
		ok = ctl_refuse("The package postgresql-%.2s-patroni-bgw is not installed; all machines "
						"need the same major release",
						major);
	snprintf(path, sizeof(path), "%s", settings->data_dir);
	for (char *up = path; statvfs(up, &disk) != 0 && strcmp(up, "/") != 0;)
		up = dirname(up);
	if (disk.f_bavail * disk.f_frsize < FREE_BYTES)
		ctl_warn("There are only %d MB free for %s", (int) (disk.f_bavail * disk.f_frsize >> 20),
				 settings->data_dir);
	if (is_active(setup->supervisor_unit))
		return ok;
	snprintf(path, sizeof(path), "%s/PG_VERSION", settings->data_dir);
	if (access(path, F_OK) == 0)
		ok = ctl_refuse("%s has data already. Name another data_dir, or see docs/adopt-existing.md",
						settings->data_dir);
	ok &= port_is_free(settings->port,
					   ". If it is Debian's own cluster: systemctl disable --now postgresql");
	ok &= port_is_free(settings->restapi_listen.port, "");
	return ok;
}

/* ---------------------------------------------------------------- the start */

static void
name_units(Setup *setup)
{
	const char *file = text_after(setup->path, DIRECTORY);
	int length = file != NULL ? (int) strspn(file, WORD) : 0;

	if (length == 0 || strcmp(file + length, ".yml") != 0 ||
		access("/run/systemd/system", F_OK) != 0)
		return;
	snprintf(setup->store_unit, sizeof(setup->store_unit), "patroni_store@%.*s", length, file);
	snprintf(setup->supervisor_unit, sizeof(setup->supervisor_unit), "patroni_supervisor@%.*s",
			 length, file);
}

static bool
start(const Setup *setup)
{
	if (setup->store_unit[0] == '\0')
	{
		printf("This machine is ready. Run, as postgres:\n    patroni_store %s\n", setup->path);
		if (!setup->is_witness)
			printf("    patroni_supervisor %s\n", setup->path);
		return true;
	}
	if (!setup->ctl->flags[OPTION_FORCE] &&
		!ctl_confirm("This machine is ready. Start it, now and at each boot?"))
		return ctl_refuse("Nothing was started; run this again when it is time");
	if (!RUN("systemctl", "enable", "--now", "--no-block", setup->store_unit,
			 setup->is_witness ? NULL : setup->supervisor_unit))
		return ctl_refuse("Could not start %s", setup->store_unit);
	printf("Started. The cluster is made when all of its machines are. Then:\n    sudo patroni_ctl "
		   "-c %s check\n",
		   setup->path);
	return true;
}

/* Returns the exit code. */
int
command_setup(Ctl *ctl)
{
	static Setup setup;
	bool is_new;
	bool ok;

	setup.ctl = ctl;
	setup.path = ctl->n_words > 0 ? ctl->words[0] : DIRECTORY "main.yml";
	setup.is_witness = ctl->flags[OPTION_WITNESS];
	is_new = access(setup.path, F_OK) != 0;
	for (int option = OPTION_SCOPE; option <= OPTION_SYNCHRONOUS; option++)
		if (!is_new && ctl->values[option] != NULL)
			return ctl_fail("%s is there already. Run this without options to go on with it",
							setup.path);
	if (!name_files(&setup) || (is_new && !write_file(&setup)))
		return CTL_EXIT_ERROR;
	settings_init(&setup.settings);
	if (!read_file(&setup) || (is_new && !make_certificate(&setup)))
	{
		if (is_new)
			unlink(setup.path);
		return CTL_EXIT_ERROR;
	}
	if (is_new)
		printf("Wrote %s, with new passwords, and a certificate.\n"
			   "Copy %s.* to the other machines, and run \"patroni_ctl setup\" there.\n",
			   setup.path, setup.stem);
	name_units(&setup);
	ok = store_can_run(&setup);
	ok &= protect_certificate(&setup);
	ok &= setup.is_witness || server_can_run(&setup);
	return ok && start(&setup) ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
