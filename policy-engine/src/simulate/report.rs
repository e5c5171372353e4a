//! A complete run of the simulator with its output, as `crm_simulate` prints it.

use super::execute::{self, Executed};
use super::inject::{self, Injections};
use super::working::{Working, WorkingError};
use crate::actions::Graph;
use crate::cluster::{Cluster, Switches, is_native};
use crate::model::score_line::ScoreLine;
use crate::report::modification::Modification;
use crate::report::monitor::Details;
use crate::report::scores;
use crate::report::selection::Selection;
use crate::report::snapshot::Snapshot;
use crate::report::status::{self, Display};
use crate::report::step::Step;
use crate::report::summary::Summary;
use crate::report::text::{Entry, Style, render};
use crate::transition::Transition;
use crate::transition::executor::Progress;
use crate::{actions, ordering, placement, transition};
use cib_model::{DateTime, Document};
use std::sync::Arc;

/// Options of a simulator run.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// Schedule the cluster and show the summary.
    pub run: bool,
    /// Schedule the cluster, execute the transition and show the new status.
    pub simulate: bool,
    /// Show node attributes in listings.
    pub show_attributes: bool,
    /// Show fail counts and failed operations in listings.
    pub show_failcounts: bool,
    /// Show allocation and promotion scores.
    pub show_scores: bool,
    /// Show the capacity of nodes and its use.
    pub show_utilization: bool,
    /// Print only what was asked for explicitly: scores and utilization.
    pub quiet: bool,
    /// Return the transition in [`Artifacts`] even if no other option needs it.
    pub transition: bool,
    /// Draw the transition as DOT.
    pub dot: bool,
    /// Show optional actions in DOT, too.
    pub all_actions: bool,
    /// Add the numbers of actions to their names in DOT.
    pub dot_numbers: bool,
    /// Whether the input may have masked private parameters. A change of only private parameters is then ignored.
    pub sanitized: bool,
    /// The time at which to evaluate the cluster: the text as the user gave it, for the report, and its parsed value.
    pub date: Option<(String, DateTime)>,
    /// Present time. Used for new history entries, and for evaluation if neither `date` nor the
    /// input has a time.
    pub now: Option<DateTime>,
    /// Events that happen before scheduling.
    pub injections: Injections,
    /// Operations that fail if they are executed, as `RESOURCE_TASK_INTERVALMS@NODE=RC`.
    pub op_fail: Vec<String>,
    /// Also return the results as structured [`RunData`].
    pub data: bool,
}

impl Request {
    /// The time for which rules and timeouts are evaluated: the requested one, else the one at
    /// which the input was recorded, else the present time.
    pub fn evaluation_time(&self, document: &Document) -> DateTime {
        if let Some((_, date)) = &self.date {
            return *date;
        }
        let actual = self.now.unwrap_or_else(|| DateTime::from_epoch(0, 0));
        match execution_date(document) {
            Some(epoch) => actual.zone().at(epoch),
            None => actual,
        }
    }

    fn shows_status(&self) -> bool {
        !self.quiet || self.data
    }

    /// Does anything need the transition itself? Scores and the summary do not.
    fn wants_transition(&self) -> bool {
        self.transition || self.simulate || self.dot || self.data
    }
}

/// How a simulator run ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum End {
    /// The run was completed.
    Ok,
    /// The transition could not be completed.
    InvalidTransition,
    /// The input is inconsistent. The text describes the problem.
    Inconsistent(String),
}

/// Documents that can be saved after a run.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Artifacts {
    /// The CIB after injections.
    pub input: Option<Arc<Document>>,
    /// The transition graph, if requested.
    pub transition: Option<Transition>,
    /// The transition graph in Graphviz DOT format, if requested.
    pub dot: Option<String>,
    /// The CIB after the transition.
    pub output: Option<Arc<Document>>,
}

