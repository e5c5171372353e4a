//! `crm_attribute`, and with it `crm_standby` and `crm_master`: options and node attributes.

mod subject;

pub use subject::node_id;

use std::ffi::OsString;

use cib_model::Document;
use cib_model::operation::CallOptions;
use cib_model::settings::hold::Holder;
use clap::{ArgMatches, Command};
use cluster_cli::local_node;
use cluster_cli::source::{Failure, Source};
use cluster_client::attributes::Update;
use cluster_client::edit::attribute::{Selector, Setting, missing_entry};
use regex::Regex;

use self::subject::Subject;
use super::command_line::{
    flag, given, last_given, long_flag, long_value, optional, text, tool, value,
};
use super::options::{self, Listing};
use super::output::Output;
use super::{command_line, exit};

pub fn command() -> Command {
    tool("crm_attribute", "Query and update node attributes and cluster options")
        .arg(value("name", 'n', "The attribute's name"))
        .arg(value("pattern", 'P', "Regular expression that selects attributes by name"))
        .arg(flag("query", 'G', "Show the value"))
        .arg(value("update", 'v', "Set the value").visible_alias("attr-value"))
        .arg(flag("delete", 'D', "Delete the attribute"))
        .arg(optional("delete-attr", "The same as --delete").require_equals(true).hide(true))
        .arg(value("node", 'N', "Act on an attribute of this node").alias("uname").short_alias('U'))
        .arg(value("type", 't', "Section of the configuration"))
        .arg(value("lifetime", 'l', "Lifetime of the attribute: reboot or forever"))
        .arg(
            optional("promotion", "Act on the promotion score of a resource")
                .short('p')
                .value_name("RESOURCE"),
        )
        .arg(flag("utilization", 'z', "Act on a utilization attribute"))
        .arg(value("set-name", 's', "Id of the attribute set"))
        .arg(value("id", 'i', "Id of the attribute").alias("attr-id"))
        .arg(value("default", 'd', "Value to show if the attribute is not set"))
        .arg(flag("quiet", 'q', "Print the value only").short_alias('Q'))
        .arg(value("wait", 'W', "Wait for the change to take effect: no, local or cluster"))
        .arg(long_flag("score", "Accepted for compatibility").hide(true))
        .arg(long_value("list-options", "List the options of a kind: cluster"))
        .arg(flag("all", 'a', "With --list-options: include advanced options"))
        .arg(long_flag("inhibit-policy-engine", "Accepted for compatibility").hide(true))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    run_as(command(), arguments)
}

/// The options of `crm_master`: those of `crm_attribute`, and one for the resource.
pub fn master_command() -> Command {
    command()
        .name("crm_master")
        .about("Query, update or delete the promotion score of a resource")
        .arg(value("resource", 'r', "Resource to act on (default: that of the calling agent)"))
}

/// Runs `crm_master`, which manages the node attribute with the promotion score of the calling agent's resource.
pub fn run_as_master(arguments: &[OsString]) -> u8 {
    run_as(master_command(), arguments)
}

