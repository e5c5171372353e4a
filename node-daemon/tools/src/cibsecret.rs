//! `cibsecret`: stores secret parameters in files instead of the CIB.
//!
//! The CIB contains [`PLACEHOLDER`] instead of the value, and the node that runs an agent substitutes the value from
//! its local file. The files must therefore match on all nodes, so every change is copied to the other nodes by `ssh`.

use std::ffi::OsString;
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{self, Stdio};

use agent_process::secrets::{self, PLACEHOLDER, SecretError};
use anstream::println;
use cib_model::digest;
use clap::{Arg, ArgMatches, Command};
use cluster_client::controller::Request;
use cluster_configuration::directories::local_state;
use cluster_configuration::settings::secrets_of;

use super::commands::{flag, given, long_value, text, tool};
use super::local_node;
use super::source::{self, Source};
use super::{commands, crm_resource, exit};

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
        .arg(long_value("rsh", "Remote shell command for reaching other nodes (default: ssh -T)"))
        .arg(Arg::new("words").num_args(0..).value_name("COMMAND").allow_hyphen_values(true))
}

/// A secret parameter and where it is.
struct Secret<'a> {
    root: PathBuf,
    resource: &'a str,
    parameter: &'a str,
}

type Done = Result<(), (u8, String)>;

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let matches = match commands::parse(command(), arguments) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let words: Vec<&str> =
        matches.get_many::<String>("words").into_iter().flatten().map(String::as_str).collect();
    let state = &text(&matches, "state").map_or_else(local_state, Into::into);
    let done = execute(&matches, &words, secrets_of(state));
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

fn execute(matches: &ArgMatches, words: &[&str], root: PathBuf) -> Done {
    let local = given(matches, "local");
    let (command, resource, parameter, value) = match *words {
        [] => return Err(usage("no command specified")),
        ["sync"] => return distribute(matches, &root),
        ["set", resource, parameter, value] => ("set", resource, parameter, Some(value)),
        [command, resource, parameter] => (command, resource, parameter, None),
        [command, ..] => {
            return Err(usage(&format!("'{command}' needs a resource and a parameter")));
        }
    };
    let plain = |name: &str| !name.is_empty() && !name.starts_with('.') && !name.contains('/');
    if !plain(resource) || !plain(parameter) {
        return Err(usage("invalid resource or parameter name"));
    }
    let secret = Secret { root, resource, parameter };
    match command {
        "get" => println!("{}", secret.read()?),
        "check" => drop(secret.read()?),
        "set" => {
            let value = match value {
                Some(value) => value.to_owned(),
                None => from_standard_input()?,
            };
            secret.write(&value)?;
            if !local {
                secret.set_in_cib(PLACEHOLDER)?;
            }
        }
        "stash" | "unstash" if local => return Err(usage("this command changes the CIB")),
        "stash" => {
            let value = secret.in_cib()?.ok_or_else(|| {
                let text = format!("the CIB has no parameter {parameter} of {resource}");
                (exit::NO_SUCH, text)
            })?;
            if value == PLACEHOLDER {
                return Err((
                    exit::EXISTS,
                    format!("{parameter} of {resource} is already a secret"),
                ));
            }
            secret.write(&value)?;
            secret.set_in_cib(PLACEHOLDER)?;
        }
        "unstash" => {
            secret.set_in_cib(&secret.read()?)?;
            secret.remove()?;
        }
        "delete" => {
            secret.remove()?;
            if !local && secret.in_cib()?.as_deref() == Some(PLACEHOLDER) {
                secret.change_cib(&["-d", parameter])?;
            }
        }
        other => return Err(usage(&format!("unknown command '{other}'"))),
    }
    let changes = !matches!(command, "get" | "check");
    if changes && !local { distribute(matches, &secret.root) } else { Ok(()) }
}

fn from_standard_input() -> Result<String, (u8, String)> {
    let read = source::read(Path::new("-")).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let value = read.map(|text| text.trim_end().to_owned()).filter(|text| !text.is_empty());
    value.ok_or_else(|| (exit::DATA, "no value on standard input".to_owned()))
}

