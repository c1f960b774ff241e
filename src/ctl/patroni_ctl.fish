# Completion of patroni_ctl for fish; see patroni_ctl.bash.
function __patroni_ctl_words
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    $words[1] __complete $words[2..] "$current" 2>/dev/null </dev/null | grep .; or __fish_complete_path "$current"
end
complete -c patroni_ctl -f -a '(__patroni_ctl_words)'
