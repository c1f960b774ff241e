/*-------------------------------------------------------------------------
 *
 * proxy_script.c
 *      The shell script that configures and starts PgBouncer or HAProxy on its host.
 *
 * docs/reference/proxies.md gives the reasons for the settings.
 *
 * Invariants:
 *  (1) The script is one compound command, so a truncated copy does nothing.
 *  (2) It replaces only the package's unchanged configuration, or its own for the same cluster.
 *  (3) Each file is replaced by a rename.  The script can be run again after any interruption.
 *  (4) Secrets are in here-documents, and never in the arguments of a process.
 *-------------------------------------------------------------------------
 */
#include "ctl/proxy/proxy.h"

#include <string.h>

#include "cluster/text.h"

#define CONTENT " <<'END_OF_FILE'\n"
#define END		"END_OF_FILE\n"

/* It uses the variables "service", "file" and "mark". */
static const char preamble[] =
	"fail() { printf 'Error: %s\\nHint: %s\\n' \"$1\" \"$2\" >&2; exit 1; }\n"
	"stage() { rm -f \"$1.new\"; cat > \"$1.new\"; chown \"${owner:-root}\" \"$1.new\"; "
	"sync \"$1.new\"; }\n"
	"put() { stage \"$1\"; mv \"$1.new\" \"$1\"; }\n"
	"is_packaged() { dpkg-query -W -f '${Conffiles}\\n' $service 2> /dev/null | "
	"grep -qF \"/$file $(md5sum < $file | cut -c 1-32)\"; }\n"
	"[ \"$(id -u)\" = 0 ] || fail 'this script needs root' 'Run it with \"sudo sh\".'\n"
	"systemctl cat $service > /dev/null 2>&1 ||\n"
	"\tfail \"$service is not installed\" 'Install its package, and repeat the command.'\n"
	"cd /etc/$service\n"
	"owner=$(systemctl show --value -p User $service)\n"
	"if [ -e $file ] && ! grep -qxF \"$mark\" $file; then\n"
	"\tis_packaged || fail \"/etc/$service/$file was not written for this cluster\" \\\n"
	"\t\t'If it is no longer needed, move it away and repeat the command.'\n"
	"\tcp -p $file $file.before_patroni\n"
	"fi\n"
	"umask 077\n";

static void
write_pem(FILE *out, const char *name, const char *text)
{
	fprintf(out, "put %s" CONTENT, name);
	/* only the lines of PEM (RFC 7468), none of which can end the here-document */
	for (size_t length; *text != '\0'; text += length + (text[length] == '\n'))
	{
		length = strcspn(text, "\n");
		if (memchr(text, '_', length) == NULL)
			fprintf(out, "%.*s\n", (int) length, text);
	}
	fputs(END, out);
}

/* ---------------------------------------------------------------- PgBouncer */

static void
write_user(FILE *out, const char *name, const char *secret)
{
	fputc('"', out);
	for (; *name != '\0'; name++)
	{
		if (*name == '"')
			fputc('"', out);
		fputc(*name, out);
	}
	fprintf(out, "\" \"%s\"\n", secret);
}

static void
write_member_file(FILE *out, const char *member, const json_t *server, const json_t *databases)
{
	const json_t *database;
	size_t i;

	fprintf(out,
			"put " PROXY_MEMBERS_DIRECTORY "/%s.ini" CONTENT
			"%%include /etc/pgbouncer/pgbouncer.ini\n[databases]\n",
			member);
	json_array_foreach(databases, i, database)
	{
		fprintf(out, "%s = host=%s port=%d\n", json_string_value(database), text_of(server, "host"),
				(int) number_of(server, "port"));
	}
	fputs(END, out);
}

static void
write_pgbouncer(FILE *out, const ProxyFiles *files)
{
	int port = (int) number_of(files->record, "port");
	const char *name;
	json_t *value;

	fputs("put patroni-users.txt" CONTENT, out);
	write_user(out, PROXY_CONSOLE_USER, files->password);
	json_object_foreach(files->users, name, value)
	{
		write_user(out, name, json_string_value(value));
	}
	fputs(END "install -d " PROXY_MEMBERS_DIRECTORY "\n", out);
	json_object_foreach(json_object_get(files->record, "servers"), name, value)
	{
		write_member_file(out, name, value, json_object_get(files->record, "databases"));
	}
	fprintf(
		out,
		"[ -e local.ini ] || echo '# Your settings, without a section header.' | put local.ini\n"
		"# a reload does not change where PgBouncer listens\n"
		"{ grep -qsxF \"$mark\" $file && grep -qx 'listen_port = %d' $file; } || "
		"systemctl stop $service\n"
		"put $file <<END_OF_FILE\n"
		"$mark\n"
		"# Put your own settings into local.ini.\n"
		"[pgbouncer]\n"
		"max_client_conn = 500\n"
		"ignore_startup_parameters = extra_float_digits\n"
		/* early, because a second header "[pgbouncer]" resets all settings before it */
		"%%include /etc/pgbouncer/local.ini\n"
		"listen_addr = *\n"
		"listen_port = %d\n"
		"unix_socket_dir =\n"
		"auth_type = scram-sha-256\n"
		"auth_file = /etc/pgbouncer/patroni-users.txt\n"
		"admin_users = " PROXY_CONSOLE_USER "\n"
		"pool_mode = transaction\n"
		"server_login_retry = 0.02\n"
		"client_tls_sslmode = require\n"
		"client_tls_cert_file = /etc/pgbouncer/patroni-proxy.pem\n"
		"client_tls_key_file = /etc/pgbouncer/patroni-proxy.pem\n"
		"server_tls_sslmode = verify-full\n"
		"server_tls_ca_file = /etc/pgbouncer/patroni-ca.crt\n" END,
		port, port);
}