/// Output and result of a run.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct SimulationReport {
    /// The text that `crm_simulate` prints on standard output.
    pub text: String,
    /// Lines for the standard error stream.
    pub errors: Vec<String>,
    /// Whether the run was completed.
    pub end: End,
    /// The CIBs and transition graph from the simulator run, which the caller can save to files.
    pub artifacts: Artifacts,
    /// The structured results, if [`Request::data`] was set.
    pub data: RunData,
}

/// Results of a run as data.
#[derive(Debug, Clone, Default, serde::Serialize)]
#[non_exhaustive]
pub struct RunData {
    /// Status before the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_status: Option<Snapshot>,
    /// Node attributes, fail counts and failures before the run, if any of them were asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_details: Option<Details>,
    /// The events that were injected, in the order in which they were applied.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub modifications: Vec<Modification>,
    /// The requested score and utilization lines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub scores: Vec<ScoreLine>,
    /// The transition summary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<Summary>,
    /// The transition graph; `None` if the scheduler was not run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transition: Option<Transition>,
    /// The actions that were executed, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub executed: Vec<Step>,
    /// Status after the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revised_cluster_status: Option<Snapshot>,
    /// Node attributes, fail counts and failures after the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revised_cluster_details: Option<Details>,
}

/// Text that has been written so far.
struct Output {
    text: String,
    quiet: bool,
    style: Style,
}

impl Output {
    fn info(&mut self, text: &str) {
        if !self.quiet {
            self.text.push_str(text);
            self.text.push('\n');
        }
    }

    /// Writes a list with a title, after an empty line if there is text before it.
    fn section(&mut self, title: &str, entries: Vec<Entry>) {
        if !self.quiet {
            if !self.text.is_empty() {
                self.text.push('\n');
            }
            render(&[Entry::list(title, entries)], 0, Style::Fancy, &mut self.text);
        }
    }
}

/// Runs the simulator. The document must have the current schema and a `status` element.
pub fn run(document: impl Into<Arc<Document>>, request: &Request) -> SimulationReport {
    run_in(Working::new, document.into(), request)
}

/// Like [`run`], but schedules as the CIB's own DC does; see [`Options::of`](crate::Options::of). For a CIB of Understudy, the
/// transition summary is followed by the actions that the DC may delay.
pub fn replay(document: impl Into<Arc<Document>>, request: &Request) -> SimulationReport {
    let document = document.into();
    run_in(if is_native(&document) { Working::live } else { Working::new }, document, request)
}

fn run_in(
    open: fn(Arc<Document>, i64) -> Working,
    document: Arc<Document>,
    request: &Request,
) -> SimulationReport {
    let working = open(document, request.now.map_or(0, |now| now.epoch()));
    let style = if request.quiet && request.show_scores { Style::Plain } else { Style::Fancy };
    let mut out = Output { text: String::new(), quiet: request.quiet, style };
    let mut errors = Vec::new();
    let mut artifacts = Artifacts::default();
    let mut data = RunData::default();
    let end = match stages(working, request, &mut out, &mut errors, &mut artifacts, &mut data) {
        Ok(true) => End::Ok,
        Ok(false) => End::InvalidTransition,
        Err(error) => End::Inconsistent(error.to_string()),
    };
    SimulationReport { text: out.text, errors, end, artifacts, data }
}

/// Returns false if the transition could not be completed.
fn stages(
    mut working: Working,
    request: &Request,
    out: &mut Output,
    errors: &mut Vec<String>,
    artifacts: &mut Artifacts,
    data: &mut RunData,
) -> Result<bool, WorkingError> {
    let live = working.is_live();
    effective_date(request, working.document(), out);
    let (before, made);
    let mut seen = None;
    if request.shows_status() || request.injections.any() {
        before = working.snapshot();
        made = crate::cluster::input::generate(&before);
        seen = look(&before, &made, request, live, out, data);
        inject_events(&mut working, seen.as_ref(), request, out, errors, data)?;
    }
    artifacts.input = Some(working.snapshot());
    if !(request.run || request.simulate || request.show_scores || request.show_utilization) {
        artifacts.output = Some(working.into_document());
        return Ok(true);
    }
    let (document, generated);
    let cluster = match seen.filter(|_| !request.injections.any()) {
        Some(cluster) => cluster,
        None => {
            document = working.snapshot();
            generated = crate::cluster::input::generate(&document);
            read(&document, &generated, request, live)
        }
    };
    let cluster = cluster.for_planning();
    let transition = schedule(&cluster, request, out, artifacts, data);
    let mut completed = true;
    artifacts.transition = match transition {
        Some(transition) if request.simulate => {
            let executed =
                execute::execute(&mut working, &cluster, transition, &request.op_fail, None);
            completed = executed.end == Progress::Complete;
            Some(tell_executed(&working, executed, request, out, errors, data))
        }
        transition => transition,
    };
    artifacts.output = Some(working.into_document());
    Ok(completed)
}

