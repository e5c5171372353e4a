//! `crm_resource`: queries, configures and moves resources.

pub(super) mod agents;
mod changes;
mod cleanup;
mod constraints;
mod local;
mod parameters;
mod queries;
mod restart;
mod why;

pub use cluster_client::leaves;

use std::ffi::OsString;

use cib_model::{Document, Element, schema};
use clap::{Arg, ArgAction, ArgMatches, Command};
use cluster_cli::source;
use cluster_cli::source::{Failure, Source};
use cluster_client::edit::{self, Edit};
use policy_engine::report::inventory;
use policy_engine::report::monitor::{Monitored, PrimitiveLine, monitor};
use policy_engine::report::status::Display;

use super::command_line::{flag, given, last_given, long_flag, long_value, text, tool, value};
use super::options::{self, Listing};
use super::output::Output;
use super::{command_line, exit};

/// Commands; the last one given counts.
const COMMANDS: [&str; 39] = [
    "list",
    "list-raw",
    "list-operations",
    "list-all-operations",
    "locate",
    "query-xml",
    "query-xml-raw",
    "why",
    "constraints",
    "stack",
    "get-parameter",
    "set-parameter",
    "delete-parameter",
    "get-property",
    "set-property",
    "move",
    "ban",
    "clear",
    "cleanup",
    "refresh",
    "fail",
    "delete",
    "wait",
    "list-cts",
    "get-option",
    "list-options",
    "list-standards",
    "list-ocf-providers",
    "list-agents",
    "list-ocf-alternatives",
    "show-metadata",
    "restart",
    "digests",
    "validate",
    "force-check",
    "force-stop",
    "force-start",
    "force-promote",
    "force-demote",
];

/// An option that may have a value.
fn level(id: &'static str, help: &'static str) -> Arg {
    command_line::optional(id, help).require_equals(true).value_name("LEVEL")
}

