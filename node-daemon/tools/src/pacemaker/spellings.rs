//! The spellings that the tools of Pacemaker 2.1 accept besides those in our help. All are hidden.
//!
//! `tests/options-2.1.txt` lists every option of 2.1.5, and a test looks each up.

use clap::{Arg, ArgAction, Command};

/// What becomes of an option that has no counterpart here.
#[derive(Clone, Copy)]
pub enum Effect {
    /// It changes nothing that matters here.
    Nothing,
    /// The tool goes on without it, after a warning with this reason.
    Warns(&'static str),
    /// The tool exits with a usage error that gives this reason.
    Refused(&'static str),
    /// It stands for these options.
    Implies(&'static [&'static str]),
    /// The tool prints its version and features, and exits.
    Features,
}

#[derive(Clone, Copy)]
enum Spelling {
    /// Another long name for the option with this id.
    Long(&'static str, &'static str),
    /// Another letter for the option with this id.
    Short(char, &'static str),
    /// An option by its long name, with `=` if it takes a value, and its letter.
    Other(&'static str, Option<char>, Effect),
    /// Words that are not options are accepted and ignored.
    StrayWords,
    /// These long names, separated by spaces, may be cut to a prefix that no other of them has.
    Abbreviated(&'static str),
}

use Effect::{Features, Implies, Nothing, Refused, Warns};
use Spelling::{Abbreviated, Long, Other, Short, StrayWords};

/// Of the output formatters, which every tool has.
const COMMON: [Spelling; 4] = [
    Other("text-fancy", None, Nothing),
    Other("xml-legacy", None, Nothing),
    Other("xml-simple-list", None, Nothing),
    Other("xml-substitute", None, Nothing),
];

/// The options that show a part of the help; here each shows all of it.
const HELP: [&str; 23] = [
    "help-additional",
    "help-advanced",
    "help-all",
    "help-artifact",
    "help-command",
    "help-commands",
    "help-data",
    "help-definition",
    "help-deprecated",
    "help-display",
    "help-fence",
    "help-locations",
    "help-modes",
    "help-modifiers",
    "help-operation",
    "help-operations",
    "help-output",
    "help-queries",
    "help-required",
    "help-selections",
    "help-source",
    "help-synthetic",
    "help-xml",
];

const NO_HTML: Effect = Warns("this tool writes no HTML");
const NO_SEARCH: Effect = Warns("logs are neither searched for nor analysed; see --logfile");
const NO_CTS: Effect = Refused("logs of Pacemaker's test suite are not supported");

/// The table: each tool with its further spellings.
const TOOLS: &[(&str, &[Spelling])] = &[
    ("attrd_updater", &[StrayWords, Long("section", "lifetime")]),
    (
        "cibadmin",
        &[
            Long("host", "node"),
            Short('h', "node"),
            Other("no-bcast", Some('b'), Warns("a change always reaches all nodes")),
            Other("features", Some('!'), Features),
            Abbreviated(
                "help version verbose upgrade query erase bump create modify patch replace delete \
                 delete-all empty md5-sum md5-sum-versioned show-access force timeout user \
                 sync-call local allow-create no-children no-bcast xml-text xml-file xml-pipe \
                 scope xpath node-path node host",
            ),
        ],
    ),
    (
        "crm_attribute",
        &[
            StrayWords,
            Long("attr-name", "name"),
            Long("get-value", "query"),
            Long("node-uname", "node"),
            Short('!', "inhibit-policy-engine"),
        ],
    ),
    ("crm_diff", &[StrayWords]),
    (
        "crm_failcount",
        &[
            StrayWords,
            Long("attr-id", "id"),
            Long("attr-value", "update"),
            Long("delete-attr", "delete"),
            Long("get-value", "query"),
            Long("resource-id", "resource"),
            Long("uname", "node"),
            Abbreviated(
                "help version verbose quiet query delete resource node operation interval \
                 delete-attr get-value resource-id uname lifetime attr-value attr-id",
            ),
        ],
    ),
    (
        "crm_master",
        &[
            StrayWords,
            Long("get-value", "query"),
            Long("resource-id", "resource"),
            Abbreviated(
                "help version verbose quiet query update delete node lifetime id resource uname \
                 get-value delete-attr attr-value attr-id",
            ),
        ],
    ),
    ("crm_mon", &[StrayWords]),
    ("crm_node", &[StrayWords, Other("corosync", Some('C'), Nothing)]),
    (
        "crm_report",
        &[
            Long("node", "nodes"),
            Short('v', "version"),
            Other("cluster=", Some('c'), Nothing),
            Other("corosync", Some('C'), Nothing),
            Other("sanitize", Some('s'), Nothing),
            Other("trace", Some('x'), Nothing),
            Other("no-search", Some('M'), Nothing),
            Other("log-pattern=", Some('L'), NO_SEARCH),
            Other("max-depth=", Some('D'), NO_SEARCH),
            Other("cts=", Some('T'), NO_CTS),
            Other("cts-log=", None, NO_CTS),
            Other("sos-mode", None, Implies(&["--single-node", "--as-directory"])),
            Other("features", None, Features),
            Abbreviated(
                "help corosync cts cts-log dest node nodes from to sos-mode logfile as-directory \
                 single-node cluster user max-depth version features rsh",
            ),
        ],
    ),
    ("crm_resource", &[Long("un-move", "clear"), Long("un-ban", "clear")]),
    ("crm_rule", &[StrayWords]),
    (
        "crm_shadow",
        &[Abbreviated(
            "help version verbose which display edit diff file create create-empty commit delete \
             reset switch force batch all validate-with",
        )],
    ),
    (
        "crm_standby",
        &[
            StrayWords,
            Long("attr-id", "id"),
            Long("attr-value", "update"),
            Long("delete-attr", "delete"),
            Long("get-value", "query"),
            Long("uname", "node"),
            Abbreviated(
                "help version verbose quiet query update delete node lifetime id uname get-value \
                 delete-attr attr-value attr-id",
            ),
        ],
    ),
    ("crm_ticket", &[StrayWords]),
    ("crm_verify", &[StrayWords]),
    (
        "crmadmin",
        &[StrayWords, Other("health", Some('H'), Refused("there is no cluster-wide health check"))],
    ),
    ("iso8601", &[StrayWords]),
    (
        "pacemakerd",
        &[
            StrayWords,
            Other("foreground", Some('f'), Nothing),
            Other("pid-file=", Some('p'), Nothing),
            Other("standby", Some('s'), Warns("set PCMK_node_start_state=standby")),
        ],
    ),
    (
        "stonith_admin",
        &[
            StrayWords,
            Other("html-cgi", None, NO_HTML),
            Other("html-stylesheet=", None, NO_HTML),
            Other("html-title=", None, NO_HTML),
        ],
    ),
];

fn of(tool: &str) -> impl Iterator<Item = Spelling> + use<> {
    let own = TOOLS.iter().find(|(name, _)| *name == tool).map_or(&[][..], |(_, own)| own);
    COMMON.into_iter().chain(own.iter().copied())
}

/// The options of a tool that have no counterpart here, by id.
pub fn effects(tool: &str) -> impl Iterator<Item = (&'static str, Effect)> + use<> {
    of(tool).filter_map(|spelling| match spelling {
        Other(name, _, effect) => Some((name.trim_end_matches('='), effect)),
        _ => None,
    })
}

/// Adds the spellings of its tool to a command.
pub fn extend(command: Command) -> Command {
    let command = of(command.get_name()).fold(command, add);
    if !command.get_arguments().any(|arg| arg.get_id() == "help") {
        return command;
    }
    let free = (!command.get_arguments().any(|arg| has_letter(arg, 'h'))).then_some('h');
    command.mut_arg("help", |help| help.aliases(HELP).short_aliases(free))
}

fn add(command: Command, spelling: Spelling) -> Command {
    match spelling {
        Long(name, id) => command.mut_arg(id, |arg| arg.alias(name)),
        Short(letter, id) => command.mut_arg(id, |arg| arg.short_alias(letter)),
        Other(name, letter, _) => {
            let arg = match name.strip_suffix('=') {
                Some(name) => super::command_line::long_value(name, ""),
                None => super::command_line::long_flag(name, ""),
            };
            command.arg(arg.short(letter).hide(true))
        }
        StrayWords => command.arg(Arg::new("stray").action(ArgAction::Append).hide(true)),
        Abbreviated(names) => command.mut_args(|arg| {
            let own = names.split(' ').filter(|name| has_name(&arg, name));
            let prefixes: Vec<_> = own.flat_map(|name| prefixes(name, names)).collect();
            let new: Vec<_> = prefixes.into_iter().filter(|word| !has_name(&arg, word)).collect();
            arg.aliases(new)
        }),
    }
}

fn has_name(arg: &Arg, name: &str) -> bool {
    arg.get_long() == Some(name) || arg.get_all_aliases().is_some_and(|all| all.contains(&name))
}

fn has_letter(arg: &Arg, letter: char) -> bool {
    arg.get_short() == Some(letter)
        || arg.get_all_short_aliases().is_some_and(|all| all.contains(&letter))
}

/// The beginnings of a name with which no other of the names begins.
fn prefixes(name: &'static str, names: &'static str) -> impl Iterator<Item = &'static str> {
    let is_unique =
        move |prefix: &&str| names.split(' ').filter(|n| n.starts_with(prefix)).count() == 1;
    (1..name.len()).map(move |length| &name[..length]).filter(is_unique)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `=`, `[=]` or nothing, as in the list.
    fn arity(arg: &Arg) -> &'static str {
        match arg.get_num_args().map(|range| (range.min_values(), range.max_values())) {
            None | Some((0, 0)) => "",
            Some((0, _)) => "[=]",
            Some(_) => "=",
        }
    }

    #[test]
    fn every_option_of_pacemaker_2_1_is_accepted_with_its_kind_of_value() {
        let list = include_str!("../../tests/options-2.1.txt").replace("\n ", " ");
        let links = crate::internal::links();
        let mut wrong = Vec::new();
        for line in list.lines().filter(|line| !line.starts_with('#')) {
            let (tool, options) = line.split_once(' ').unwrap();
            let (_, command) = links.iter().find(|(name, _)| *name == tool).unwrap();
            let mut command = extend(command.clone().unwrap());
            command.build();
            for option in options.split_whitespace() {
                let (long, letter) = option.split_once('/').unwrap_or((option, ""));
                let (name, value) = long.split_at(long.find(['=', '[']).unwrap_or(long.len()));
                let fitting = || command.get_arguments().filter(|arg| arity(arg) == value);
                let has_long = name.is_empty() || fitting().any(|arg| has_name(arg, name));
                let has_short = letter.chars().all(|c| fitting().any(|arg| has_letter(arg, c)));
                wrong.extend((!has_long || !has_short).then(|| format!("{tool} {option}")));
            }
        }
        assert_eq!(wrong, [""; 0]);
    }
}
