//! `crm_ticket`: the tickets that multi-site clusters are granted.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;

use cib_model::operation::{CallOptions, Operation};
use cib_model::{Document, Element};
use clap::{ArgMatches, Command};
use cluster_cli::source;
use cluster_cli::source::{Call, Failure, Source};

use super::command_line::{flag, given, last_given, text, tool, value};
use super::exit;
use super::output::Output;

const XPATH: u32 = CallOptions::XPATH.0;

pub fn command() -> Command {
    tool("crm_ticket", "Query and change the tickets of this cluster site")
        .arg(flag("info", 'l', "Show tickets and whether they are granted"))
        .arg(flag("details", 'L', "Show tickets with all their attributes"))
        .arg(flag("raw", 'w', "Show the ids of tickets"))
        .arg(flag("query-xml", 'q', "Show the XML of tickets"))
        .arg(flag("constraints", 'c', "Show the constraints that depend on tickets"))
        .arg(flag("grant", 'g', "Grant a ticket to this site"))
        .arg(flag("revoke", 'r', "Revoke a ticket from this site"))
        .arg(flag(
            "standby",
            's',
            "Put a ticket in standby, which cleanly stops the resources that depend on it",
        ))
        .arg(flag("activate", 'a', "Take a ticket out of standby"))
        .arg(value("get-attr", 'G', "Show an attribute of a ticket"))
        .arg(value("set-attr", 'S', "Set an attribute of a ticket to --attr-value"))
        .arg(value("delete-attr", 'D', "Delete an attribute of a ticket"))
        .arg(flag("cleanup", 'C', "Delete all state of a ticket at this site"))
        .arg(value("attr-value", 'v', "With --set-attr: the value"))
        .arg(value("default", 'd', "With --get-attr: value to show if the attribute is not set"))
        .arg(value("ticket", 't', "The ticket"))
        .arg(flag("force", 'f', "Confirm a dangerous command"))
        .arg(value("xml-file", 'x', "Work on the CIB in this file").hide(true))
        .arg(flag("quiet", 'Q', "Accepted for compatibility").hide(true))
        .arg(value("set-name", 'n', "Accepted for compatibility").hide(true))
        .arg(value("nvpair", 'i', "Accepted for compatibility").hide(true))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let code = execute(&matches, &mut out).unwrap_or_else(|code| code);
    out.finish(code)
}

/// A ticket: its attributes but for the id. One that only constraints name has none.
#[derive(Debug, Default, Clone)]
struct Ticket(Vec<(String, String)>);

impl Ticket {
    fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    fn is(&self, name: &str) -> bool {
        self.get(name).is_some_and(is_true)
    }

    fn set(&mut self, name: &str, value: &str) {
        match self.0.iter_mut().find(|(known, _)| known == name) {
            Some((_, old)) => value.clone_into(old),
            None => self.0.push((name.to_owned(), value.to_owned())),
        }
    }

    /// What the cluster makes of it first, then the others.
    fn in_order(&self) -> impl Iterator<Item = (&str, &str)> {
        const FIRST: [&str; 3] = ["granted", "standby", "last-granted"];
        let first = FIRST.into_iter().filter_map(|name| Some((name, self.get(name)?)));
        let others = self.0.iter().filter(|(name, _)| !FIRST.contains(&name.as_str()));
        first.chain(others.map(|(name, value)| (name.as_str(), value.as_str())))
    }
}

/// What counts as true in the CIB.
fn is_true(text: &str) -> bool {
    ["true", "on", "yes", "y", "1"].iter().any(|word| word.eq_ignore_ascii_case(text))
}

/// All tickets that have a state or that a constraint names.
fn tickets(cib: &Document) -> BTreeMap<String, Ticket> {
    let mut tickets = BTreeMap::new();
    for element in cib.root().descendants() {
        match element.name() {
            "ticket_state" => {
                let Some(id) = element.xml_id() else { continue };
                let others = element.attributes().filter(|(name, _)| *name != "id");
                let pairs = others.map(|(name, value)| (name.to_owned(), value.to_owned()));
                tickets.insert(id.to_owned(), Ticket(pairs.collect()));
            }
            "rsc_ticket" => {
                if let Some(id) = element.attribute("ticket") {
                    tickets.entry(id.to_owned()).or_default();
                }
            }
            _ => {}
        }
    }
    tickets
}