/// Plans, and writes scores and summary. Returns the transition if anything needs it.
fn schedule(
    cluster: &Cluster<'_>,
    request: &Request,
    out: &mut Output,
    artifacts: &mut Artifacts,
    data: &mut RunData,
) -> Option<Transition> {
    let placement = placement::assign(cluster);
    let settled = ordering::settle(actions::create(&placement));
    list_scores(settled.graph(), request, out);
    if !out.quiet || request.data {
        let told = Summary::of(settled.graph());
        out.section("Transition Summary", told.items());
        if cluster.switches.live {
            let delays =
                Vec::from_iter(told.possible_delays(cluster.document).into_iter().map(Entry::item));
            if !delays.is_empty() {
                out.section("The DC May Delay", delays);
            }
        }
        data.summary = request.data.then_some(told);
    }
    let selected = request.wants_transition().then(|| settled.select())?;
    let (transition, _) = transition::build(&selected, 1);
    if request.dot {
        artifacts.dot = Some(transition::dot(&selected, request.all_actions, request.dot_numbers));
    }
    if request.data {
        data.scores = placement.score_lines;
        data.transition = Some(transition.clone());
    }
    Some(transition)
}

/// Reads the cluster and lists its status; none if no option needs it.
fn look<'d>(
    document: &'d Document,
    generated: &'d Document,
    request: &Request,
    live: bool,
    out: &mut Output,
    data: &mut RunData,
) -> Option<Cluster<'d>> {
    if !request.shows_status() && request.injections.operations.is_empty() {
        return None;
    }
    let cluster = read(document, generated, request, live);
    list_status(&cluster, request, out, "Current cluster status", true);
    data.cluster_status = request.data.then(|| Snapshot::of(&cluster, true));
    data.cluster_details = details(&cluster, request);
    Some(cluster)
}

/// Applies the requested events.
fn inject_events(
    working: &mut Working,
    cluster: Option<&Cluster<'_>>,
    request: &Request,
    out: &mut Output,
    errors: &mut Vec<String>,
    data: &mut RunData,
) -> Result<(), WorkingError> {
    let injections = &request.injections;
    if !injections.any() {
        return Ok(());
    }
    working.create_nodes = !injections.node_up.is_empty();
    let mut injected = inject::apply(working, injections)?;
    if let Some(cluster) = cluster {
        inject::apply_operations(working, cluster, injections, &mut injected)?;
    }
    if request.data {
        data.modifications.clone_from(&injected.done);
    }
    let told = injected.done.iter().map(|done| Entry::item(done.to_string())).collect();
    out.section("Performing Requested Modifications", told);
    errors.extend(injected.skipped);
    effective_date(request, working.document(), out);
    Ok(())
}

/// Writes the executed actions and the new status. Returns the transition.
fn tell_executed(
    working: &Working,
    executed: Executed,
    request: &Request,
    out: &mut Output,
    errors: &mut Vec<String>,
    data: &mut RunData,
) -> Transition {
    let entries = executed.steps.iter().map(Step::entry).collect();
    out.section("Executing Cluster Transition", entries);
    if request.data {
        data.executed = executed.steps;
    }
    errors.extend(executed.errors);
    if executed.end != Progress::Complete {
        errors.push("Transition failed: terminated".to_owned());
        errors.push("An invalid transition was produced".to_owned());
    }
    if !request.quiet || request.data {
        let document = working.document();
        effective_date(request, document, out);
        let generated = crate::cluster::input::generate(document);
        let cluster = read(document, &generated, request, working.is_live());
        list_status(&cluster, request, out, "Revised Cluster Status", false);
        data.revised_cluster_status = request.data.then(|| Snapshot::of(&cluster, false));
        data.revised_cluster_details = details(&cluster, request);
    }
    executed.transition
}

