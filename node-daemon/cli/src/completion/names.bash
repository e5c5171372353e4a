
_PROGRAM_names() {
    # COMP_WORDS would split the name of an agent at its colons.
    local line=${COMP_LINE:0:COMP_POINT} typed names name
    local word=${line##* }
    read -ra typed <<<"${line% *}"
    if [[ $word != -* ]] && names=$("$1" complete-names "${typed[@]:1}" 2>/dev/null); then
        compopt +o default +o bashdefault 2>/dev/null
        COMPREPLY=()
        for name in $names; do
            [[ $name != "$word"* ]] || COMPREPLY+=("${name#"${word%"$2"}"}")
        done
    else
        _GENERATED "$@"
    fi
}
complete -F _PROGRAM_names -o bashdefault -o default PROGRAM