fn execute(matches: &ArgMatches, out: &mut Output) -> Result<u8, u8> {
    // The last of these counts, and changes are made only without any.
    const COMMANDS: [&str; 7] =
        ["info", "details", "raw", "query-xml", "constraints", "get-attr", "cleanup"];
    const CHANGES: [&str; 6] =
        ["grant", "revoke", "standby", "activate", "set-attr", "delete-attr"];
    let any = |options: &[&str]| options.iter().any(|option| given(matches, option));
    let mut source =
        Source::open_named(text(matches, "xml-file"), "crm_ticket").map_err(|failure| {
            out.error(format!("crm_ticket: Could not connect to the CIB: {}", failure.text()));
            failure.exit()
        })?;
    let id = text(matches, "ticket");
    let command = last_given(matches, &COMMANDS);
    if let Some(query) = command.filter(|command| *command != "cleanup") {
        return match query {
            "get-attr" => {
                let Some(id) = id else { return Err(no_ticket(exit::NO_SUCH, out)) };
                get(&mut source, matches, id, text(matches, query).unwrap_or_default(), out)
            }
            "constraints" => show_xml(&mut source, Shown::Constraints, id, out),
            "query-xml" => show_xml(&mut source, Shown::State, id, out),
            _ => list(&mut source, matches, query, id, out),
        };
    }
    let cleanup = command.is_some();
    if !cleanup && !any(&CHANGES) {
        out.error("crm_ticket: Must supply a command");
        return Err(exit::USAGE);
    }
    let Some(id) = id else { return Err(no_ticket(exit::USAGE, out)) };
    let code = match cleanup {
        true => clean_up(&mut source, matches, id, out),
        false => change(&mut source, matches, id, out),
    }?;
    source.close().map_err(|error| {
        out.error(format!("crm_ticket: {error}"));
        exit::ERROR
    })?;
    Ok(code)
}

fn no_ticket(code: u8, out: &mut Output) -> u8 {
    out.error("crm_ticket: Must supply ticket ID with -t");
    code
}

fn fail(failure: &Failure, out: &mut Output) -> u8 {
    out.error(format!("crm_ticket: Could not perform operation: {}", failure.text()));
    failure.exit()
}

fn read(source: &mut Source, out: &mut Output) -> Result<BTreeMap<String, Ticket>, u8> {
    source.whole().map(|cib| tickets(&cib)).map_err(|failure| fail(&failure, out))
}

/// `-l`, `-L`, `-w`
fn list(
    source: &mut Source,
    matches: &ArgMatches,
    query: &str,
    id: Option<&str>,
    out: &mut Output,
) -> Result<u8, u8> {
    let all = read(source, out)?;
    let query = if given(matches, "raw") { "raw" } else { query };
    let details = given(matches, "details");
    if let Some(id) = id.filter(|id| !all.contains_key(*id)) {
        out.error(format!("crm_ticket: No such ticket '{id}'"));
        return Err(exit::NO_SUCH);
    }
    let mut document = Document::new("tickets");
    for (name, ticket) in all.iter().filter(|(name, _)| id.is_none_or(|id| id == *name)) {
        out.line(if query == "raw" { name.clone() } else { line(name, ticket, details) });
        let root = document.root_id();
        let element = document.append_element(root, "ticket");
        let status = if ticket.is("granted") { "granted" } else { "revoked" };
        let standby = ticket.is("standby").to_string();
        for (key, value) in [("id", name.as_str()), ("status", status), ("standby", &standby)] {
            document.set_attribute(element, key, value);
        }
        let shown = |key: &str| !matches!(key, "standby" | "status");
        for (key, value) in ticket.in_order().filter(|(key, _)| shown(key)) {
            document.set_attribute(element, key, &readable(key, value));
        }
    }
    out.element(document.root());
    Ok(exit::OK)
}

/// A value as people read it: the moment of the last grant is a date.
fn readable(name: &str, value: &str) -> String {
    let epoch = value.parse().ok().filter(|_| name == "last-granted");
    let date = epoch.and_then(|epoch| jiff::Timestamp::from_second(epoch).ok());
    let zone = jiff::tz::TimeZone::system();
    date.map_or_else(
        || value.to_owned(),
        |date| date.to_zoned_datetime(zone).strftime("%a %b %e %H:%M:%S %Y").to_string(),
    )
}

fn line(name: &str, ticket: &Ticket, details: bool) -> String {
    let state = if ticket.is("granted") { "granted" } else { "revoked" };
    let standby = if ticket.is("standby") { " [standby]" } else { "          " };
    let shown = |key: &str, value: &str| {
        let quote = if key == "last-granted" { "'" } else { "" };
        format!("{key}={quote}{}{quote}", readable(key, value))
    };
    let more = if details {
        let all: Vec<String> = ticket.in_order().map(|(key, value)| shown(key, value)).collect();
        (!all.is_empty()).then(|| format!("({})", all.join(", ")))
    } else {
        ticket.get("last-granted").map(|value| shown("last-granted", value))
    };
    let more = more.map(|more| format!(" {more}")).unwrap_or_default();
    format!("{name}\t{state}{standby}{more}")
}