impl Secret<'_> {
    fn path(&self) -> PathBuf {
        self.root.join(self.resource).join(self.parameter)
    }

    fn signature(&self) -> PathBuf {
        self.root.join(self.resource).join(format!("{}.sign", self.parameter))
    }

    fn failed(&self, path: &Path, error: &std::io::Error) -> (u8, String) {
        let code = match error.kind() {
            std::io::ErrorKind::NotFound => exit::NO_SUCH,
            std::io::ErrorKind::PermissionDenied => exit::PERMISSION,
            _ => exit::ERROR,
        };
        (code, format!("{}: {error}", path.display()))
    }

    /// The value, if it is whole.
    fn read(&self) -> Result<String, (u8, String)> {
        let Secret { root, resource, parameter, .. } = self;
        secrets::read(root, resource, parameter).map_err(|error| match error {
            SecretError::Read { path, error } => self.failed(&path, &error),
            SecretError::Checksum => {
                let text =
                    format!("{parameter} of {resource} does not match its digest; set it again");
                (exit::DIGEST, text)
            }
            error => (exit::ERROR, format!("{parameter} of {resource}: {error}")),
        })
    }

    fn write(&self, value: &str) -> Done {
        let directory = self.root.join(self.resource);
        let mut builder = std::fs::DirBuilder::new();
        let made = builder.recursive(true).mode(0o700).create(&directory);
        made.map_err(|error| self.failed(&directory, &error))?;
        for (path, text) in
            [(self.path(), value.to_owned()), (self.signature(), digest::md5_hex(value))]
        {
            source::write(&path, text.as_bytes()).map_err(|error| self.failed(&path, &error))?;
        }
        Ok(())
    }

    fn remove(&self) -> Done {
        for path in [self.path(), self.signature()] {
            match std::fs::remove_file(&path) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(self.failed(&path, &error));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// The parameter as the CIB has it.
    fn in_cib(&self) -> Result<Option<String>, (u8, String)> {
        let whole = Source::open("cibsecret").and_then(|mut source| source.whole());
        let cib = whole.map_err(|failure| {
            (failure.exit(), format!("failed to read the CIB: {}", failure.text()))
        })?;
        let resource = cib
            .root()
            .descendants()
            .find(|e| e.name() == "primitive" && e.xml_id() == Some(self.resource));
        let Some(resource) = resource else {
            return Err((exit::NO_SUCH, format!("resource {} not found", self.resource)));
        };
        let pairs = resource.children_named("instance_attributes").flat_map(|set| set.children());
        let mut pairs = pairs.filter(|pair| pair.attribute("name") == Some(self.parameter));
        Ok(pairs.next().and_then(|pair| pair.attribute("value")).map(str::to_owned))
    }

    fn set_in_cib(&self, value: &str) -> Done {
        self.change_cib(&["-p", self.parameter, "-v", value])
    }

    fn change_cib(&self, change: &[&str]) -> Done {
        let fixed = ["crm_resource", "--output-as=none", "-r", self.resource];
        let line: Vec<OsString> = fixed.iter().chain(change).map(OsString::from).collect();
        match crm_resource::run(&line) {
            exit::OK => Ok(()),
            code => Err((code, format!("failed to update the CIB: {}", exit::text(code)))),
        }
    }
}

/// Gives all secrets of this node to the others, which forget what it does not have.
fn distribute(matches: &ArgMatches, root: &Path) -> Done {
    let nodes = other_nodes()?;
    let shell = text(matches, "rsh").unwrap_or("ssh -T");
    let mut missing = Vec::new();
    for node in nodes {
        if let Err(error) = send(root, shell, &node) {
            eprintln!("cibsecret: {node}: {error}");
            missing.push(node);
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    let text = format!(
        "failed to copy secrets to these nodes: {}; run `cibsecret sync` here when they are reachable",
        missing.join(" ")
    );
    Err((exit::ERROR, text))
}

fn other_nodes() -> Result<Vec<String>, (u8, String)> {
    if source::file().is_some() {
        return Ok(Vec::new());
    }
    let asked = local_node::controller("cibsecret").and_then(|mut controller| {
        let ask = Request { system: "crmd", ..Request::default() };
        let own = controller.ask("node-info", &ask)?;
        Ok((own, controller.ask("list-nodes", &ask)?))
    });
    let (own, all) = asked.map_err(|error| {
        (local_node::exit_of(&error), format!("failed to list the other nodes: {error}"))
    })?;
    let names = |document: &cib_model::Document| -> Vec<String> {
        let nodes = document.root().descendants().filter(|e| e.name() == "node");
        nodes.filter_map(|node| node.attribute("uname").map(str::to_owned)).collect()
    };
    let own = names(&own);
    Ok(names(&all).into_iter().filter(|name| !own.contains(name)).collect())
}

/// The receiving end has the old secrets until it has all new ones.
const RECEIVE: &str = r#"set -e; umask 077; mkdir -p "$d.new"; tar -C "$d.new" -xf -; rm -rf "$d.old"; [ ! -e "$d" ] || mv "$d" "$d.old"; mv "$d.new" "$d"; rm -rf "$d.old""#;

fn send(root: &Path, shell: &str, node: &str) -> std::io::Result<()> {
    let failed = |what: &str| std::io::Error::other(what.to_owned());
    let packed =
        process::Command::new("tar").arg("-C").arg(root).args(["-cf", "-", "."]).output()?;
    if !packed.status.success() {
        return Err(failed(String::from_utf8_lossy(&packed.stderr).trim()));
    }
    let mut words = shell.split_whitespace();
    let program = words.next().ok_or_else(|| failed("--rsh is empty"))?;
    let place = root.display().to_string().replace('\'', r"'\''");
    let mut child = process::Command::new(program)
        .args(words)
        .args([node, &format!("d='{place}'; {RECEIVE}")])
        .stdin(Stdio::piped())
        .spawn()?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(&packed.stdout)?;
    }
    let status = child.wait()?;
    if status.success() { Ok(()) } else { Err(failed(&format!("{program} failed with {status}"))) }
}
