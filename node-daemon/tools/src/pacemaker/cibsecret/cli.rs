//! `cibsecret`: stores secret parameters in files instead of the CIB.
//!
//! The CIB contains [`PLACEHOLDER`] instead of the value, and the node that runs an agent substitutes the value from
//! its local file.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::Path;

use agent_process::secrets::PLACEHOLDER;
use anstream::println;
use clap::{Arg, ArgMatches, Command};
use cluster_admin::calls::secrets;
use cluster_admin::calls::secrets::{Name, Store};
use cluster_cli::source;
use cluster_cli::source::Source;
use cluster_configuration::directories::local_state;

use crate::pacemaker::cibsecret::{Error, Event, Options};
use crate::pacemaker::command_line::{flag, given, long_value, text, tool};
use crate::pacemaker::{cibsecret, command_line, crm_resource, exit};

const ABOUT: &str = "Keep passwords and other secret parameters of resources out of the CIB

Commands:
  set RESOURCE PARAMETER [VALUE]   store VALUE as the secret; without VALUE it is read from standard input,
                                   which keeps it out of the process list
  get RESOURCE PARAMETER           show the value stored on this node
  check RESOURCE PARAMETER         verify this node's value against its digest
  stash RESOURCE PARAMETER         move the value from the CIB into a secret file
  unstash RESOURCE PARAMETER       move the secret value back into the CIB
  delete RESOURCE PARAMETER        delete the secret and the parameter
  sync                             copy all secrets of this node to the others";

pub fn command() -> Command {
    tool("cibsecret", ABOUT)
        .arg(flag("local", 'C', "Do not change the CIB or the other nodes"))
        .arg(long_value("state", "State directory of the node, if not the default"))
        .arg(long_value(
            "rsh",
            "Remote shell for nodes that an encrypted ring does not reach (default: ssh -T)",
        ))
        .arg(Arg::new("words").num_args(0..).value_name("COMMAND").allow_hyphen_values(true))
}

type Done = Result<(), (u8, String)>;

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let matches = match command_line::parse(command(), arguments) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let words: Vec<&str> =
        matches.get_many::<String>("words").into_iter().flatten().map(String::as_str).collect();
    let state = &text(&matches, "state").map_or_else(local_state, Into::into);
    let done = execute(&matches, &words, state);
    match done {
        Ok(()) => exit::OK,
        Err((code, text)) => {
            eprintln!("cibsecret: {text}");
            code
        }
    }
}

fn usage(text: &str) -> (u8, String) {
    (exit::USAGE, format!("{text}; see --help"))
}