/// What XML is shown of.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    State,
    Constraints,
}

/// `-q`, `-c`
fn show_xml(
    source: &mut Source,
    shown: Shown,
    id: Option<&str>,
    out: &mut Output,
) -> Result<u8, u8> {
    let (section, element, key) = match shown {
        Shown::State => ("//cib/status//tickets", "ticket_state", "id"),
        Shown::Constraints => ("//cib/configuration/constraints", "rsc_ticket", "ticket"),
    };
    let path = match (shown, id) {
        (_, Some(id)) => format!("{section}//{element}[@{key}='{}']", quoted(id)),
        (Shown::State, None) => section.to_owned(),
        (Shown::Constraints, None) => format!("{section}//{element}"),
    };
    let call = Call { section: Some(&path), options: XPATH, data: None };
    let found = source.call(Operation::Query, &call).and_then(|found| {
        let is_some = |found: &Document| {
            shown == Shown::Constraints || id.is_some() || {
                found.root().children().next().is_some()
            }
        };
        found.filter(is_some).ok_or(Failure::of(-6))
    });
    match found {
        Ok(found) if out.is_xml() && shown == Shown::Constraints => {
            constraint_elements(&found, out);
            Ok(exit::OK)
        }
        Ok(found) => {
            let title = if shown == Shown::State { "State XML" } else { "Constraints XML" };
            out.line(format!("{title}:\n"));
            out.document(&found.to_xml());
            Ok(exit::OK)
        }
        Err(failure) => {
            let what = match shown {
                Shown::State => "query ticket XML",
                Shown::Constraints => "show ticket constraints",
            };
            out.error(format!("crm_ticket: Could not {what}: {}", failure.text()));
            Err(failure.exit())
        }
    }
}

/// Constraints by their tickets, then the resources that they are about.
fn constraint_elements(found: &Document, out: &mut Output) {
    let constraints: Vec<Element<'_>> = match found.root().name() {
        "rsc_ticket" => vec![found.root()],
        _ => found.root().children_named("rsc_ticket").collect(),
    };
    let names = |key: &'static str| -> BTreeSet<&str> {
        constraints.iter().filter_map(|constraint| constraint.attribute(key)).collect()
    };
    let (mut tickets, mut resources) = (Document::new("tickets"), Document::new("resources"));
    for id in names("ticket") {
        let root = tickets.root_id();
        let ticket = tickets.append_element(root, "ticket");
        tickets.set_attribute(ticket, "id", id);
        let list = tickets.append_element(ticket, "constraints");
        for constraint in constraints.iter().filter(|c| c.attribute("ticket") == Some(id)) {
            tickets.copy_subtree(list, *constraint);
        }
    }
    for id in names("rsc") {
        let root = resources.root_id();
        let resource = resources.append_element(root, "resource");
        resources.set_attribute(resource, "id", id);
    }
    out.element(tickets.root());
    out.element(resources.root());
}

/// A name as it may stand within an expression.
fn quoted(text: &str) -> String {
    text.replace('\'', "")
}

/// `-G`
fn get(
    source: &mut Source,
    matches: &ArgMatches,
    id: &str,
    attribute: &str,
    out: &mut Output,
) -> Result<u8, u8> {
    let all = read(source, out)?;
    let found = all.get(id).and_then(|ticket| ticket.get(attribute));
    let Some(value) = found.or(text(matches, "default")) else { return Err(exit::NO_SUCH) };
    out.line(value);
    let mut element = Document::new("tickets");
    let root = element.root_id();
    let ticket = element.append_element(root, "ticket");
    element.set_attribute(ticket, "id", id);
    let child = element.append_element(ticket, "attribute");
    element.set_attribute(child, "name", attribute);
    element.set_attribute(child, "value", value);
    out.element(element.root());
    Ok(exit::OK)
}

/// Granting and revoking have effects that no command can foresee.
fn warn(id: &str, grants: bool, out: &mut Output) -> u8 {
    if grants {
        out.line(format!(
            "This command cannot help you verify whether '{id}' has been already granted elsewhere.\n\
             If you really want to grant '{id}' to this site now, and you know what you are doing,\n\
             please specify --force."
        ));
    } else {
        out.line(format!(
            "Revoking '{id}' can trigger the specified 'loss-policy'(s) relating to '{id}'.\n\n\
             You can check that with:\ncrm_ticket --ticket {id} --constraints\n\n\
             Otherwise before revoking '{id}', you may want to make '{id}' standby with:\n\
             crm_ticket --ticket {id} --standby\n\n\
             If you really want to revoke '{id}' from this site now, and you know what you are doing,\n\
             please specify --force."
        ));
    }
    exit::PERMISSION
}