pub fn command() -> Command {
    tool("crm_resource", "Query and manage the cluster's resources")
        .arg(flag("list", 'L', "List all resources with their states"))
        .arg(flag("list-raw", 'l', "List the ids of all resources"))
        .arg(flag("list-cts", 'c', "List resources and colocations for test suites").hide(true))
        .arg(value("xml-file", 'x', "Work on the CIB in this file").hide(true))
        .arg(flag("list-operations", 'O', "List active operations"))
        .arg(flag("list-all-operations", 'o', "List all operations"))
        .arg(flag("locate", 'W', "Show where a resource runs"))
        .arg(flag("query-xml", 'q', "Show a resource's XML after expansion"))
        .arg(flag("query-xml-raw", 'w', "Show a resource's XML"))
        .arg(flag("why", 'Y', "Show why resources run or do not run"))
        .arg(flag("constraints", 'a', "Show the constraints that apply to a resource"))
        .arg(flag("stack", 'A', "Show the constraints of a resource and of those it depends on"))
        .arg(value("get-parameter", 'g', "Show a parameter"))
        .arg(value("set-parameter", 'p', "Set a parameter to --parameter-value"))
        .arg(value("delete-parameter", 'd', "Delete a parameter"))
        .arg(value("get-property", 'G', "Show a property"))
        .arg(value("set-property", 'S', "Set a property to --parameter-value"))
        .arg(long_value("get-option", "Accepted for compatibility").hide(true))
        .arg(flag("move", 'M', "Move a resource to --node, or away from where it runs"))
        .arg(flag("ban", 'B', "Ban a resource from a node with a location constraint"))
        .arg(flag("clear", 'U', "Remove the constraints created by --move and --ban"))
        .arg(flag("cleanup", 'C', "Clear failures and probe the resource again"))
        .arg(flag("refresh", 'R', "Clear the operation history and probe the resource again"))
        .arg(flag("fail", 'F', "Mark a resource as failed on --node"))
        .arg(flag("delete", 'D', "Delete a resource from the configuration"))
        .arg(long_flag("wait", "Wait until no cluster actions are pending"))
        .arg(value("resource", 'r', "The resource"))
        .arg(value("node", 'N', "The node").short_alias('H').alias("host-uname"))
        .arg(value("parameter-value", 'v', "Value for a parameter or property"))
        .arg(value(
            "resource-type",
            't',
            "Element type of the resource, such as primitive or group",
        ))
        .arg(flag("meta", 'm', "Act on meta-attributes instead of parameters"))
        .arg(flag("utilization", 'z', "Act on utilization attributes instead of parameters"))
        .arg(long_flag("element", "Act on attributes of the resource's XML element"))
        .arg(value("set-name", 's', "Id of the attribute set"))
        .arg(value("nvpair", 'i', "Id of the attribute"))
        .arg(value("lifetime", 'u', "Lifetime of the constraint, as an ISO 8601 duration"))
        .arg(flag("promoted", 'P', "Apply to the promoted role only").visible_alias("master"))
        .arg(value("operation", 'n', "Only failures of this operation"))
        .arg(value("interval", 'I', "Only failures of the operation with this interval"))
        .arg(value("timeout", 'T', "Timeout"))
        .arg(flag("force", 'f', "Force the command, even if it is unsafe"))
        .arg(flag("quiet", 'Q', "Say less"))
        .arg(flag("expired", 'e', "With --clear: remove only expired constraints"))
        .arg(long_value("list-options", "List the options of a kind: primitive or fencing"))
        .arg(long_flag("all", "With --list-options: include advanced options"))
        .arg(long_flag("list-standards", "List the supported agent standards"))
        .arg(long_flag("list-ocf-providers", "List the providers of OCF agents"))
        .arg(long_value("list-agents", "List the agents of a standard, or of ocf:PROVIDER"))
        .arg(long_value("list-ocf-alternatives", "List the providers of an OCF agent"))
        .arg(long_value("show-metadata", "Show an agent's metadata"))
        .arg(long_flag("restart", "Restart a resource and the resources that depend on it"))
        .arg(long_flag("digests", "Show digests of a resource's parameters on --node"))
        .arg(level("validate", "Check a resource's parameters with its agent"))
        .arg(level("force-check", "Check a resource's state on this node, bypassing the cluster"))
        .arg(long_flag("force-stop", "Stop a resource on this node, bypassing the cluster"))
        .arg(long_flag("force-start", "Start a resource on this node, bypassing the cluster"))
        .arg(long_flag("force-promote", "Promote a resource on this node, bypassing the cluster"))
        .arg(long_flag("force-demote", "Demote a resource on this node, bypassing the cluster"))
        .arg(long_value("class", "With --validate: standard of the agent"))
        .arg(long_value("provider", "With --validate: provider of the agent"))
        .arg(long_value("agent", "With --validate: the agent"))
        .arg(long_value("option", "With --validate: parameter, NAME=VALUE"))
        .arg(Arg::new("overrides").action(ArgAction::Append).value_name("NAME=VALUE").hide(true))
        .arg(long_flag("recursive", "With meta-attributes: also apply to dependent resources"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    out.quiet = given(&matches, "quiet");
    let code = execute(&matches, &mut out);
    out.finish(code)
}

/// What the tool works with.
struct Work {
    source: Source,
    cib: Document,
    /// The same in the current schema.
    current: Document,
    seen: Monitored,
    /// Lines of primitives without the node.
    bare: Vec<PrimitiveLine>,
}

/// The CIB as it is, in the current schema, as it looks, and with lines of primitives without the node.
fn look(
    source: &mut Source,
) -> Result<(Document, Document, Monitored, Vec<PrimitiveLine>), Failure> {
    let cib = source.legible()?;
    let mut current = cib.clone();
    if schema::upgrade(&mut current).is_err() {
        return Err(Failure::of(-203));
    }
    let display = Display { inactive: true, rsc_only: true, ..Display::monitor() };
    let alone = monitor(&current, source::now(), &display);
    let mut full = monitor(&current, source::now(), &Display { rsc_only: false, ..display });
    full.sections = alone.sections;
    Ok((cib, current, full, alone.lines))
}

impl Work {
    /// Looks for the first time; says what is in the way.
    fn begin(file: Option<&str>, out: &mut Output) -> Result<Work, u8> {
        let mut source = Source::open_named(file, "crm_resource").map_err(|failure| {
            let text = format!("Could not connect to the CIB: {}", failure.text());
            refused(out, &text, failure.exit())
        })?;
        let (cib, current, seen, bare) = look(&mut source).map_err(|failure| {
            out.error(format!("Could not obtain the current CIB: {}", failure.text()));
            failed(out, exit::text(failure.exit()), failure.exit())
        })?;
        Ok(Work { source, cib, current, seen, bare })
    }

    fn refresh(&mut self) -> Result<(), Failure> {
        (self.cib, self.current, self.seen, self.bare) = look(&mut self.source)?;
        Ok(())
    }

    /// Whether a resource is active anywhere.
    fn primitives_active(&self, name: &str) -> bool {
        queries::primitives(self, name).iter().any(|primitive| primitive.active)
    }

    /// The element of a resource, by its id or the name of an instance.
    fn element(&self, name: &str) -> Option<Element<'_>> {
        edit::resource::find(&self.cib, name)
    }

    /// The outermost resource that contains one.
    fn top(&self, name: &str) -> Option<Element<'_>> {
        edit::resource::top(&self.cib, name)
    }

    /// Applies edits; on failure, prints the error and returns the exit code.
    fn apply(&mut self, edits: &[Edit], out: &mut Output) -> Result<(), u8> {
        let applied = self.source.apply(edits);
        applied.map_err(|failure| failed(out, exit::text(failure.exit()), failure.exit()))
    }

    /// Primitives that are the resource or in it.
    fn primitives<'w>(&self, lines: &'w [PrimitiveLine], name: &str) -> Vec<&'w PrimitiveLine> {
        let is_in = |line: &&PrimitiveLine| {
            line.id == name || line.within.iter().any(|outer| outer == name)
        };
        lines.iter().filter(is_in).collect()
    }
}

