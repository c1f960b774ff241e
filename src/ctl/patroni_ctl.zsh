#compdef patroni_ctl
# Completion of patroni_ctl for zsh; see patroni_ctl.bash.
compadd -- ${(f)"$($words[1] __complete "${(@)words[2,CURRENT]}" 2> /dev/null < /dev/null)"} || _files