/// `-C`
fn clean_up(
    source: &mut Source,
    matches: &ArgMatches,
    id: &str,
    out: &mut Output,
) -> Result<u8, u8> {
    if !given(matches, "force") {
        let all = read(source, out)?;
        let Some(ticket) = all.get(id) else {
            out.error(format!("crm_ticket: No such ticket '{id}'"));
            return Err(exit::NO_SUCH);
        };
        if ticket.is("granted") {
            return Err(warn(id, false, out));
        }
    }
    let path = format!("//cib/status//ticket_state[@id='{}']", quoted(id));
    let call = Call { section: Some(&path), options: XPATH, data: None };
    match source.call(Operation::Query, &call).and_then(|_| source.call(Operation::Delete, &call)) {
        Ok(_) => {
            out.line(format!("Cleaned up {id}"));
            Ok(exit::OK)
        }
        // The ticket has no state.
        Err(Failure { code: -6, .. }) => Ok(exit::OK),
        Err(failure) => Err(fail(&failure, out)),
    }
}

/// `-g`, `-r`, `-s`, `-a`, `-S`, `-D`, all that are given.
fn change(source: &mut Source, matches: &ArgMatches, id: &str, out: &mut Output) -> Result<u8, u8> {
    let mut sets: Vec<(&str, &str)> = Vec::new();
    for (name, on, off) in [("granted", "grant", "revoke"), ("standby", "standby", "activate")] {
        let last = last_given(matches, &[on, off]);
        sets.extend(last.map(|option| (name, if option == on { "true" } else { "false" })));
    }
    let mut values = matches.get_many::<String>("attr-value").into_iter().flatten();
    for name in matches.get_many::<String>("set-attr").into_iter().flatten() {
        let Some(value) = values.next() else {
            out.error(format!("crm_ticket: Must supply value with -v for -S {name}"));
            return Err(exit::USAGE);
        };
        if name == "id" || !cib_model::document::is_name(name) {
            out.error(format!("crm_ticket: '{name}' cannot be the name of an attribute"));
            return Err(exit::USAGE);
        }
        sets.push((name, value));
    }
    let deletes: Vec<&String> = matches.get_many("delete-attr").into_iter().flatten().collect();
    let grants = sets.iter().rev().find(|(name, _)| *name == "granted").map(|(_, v)| is_true(v));
    let revokes = deletes.iter().any(|name| *name == "granted");
    if (grants.is_some() || revokes) && !given(matches, "force") {
        out.error("crm_ticket: Ticket modification not allowed");
        return Err(warn(id, grants == Some(true), out));
    }
    let all = read(source, out)?;
    let old = all.get(id).cloned().unwrap_or_default();
    let mut new = old.clone();
    new.0.retain(|(name, _)| !deletes.contains(&name));
    if grants == Some(true) && !old.is("granted") {
        new.set("last-granted", &source::now().epoch().to_string());
    }
    for (name, value) in sets {
        new.set(name, value);
    }
    store(source, id, &old, &new).map_err(|failure| fail(&failure, out))?;
    Ok(exit::OK)
}

/// Writes a ticket's state: as a whole if something is gone from it.
fn store(source: &mut Source, id: &str, old: &Ticket, new: &Ticket) -> Result<(), Failure> {
    let fill = |document: &mut Document, element| {
        document.set_attribute(element, "id", id);
        for (name, value) in &new.0 {
            document.set_attribute(element, name, value);
        }
    };
    if old.0.iter().any(|(name, _)| new.get(name).is_none()) {
        let mut state = Document::new("ticket_state");
        let root = state.root_id();
        fill(&mut state, root);
        let path = format!("//cib/status//ticket_state[@id='{}']", quoted(id));
        let call = Call { section: Some(&path), options: XPATH, data: Some(state) };
        return source.call(Operation::Replace, &call).map(drop);
    }
    if new.0.is_empty() {
        return Ok(());
    }
    let mut status = Document::new("status");
    let root = status.root_id();
    let tickets = status.append_element(root, "tickets");
    let state = status.append_element(tickets, "ticket_state");
    fill(&mut status, state);
    let call = Call { section: Some("status"), options: 0, data: Some(status) };
    source.call(Operation::Modify, &call).map(drop)
}
