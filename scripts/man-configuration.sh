#!/bin/sh
# man-configuration.sh PAGE: print patroni.yml(5), converted from a Markdown page.
# A table row becomes a tagged paragraph: the first column is the tag and the last the text.
# The columns between them are listed in front of the text, with their headings.
printf '.TH PATRONI.YML 5 "" "patroni_bgw"\n.ad l\n.nh\n.SH NAME\n'
printf 'patroni.yml \\- configuration of patroni_supervisor, patroni_store and patroni_ctl\n'
# shellcheck disable=SC2016 # the backquotes are Markdown
sed -E '
	/^<!--.*-->$/d
	s/\\/\\e/g
	s/-/\\-/g
	s/\[([^]]*)\]\(#[^)]*\)/\1/g
	s/\[([^]]*)\]\(\.\.\/\.\.\/([^)]*)\)/\2/g
	s/\]\(\.\.\//](/g
	s/\[([^]]*)\]\(([^)#]*)[^)]*\)/\1 (\2)/g
	s/(^| )\*\*([^*]*)\*\*/\1\\fB\2\\fR/g
	s/(^| )\*([A-Za-z][A-Za-z ]*)\*/\1\\fI\2\\fR/g
	s/`([^`]*)`/\\fB\1\\fR/g' "$1" | awk -F ' *[|] *' '
	is_code && !/^    / { print ".EE\n.RE"; is_code = 0 }
	/^$/ { is_new = 1; row = 0; next }
	/^# / { print ".SH DESCRIPTION"; is_first = 1; next }
	sub(/^## /, "") { print ".SH " toupper($0); is_first = 1; next }
	sub(/^### /, "") { print ".SS " $0; is_first = 1; next }
	/^[|]/ {
		is_first = 0
		if (++row == 1)
			split($0, titles)
		if (row <= 2)
			next
		print ".TP\n\\&" $2
		for (i = 3; i < NF - 1; i++)
			print titles[i] ": " $i "."
		if (NF > 4)
			print ".br"
		print "\\&" (titles[NF - 1] == "Description" ? "" : titles[NF - 1] ": ") $(NF - 1)
		next
	}
	sub(/^\\- /, "") { print ".IP \\(bu 3"; is_new = 0 }
	/^[0-9]\. / { print ".IP " substr($0, 1, 2) " 3"; $0 = substr($0, 4); is_new = 0 }
	is_new && !is_first { print ".PP" }
	sub(/^    /, "") && !is_code { print ".RS 4\n.EX"; is_code = 1 }
	{ print "\\&" $0; is_new = is_first = 0 }
	END { print ".SH SEE ALSO\n\\fBpatroni_supervisor\\fR(1), \\fBpatroni_store\\fR(1), \\fBpatroni_ctl\\fR(1), and the pages named above, in the documentation directory of patroni_bgw." }'
