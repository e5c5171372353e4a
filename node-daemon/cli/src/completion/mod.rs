//! Shell completion. `clap_complete` generates it for commands and options; for the names of resources, nodes and
//! agents, the scripts call [`SUBCOMMAND`].

use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::mpsc::channel;
use std::time::Duration;

use clap::{ArgMatches, Command};
use clap_complete::Shell;
use cluster_configuration::program::{BINARY, LINK};
use policy_engine::status::Status;

use crate::source::Source;

/// Takes the words before the cursor, and prints the names that may follow. Fails if no name is expected there.
pub const SUBCOMMAND: &str = "complete-names";
/// Stands for the word at the cursor.
const CURSOR: &str = "understudy-cursor";
/// A hung node must not hang the shell.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The completion script of a built command.
pub(crate) fn script(shell: Shell, command: &mut Command, name: &str) -> String {
    let mut generated = Vec::new();
    clap_complete::generate(shell, command, name, &mut generated);
    let generated = String::from_utf8_lossy(&generated).into_owned();
    let own =
        |text: &str| text.replace("PROGRAM", name).replace("GENERATED", &name.replace('-', "__"));
    match shell {
        _ if ![BINARY, LINK].contains(&name) => generated,
        Shell::Bash => generated + &own(include_str!("names.bash")),
        Shell::Fish => generated + &own(include_str!("names.fish")),
        _ => generated.replace(":_default'", &own(":_PROGRAM_names'")).replacen(
            &own("_PROGRAM() {\n"),
            &own(include_str!("names.zsh")),
            1,
        ),
    }
}

/// Runs [`SUBCOMMAND`], which is the first of `words`.
pub fn run(program: Command, words: &[OsString]) -> ExitCode {
    let mut program = program.ignore_errors(true);
    let matches = program.try_get_matches_from_mut(words.iter().cloned().chain([CURSOR.into()]));
    let kind = matches.ok().and_then(|matches| value_name(&program, &matches)).unwrap_or_default();
    if !kind.split('|').all(|kind| matches!(kind, "RESOURCE" | "NODE" | "AGENT")) {
        return ExitCode::FAILURE;
    }
    let (sender, receiver) = channel();
    std::thread::spawn(move || sender.send(names(&kind)));
    // The shell inserts a name unquoted.
    let is_plain =
        |name: &String| name.chars().all(|c| c.is_alphanumeric() || "-_.:@/".contains(c));
    let names = receiver.recv_timeout(TIMEOUT).ok().flatten().unwrap_or_default();
    names.into_iter().filter(is_plain).for_each(|name| anstream::println!("{name}"));
    ExitCode::SUCCESS
}

/// The value name of the argument at the cursor.
fn value_name(command: &Command, matches: &ArgMatches) -> Option<String> {
    if let Some((name, inner)) = matches.subcommand() {
        return value_name(command.find_subcommand(name)?, inner);
    }
    let argument = command.get_arguments().find(|argument| {
        let values = matches.try_get_raw(argument.get_id().as_str()).ok().flatten();
        values.is_some_and(|mut values| values.any(|value| value == CURSOR))
    })?;
    Some(argument.get_value_names()?.first()?.to_string())
}

fn names(kind: &str) -> Option<Vec<String>> {
    if kind == "AGENT" {
        return crate::commands::agent::list("").ok();
    }
    let cib = Source::open("completion").ok()?.whole().ok()?;
    let status = Status::of(&cib, cluster_client::now());
    let nodes = status.nodes().iter().map(|node| &*node.name).filter(|_| kind.contains("NODE"));
    let elements = cib.root().child("configuration")?.child("resources")?.descendants();
    let ids = elements.filter_map(|element| element.xml_id());
    let resources = ids.filter(|id| kind.contains("RESOURCE") && status.resource(id).is_some());
    Some(nodes.chain(resources).map(str::to_owned).collect())
}
