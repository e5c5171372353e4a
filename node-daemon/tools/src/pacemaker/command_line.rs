//! Argument parsing for tools in which the last of several command options wins.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::spellings::{self, Effect};
use super::{exit, version};

/// Stands for a value that was left out, so that the option has a position. No argument has a NUL.
const NO_VALUE: &str = "\0";

/// A switch.
pub fn flag(id: &'static str, short: char, help: &'static str) -> Arg {
    Arg::new(id).long(id).short(short).action(ArgAction::Count).help(help)
}

/// A switch without short form.
pub fn long_flag(id: &'static str, help: &'static str) -> Arg {
    Arg::new(id).long(id).action(ArgAction::Count).help(help)
}

/// An option with a value.
pub fn value(id: &'static str, short: char, help: &'static str) -> Arg {
    long_value(id, help).short(short)
}

/// An option with a value, without short form.
pub fn long_value(id: &'static str, help: &'static str) -> Arg {
    Arg::new(id)
        .long(id)
        .action(ArgAction::Append)
        .allow_hyphen_values(true)
        .value_name("VALUE")
        .help(help)
}

/// An option whose value may be left out, without short form.
pub fn optional(id: &'static str, help: &'static str) -> Arg {
    Arg::new(id).long(id).num_args(0..=1).action(ArgAction::Append).value_name("VALUE").help(help)
}

/// Starts a command definition with the options that all tools share.
pub fn tool(name: &'static str, about: &'static str) -> Command {
    Command::new(name)
        .about(about)
        .version(env!("CARGO_PKG_VERSION"))
        .disable_version_flag(true)
        .disable_help_flag(true)
        .arg(
            Arg::new("help")
                .long("help")
                .short('?')
                .action(ArgAction::Help)
                .help("Show help and exit"),
        )
        .arg(
            Arg::new("version")
                .long("version")
                .short('$')
                .action(ArgAction::Version)
                .help("Show version and exit"),
        )
        .arg(flag("verbose", 'V', "Increase verbosity; may be repeated"))
        .arg(long_value("output-as", "Format of the output: text, xml or none"))
        .arg(long_value("output-to", "File to write to, instead of standard output"))
}

/// Reads a command line in the spellings of Pacemaker 2.1 and 3.0, or returns the exit status.
pub fn parse(command: Command, arguments: &[OsString]) -> Result<ArgMatches, u8> {
    let tool = command.get_name().to_owned();
    let command = command.args_override_self(true).mut_args(|arg| {
        let may_lack_value = arg.get_num_args().is_some_and(|range| range == (0..=1).into());
        if may_lack_value && !arg.is_positional() {
            arg.default_missing_value(NO_VALUE)
        } else {
            arg
        }
    });
    let mut command = spellings::extend(command);
    let mut read = |arguments: &[OsString]| {
        command.try_get_matches_from_mut(arguments).map_err(|error| {
            if error.kind() == ErrorKind::DisplayVersion {
                anstream::print!("{}", version::text(&tool, arguments));
            } else {
                // Nothing is left to be done if even this cannot be printed.
                let _ = error.print();
            }
            if error.use_stderr() { exit::USAGE } else { exit::OK }
        })
    };
    let matches = read(arguments)?;
    let mut implied = Vec::new();
    for (id, effect) in spellings::effects(&tool).filter(|(id, _)| given(&matches, id)) {
        match effect {
            Effect::Nothing => {}
            Effect::Warns(reason) => eprintln!("{tool}: --{id} has no effect: {reason}"),
            Effect::Refused(reason) => {
                eprintln!("{tool}: --{id}: {reason}");
                return Err(exit::USAGE);
            }
            Effect::Implies(options) => implied.extend(options.iter().map(OsString::from)),
            Effect::Features => {
                anstream::print!("{}", version::features_line(&tool));
                return Err(exit::OK);
            }
        }
    }
    match arguments.split_at_checked(1) {
        Some((name, rest)) if !implied.is_empty() => read(&[name, &implied, rest].concat()),
        _ => Ok(matches),
    }
}

/// Whether an option was given.
pub fn given(matches: &ArgMatches, id: &str) -> bool {
    matches.value_source(id) == Some(ValueSource::CommandLine)
}

/// The value of an option, the last one counts; nothing for a switch or a value left out.
pub fn text<'m>(matches: &'m ArgMatches, id: &str) -> Option<&'m str> {
    matches
        .try_get_many::<String>(id)
        .ok()??
        .next_back()
        .map(String::as_str)
        .filter(|v| *v != NO_VALUE)
}

/// Which of some options was given last.
pub fn last_given<'i>(matches: &ArgMatches, ids: &[&'i str]) -> Option<&'i str> {
    ids.iter()
        .filter(|id| given(matches, id))
        .max_by_key(|id| matches.indices_of(id).and_then(|indices| indices.max()))
        .copied()
}
