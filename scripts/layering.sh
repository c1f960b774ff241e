#!/bin/sh
# layering.sh OBJECT...: a folder includes headers only of folders listed
# before it (docs/internals/architecture.md), and every source file is in a list of the
# Makefile.  The objects of src/ctl must be built.  One result for each folder, one for the lists.
passed=0 failed=0

allowed_for() {
	case $1 in
		base)       echo 'base' ;;
		cluster)    echo 'base cluster' ;;
		ha)         echo 'base cluster ha' ;;
		config)     echo 'base cluster ha config' ;;
		postgres)   echo 'base cluster ha config postgres' ;;
		dcs)        echo 'base cluster config dcs' ;;
		command)    echo 'base cluster ha config dcs command' ;;
		node)       echo 'base cluster ha config postgres dcs command node' ;;
		backend)    echo 'base cluster ha postgres node backend' ;;
		daemon)     echo 'base cluster config node daemon' ;;
		worker)     echo 'base cluster ha config postgres dcs command node backend worker' ;;
		rest)       echo 'base cluster ha config postgres dcs command node rest' ;;
		supervisor) echo 'base cluster ha config postgres dcs command node daemon rest supervisor' ;;
		store)      echo 'base cluster config dcs daemon supervisor store' ;;
		ctl)        echo 'base cluster ha config postgres dcs command node rest store ctl' ;;
		*)          echo '' ;;
	esac
}

