complete -c PROGRAM -n 'PROGRAM complete-names (commandline -opc)[2..-1] &>/dev/null' -f -a '(PROGRAM complete-names (commandline -opc)[2..-1])'
