#!/bin/sh
# sim-mutants.sh BUILD OBJECT...: does the simulator find planted mistakes?
#
# Each test/sim/mutants/NAME.patch plants one mistake in what ships.  The
# files it touches are compiled anew from a patched copy, the simulator is
# linked with them, and must break a promise within SEEDS seeds (0: only look
# whether the patches still apply, and are listed in docs/internals/simulator.md), of one profile if the line "# profile NAME"
# of the patch says so.  CC, FLAGS and LIBRARIES come from the
# make/sim.mk; MUTANTS names the ones to try.
build=$1
shift
seeds=${SEEDS:-50000}
jobs=${JOBS:-$(nproc)}
passed=0 failed=0
here=$(pwd)

# search DIRECTORY [--profile NAME]: print the first broken promise that is the mistake's doing.
# A run that overtaxes the simulator is none, nor is one that fails without the mistake as well.
search() {
	mutant=$1 from=1
	shift
	while [ "$from" -le "$seeds" ]; do
		"$mutant/patroni_sim" "$@" --seed "$from" --seeds $((seeds - from + 1)) --jobs "$jobs" --first --quiet \
			> "$mutant/out" 2>> "$mutant/log" && break
		line=$(grep -m 1 '^seed ' "$mutant/out") || { echo "the simulator did not run"; return 1; }
		seed=$(echo "$line" | cut -d ' ' -f 2)
		if echo "$line" | grep -q '): [SL][0-9]* at ' &&
			"$build/patroni_sim" "$@" --seed "$seed" --seeds 1 --quiet > /dev/null 2>&1; then
			echo "$line"
			return 0
		fi
		echo "$name: does not count: $line" >&2
		from=$((seed + 1))
	done
	echo "NOT FOUND in $seeds seeds"
	return 1
}

for patch in test/sim/mutants/*.patch; do
	name=$(basename "$patch" .patch)
	case " ${MUTANTS:-$name} " in *" $name "*) ;; *) continue ;; esac
	dir=$build/mutants/$name
	rm -rf "$dir"
	mkdir -p "$dir"
	profile=$(sed -n 's/^# profile /--profile /p' "$patch")
	files=$(sed -n 's,^+++ b/\([^	]*\).*,\1,p' "$patch")
	# rules.c includes the rows of the goals
	case $files in *src/ha/goal/*) files="$files src/ha/rules.c" ;; esac
	why= objects=
	for file in $files; do
		mkdir -p "$dir/$(dirname "$file")"
		cp "$file" "$dir/$file"
	done
	if ! (cd "$dir" && patch -s -p1 < "$here/$patch") > "$dir/log" 2>&1; then
		why="the patch does not apply"
	fi
	if [ "$seeds" = 0 ]; then
		grep -q "^| \`$name\` |" docs/internals/simulator.md || why="${why:-docs/internals/simulator.md does not list it}"
		[ -n "$why" ] && echo "$name: $why" && failed=$((failed + 1)) || passed=$((passed + 1))
		rm -rf "$dir"
		continue
	fi
	for object in "$@"; do
		source=${object%.o}.c
		case " $(echo $files) " in
			*" $source "*)
				# $FLAGS is a list of words
				[ -n "$why" ] || ${CC:-cc} -I"$dir/src" $FLAGS -c -o "$dir/$object" "$dir/$source" >> "$dir/log" 2>&1 ||
					why="it does not compile"
				set -- "$@" "$dir/$object" ;;
			*)
				set -- "$@" "$build/$object" ;;
		esac
		shift
	done
	[ -n "$why" ] || ${CC:-cc} $FLAGS -o "$dir/patroni_sim" "$@" $LIBRARIES >> "$dir/log" 2>&1 ||
		why="it does not link"
	if [ -n "$why" ]; then
		echo "$name: $why"
		tail -5 "$dir/log"
		failed=$((failed + 1))
	# $profile is two words or none
	elif found=$(search "$dir" $profile); then
		echo "$name: $found"
		passed=$((passed + 1))
	else
		echo "$name: $found"
		failed=$((failed + 1))
	fi
	rm -rf "$dir/src"
	# back to the names of the objects
	for object in "$@"; do
		set -- "$@" "${object#"$dir/"}"
		shift
	done
	for object in "$@"; do
		set -- "$@" "${object#"$build/"}"
		shift
	done
done
echo "$passed passed, $failed failed"
[ -z "$TALLY" ] || echo "$passed $failed mutants" >> "$TALLY"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
