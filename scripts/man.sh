#!/bin/sh
# man.sh PROGRAM SECTION "what it does": print the manual page of one of our
# programs, made of what it says with --help, also of each of its commands.
# So it has every option, and no other.
program=$1 section=$2 purpose=$3
name=$(basename "$program")

# help [COMMAND]: a line at the margin that ends with a colon is a heading; below
# it two columns are a term and its description; the rest is text.
help() {
	"$program" "$@" --help | awk -v inner="$1" '
		function text(line)
		{
			gsub(/\\/, "\\e", line)
			gsub(/-/, "\\-", line)
			sub(/^[.\047]/, "\\\\\\&&", line)
			return line
		}
		/^Usage: / { print ".B " text(substr($0, 8)); next }
		/^$/ { is_list = 0; is_new = 1; next }
		/^[A-Z].*:$/ {
			sub(/:$/, "")
			if (inner == "")
				print ".SH " toupper($0)
			is_list = 1
			is_new = 0
			next
		}
		is_list && /^  [^ ]/ {
			line = substr($0, 3)
			split_at = match(line, /   *[^ ]/)
			print ".TP\n.B " text(split_at ? substr(line, 1, split_at - 1) : line)
			if (!split_at)
				next
			$0 = substr(line, split_at)
		}
		{
			if (is_new)
				print ".PP"
			is_new = 0
			sub(/^ +/, "")
			print text($0)
		}'
}

commands=$("$program" --help | sed -n '/^Commands:/,$s/^  \([a-z][a-z-]*\) .*/\1/p')

printf '.TH %s %s "" "patroni_bgw %s"\n' "$(echo "$name" | tr a-z A-Z)" "$section" "$("$program" --version | sed 's/.* //')"
printf '.SH NAME\n%s \\- %s\n.SH DESCRIPTION\n' "$name" "$purpose"
help
if [ -n "$commands" ]; then
	echo '.SH "OPTIONS OF COMMANDS"'
	for command in $commands; do
		echo ".SS $command"
		help "$command"
	done
fi
