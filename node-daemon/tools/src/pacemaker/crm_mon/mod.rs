//! `crm_mon`: the status of a cluster, once or as it changes.

mod daemon;
mod document;
mod external;
mod fencing;
mod live;
mod page;
mod sections;
mod summary;

use std::ffi::OsString;
use std::time::Duration;

use cib_model::{Document, schema};
use clap::{ArgMatches, Command};
use cluster_cli::source::Source;
use cluster_cli::{local_node, source};
use cluster_configuration::dialect;
use policy_engine::report::monitor::{Monitored, monitor_some};
use policy_engine::report::selection::Filter;
use policy_engine::report::status::Display;
use policy_engine::report::text::{Entry, Style, render};

use self::fencing::Fencing;
use self::sections::{Section, Sections};
use super::command_line::{flag, given, last_given, long_flag, long_value, text, tool, value};
use super::output::{Format, Output};
use super::{command_line, crmadmin, exit};

/// Title of the section with negative location constraints.
const BANS: &str = "Negative Location Constraints";

/// Nagios's exit status for a critical state.
const CRITICAL: u8 = 2;

/// How often to refresh when nothing changes.
const INTERVAL: Duration = Duration::from_secs(5);

pub fn command() -> Command {
    let level = |id, short: char, help| command_line::optional(id, help).short(short);
    tool("crm_mon", "Show the status of the cluster")
        .arg(flag("one-shot", '1', "Show the status once and exit"))
        .arg(value("interval", 'i', "Seconds between refreshes"))
        .arg(flag(
            "daemonize",
            'd',
            "Keep --output-to current, or run --external-agent, in the background",
        ))
        .arg(value("pid-file", 'p', "With --daemonize: file for the process id"))
        .arg(value("external-agent", 'E', "Program to run for each result of a resource operation"))
        .arg(value("external-recipient", 'e', "Passed to that program as CRM_notify_recipient"))
        .arg(flag("watch-fencing", 'W', "Run that program for fencing, too"))
        .arg(long_value("html-title", "With --output-as=html: title of the page"))
        .arg(long_value("html-stylesheet", "With --output-as=html: link to a style sheet"))
        .arg(long_flag("html-cgi", "With --output-as=html: begin with a CGI header"))
        .arg(value("as-html", 'h', "Write HTML to this file").hide(true))
        .arg(flag("web-cgi", 'w', "Write HTML with a CGI header").hide(true))
        .arg(flag("disable-ncurses", 'N', "Write plain text").hide(true))
        .arg(value("xml-file", 'x', "Show the CIB in this file").hide(true))
        .arg(value("include", 'I', "Sections to show"))
        .arg(value("exclude", 'U', "Sections not to show"))
        .arg(long_value("node", "Limit the output to this node"))
        .arg(long_value("resource", "Limit the output to this resource"))
        .arg(flag("group-by-node", 'n', "Group resources by node"))
        .arg(flag("inactive", 'r', "Show inactive resources, too"))
        .arg(flag("failcounts", 'f', "Show fail counts"))
        .arg(flag("operations", 'o', "Show operations"))
        .arg(flag("timing-details", 't', "Show operations with their times"))
        .arg(flag("tickets", 'c', "Show tickets"))
        .arg(level("neg-locations", 'L', "Show negative location constraints"))
        .arg(flag("show-node-attributes", 'A', "Show node attributes"))
        .arg(flag("hide-headers", 'D', "Hide the cluster summary"))
        .arg(flag("show-detail", 'R', "Show more detail"))
        .arg(long_flag("show-description", "Show descriptions of resources"))
        .arg(flag("brief", 'b', "Show counts"))
        .arg(flag("pending", 'j', "Show pending operations (always enabled)").hide(true))
        .arg(level("fence-history", 'm', "Detail level of the fencing history: 0 to 3"))
        .arg(flag("simple-status", 's', "Print a one-line status for Nagios and exit"))
        .arg(flag("as-xml", 'X', "Show XML").hide(true))
        .arg(flag("quiet", 'Q', "Say less"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let matches = match command_line::parse(command(), arguments) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let formats = [Format::Xml, Format::Html, Format::Json];
    let mut out = match Output::of(&matches, arguments, &formats) {
        Ok(out) => out,
        Err(code) => return code,
    };
    // These older options overrule --output-as, and the last of them counts.
    let older = ["as-xml", "as-html", "web-cgi", "disable-ncurses", "simple-status"];
    let older = last_given(&matches, &older);
    match older {
        Some("as-xml") => (out.format, out.legacy) = (Format::Xml, true),
        Some("as-html") => {
            (out.format, out.to) = (Format::Html, text(&matches, "as-html").map(str::to_owned));
        }
        Some("web-cgi") => out.format = Format::Html,
        Some("simple-status") => out.format = Format::Text,
        _ => {}
    }
    let view = match View::of(&matches, out.format, older) {
        Ok(view) => view,
        Err(unknown) => {
            out.error(format!("crm_mon: {unknown}"));
            return out.finish(exit::USAGE);
        }
    };
    if view.is_live() {
        if let Err(code) = source::require_local("crm_mon") {
            return code;
        }
        let mode = last_given(&matches, &["one-shot", "daemonize"]);
        let console = text(&matches, "output-as").is_none_or(|format| format == "console");
        let is_terminal = std::io::IsTerminal::is_terminal(&std::io::stdout());
        match mode {
            Some("daemonize") => return daemon::run(&view, &matches, &out),
            None if console && older.is_none() && is_terminal => return live::run(&view, &matches),
            _ => {}
        }
    }
    let code = report(&view, &mut out).unwrap_or_else(|(text, code)| {
        // Pacemaker 3 has no --simple-status, so 2.1 is the model in both dialects.
        if view.one_line && view.is_live() && !dialect::is_unset_after_upgrade() {
            out.error(format!("crm_mon: CLUSTER CRIT: {text}"));
            return CRITICAL;
        }
        out.error(format!("crm_mon: {text}"));
        code
    });
    out.finish(code)
}

/// Adds the present status to the output, or returns the error with its exit status.
fn report(view: &View, out: &mut Output) -> Result<u8, (String, u8)> {
    show(view, &Look::take(view)?, out);
    Ok(exit::OK)
}

/// What is to be shown.
struct View {
    sections: Sections,
    display: Display,
    node: Option<String>,
    resource: Option<String>,
    /// Everything that is known of fencing, and not only the last of each kind.
    all_fencing: bool,
    /// Everything there is to know of each.
    detail: bool,
    /// Nothing but whether all is well.
    one_line: bool,
    /// The file of `--xml-file`.
    file: Option<String>,
    /// The time between refreshes when nothing changes.
    interval: Duration,
    page: page::Options,
}

impl View {
    /// Whether a running cluster is shown, and not a file.
    fn is_live(&self) -> bool {
        self.file.is_none() && source::file().is_none()
    }

    /// `older` is the option that has set the format in place of `--output-as`.
    fn of(matches: &ArgMatches, format: Format, older: Option<&str>) -> Result<View, String> {
        let data = matches!(format, Format::Xml | Format::Json);
        let interval = match text(matches, "interval") {
            None => INTERVAL,
            Some(text) => cib_model::scalar::parse_interval_ms(text)
                .map(|ms| Duration::from_millis(ms.max(100)))
                .map_err(|_| format!("Invalid value for -i: {text}"))?,
        };
        let sections = Sections::of(matches, data)?;
        let detail = given(matches, "show-detail");
        let shows = |section| sections.has(section);
        let display = Display {
            inactive: given(matches, "inactive") || data,
            brief: given(matches, "brief"),
            clone_detail: detail,
            failed_detail: detail,
            node_id: detail,
            implicit: detail,
            feature_set: detail,
            description: detail || given(matches, "show-description"),
            by_node: given(matches, "group-by-node"),
            timing: given(matches, "timing-details") || data,
            attributes: shows(Section::Attributes),
            failcounts: shows(Section::FailCounts),
            operations: shows(Section::Operations),
            failures: shows(Section::Failures),
            tickets: shows(Section::Tickets),
            bans: shows(Section::Bans),
            ..Display::monitor()
        };
        let filter = |id| text(matches, id).map(str::to_owned);
        Ok(View {
            sections,
            display,
            node: filter("node"),
            resource: filter("resource"),
            all_fencing: data || sections::fencing_level(matches).is_some_and(|level| level >= 3),
            detail,
            one_line: older == Some("simple-status"),
            file: filter("xml-file"),
            interval,
            page: page::Options {
                title: filter("html-title"),
                stylesheet: filter("html-stylesheet"),
                cgi: older == Some("web-cgi") || given(matches, "html-cgi"),
            },
        })
    }
}

/// The cluster as it was when it was looked at.
struct Look {
    cib: Document,
    monitored: Monitored,
    /// State of the supervisor, of a live cluster.
    supervisor: Option<String>,
    /// Name of the local node, of a live cluster.
    local: Option<String>,
    /// What was fenced, of a live cluster.
    fencing: Fencing,
}

impl Look {
    fn take(view: &View) -> Result<Look, (String, u8)> {
        let mut supervisor = None;
        let mut local = None;
        let mut fencing = Fencing::default();
        if view.is_live() {
            let lost =
                || ("Error: cluster is not available on this node".to_owned(), exit::DISCONNECTED);
            let (state, _) = crmadmin::ping_supervisor("crm_mon").map_err(|_| lost())?;
            local = local_node::name("crm_mon").ok();
            supervisor = Some(state);
            if Fencing::is_shown(&view.sections) {
                fencing = Fencing::ask();
            }
        }
        let refused = |failure: source::Failure| {
            (format!("Connection to cluster failed: {}", failure.text()), failure.exit())
        };
        let mut source = Source::open_named(view.file.as_deref(), "crm_mon").map_err(refused)?;
        let cib = source.legible().map_err(refused)?;
        let mut current = cib.clone();
        if let Err(error) = schema::upgrade(&mut current) {
            return Err((error.to_string(), exit::CONFIGURATION));
        }
        let filter = Filter { node: view.node.as_deref(), resource: view.resource.as_deref() };
        let mut monitored = monitor_some(&current, source::now(), &view.display, filter);
        if let Some(prefix) = &view.sections.bans {
            keep_bans(&mut monitored, prefix);
        }
        Ok(Look { cib, monitored, supervisor, local, fencing })
    }
}

/// Leaves out the bans whose ids do not begin so.
fn keep_bans(seen: &mut Monitored, prefix: &str) {
    seen.details.bans.retain(|ban| ban.id.starts_with(prefix));
    seen.sections.retain_mut(|section| match section {
        Entry::List { title, entries } if title == BANS => {
            entries.retain(|ban| ban.text().starts_with(prefix));
            !entries.is_empty()
        }
        _ => true,
    });
}

fn show(view: &View, look: &Look, out: &mut Output) {
    if view.one_line {
        return out.line(summary::one_line(&look.monitored));
    }
    match out.format {
        Format::Xml => document::write(view, look, out),
        Format::Html => out.raw(&page::html(&entries(view, look), look, &view.page)),
        Format::Json => out.raw(&document::json(view, look)),
        _ => out.raw(&listing(view, look)),
    }
}

/// The listing as text.
fn listing(view: &View, look: &Look) -> String {
    let mut out = String::new();
    render(&entries(view, look), 0, Style::Fancy, &mut out);
    out
}

/// Everything that is shown, as nested lists.
fn entries(view: &View, look: &Look) -> Vec<Entry> {
    let mut out: Vec<Entry> = summary::entries(view, look);
    let before = ["Tickets", BANS];
    let mut failed = Some(fencing::failed(view, look)).filter(|entries| !entries.is_empty());
    for section in look.monitored.sections.iter().filter(|entry| !matches!(entry, Entry::Spacer)) {
        let Entry::List { title, .. } = section else { continue };
        let shown = match title.as_str() {
            "Node List" => view.sections.has(Section::Nodes),
            title if title.ends_with("Resources") => view.sections.has(Section::Resources),
            _ => true,
        };
        if !shown {
            continue;
        }
        if before.contains(&title.as_str()) {
            failed.take().into_iter().flatten().for_each(|entry| add(entry, &mut out));
        }
        add(section.clone(), &mut out);
    }
    failed.take().into_iter().flatten().for_each(|entry| add(entry, &mut out));
    fencing::rest(view, look).into_iter().for_each(|entry| add(entry, &mut out));
    out
}

/// Adds a section after an empty line.
fn add(section: Entry, out: &mut Vec<Entry>) {
    if !out.is_empty() {
        out.push(Entry::Spacer);
    }
    out.push(section);
}
