//! `crm_shadow`: shadow copies of the CIB for trying out changes. All other tools use the copy that `CIB_shadow` names.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process;

use cib_model::Document;
use cib_model::operation::{Operation, empty_cib};
use cib_model::patch::{AttributeOrder, Patch};
use cib_model::schema::Schema;
use clap::{ArgMatches, Command};
use cluster_cli::source;
use cluster_cli::source::{Call, Source};

use super::command_line::{flag, given, last_given, text, tool, value};
use super::output::{Output, escape, verbatim};
use super::{exit, patch_text, validity};

const COMMANDS: [&str; 11] = [
    "which",
    "display",
    "edit",
    "diff",
    "file",
    "create",
    "create-empty",
    "commit",
    "delete",
    "reset",
    "switch",
];

pub fn command() -> Command {
    tool(
        "crm_shadow",
        "Prepare configuration changes in a shadow copy of the CIB before committing them",
    )
    .arg(flag("which", 'w', "Show the name of the active shadow copy"))
    .arg(flag("display", 'p', "Show the contents of the active shadow copy"))
    .arg(flag("edit", 'E', "Edit the active shadow copy with $EDITOR"))
    .arg(flag("diff", 'd', "Show the differences between the live CIB and the active shadow copy"))
    .arg(flag("file", 'F', "Show the path of the active shadow copy"))
    .arg(value("create", 'c', "Create a shadow copy of the live CIB"))
    .arg(value("create-empty", 'e', "Create a shadow copy with an empty configuration"))
    .arg(value("commit", 'C', "Commit a shadow copy's configuration to the cluster"))
    .arg(value("delete", 'D', "Delete a shadow copy"))
    .arg(value("reset", 'r', "Recreate a shadow copy from the live CIB"))
    .arg(value("switch", 's', "Switch to another shadow copy"))
    .arg(flag("force", 'f', "Confirm a dangerous command"))
    .arg(flag("batch", 'b', "Do not start a shell that uses the copy"))
    .arg(flag("all", 'a', "With --commit: include the status section"))
    .arg(value("validate-with", 'v', "With --create-empty: schema of the configuration"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let Some(command) = last_given(&matches, &COMMANDS) else {
        out.error("crm_shadow: must specify a query or command; see --help");
        return out.finish(exit::USAGE);
    };
    let done = match text(&matches, command) {
        Some(name) => change(&matches, command, name, &mut out),
        None => query(command, &mut out),
    };
    let (code, shell) = match done {
        Ok(shell) => (exit::OK, shell),
        Err(code) => (code, None),
    };
    let code = out.finish(code);
    match shell {
        Some(name) if code == exit::OK => enter(&name),
        _ => code,
    }
}

/// Says why it does not go on.
fn refuse(out: &mut Output, reason: impl std::fmt::Display, code: u8) -> u8 {
    out.error(format!("crm_shadow: {reason}"));
    code
}

fn copy(name: &str, out: &mut Output) -> Result<Document, u8> {
    let path = source::shadow_file(name);
    if !path.exists() {
        return Err(absent(name, out));
    }
    read(&path, out)
}

fn absent(name: &str, out: &mut Output) -> u8 {
    let reason = format!("Could not access shadow instance '{name}': No such file or directory");
    refuse(out, reason, exit::NO_SUCH)
}

fn read(path: &Path, out: &mut Output) -> Result<Document, u8> {
    let bytes = source::read(path)
        .map_err(|error| refuse(out, format!("{}: {error}", path.display()), exit::NO_INPUT))?;
    Document::parse_bytes(&bytes)
        .map_err(|error| refuse(out, format!("{}: {error}", path.display()), exit::DATA))
}

/// The cluster's configuration, whatever copy is in use.
fn original(out: &mut Output) -> Result<(Source, Document), u8> {
    let opened = Source::open_original("crm_shadow").and_then(|mut source| {
        let whole = source.whole()?;
        Ok((source, whole))
    });
    opened.map_err(|failure| {
        refuse(out, format!("Could not connect to CIB: {}", failure.text()), failure.exit())
    })
}

/// What is asked about the copy in use.
fn query(command: &str, out: &mut Output) -> Result<Option<String>, u8> {
    let Some(name) = source::shadow() else {
        return Err(refuse(out, "No active shadow configuration defined", exit::NO_SUCH));
    };
    match command {
        "which" => {
            out.line(&name);
            tell(&name, None, None, out);
        }
        "file" => {
            let path = source::shadow_file(&name).display().to_string();
            out.line(&path);
            tell(&name, Some(&path), None, out);
        }
        "display" => {
            let text = copy(&name, out)?.to_xml();
            out.raw(&text);
            tell(&name, None, Some(("content", &text)), out);
        }
        "edit" => edit(&name, out)?,
        _ => {
            let shadow = copy(&name, out)?;
            let (_, cluster) = original(out)?;
            let patch = Patch::between(&cluster, &shadow, AttributeOrder::Significant);
            let Some(patch) = patch else {
                tell(&name, None, None, out);
                return Ok(None);
            };
            patch_text::lines(&patch).into_iter().for_each(|line| out.line(line));
            tell(&name, None, Some(("xml-patchset", &patch.to_document().to_xml())), out);
            // As of `diff`: there are differences.
            return Err(exit::ERROR);
        }
    }
    Ok(None)
}

/// Element `shadow` of XML output, with what is in an element below it.
fn tell(name: &str, file: Option<&str>, inner: Option<(&str, &str)>, out: &mut Output) {
    let mut shadow = Document::new("shadow");
    let root = shadow.root_id();
    shadow.set_attribute(root, "instance", name);
    if let Some(file) = file {
        shadow.set_attribute(root, "file", file);
    }
    let Some((element, xml)) = inner else { return out.element(shadow.root()) };
    let open = shadow.root().to_xml_compact();
    let open = open.trim_end_matches("/>");
    out.xml(&format!("  {open}>\n    <{element}>{}</{element}>\n  </shadow>\n", verbatim(xml)));
}

/// What the user is to type now.
fn instruct(out: &mut Output, what: &str, line: &str) {
    let text = format!("{what} the following into your shell:\n\t{line}");
    out.line(&text);
    out.xml(&format!("  <instruction>{}</instruction>\n", escape(&text)));
}

fn edit(name: &str, out: &mut Output) -> Result<(), u8> {
    copy(name, out)?;
    let Some(editor) = std::env::var_os("EDITOR").filter(|editor| !editor.is_empty()) else {
        return Err(refuse(out, "No value for EDITOR defined", exit::NOT_CONFIGURED));
    };
    let path = source::shadow_file(name);
    // The variable may hold options, too.
    let mut line = editor;
    line.push(" \"$1\"");
    let edited = process::Command::new("sh").arg("-c").arg(line).arg("sh").arg(&path).status();
    match edited {
        Ok(status) if status.success() => read(&path, out).map(drop),
        Ok(status) => Err(refuse(out, format!("the editor failed with {status}"), exit::ERROR)),
        Err(error) => {
            Err(refuse(out, format!("failed to start the editor: {error}"), exit::NO_SUCH))
        }
    }
}

/// What a command does that cannot be undone, and to what.
fn danger(command: &str) -> Option<(&'static str, &'static str)> {
    match command {
        "commit" => Some(("overwrites the active cluster configuration", "cluster")),
        "delete" => Some(("removes the specified shadow file", "shadow file")),
        "reset" => Some(("overwrites the active shadow configuration", "shadow file")),
        _ => None,
    }
}

/// That a command needs `--force`, and why.
fn needs_force(command: &str, name: &str, does: &str, harms: &str) -> String {
    let active = source::shadow().filter(|active| active != name);
    let other = active.map_or_else(String::new, |active| {
        format!(
            "Additionally, the supplied shadow instance ({name}) is not the same as the active one ({active}).\n"
        )
    });
    format!("The {command} command {does}.\n{other}{}", prevented(harms))
}

fn prevented(harms: &str) -> String {
    format!(
        "To prevent accidental destruction of the {harms}, the --force flag is required in order to proceed."
    )
}

/// Changes copies; gives the name of the one that is to be used then.
fn change(
    matches: &ArgMatches,
    command: &str,
    name: &str,
    out: &mut Output,
) -> Result<Option<String>, u8> {
    if name.is_empty() || name.contains('/') {
        let reason = format!("'{name}' cannot be the name of a shadow instance");
        return Err(refuse(out, reason, exit::USAGE));
    }
    let (path, force) = (source::shadow_file(name), given(matches, "force"));
    if let Some((does, harms)) = danger(command).filter(|_| !force) {
        return Err(refuse(out, needs_force(command, name, does, harms), exit::USAGE));
    }
    match command {
        "create" | "create-empty" if path.exists() && !force => {
            let reason =
                format!("A shadow instance '{name}' already exists.\n{}", prevented("shadow file"));
            return Err(refuse(out, reason, exit::CANNOT_CREATE));
        }
        "switch" | "commit" if !path.exists() => return Err(absent(name, out)),
        "create" | "reset" => {
            let (_, cluster) = original(out)?;
            save(&path, &cluster, out)?;
        }
        "create-empty" => {
            let empty = empty(matches, out)?;
            save(&path, &empty, out)?;
        }
        "commit" => commit(&path, given(matches, "all"), out)?,
        "delete" => match std::fs::remove_file(&path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                let reason = format!("Could not remove shadow instance '{name}': {error}");
                return Err(refuse(out, reason, exit::PERMISSION));
            }
            _ => {}
        },
        _ => {}
    }
    match command {
        "commit" => {}
        "delete" => {
            if source::shadow().as_deref() == Some(name) {
                instruct(
                    out,
                    "Remember to unset the CIB_shadow variable by entering",
                    "unset CIB_shadow",
                );
            }
        }
        _ if !given(matches, "batch") => return Ok(Some(name.to_owned())),
        _ => {
            let what = match command {
                "switch" => "To switch to the named shadow instance, enter",
                _ => "A new shadow instance was created. To begin using it, enter",
            };
            instruct(out, what, &format!("export CIB_shadow={name}"));
        }
    }
    Ok(None)
}

fn save(path: &Path, document: &Document, out: &mut Output) -> Result<(), u8> {
    let directory = path.parent().unwrap_or(Path::new("."));
    let mut builder = std::fs::DirBuilder::new();
    std::os::unix::fs::DirBuilderExt::mode(builder.recursive(true), 0o700);
    let made = builder.create(directory);
    made.and_then(|()| source::write(path, document.to_xml().as_bytes())).map_err(|error| {
        let reason = format!("Could not create the shadow instance {}: {error}", path.display());
        refuse(out, reason, exit::CANNOT_CREATE)
    })
}

fn empty(matches: &ArgMatches, out: &mut Output) -> Result<Document, u8> {
    let name = text(matches, "validate-with");
    let schema = match name {
        None => Some(Schema::NEWEST),
        Some(name) => Schema::ALL.iter().find(|schema| schema.name() == name).copied(),
    };
    let Some(schema) = schema else {
        let reason = format!("unknown schema '{}'", name.unwrap_or_default());
        return Err(refuse(out, reason, exit::USAGE));
    };
    out.line(format!("Created new {} configuration", schema.name()));
    Ok(empty_cib(schema, policy_engine::transition::FEATURE_SET, 0))
}

fn commit(path: &Path, all: bool, out: &mut Output) -> Result<(), u8> {
    let shadow = read(path, out)?;
    let (mut source, _) = original(out)?;
    let (section, data) = match shadow.root().child("configuration").filter(|_| !all) {
        Some(configuration) => (Some("configuration"), Document::from_subtree(configuration)),
        None => (None, shadow.clone()),
    };
    let call = Call { section, options: 0, data: Some(data) };
    let refused = |reason: &dyn std::fmt::Display, code, out: &mut Output| {
        refuse(out, format!("Could not commit shadow instance to the CIB: {reason}"), code)
    };
    if let Err(failure) = source.call(Operation::Replace, &call) {
        if failure.code == -203 {
            validity::explain(&shadow);
        }
        return Err(refused(&failure.text(), failure.exit(), out));
    }
    source.close().map_err(|error| refused(&error, exit::ERROR, out))
}

/// Becomes a shell in which all tools work on the copy.
fn enter(name: &str) -> u8 {
    let shell = std::env::var_os("SHELL").filter(|shell| !shell.is_empty());
    let shell = shell.unwrap_or_else(|| "/bin/sh".into());
    eprintln!("Type Ctrl-D to exit the crm_shadow shell");
    let mut command = process::Command::new(&shell);
    // The prompt of a start-up file would hide where one is.
    if Path::new(&shell).file_name().is_some_and(|name| name == "bash") {
        command.args(["--norc", "--noprofile"]);
    }
    command.env("CIB_shadow", name).env("PS1", format!("shadow[{name}] # "));
    let error = command.exec();
    eprintln!("crm_shadow: {}: {error}", shell.display());
    exit::ERROR
}