fn details(cluster: &Cluster<'_>, request: &Request) -> Option<Details> {
    let wanted = request.data && (request.show_attributes || request.show_failcounts);
    wanted.then(|| Details::of(cluster, &Selection::default()))
}

fn read<'d>(
    document: &'d Document,
    generated: &'d Document,
    request: &Request,
    live: bool,
) -> Cluster<'d> {
    let now = request.evaluation_time(document);
    let switches = Switches {
        sanitized: request.sanitized,
        scores: request.show_scores,
        utilization: request.show_utilization,
        trace: false,
        all_actions: request.dot,
        live,
        replay: false,
    };
    Cluster::read(document, generated, now, switches)
}

fn execution_date(document: &Document) -> Option<i64> {
    document.root().attribute("execution-date").and_then(|d| d.parse().ok())
}

/// Writes the line that says for which time the cluster is evaluated.
fn effective_date(request: &Request, document: &Document, out: &mut Output) {
    if let Some((typed, _)) = &request.date {
        out.info(&format!("Setting effective cluster time: {typed}"));
    } else if let Some(epoch) = execution_date(document) {
        let at = DateTime::from_epoch(epoch, 0);
        out.info(&format!(
            "Using the original execution date of: {:04}-{:02}-{:02} {:02}:{:02}:{:02}Z",
            at.year(),
            at.month(),
            at.day(),
            at.hour(),
            at.minute(),
            at.second()
        ));
    }
}

fn list_status(
    cluster: &Cluster<'_>,
    request: &Request,
    out: &mut Output,
    title: &str,
    first: bool,
) {
    if request.quiet {
        return;
    }
    let mut display = Display::simulator(first);
    display.attributes = request.show_attributes;
    display.failcounts = request.show_failcounts;
    display.failures = request.show_failcounts;
    let mut banner = false;
    if first {
        banner = announce(cluster, out);
    }
    let entries = status::listing(cluster, &display);
    if !first || banner {
        out.text.push('\n');
    }
    render(&[Entry::list(title, entries)], 0, Style::Fancy, &mut out.text);
}

/// Writes the maintenance banner and the counts of disabled and blocked instances. Returns true if
/// there was something to write.
fn announce(cluster: &Cluster<'_>, out: &mut Output) -> bool {
    let mut printed = false;
    if cluster.options.maintenance_mode {
        out.info("\n              *** Resource management is DISABLED ***");
        out.info("  The cluster will not attempt to start, stop or recover services");
        printed = true;
    }
    let counts = cluster.counts;
    if counts.disabled > 0 || counts.blocked > 0 {
        if printed {
            out.info("");
        }
        out.info(&format!(
            "{} of {} resource instances DISABLED and {} BLOCKED from further action due to failure",
            counts.disabled, counts.instances, counts.blocked
        ));
        printed = true;
    }
    printed
}

fn list_scores(graph: &Graph<'_, '_>, request: &Request, out: &mut Output) {
    let title = match (request.show_scores, request.show_utilization) {
        (true, true) => "Assignment Scores and Utilization Information",
        (true, false) => "Assignment Scores",
        (false, true) => "Utilization Information",
        (false, false) => return,
    };
    let mut items = scores::items(&graph.placement.score_lines);
    if !request.quiet {
        items.splice(0..0, graph.all_notes().remarks.into_iter().map(Entry::Info));
        out.text.push('\n');
        render(&[Entry::list(title, items)], 0, Style::Fancy, &mut out.text);
    } else {
        render(&items, 0, out.style, &mut out.text);
        out.text.push('\n');
    }
}
