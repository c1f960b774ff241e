#!/bin/sh
# What the script of "patroni_ctl proxy add" needs of systemctl on a new host.  The hosts of the soak test have no systemd.
case "$*" in
	'cat haproxy' | 'cat pgbouncer' | 'stop pgbouncer' | '--quiet enable '* | 'show --value -p User haproxy') ;;
	'show --value -p User pgbouncer') echo postgres ;;
	'reload-or-restart haproxy') haproxy -db -f /etc/haproxy/haproxy.cfg < /dev/null & ;;
	'reload-or-restart pgbouncer') setpriv --reuid=postgres --regid=postgres --init-groups pgbouncer /etc/pgbouncer/pgbouncer.ini < /dev/null & ;;
	*)
		echo "systemctl $*: not supported in the soak test" >&2
		exit 1
		;;
esac