/// What `--list-options` knows.
const LISTINGS: &[Listing] = &[
    Listing {
        word: "primitive",
        name: "primitive-meta",
        about: "Meta-attributes of primitives",
        options: options::primitive,
    },
    Listing {
        word: "fencing",
        name: "fence-attributes",
        about: "Parameters that all fence devices have",
        options: options::fencing,
    },
];

/// Says why nothing was done.
fn refused(out: &mut Output, text: &str, code: u8) -> u8 {
    out.error(format!("crm_resource: {text}\nError performing operation: {}", exit::text(code)));
    code
}

fn failed(out: &mut Output, text: &str, code: u8) -> u8 {
    out.error(format!("crm_resource: Error performing operation: {text}"));
    code
}

fn execute(matches: &ArgMatches, out: &mut Output) -> u8 {
    let command = last_given(matches, &COMMANDS).unwrap_or("list");
    let others: Vec<&String> = matches.get_many("overrides").into_iter().flatten().collect();
    if let Some(option) =
        matches.get_many::<String>("option").into_iter().flatten().find(|it| !it.contains('='))
    {
        out.error(format!("crm_resource: Invalid parameter definition: {option}"));
        return exit::USAGE;
    }
    let runs_agent = local::ACTIONS.iter().any(|(option, _)| *option == command);
    if !others.is_empty() && command != "digests" && !runs_agent {
        let listed = others.iter().enumerate();
        let listed =
            listed.map(|(at, other)| format!("\n[{} of {}] {other}", at + 1, others.len()));
        out.error(format!("crm_resource: non-option ARGV-elements:{}", listed.collect::<String>()));
        return exit::USAGE;
    }
    if given(matches, "expired") && command != "clear" {
        out.error("crm_resource: --expired requires --clear or -U");
        return exit::USAGE;
    }
    let subject = text(matches, command).unwrap_or_default();
    match command {
        "list-options" => {
            return options::list(LISTINGS, subject, given(matches, "all"), "crm_resource", out);
        }
        "list-standards" => return agents::standards(out),
        "list-ocf-providers" => return agents::providers(out),
        "list-agents" => return agents::agents(subject, out),
        "list-ocf-alternatives" => return agents::alternatives(subject, out),
        "show-metadata" => return agents::metadata(subject, out),
        _ => {}
    }
    if ["class", "agent", "provider"].iter().any(|option| given(matches, option)) {
        let misused = match command {
            _ if given(matches, "resource") => "cannot be used with -r/--resource",
            _ if runs_agent => return local::agent(matches, command, out),
            _ => "can only be used with --validate and --force-*",
        };
        out.error(format!("crm_resource: --class, --agent, and --provider {misused}"));
        return exit::USAGE;
    }
    let mut work = match Work::begin(text(matches, "xml-file"), out) {
        Ok(work) => work,
        Err(code) => return code,
    };
    let resource = text(matches, "resource");
    if let Some(name) = resource
        && work.element(name).is_none()
        && work.primitives(&work.seen.lines, name).is_empty()
    {
        return refused(out, &format!("Resource '{name}' not found"), exit::NO_SUCH);
    }
    if let ("move" | "ban" | "clear" | "restart", Some(name)) = (command, resource)
        && work.element(name).and_then(Element::xml_id).is_some_and(|id| id != name)
    {
        let text = format!("Cannot operate on clone resource instance '{name}'");
        return refused(out, &text, exit::INVALID);
    }
    let optional = [
        "list",
        "list-raw",
        "list-operations",
        "list-all-operations",
        "why",
        "cleanup",
        "refresh",
        "wait",
    ];
    let code = match (command, resource) {
        ("list", _) => queries::list(&work, out),
        ("list-raw", _) => queries::list_raw(&work, out),
        ("list-cts", _) => {
            inventory::lines(&work.current, source::now()).iter().for_each(|line| out.line(line));
            exit::OK
        }
        ("list-operations", _) => queries::operations(&work, matches, true, out),
        ("list-all-operations", _) => queries::operations(&work, matches, false, out),
        ("why", resource) => match changes::known_node(&work, matches, out) {
            Ok(node) => why::show(&work, resource, node.as_deref(), out),
            Err(code) => code,
        },
        ("clear", resource) if given(matches, "expired") => {
            changes::clear(&mut work, matches, resource, out)
        }
        ("wait", _) => cleanup::wait(&work, matches, out),
        ("cleanup" | "refresh", resource) => {
            cleanup::run(&mut work, matches, command, resource, out)
        }
        (other, None) if !optional.contains(&other) => {
            out.error("crm_resource: Must supply a resource id with -r");
            exit::USAGE
        }
        ("locate", Some(resource)) => queries::locate(&work, resource, out),
        ("query-xml" | "query-xml-raw", Some(resource)) => {
            queries::configuration(&work, resource, out)
        }
        ("constraints", Some(resource)) => constraints::show(&work, matches, resource, false, out),
        ("stack", Some(resource)) => constraints::show(&work, matches, resource, true, out),
        ("get-parameter", Some(resource)) => parameters::get(&work, matches, resource, out),
        ("set-parameter", Some(resource)) => parameters::set(&mut work, matches, resource, out),
        ("delete-parameter", Some(resource)) => {
            parameters::delete(&mut work, matches, resource, out)
        }
        ("get-property", Some(resource)) => parameters::get_property(&work, matches, resource, out),
        ("set-property", Some(resource)) => {
            parameters::set_property(&mut work, matches, resource, out)
        }
        ("restart", Some(resource)) => restart::run(&mut work, matches, resource, out),
        ("digests", Some(resource)) => queries::digests_of(&work, matches, resource, out),
        (_, Some(resource)) if runs_agent => local::run(&work, matches, command, resource, out),
        ("move", Some(resource)) => changes::relocate(&mut work, matches, resource, out),
        ("ban", Some(resource)) => changes::ban(&mut work, matches, resource, out),
        ("clear", Some(resource)) => changes::clear(&mut work, matches, Some(resource), out),
        ("fail", Some(resource)) => cleanup::fail(&work, matches, resource, out),
        ("delete", Some(resource)) => changes::delete(&mut work, matches, resource, out),
        (other, _) => failed(out, &format!("--{other} is not supported"), exit::UNSUPPORTED),
    };
    if let Err(error) = work.source.close() {
        out.error(format!("crm_resource: {error}"));
        return exit::ERROR;
    }
    code
}