fn execute(matches: &ArgMatches, words: &[&str], state: &Path) -> Done {
    let sync = |local, change| {
        let options =
            Options { state, local: local || source::file().is_some(), rsh: text(matches, "rsh") };
        cibsecret::sync(&options, change, &mut |Event::NotCopied { node, error }| {
            eprintln!("cibsecret: {node}: {error}")
        })
    };
    let local = given(matches, "local");
    let (command, resource, parameter, value) = match *words {
        [] => return Err(usage("no command specified")),
        ["sync"] => return sync(false, None).map_err(failure),
        ["set", resource, parameter, value] => ("set", resource, parameter, Some(value)),
        [command, resource, parameter] => (command, resource, parameter, None),
        [command, ..] => {
            return Err(usage(&format!("'{command}' needs a resource and a parameter")));
        }
    };
    let name = Name { resource: resource.to_owned(), parameter: parameter.to_owned() };
    if !name.is_valid() {
        return Err(failure(secrets::Error::InvalidName.into()));
    }
    let get = || secrets::get(state, &name).map_err(|error| failure(error.into()));
    let store = |value| sync(local, Some(Store { name: name.clone(), value }));
    let set_in_cib = |value: &str| change_cib(resource, &["-p", parameter, "-v", value]);
    // The CIB refers to a secret only while every node that can run the resource has it.
    let set = |value| match store(Some(value)) {
        copied @ (Ok(()) | Err(Error::NotCopied { are_offline: true, .. })) if !local => {
            set_in_cib(PLACEHOLDER).and(copied.map_err(failure))
        }
        Err(Error::NotCopied { nodes, .. }) => {
            let advice = "the CIB was not changed; repeat this command when they are reachable";
            let nodes = nodes.join(" ");
            Err((exit::ERROR, format!("failed to copy secrets to these nodes: {nodes}; {advice}")))
        }
        result => result.map_err(failure),
    };
    match command {
        "get" => get().map(|value| println!("{value}")),
        "check" => get().map(drop),
        "set" => {
            if !local {
                in_cib(&name)?;
            }
            set(value.map_or_else(from_standard_input, |value| Ok(value.to_owned()))?)
        }
        "stash" | "unstash" if local => Err(usage("this command changes the CIB")),
        "stash" => match in_cib(&name)? {
            Some(value) if value != PLACEHOLDER => set(value),
            Some(_) => {
                Err((exit::EXISTS, format!("{parameter} of {resource} is already a secret")))
            }
            None => {
                Err((exit::NO_SUCH, format!("the CIB has no parameter {parameter} of {resource}")))
            }
        },
        "unstash" => set_in_cib(&get()?).and_then(|()| store(None).map_err(failure)),
        "delete" => {
            let current = if local { Ok(None) } else { in_cib(&name) };
            match &current {
                Ok(Some(value)) if value == PLACEHOLDER => {
                    change_cib(resource, &["-d", parameter])?
                }
                // The files of a resource that is gone are deleted too.
                Ok(_) | Err((exit::NO_SUCH, _)) => {}
                Err(_) => return current.map(drop),
            }
            store(None).map_err(failure).and(current.map(drop))
        }
        other => Err(usage(&format!("unknown command '{other}'"))),
    }
}

fn failure(error: Error) -> (u8, String) {
    let code = match &error {
        Error::Secret(secrets::Error::InvalidName) => return usage(&error.to_string()),
        Error::Secret(secrets::Error::InvalidValue) => exit::DATA,
        Error::Secret(secrets::Error::Damaged(_)) => exit::DIGEST,
        Error::Secret(secrets::Error::File(it)) => match it.error.kind() {
            ErrorKind::NotFound => exit::NO_SUCH,
            ErrorKind::PermissionDenied => exit::PERMISSION,
            _ => exit::ERROR,
        },
        Error::Nodes(error) => exit::of_connection(error),
        _ => exit::ERROR,
    };
    (code, error.to_string())
}

fn from_standard_input() -> Result<String, (u8, String)> {
    let read = source::read(Path::new("-")).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let value = read.map(|text| text.trim_end().to_owned()).filter(|text| !text.is_empty());
    value.ok_or_else(|| (exit::DATA, "no value on standard input".to_owned()))
}

/// The parameter as the CIB has it.
fn in_cib(name: &Name) -> Result<Option<String>, (u8, String)> {
    let whole = Source::open("cibsecret").and_then(|mut source| source.whole());
    let cib = whole.map_err(|failure| {
        (failure.exit(), format!("failed to read the CIB: {}", failure.text()))
    })?;
    let resource = cib.root().descendants().find(|e| {
        matches!(e.name(), "primitive" | "group" | "clone" | "master" | "bundle")
            && e.xml_id() == Some(&name.resource)
    });
    let Some(resource) = resource else {
        return Err((exit::NO_SUCH, format!("resource {} not found", name.resource)));
    };
    let pairs = resource.children_named("instance_attributes").flat_map(|set| set.children());
    let mut pairs = pairs.filter(|pair| pair.attribute("name") == Some(&name.parameter));
    Ok(pairs.next().and_then(|pair| pair.attribute("value")).map(str::to_owned))
}

fn change_cib(resource: &str, change: &[&str]) -> Done {
    let fixed = ["crm_resource", "--output-as=none", "-r", resource];
    let line: Vec<OsString> = fixed.iter().chain(change).map(OsString::from).collect();
    match crm_resource::run(&line) {
        exit::OK => Ok(()),
        code => Err((code, format!("failed to update the CIB: {}", exit::text(code)))),
    }
}
