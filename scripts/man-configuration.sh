#!/bin/sh
# man-configuration.sh PAGE...: print patroni.yml(5), made of these pages of docs/.  A row of a table becomes a term
# and its description.
printf '.TH PATRONI.YML 5 "" "patroni_bgw"\n.ad l\n.SH NAME\npatroni.yml \\- configuration of patroni_supervisor, patroni_store and patroni_ctl\n'
sed 's/\\|/ or /g; s/\\/\\e/g; s/-/\\-/g; s/–/none/g; s/\[\([^]]*\)\]([^)]*)/\1/g; s/`\([^`]*\)`/\\fB\1\\fR/g; s/\*\*//g' "$@" | awk -F ' *[|] *' '
	/^$/ { print ".PP"; row = 0; next }
	sub(/^#+ /, "") { print ".SH " $0; next }
	/^[|]/ {
		if (++row == 1)
			split($0, titles)
		if (row <= 2)
			next
		print ".TP\n\\&" $2 "\n\\&" $(NF - 1)
		for (i = 3; i < NF - 1; i++)
			print "(" titles[i] ": " $i ")"
		next
	}
	/^(    |\\- |[0-9]\. )/ { print ".br" }
	{ print "\\&" $0 }'