fn run_as(command: Command, arguments: &[OsString]) -> u8 {
    let is_master = command.get_name() == "crm_master";
    let (matches, mut out) = match Output::begin(command, arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    out.quiet = given(&matches, "quiet");
    let code = execute(&matches, is_master, &mut out);
    out.finish(code)
}

fn open(out: &mut Output) -> Result<Source, u8> {
    Source::open("crm_attribute").map_err(|failure| {
        out.error(format!("crm_attribute: Could not connect to the CIB: {}", failure.text()));
        failure.exit()
    })
}

/// What `--list-options` knows.
const LISTINGS: &[Listing] = &[Listing {
    word: "cluster",
    name: "cluster-options",
    about: "Options of the cluster",
    options: options::cluster,
}];

fn execute(matches: &ArgMatches, is_master: bool, out: &mut Output) -> u8 {
    if let Some(word) = text(matches, "list-options") {
        return options::list(LISTINGS, word, given(matches, "all"), "crm_attribute", out);
    }
    let mut subject = match subject(matches, is_master, out) {
        Ok(subject) => subject,
        Err(code) => return code,
    };
    let mut source = match open(out) {
        Ok(source) => source,
        Err(code) => return code,
    };
    let code = match subject.find_node(text(matches, "node"), &mut source, out) {
        Ok(()) => act(matches, &subject, &mut source, out),
        Err(code) => code,
    };
    if let Err(error) = source.close() {
        out.error(format!("crm_attribute: {error}"));
        return exit::ERROR;
    }
    code
}

/// The section of the CIB. `--type`, `--lifetime` and `--utilization` all name it, and the last counts.
fn section(matches: &ArgMatches, is_master: bool) -> Result<&str, String> {
    let option = last_given(matches, &["type", "lifetime", "utilization"]);
    Ok(match option.map(|option| (option, text(matches, option).unwrap_or("nodes"))) {
        Some((_, "reboot" | "status")) => "status",
        Some((_, "forever" | "nodes")) => "nodes",
        Some((_, "crm_config" | "options")) => "crm_config",
        Some((_, section @ ("rsc_defaults" | "op_defaults" | "tickets")) | ("type", section)) => {
            section
        }
        Some((_, other)) => {
            return Err(format!("Invalid lifetime '{other}'; use reboot or forever"));
        }
        None if is_master => "nodes",
        None if given(matches, "promotion") => "status",
        None if given(matches, "node") => "nodes",
        None => "crm_config",
    })
}

/// The name of the attribute. `--name` and `--promotion` both give it, and the last counts.
fn name(matches: &ArgMatches, is_master: bool) -> Result<Option<String>, String> {
    if !is_master && last_given(matches, &["name", "promotion"]) != Some("promotion") {
        let name = text(matches, "name").filter(|_| !given(matches, "pattern"));
        return Ok(name.map(str::to_owned));
    }
    let named = text(matches, "resource").or(text(matches, "promotion")).map(str::to_owned);
    let agent = std::env::var("OCF_RESOURCE_INSTANCE").ok();
    match named.into_iter().chain(agent).find(|resource| !resource.is_empty()) {
        Some(resource) => Ok(Some(format!("master-{resource}"))),
        None => Err("-p/--promotion must be called from an OCF resource agent or with a resource ID specified".to_owned()),
    }
}

fn subject(matches: &ArgMatches, is_master: bool, out: &mut Output) -> Result<Subject, u8> {
    let kind = if given(matches, "utilization") { "utilization" } else { "instance_attributes" };
    let mut usage = |text: String| {
        out.error(format!("crm_attribute: {text}"));
        exit::USAGE
    };
    let section = section(matches, is_master).map_err(&mut usage)?;
    let name = name(matches, is_master).map_err(&mut usage)?;
    let pattern = match text(matches, "pattern").map(expression).transpose() {
        Ok(pattern) => pattern,
        Err(error) => {
            out.error(format!("crm_attribute: Error: invalid pattern: {error}"));
            return Err(exit::USAGE);
        }
    };
    let selector = Selector {
        section: section.to_owned(),
        node_id: None,
        kind,
        name,
        set: text(matches, "set-name").map(str::to_owned),
        id: text(matches, "id").map(str::to_owned),
    };
    Ok(Subject { selector, node: None, pattern })
}

/// An expression of bounded size.
fn expression(pattern: &str) -> Result<Regex, regex::Error> {
    regex::RegexBuilder::new(pattern).size_limit(1 << 20).build()
}

fn act(matches: &ArgMatches, subject: &Subject, source: &mut Source, out: &mut Output) -> u8 {
    let command = match last_given(matches, &["query", "update", "delete", "delete-attr"]) {
        Some("delete-attr") => "delete",
        other => other.unwrap_or("query"),
    };
    let changes = command != "query";
    if changes
        && subject.selector.name.is_none()
        && subject.pattern.is_none()
        && subject.selector.id.is_none()
    {
        out.error(format!(
            "crm_attribute: Error: must specify attribute name or pattern to {command}"
        ));
        return exit::USAGE;
    }
    let transient = subject.selector.section == "status" && source.is_live();
    if changes && transient {
        return tell_attribute_manager(matches, subject, command, out);
    }
    let found = match subject.find(source) {
        Ok(found) => found,
        Err(failure) => return fail(&failure, out),
    };
    // A command's hold is in force, so a query shows it. A change goes beneath it, and outlasts it.
    let (held, mut found): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|setting| Holder::of_id(&setting.id).is_some());
    for hold in held {
        if !changes {
            found.retain(|setting| setting.name != hold.name);
            found.push(hold);
        } else if let Some(holder) = Holder::of_id(&hold.id) {
            out.error(format!(
                "crm_attribute: {} overrides {} for now",
                holder.description(),
                hold.name
            ));
        }
    }
    let many = found.len() > 1
        && (changes || subject.selector.name.is_some())
        && subject.pattern.is_none();
    if many {
        out.error(
            "crm_attribute: Please choose from one of the matches below and supply the 'id' with --attr-id",
        );
        let name = subject.selector.name.as_deref().unwrap_or_default();
        out.line(format!("Multiple attributes match name={name}"));
        for setting in &found {
            out.line(format!("  Value: {} \t(id={})", setting.value, setting.id));
        }
        return exit::MULTIPLE;
    }
    match command {
        "update" => update(matches, subject, source, &found, out),
        "delete" => delete(subject, source, &found, out),
        _ => query(matches, subject, &found, out),
    }
}

