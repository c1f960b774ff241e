#!/bin/sh
# layering.sh OBJECT...: a folder includes headers only of folders listed
# before it (docs/internals/architecture.md), and every source file is in a list of the
# Makefile.  One result for each folder, one for the lists.
passed=0 failed=0

allowed_for() {
	case $1 in
		base)       echo 'base' ;;
		cluster)    echo 'base cluster' ;;
		ha)         echo 'base cluster ha' ;;
		config)     echo 'base cluster ha config' ;;
		postgres)   echo 'base cluster ha config postgres' ;;
		dcs)        echo 'base cluster config dcs' ;;
		node)       echo 'base cluster ha config postgres dcs node' ;;
		worker)     echo 'base cluster ha config postgres dcs node worker' ;;
		rest)       echo 'base cluster ha config postgres dcs node rest' ;;
		supervisor) echo 'base cluster ha config postgres dcs node rest supervisor' ;;
		store)      echo 'base cluster config dcs supervisor store' ;;
		ctl)        echo 'base cluster ha config postgres dcs node rest store ctl' ;;
		sim)        echo 'base cluster ha config postgres dcs node rest sim' ;;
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
	bad=$(grep -nE '^#[[:space:]]*include "[a-z0-9_]+/' src/"$folder"/*.[ch] 2>/dev/null |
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

# only the worker knows the server
bad=$(grep -lE '^#[[:space:]]*include "(postgres|fmgr|miscadmin|postgres_ext)\.h"' src/*/*.[ch] | grep -v '^src/worker/')
if [ -n "$bad" ]; then
	echo "these include headers of the server:" $bad
	failed=$((failed + 1))
else
	passed=$((passed + 1))
fi

# inside the server the locale is not ours: cluster/ascii.h
bad=$(grep -nE '[^a-z_](strn?casecmp|isalpha|isalnum|isspace|islower|isupper|tolower|toupper)(_l)? ?\(' src/*/*.[ch] |
	grep -v '^src/cluster/ascii\.h:')
if [ -n "$bad" ]; then
	echo "$bad"
	echo "these compare letters as the locale does"
	failed=$((failed + 1))
else
	passed=$((passed + 1))
fi

unlisted=
for source in src/*/*.c; do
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
