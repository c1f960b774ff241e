#!/bin/sh
# added-lines.sh FILE: print the numbers of the lines that FILE has gained since the last commit
# whose additions were not checked by lint.sh.  Prints nothing without the history.
base=3d3c102

git diff -U0 "$base" -- "$1" 2> /dev/null | awk '/^@@/ {
	n = split(substr($3, 2), range, ",")
	for (i = 0; i < (n == 1 ? 1 : range[2]); i++) print range[1] + i
}'