fn fail(failure: &Failure, out: &mut Output) -> u8 {
    out.error(format!("crm_attribute: Error performing operation: {}", failure.text()));
    failure.exit()
}

fn query(matches: &ArgMatches, subject: &Subject, found: &[Setting], out: &mut Output) -> u8 {
    let shown: Vec<(&str, &str)> = match (found, text(matches, "default"), &subject.selector.name) {
        ([], Some(default), Some(name)) => vec![(name.as_str(), default)],
        ([], ..) => return fail(&Failure::of(-6), out),
        (found, ..) => found.iter().map(|s| (s.name.as_str(), s.value.as_str())).collect(),
    };
    for (name, value) in shown {
        if out.quiet {
            out.line(value);
        } else {
            let Selector { id, section, .. } = &subject.selector;
            let id = id.as_deref().map(|id| format!("id={id}")).unwrap_or_default();
            out.line(format!("scope={section} {id} name={name} value={value}"));
        }
        let mut element = Document::new("attribute");
        let root = element.root_id();
        for (key, text) in [("name", name), ("value", value), ("scope", &subject.selector.section)]
        {
            element.set_attribute(root, key, text);
        }
        out.element(element.root());
    }
    exit::OK
}

fn update(
    matches: &ArgMatches,
    subject: &Subject,
    source: &mut Source,
    found: &[Setting],
    out: &mut Output,
) -> u8 {
    let value = text(matches, "update").unwrap_or_default();
    let mut edits = subject.selector.assign(found, value);
    // `value++` and `value+=N` add to the current value.
    edits.iter_mut().for_each(|edit| edit.options = CallOptions::SCORE_UPDATE.0);
    if let (Some(node), "nodes", []) =
        (&subject.selector.node_id, &*subject.selector.section, found)
    {
        match source.whole() {
            Ok(cib) => drop(edits.splice(0..0, missing_entry(&cib, node))),
            Err(failure) => return fail(&failure, out),
        }
    }
    source.apply(&edits).map_or_else(|failure| fail(&failure, out), |()| exit::OK)
}

fn delete(subject: &Subject, source: &mut Source, found: &[Setting], out: &mut Output) -> u8 {
    for setting in found {
        if let Err(failure) = source.apply(&[subject.selector.unset(setting)]) {
            return fail(&failure, out);
        }
        let what = if subject.selector.node_id.is_some() { "attribute" } else { "option" };
        let set =
            subject.selector.set.as_deref().map(|set| format!(" set={set}")).unwrap_or_default();
        out.line(format!(
            "Deleted {} {what}: id={}{set} name={}",
            subject.selector.section, setting.id, setting.name
        ));
    }
    exit::OK
}

