_PROGRAM_names() {
    local names
    if names=$(PROGRAM complete-names "${typed[@]}" 2>/dev/null); then
        compadd -- ${(f)names}
    else
        _default
    fi
}

_PROGRAM() {
    # Each subcommand removes its name from $words.
    local -a typed=("${(@)words[2,CURRENT-1]}")
