#!/bin/sh
# The bootstrap and replica methods that the files of Debian's pg_createconfig_patroni name.
# Registers the cluster with postgresql-common.  With --connstring, its data is a copy of that server.
set -eu
scope='' data='' source=''
for option; do
	case $option in
		--scope=*) scope=${option#*=} ;;
		--datadir=*) data=${option#*=} ;;
		--connstring=*) source=${option#*=} ;;
	esac
done
major=${scope%%[-/]*} name=${scope#*[-/]}

fail() {
	echo "${0##*/}: $1" >&2
	exit 1
}
create() { pg_createcluster --start-conf=manual --datadir="$data" "$major" "$name"; }

if [ "$major" = "$scope" ] || [ -z "$data" ]; then fail '--scope=VERSION-NAME and --datadir are required'; fi
if [ "${0##*/}" = pg_createcluster_patroni ]; then
	# On new hosts after a major upgrade, only the data directory has the present version in its name.
	parent=${data%/*}
	[ ! -e "/usr/lib/postgresql/${parent##*/}/bin/initdb" ] || major=${parent##*/}
	create
	exit
fi
[ -n "$source" ] || fail '--connstring is required'
# After a major upgrade, the scope still has the first version.
major=$(psql -XAtw -d "$source replication=true" -c 'SHOW server_version_num') || fail 'could not get the version of the source'
major=$((major / 10000))
[ ! -e "$data" ] || [ -z "$(ls -A "$data")" ] || fail "directory \"$data\" is not empty"
if [ ! -e "${PG_CLUSTER_CONF_ROOT:-/etc/postgresql}/$major/$name/postgresql.conf" ]; then
	# only its configuration files are needed
	create
	find "$data/" -mindepth 1 -delete
fi
exec "/usr/lib/postgresql/$major/bin/pg_basebackup" --no-password --pgdata="$data" --dbname="$source"