/// Transient attributes of a live cluster belong to the attribute manager.
fn tell_attribute_manager(
    matches: &ArgMatches,
    subject: &Subject,
    command: &str,
    out: &mut Output,
) -> u8 {
    let update = Update {
        name: subject.selector.name.as_deref(),
        pattern: subject
            .pattern
            .as_ref()
            .map(Regex::as_str)
            .filter(|_| subject.selector.name.is_none()),
        value: text(matches, "update").filter(|_| command == "update"),
        node: subject.node.as_deref(),
        set: subject.selector.set.as_deref(),
        utilization: given(matches, "utilization"),
        sync_point: text(matches, "wait").filter(|wait| matches!(*wait, "local" | "cluster")),
        ..Update::default()
    };
    match local_node::cluster("crm_attribute").update_transient(&update) {
        Ok(()) => exit::OK,
        Err(error) => {
            out.error(format!(
                "crm_attribute: Could not send request to the attribute manager: {error}"
            ));
            exit::of_error(&error)
        }
    }
}

pub fn standby_command() -> Command {
    tool("crm_standby", "Query and set whether a node is in standby")
        .arg(flag("query", 'G', "Show whether the node is in standby"))
        .arg(value("update", 'v', "Set standby: on or off"))
        .arg(flag("delete", 'D', "Delete the standby attribute"))
        .arg(value("node", 'N', "The node").short_alias('U'))
        .arg(value("lifetime", 'l', "Lifetime of the attribute: reboot or forever"))
        .arg(value("id", 'i', "Id of the attribute"))
        .arg(flag("quiet", 'q', "Print the value only").short_alias('Q'))
}

/// Runs `crm_standby`, which manages the `standby` node attribute, permanently or until reboot.
pub fn run_as_standby(arguments: &[OsString]) -> u8 {
    let matches = match command_line::parse(standby_command(), arguments) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let node = match text(&matches, "node") {
        Some(node) => node.to_owned(),
        None if cluster_cli::source::file().is_some() => {
            local_node::of_agent().unwrap_or_else(local_node::host_name)
        }
        None => match local_node::name("crm_standby") {
            Ok(node) => node,
            Err(error) => {
                eprintln!("crm_standby: {error}");
                return exit::of_connection(&error);
            }
        },
    };
    let call = |lifetime: &str, more: &[&str]| {
        let fixed = ["crm_attribute", "-N", &node, "-n", "standby", "-l", lifetime];
        let mut line: Vec<OsString> = fixed.iter().chain(more).map(OsString::from).collect();
        if given(&matches, "quiet") {
            line.push("-q".into());
        }
        if let Some(id) = text(&matches, "id") {
            line.extend(["-i".into(), id.into()]);
        }
        run(&line)
    };
    let lifetime = text(&matches, "lifetime");
    match (last_given(&matches, &["query", "update", "delete"]), lifetime) {
        (Some("update"), _) => call(
            lifetime.unwrap_or("forever"),
            &["-v", text(&matches, "update").unwrap_or_default()],
        ),
        (Some("delete"), Some(lifetime)) => call(lifetime, &["-D"]),
        (Some("delete"), None) => call("forever", &["-D"]).max(call("reboot", &["-D"])),
        (_, Some(lifetime)) => call(lifetime, &["-G"]),
        (_, None) => {
            let is_set = Source::open("crm_standby").and_then(|mut source| {
                let found = node_id(&mut source, &node)?;
                let Some((id, _)) = found else { return Ok(false) };
                Ok(!subject::find(&mut source, &Selector::of_node(&id, "standby"))?.is_empty())
            });
            match is_set {
                Ok(true) => call("forever", &["-G"]),
                _ => call("reboot", &["-G", "-d", "off"]),
            }
        }
    }
}
