/*-------------------------------------------------------------------------
 *
 * proxy_script.c
 *      The shell script that configures and starts PgBouncer or HAProxy on its host.
 *
 * proxy_haproxy.c, proxy_keepalived.c and proxy_pgbouncer.c write the part of each service.
 *
 * Invariants:
 *  (1) The script is one compound command, so a truncated copy does nothing.
 *  (2) It replaces only the package's unchanged configuration, or its own for the same cluster.
 *  (3) Each file is replaced by a rename.  The script can be run again after any interruption.
 *  (4) Secrets are in here-documents, and never in the arguments of a process.
 *-------------------------------------------------------------------------
 */
#include "ctl/proxy/proxy_script.h"

#include <string.h>

#include "cluster/text.h"

/* The shell functions that proxy_script.h describes. */
static const char preamble[] =
	"fail() { printf 'Error: %s\\nHint: %s\\n' \"$1\" \"$2\" >&2; exit 1; }\n"
	"stage() { rm -f \"$1.new\"; cat > \"$1.new\"; chown \"${owner:-root}\" \"$1.new\"; "
	"sync \"$1.new\"; }\n"
	"put() { stage \"$1\"; mv \"$1.new\" \"$1\"; }\n"
	"is_packaged() { dpkg-query -W -f '${Conffiles}\\n' $service 2> /dev/null | "
	"grep -qF \"/$file $(md5sum < $file | cut -c 1-32)\"; }\n"
	"enter() {\n"
	"\tservice=$1 file=$2\n"
	"\tsystemctl cat $service > /dev/null 2>&1 ||\n"
	"\t\tfail \"$service is not installed\" 'Install its package, and repeat the command.'\n"
	"\tcd /etc/$service\n"
	"\towner=$(systemctl show --value -p User $service)\n"
	"\tif [ -e $file ] && ! grep -qxF \"$mark\" $file; then\n"
	"\t\tis_packaged || fail \"/etc/$service/$file was not written for this cluster\" \\\n"
	"\t\t\t'If it is no longer needed, move it away and repeat the command.'\n"
	"\t\tcp -p $file $file.before_patroni\n"
	"\tfi\n"
	"}\n"
	"activate() {\n"
	"\tsystemctl --quiet enable $service\n"
	"\tsystemctl reload-or-restart $service\n"
	"\techo \"$service is configured and running.\"\n"
	"}\n"
	"[ \"$(id -u)\" = 0 ] || fail 'this script needs root' 'Run it with \"sudo sh\".'\n"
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

/* Write the script for a valid record.  The caller checks the stream for errors. */
void
proxy_script_write(FILE *out, const ProxyFiles *files)
{
	bool is_haproxy = proxy_is_haproxy(files->record);

	fprintf(out,
			"#!/bin/sh\n# Run this as root on %s.  It contains a private key.\n{\nset -eu\n"
			"PATH=$PATH:/usr/sbin\n"
			"mark='# Written by \"patroni_ctl proxy add\" for the cluster ",
			text_of(files->record, "host"));
	for (const char *p = files->scope; *p != '\0'; p++)
		fprintf(out, strchr(HAPROXY_NAME_CHARACTERS, *p) != NULL ? "%c" : "%%%02X",
				(unsigned char) *p);
	fprintf(out, ".'\n%s", preamble);
	proxy_write_keepalived_checks(out, files->record);
	fputs(is_haproxy ? "enter haproxy haproxy.cfg\n" : "enter pgbouncer pgbouncer.ini\n", out);
	write_pem(out, "patroni-ca.crt", files->ca);
	write_pem(out, "patroni-proxy.pem", files->certificate);
	if (is_haproxy)
	{
		proxy_write_haproxy(out, files);
		proxy_write_keepalived(out, files->record);
	}
	else
		proxy_write_pgbouncer(out, files);
	fputs("}\n", out);
}