/* ---------------------------------------------------------------- HAProxy */

static void
write_servers(FILE *out, const json_t *record)
{
	const char *member;
	json_t *server;

	json_object_foreach(json_object_get(record, "servers"), member, server)
	{
		const char *host = text_of(server, "host");

		/* HAProxy compares only DNS names, among which a node's certificate has no IPv6 address */
		fprintf(out, "    server %s %s:%d check port %d verifyhost %s\n", member, host,
				(int) number_of(server, "port"), (int) number_of(server, "rest_port"),
				strchr(host, ':') != NULL ? "localhost" : host);
	}
}

static void
write_haproxy(FILE *out, const json_t *record)
{
	int port = (int) number_of(record, "port");
	const char *any = strchr(text_of(record, "host"), ':') != NULL ? "::" : "*";

	fprintf(out,
			"touch local.cfg\n"
			"stage $file <<END_OF_FILE\n"
			"$mark\n"
			"# Put your own settings into local.cfg, and repeat that command.\n"
			"global\n"
			"    log /dev/log local0 notice\n"
			"    chroot /var/lib/haproxy\n"
			"    user haproxy\n"
			"    group haproxy\n"
			"    maxconn 1000\n"
			"    stats socket /var/lib/haproxy/api.sock level admin mode 600 user haproxy\n\n"
			"defaults\n"
			"    log global\n"
			"    mode tcp\n"
			"    timeout connect 4s\n"
			"    timeout check 2s\n"
			"    timeout client 30m\n"
			"    timeout server 30m\n"
			"    default-server inter 1s fall 2 rise 1 init-addr libc,none check-ssl "
			"verify required ca-file /etc/haproxy/patroni-ca.crt\n"
			"$(cat local.cfg)\n"
			"listen api\n"
			"    bind %s:%d ssl crt /etc/haproxy/patroni-proxy.pem "
			"ca-file /etc/haproxy/patroni-ca.crt verify required\n"
			"    server api /api.sock\n\n"
			"listen primary\n"
			"    bind %s:%d\n"
			"    option httpchk OPTIONS /primary\n"
			"    http-check expect status 200\n"
			"    retries 0\n"
			"    default-server on-marked-down shutdown-sessions\n",
			any, PROXY_API_PORT, any, port);
	write_servers(out, record);
	fprintf(out,
			"\nlisten replicas\n"
			"    bind %s:%d\n"
			"    option httpchk OPTIONS /replica\n"
			"    http-check expect status 200\n"
			"    option redispatch\n"
			"    option srvtcpka\n"
			"    srvtcpka-idle 5s\n"
			"    srvtcpka-intvl 2s\n"
			"    srvtcpka-cnt 3\n"
			"    default-server tcp-ut 10s\n",
			any, port + 1);
	write_servers(out, record);
	fputs(END "haproxy -c -f $file.new > /dev/null ||\n"
			  "\tfail \"/etc/haproxy/$file.new is invalid\" "
			  "'Correct local.cfg, and repeat the command.'\n"
			  "mv $file.new $file\n",
		  out);
}

/* Write the script for a valid record.  The caller checks the stream for errors. */
void
proxy_script_write(FILE *out, const ProxyFiles *files)
{
	bool is_haproxy = proxy_is_haproxy(files->record);

	fprintf(out,
			"#!/bin/sh\n# Run this as root on %s.  It contains a private key.\n{\nset -eu\n"
			"PATH=$PATH:/usr/sbin\n%s\n"
			"mark='# Written by \"patroni_ctl proxy add\" for the cluster ",
			text_of(files->record, "host"),
			is_haproxy ? "service=haproxy file=haproxy.cfg"
					   : "service=pgbouncer file=pgbouncer.ini");
	for (const char *p = files->scope; *p != '\0'; p++)
		fprintf(out, strchr(HAPROXY_NAME_CHARACTERS, *p) != NULL ? "%c" : "%%%02X",
				(unsigned char) *p);
	fprintf(out, ".'\n%s", preamble);
	write_pem(out, "patroni-ca.crt", files->ca);
	write_pem(out, "patroni-proxy.pem", files->certificate);
	if (is_haproxy)
		write_haproxy(out, files->record);
	else
		write_pgbouncer(out, files);
	fputs("systemctl --quiet enable $service\n"
		  "systemctl reload-or-restart $service\n"
		  "echo \"$service is configured and running.\"\n}\n",
		  out);
}