folders=$(for folder in src/*/; do basename "$folder"; done | tr '\n' ' ')
for folder in $folders; do
	allowed=$(allowed_for "$folder")
	if [ -z "$allowed" ]; then
		echo "folder src/$folder has no place in the order of layers"
		failed=$((failed + 1))
		continue
	fi
	# our own includes name a folder of src: "ha/ha.h"
	bad=$(grep -nE '^#[[:space:]]*include "[a-z0-9_]+/' -r "src/$folder" --include="*.[ch]" |
		awk -F '"' -v folders=" $folders " -v allowed=" $allowed " '{
			split($2, part, "/")
			if (index(folders, " " part[1] " ") && !index(allowed, " " part[1] " "))
				print
		}')
	if [ -n "$bad" ]; then
		echo "$bad"
		echo "src/$folder includes from above"
		failed=$((failed + 1))
	else
		passed=$((passed + 1))
	fi
done

# In src/ctl, a subfolder uses only those before it.  Symbols are compared as well as includes, because
# a function can be declared in any header.  Of the files above the subfolders, only the commands
# and their dispatch may use one, and then no subfolder may use them.
ctl_order='order rotate proxy backup restore upgrade check site setup node'
ctl_uses() {
	grep -roE '^#[[:space:]]*include "ctl/[a-z_]+/[^"]*' src/ctl --include='*.[ch]' | sed 's,^src/ctl/,,; s,:.*"ctl/\(.*\), \1 \1,'
	(cd "${BUILD:-build}/src/ctl" && printf '%s\n' "$@" | sed -n 's,^src/ctl/,,p' | xargs nm -A -g -P) | sed 's/\.o:/.c/' |
		awk '$3 == "U" { uses[$1 " " $2] } $3 ~ /^[TDRB]$/ { file[$2] = $1 }
			END { for (use in uses) { split(use, part); if (part[2] in file) print part[1], file[part[2]], part[2] } }'
}
bad=$(ctl_uses "$@" | awk -v order="$ctl_order" '
	function level(path, part) { return split(path, part, "/") == 1 ? 0 : part[1] in rank ? rank[part[1]] : -1 }
	BEGIN { for (n = split(order, folder); n > 0; n--) rank[folder[n]] = n }
	{ from = level($1); to = level($2); line = "src/ctl/" $1 " uses " $3 }
	from < 0 { print "src/ctl/" $1 " is in a folder that has no place in the order" }
	from > 0 && to > from { print line " of " $2 ", but a subfolder may use only those before it in: " order }
	from == 0 && to > 0 { is_command[$1]; if ($1 !~ /^(cmd_.*|main|tree)\.c$/) print line ", but is no command" }
	from > 0 && to == 0 { used[$2] = line }
	$3 !~ /\// { n_symbols++ }
	END {
		for (file in used) if (file in is_command) print used[file] " of " file ", which uses a subfolder"
		if (!n_symbols) print "the objects of src/ctl are missing"
	}' | sort -u)
if [ -n "$bad" ]; then
	echo "$bad"
	failed=$((failed + 1))
else
	passed=$((passed + 1))
fi

# only the code inside the server includes its headers
bad=$(grep -lE '^#[[:space:]]*include "(postgres|fmgr|miscadmin|postgres_ext)\.h"' -r src test/sim --include="*.[ch]" | grep -v '^src/\(backend\|worker\)/')
if [ -n "$bad" ]; then
	echo "these include headers of the server:" $bad
	failed=$((failed + 1))
else
	passed=$((passed + 1))
fi

# every backend loads src/backend, so it must not depend on these libraries
if grep -nE '^#[[:space:]]*include <(jansson|yaml|curl/curl)\.h>' src/backend/*.[ch] src/backend/*/*.[ch] patroni_bgw.c; then
	echo "src/backend uses a library that only the worker links"
	failed=$((failed + 1))
else
	passed=$((passed + 1))
fi

# only_in FILE MEMBER...: no other file assigns to these parts of HaNode, or takes their address
only_in() {
	owner=$1
	shift
	for part in "$@"; do
		field="node->$part([.][][a-z0-9_.]+)?"
		if grep -nE "$field *([-+*/|&]?=([^=]|\$)|[+][+]|--)|([^&]&|[+][+]|--|mem(set|cpy|move)[(])$field([^a-z_]|\$)" src/ha/*.c src/ha/goal/*.c |
			grep -v "^$owner:"; then
			echo "only $owner may change node->$part"
			failed=$((failed + 1))
		else
			passed=$((passed + 1))
		fi
	done
}
only_in src/ha/lease.c lease grant
only_in src/ha/mode.c mode

# inside the server the locale is not ours: cluster/ascii.h
bad=$(grep -nE '[^a-z_](strn?casecmp|isalpha|isalnum|isspace|islower|isupper|tolower|toupper)(_l)? ?\(' -r src test/sim --include="*.[ch]" |
	grep -v '^src/cluster/ascii\.h:')
if [ -n "$bad" ]; then
	echo "$bad"
	echo "these compare letters as the locale does"
	failed=$((failed + 1))
else
	passed=$((passed + 1))
fi

# only_through FILE PATTERN PATH...: no other file below these paths matches
only_through() {
	owner=$1 pattern=$2
	shift 2
	if grep -rnE --include='*.[ch]' "$pattern" "$@" | grep -v "^$owner:"; then
		echo "use the functions of $owner instead"
		failed=$((failed + 1))
	else
		passed=$((passed + 1))
	fi
}
only_through src/postgres/session.c '\<PQ(connectdb|connectStart|setdb|ping)[A-Za-z]* ?\(|"PGOPTIONS("|=[^"])' src patroni_bgw.c
only_through src/postgres/session.c 'session_timeouts[.]h' src/ctl
only_through src/postgres/program.c '\<(v?fork|posix_spawnp?|popen|system|exec[lv]p?e?)\(' src/ctl
only_through src/backend/signals.c '\<sigaction\([A-Za-z]' src/backend patroni_bgw.c

# patroni_ctl changes the DCS through store_update().  Only "remove" deletes keys whatever they hold.
only_through src/ctl/store.c '\<dcs_submit\(' src/ctl
only_through src/ctl/store_update.c '\<store_write\(' --exclude=store.c --exclude=ctl.h --exclude=cmd_cluster.c src/ctl

# The fields of a record are declared, so that a misspelled one does not compile.
only_through 'src/cluster/records/' \
	'\<(text_of|number_of|has_text|is_set|json_object_(get|set|set_new|del))\([][[:alnum:]_>.-]*(plan|record|order|note|proof|operation), "' src

# Each edit is given a lost race and a lost reply.
untested=$(grep -rh -A1 '^static EditResult$' src/ctl | sed -n 's/^\(edit_[a-z_]*\)(.*/\1/p' |
	while read -r edit; do grep -q "\"$edit\"" test/ctl/test_store_update.c || echo "$edit"; done)
if [ -n "$untested" ]; then
	echo "test/ctl/test_store_update.c has no row for: $untested"
	failed=$((failed + 1))
else
	passed=$((passed + 1))
fi

unlisted=
for source in src/*/*.c src/*/*/*.c; do
	case " $* " in
		*" ${source%.c}.o "*) ;;
		*) unlisted="$unlisted $source" ;;
	esac
done
if [ -n "$unlisted" ]; then
	echo "no list of the Makefile names:$unlisted"
	failed=$((failed + 1))
else
	passed=$((passed + 1))
fi
[ -z "$TALLY" ] || echo "$passed $failed layering" >> "$TALLY"
echo "layering: $passed passed, $failed failed"
[ $failed -eq 0 ]
