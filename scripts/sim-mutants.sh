#!/bin/sh
# sim-mutants.sh MODE BUILD OBJECT...: does the simulator find the injected bugs?
#
# Each test/sim/mutants/NAME.patch injects one bug.  It begins with these lines:
#
#   # what is wrong
#   # profile NAME                    where to search; without this line, in the mixture
#   # seed N of PROFILE violates S1   a run that fails with the patch, and passes without it
#   # test ha/test_x fails CASE       instead of a seed: a unit test that does the same
#
#   MODE apply    only check that each patch applies
#   MODE recorded as check, but a patch with neither seed nor test fails without a search
#   MODE check    run the recorded seed, and search for another if it no longer fails
#   MODE record   the same, and write the new seed into the patch
#
# A search tries VARIANTS variants of the recorded seed, and then seeds 1 to SEEDS.  A bug
# that is not found is a failure.  MUTANTS selects patches by name.  CC, FLAGS, LIBRARIES
# and TEST_LIBRARIES come from make/sim.mk.
mode=$1 build=$2
shift 2
objects=$*
seeds=${SEEDS:-20000}
variants=${VARIANTS:-200}
variant_step=1000000000 # SIM_VARIANT
jobs=${JOBS:-$(nproc)}
here=$(pwd)
passed=0 failed=0 stale=

# Copy the files of $patch to $dir, and patch the copies.
apply() {
	files=$(sed -n 's,^+++ b/\([^	]*\).*,\1,p' "$patch")
	# rules.c includes the rows of the goals
	case $files in *src/ha/goal/*) files="$files src/ha/rules.c" ;; esac
	for file in $files; do
		mkdir -p "$dir/$(dirname "$file")" && cp "$file" "$dir/$file" || return 1
	done
	(cd "$dir" && patch -s -f -p1 < "$here/$patch")
}

# Compile the patched files only, and link $dir/patroni_sim, or $dir/unit for a unit test.
# shellcheck disable=SC2086 # the variables are lists of words
build_mutant() {
	all='' patched=''
	for object in $objects; do
		if [ -f "$dir/${object%.o}.c" ]; then
			${CC:-cc} -I"$dir/src" $FLAGS -O0 -g0 -w -c -o "$dir/$object" "$dir/${object%.o}.c" || return 1
			all="$all $dir/$object" patched="$patched $dir/$object"
		else
			all="$all $build/$object"
		fi
	done
	if [ -n "$unit" ]; then
		${CC:-cc} $FLAGS -O0 -g0 -w -s -o "$dir/unit" "test/$unit.c" $patched "$build/libpatroni.a" $TEST_LIBRARIES
	else
		${CC:-cc} $FLAGS -s -o "$dir/patroni_sim" $all $LIBRARIES
	fi
}

# Does $unit_case of $unit fail with the patch, and pass without it?
try_unit() {
	CMOCKA_MESSAGE_OUTPUT=stdout "$dir/unit" > "$dir/out" 2>&1
	if ! grep -qxF "[  FAILED  ] $unit_case" "$dir/out"; then
		echo "$name: NOT FOUND by $unit_case of test/$unit; see $dir/out"
		return 1
	elif ! "$build/test/$unit" >> "$dir/log" 2>&1; then
		echo "$name: test/$unit also fails without the patch"
		return 1
	fi
	echo "$name: test/$unit fails $unit_case"
}

# search PROFILE FIRST COUNT [--variants]: print the first violation that the patch causes.
# A run that crashes is none, nor is one that also fails without the patch.
search() {
	profile=$1 from=$2 left=$3 step=1
	shift 3
	[ $# = 0 ] || step=$variant_step
	while [ "$left" -gt 0 ]; do
		"$dir/patroni_sim" ${profile:+--profile "$profile"} --seed "$from" --seeds "$left" "$@" \
			--jobs "$jobs" --first --quiet > "$dir/out" 2>> "$dir/log"
		line=$(grep '^seed ' "$dir/out" | sort -n -k 2 | head -n 1)
		[ -n "$line" ] || return 1
		seed=$(echo "$line" | cut -d ' ' -f 2)
		if echo "$line" | grep -q '): [SL][0-9]* at ' &&
			"$build/patroni_sim" ${profile:+--profile "$profile"} --seed "$seed" --seeds 1 \
				--jobs 1 --first --quiet > /dev/null 2>&1; then
			echo "$line"
			return 0
		fi
		echo "$name: does not count: $line" >&2
		left=$((left - (seed - from) / step - 1)) from=$((seed + step))
	done
	return 1
}

# record LINE: write the seed and the invariant of that violation into the patch.
record() {
	header=$(echo "$1" | sed 's/^\(seed [0-9]*\) (\([a-z-]*\)): \([SL][0-9]*\) .*/# \1 of \2 violates \3/')
	awk -v header="$header" '
		!is_done && /^# seed / { next }
		!is_done && !/^#/ { print header; is_done = 1 }
		{ print }' "$patch" > "$dir/new" && cp "$dir/new" "$patch"
}

# Print the result for $patch, and return whether it passes.
try() {
	searched=$(sed -n 's/^# profile //p' "$patch")
	recorded_in=$(sed -n 's/^# seed [0-9]* of \([a-z-]*\).*/\1/p' "$patch")
	recorded=$(sed -n 's/^# seed \([0-9]*\).*/\1/p' "$patch")
	unit=$(sed -n 's/^# test \([^ ]*\) fails .*/\1/p' "$patch")
	unit_case=$(sed -n 's/^# test [^ ]* fails //p' "$patch")
	if ! apply > "$dir/log" 2>&1; then
		echo "$name: the patch does not apply"
		return 1
	elif [ "$mode" = apply ]; then
		return 0
	elif [ "$mode" = recorded ] && [ -z "$recorded$unit" ]; then
		echo "$name: neither a seed nor a unit test is recorded"
		return 1
	elif ! build_mutant >> "$dir/log" 2>&1; then
		echo "$name: the patched program does not build"
		tail -n 5 "$dir/log"
		return 1
	elif [ -n "$unit" ]; then
		try_unit
		return
	elif [ -n "$recorded" ] && found=$(search "$recorded_in" "$recorded" 1); then
		echo "$name: $found"
	elif { [ -n "$recorded" ] &&
		found=$(search "$recorded_in" $((recorded % variant_step)) "$variants" --variants); } ||
		found=$(search "$searched" 1 "$seeds"); then
		echo "$name: found by a new search: $found"
		stale="$stale $name"
	else
		echo "$name: NOT FOUND in $seeds seeds"
		return 1
	fi
	[ "$mode" != record ] || record "$found"
}

for name in $MUTANTS; do
	[ -f "test/sim/mutants/$name.patch" ] || { echo "$name: there is no such patch"; exit 1; }
done
for patch in test/sim/mutants/*.patch; do
	name=$(basename "$patch" .patch)
	case " ${MUTANTS:-$name} " in *" $name "*) ;; *) continue ;; esac
	dir=$build/mutants/$name
	rm -rf "$dir"
	mkdir -p "$dir"
	if try; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
	# the program stays, for a trace of its run
	rm -rf "$dir/src" "$dir/test"
done
if [ -n "$stale" ] && [ "$mode" != record ]; then
	echo "HINT: Record the new seeds with: make sim-mutants-record MUTANTS='${stale# }'"
fi
echo "$passed passed, $failed failed"
[ -z "$TALLY" ] || echo "$passed $failed mutants ($mode)" >> "$TALLY"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
