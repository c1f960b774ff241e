#!/bin/sh
# added-lines.sh FILE: print the numbers of the lines that FILE has gained since the last commit
# whose additions were not checked by lint.sh.  Prints nothing without the history.
base=3d3c102

# A file that was moved to another directory keeps its old lines.
moved_from=$(git diff -M --name-status --diff-filter=R "$base" -- "*/${1##*/}" 2> /dev/null |
	awk -v file="$1" '$3 == file { print $2 }')

git diff -M -U0 "$base" -- "$1" ${moved_from:+"$moved_from"} 2> /dev/null | awk '/^@@/ {
	n = split(substr($3, 2), range, ",")
	for (i = 0; i < (n == 1 ? 1 : range[2]); i++) print range[1] + i
}'
