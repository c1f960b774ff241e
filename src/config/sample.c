/*-------------------------------------------------------------------------
 *
 * sample.c
 *      The configuration file of a new cluster, the same for all of its machines.
 *-------------------------------------------------------------------------
 */
#include "config/sample.h"

#include <inttypes.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "config/hba_members.h"

#define OLDEST_MAJOR 15
#define NEWEST_MAJOR 19

/* The newest PostgreSQL that is installed where Debian has it; without any the oldest that we serve. */
int
sample_newest_major(void)
{
	for (int major = NEWEST_MAJOR; major > OLDEST_MAJOR; major--)
	{
		char path[64];

		snprintf(path, sizeof(path), "/usr/lib/postgresql/%d/bin/postgres", major);
		if (access(path, X_OK) == 0)
			return major;
	}
	return OLDEST_MAJOR;
}

/* "username" unless "user" is NULL, and a new "password".  False: errno says why not. */
bool
sample_write_login(FILE *out, int indent, const char *user)
{
	uint64_t secret[2];

	if (getrandom(secret, sizeof(secret), 0) != sizeof(secret))
		return false;
	if (user != NULL)
		fprintf(out, "%*susername: %s\n", indent, "", user);
	fprintf(out, "%*spassword: \"%016" PRIx64 "%016" PRIx64 "\"\n", indent, "", secret[0],
			secret[1]);
	return true;
}

/* A shared certificate names no host, so it cannot pass verify-full. */
static void
write_verification(FILE *out, const Sample *sample)
{
	if (sample->ca != NULL)
		fprintf(out, "      sslmode: verify-full\n      sslrootcert: \"%s\"\n", sample->ca);
	else if (sample->certificate != NULL)
		fprintf(out, "      sslmode: verify-ca\n      sslrootcert: \"%s\"\n", sample->certificate);
}

/* The rest of the section "restapi", and the section "ctl". */
static void
write_https(FILE *out, const Sample *sample)
{
	fprintf(out,
			"  certfile: \"%s\"  # renew with: patroni_ctl renew-certificate\n"
			"  keyfile: \"%s\"\n"
			"  plain_http_checks: true  # health checks and metrics also answer plain HTTP\n"
			"  protect_config: true  # reading the configuration needs the password\n"
			"\nctl:  # members and patroni_ctl verify the REST API\n"
			"  cacert: \"%s\"\n"
			"  certfile: \"%s\"\n"
			"  keyfile: \"%s\"\n",
			sample->certificate, sample->key, sample->ca, sample->certificate, sample->key);
}

/* A line for each member; "as_network": as pg_hba.conf names one machine. */
static void
write_members(FILE *out, const char *members, const char *before, bool as_network,
			  const char *after)
{
	while (*(members += strspn(members, ", ")) != '\0')
	{
		size_t length = strcspn(members, ", ");
		const char *mask = memchr(members, ':', length) != NULL		  ? "/128"
						   : strspn(members, "0123456789.") == length ? "/32"
																	  : "";

		fprintf(out, "%s%.*s%s%s\n", before, (int) length, members, as_network ? mask : "", after);
		members += length;
	}
}

static void
write_hba(FILE *out, const Sample *sample)
{
	fputs("  pg_hba:\n    - local all all peer\n", out);
	if (sample->ca != NULL)
	{
		fputs("    - hostssl all,replication all samehost scram-sha-256\n"
			  "    - \"hostssl all,replication all " HBA_MEMBERS " scram-sha-256\""
			  "  # one line for each of \"members\"\n"
			  "    - hostssl all postgres,replicator all reject\n",
			  out);
		write_members(out, sample->clients, "    - \"hostssl all all ", false, " scram-sha-256\"");
		return;
	}
	fputs("    - host all,replication all samehost scram-sha-256\n", out);
	write_members(out, sample->members, "    - \"host all,replication all ", true,
				  " scram-sha-256\"");
	write_members(out, sample->clients, "    - \"host all all ", false, " scram-sha-256\"");
}

/* With new passwords.  False: errno says why not. */
bool
sample_write(FILE *out, const Sample *sample)
{
	bool ok;

	fprintf(out,
			"# The same file on all nodes.  It contains passwords: mode 0600, owned by postgres.\n"
			"scope: \"%s\"\n\n"
			"members:  # each node finds itself here by its address or host name\n",
			sample->scope);
	write_members(out, sample->members, "  - \"", false, "\"");
	fputs("\nraft:  # the built-in DCS\n", out);
	ok = sample_write_login(out, 2, NULL);
	fputs("\nrestapi:\n  authentication:\n", out);
	ok &= sample_write_login(out, 4, "admin");
	if (sample->ca != NULL)
		write_https(out, sample);
	if (sample->server_part != NULL)
		return ok && fputs(sample->server_part, out) >= 0 && fflush(out) == 0;
	fprintf(out,
			"\nbootstrap:  # used once; later: patroni_ctl edit-config\n"
			"  dcs:\n"
			"    ttl: 10\n"
			"    loop_wait: 5\n"
			"    retry_timeout: 3\n"
			"    heartbeat_timeout: 2s\n"
			"    switchover_warmup_timeout: 10\n"
			"    synchronous_mode: %s\n"
			"    postgresql:\n"
			"      use_pg_rewind: true\n"
			"      # a diverged member that cannot be rewound is cloned again\n"
			"      remove_data_directory_on_rewind_failure: true\n"
			"      remove_data_directory_on_diverged_timelines: true\n"
			"  initdb:\n"
			"    - encoding: UTF8\n"
			"    - locale: C.UTF-8\n"
			"    - data-checksums\n"
			"    - auth-local: peer\n"
			"    - auth-host: scram-sha-256\n"
			"\npostgresql:\n"
			"  bin_dir: /usr/lib/postgresql/%d/bin\n"
			"  data_dir: \"/var/lib/postgresql/%d/%s\"\n"
			"  pgpass: \"/var/lib/postgresql/.pgpass-%s\"\n"
			"  authentication:\n"
			"    superuser:\n",
			sample->is_synchronous ? "quorum" : "off", sample->major, sample->major, sample->scope,
			sample->scope);
	ok &= sample_write_login(out, 6, "postgres");
	write_verification(out, sample);
	fputs("    replication:\n", out);
	ok &= sample_write_login(out, 6, "replicator");
	write_verification(out, sample);
	fputs("  parameters:\n", out);
	if (sample->certificate != NULL)
		fprintf(out, "    ssl: on\n    ssl_cert_file: \"%s\"\n    ssl_key_file: \"%s\"\n",
				sample->certificate, sample->key);
	fputs("    unix_socket_directories: /var/run/postgresql\n", out);
	write_hba(out, sample);
	return ok && fflush(out) == 0;
}
