//! `history`: the transitions in a report, each with its causes.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use cib_model::Document;
use clap::Args;
use cluster_policy::input::report::Input;
use cluster_policy::input::{cause, report};
use cluster_policy::post_mortem::{Gaps, Head, Item, State, Transition, order};
use cluster_policy::target::Target;
use cluster_policy::time::local_time;
use cluster_types::files::FileError;
use rayon::prelude::*;
use serde::Serialize;

use crate::host::Host;
use crate::simulate::Voice;
use crate::simulate::input::{InputError, prepare};

/// The consecutive inputs that one thread explains. It also has to load their two neighbours.
const RUN: usize = 16;
/// Each thread has three inputs in memory.
const THREADS: usize = 4;

/// Options of `history`.
#[derive(Debug, Clone, Args)]
#[command(after_help = EXAMPLES)]
pub struct Arguments {
    /// An archive of crm_report or sosreport, or a directory of scheduler inputs
    #[arg(value_name = "REPORT|FOLDER")]
    report: PathBuf,
    /// Show only this resource, with its members and the causes of their changes (repeatable)
    #[arg(long, short, value_name = "ID")]
    resource: Vec<String>,
    /// Show only what happened on this node, and its causes (repeatable)
    #[arg(long, short = 'N', value_name = "NAME")]
    node: Vec<String>,
    /// Skip transitions before this time, such as "2026-03-01 22:00"; local time unless it has Z or an offset
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    since: Option<i64>,
    /// Skip transitions after this time
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<i64>,
    /// Also show quiet transitions, in which nothing but node attributes changed and nothing was decided
    #[arg(long)]
    all: bool,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

const EXAMPLES: &str = "Examples:
  Why did web move last night?
      history report.tar.bz2 --resource web --since 2026-03-01T22:00
  What this node decided while it was the DC:
      history /var/lib/pacemaker/pengine";

fn parse_time(text: &str) -> Result<i64, &'static str> {
    // The output has a space before the offset.
    let text = text.replace(" +", "+").replace(" -", "-");
    let local = |_| jiff::tz::TimeZone::system().to_timestamp(text.parse()?);
    let time = text.parse().or_else(local).map(jiff::Timestamp::as_second);
    time.map_err(|_| "write a time such as 2026-03-01, \"2026-03-01 22:00\" or 2026-03-01T22:00Z")
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{}: expected a report archive or a folder; for one input, use `simulate`", .0.display())]
    NotAReport(PathBuf),
    #[error("{}: it has no readable pe-input-N, pe-warn-N or pe-error-N; only the DC writes them", .0.display())]
    NoInputs(PathBuf),
    #[error("--since is later than --until")]
    Period,
    #[error("no input has a {kind} named {name}{advice}")]
    Unknown { kind: &'static str, name: String, advice: String },
    #[error("failed to write the history: {0}")]
    Output(#[from] io::Error),
}

/// Prints the history, oldest first.
pub fn run(host: &dyn Host, arguments: &Arguments) -> ExitCode {
    match print(host, arguments) {
        Err(Error::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        result => crate::policy::finish(host, "history", result.map(|()| ExitCode::SUCCESS)),
    }
}

fn print(host: &dyn Host, arguments: &Arguments) -> Result<(), Error> {
    let period = arguments.since.unwrap_or(i64::MIN)..=arguments.until.unwrap_or(i64::MAX);
    if period.is_empty() {
        return Err(Error::Period);
    }
    let (inputs, newest) = &open(host, &arguments.report)?;
    check_names(host, arguments, inputs)?;
    let is_wanted = |input: &Input| period.contains(&input.time);
    let start = inputs.iter().position(is_wanted).unwrap_or(0);
    let end = inputs.iter().rposition(is_wanted).map_or(0, |last| last + 1);
    let mut gaps = Gaps::default();
    let gaps = Vec::from_iter(inputs.iter().map(|input| gaps.before(&input.name)));

    let history = History { host, arguments, inputs, newest, gaps };
    let runs = Vec::from_iter((start..end).step_by(RUN).map(|first| first..end.min(first + RUN)));
    let mut output = Output::new(arguments.json)?;
    for runs in runs.chunks(rayon::current_num_threads().min(THREADS)) {
        let entries: Vec<_> =
            runs.par_iter().flat_map_iter(|run| history.entries(run.clone())).collect();
        for entry in entries {
            match entry {
                Some(entry) => output.entry(&entry)?,
                None => output.quiet += 1,
            }
        }
    }
    Ok(output.finish(inputs)?)
}

struct History<'a> {
    host: &'a dyn Host,
    arguments: &'a Arguments,
    inputs: &'a [Input],
    newest: &'a Input,
    /// Before each input.
    gaps: Vec<Option<String>>,
}

impl History<'_> {
    /// The selected transitions of these inputs; `None` for a quiet one.
    fn entries(&self, run: Range<usize>) -> Vec<Option<Entry<'_>>> {
        let History { host, arguments, inputs, newest, ref gaps } = *self;
        let mut entries = Vec::new();
        let mut previous = inputs[..run.start].iter().rev().find_map(|it| load(host, it).ok());
        let mut loaded = inputs[run.start..].iter().map(|input| load(host, input)).peekable();
        for (index, input) in run.clone().zip(&inputs[run]) {
            let notes = Vec::from_iter(gaps[index].clone());
            let mut entry = Entry { input: &input.name, notes, ..Entry::default() };
            let current = match loaded.next() {
                Some(Ok(current)) => current,
                failed => {
                    entry
                        .notes
                        .extend(failed.and_then(Result::err).map(|it| format!("skipped: {it}")));
                    entries.push(Some(entry));
                    continue;
                }
            };
            let Loaded { state, target, time } = &current;
            let back = previous.as_ref().map(|it| it.time - time).filter(|back| *back > 0);
            entry.notes.extend(back.map(|back| {
                format!("the time goes back by {back} s: clocks differed, or the cluster was split")
            }));
            let before = previous.as_ref().map(|it| &it.state);
            let mut transition = Transition::new(before, state, target.pacemaker().is_none());
            if let (Some(Ok(next)), Some(None)) = (loaded.peek(), gaps.get(index + 1)) {
                transition.compare(state, &next.state);
            } else if index + 1 == inputs.len()
                && newest.version > input.version
                && let Ok(end) = load(host, newest)
            {
                // Any number of transitions may lie before this CIB, so it can only confirm.
                transition.compare(state, &end.state);
                transition.deviations.take_if(|found| !found.is_empty());
            }
            if target.pacemaker().is_none() {
                transition.add_possible_delays(state);
            }
            let is_selected = transition.select(state, &arguments.resource, &arguments.node);
            if is_selected && (arguments.all || !transition.is_quiet()) || !entry.notes.is_empty() {
                let (time, timestamp) = (local_time(*time).map(|it| it.to_string()), Some(*time));
                let (dc, scheduler) = (state.dc().map(str::to_owned), Some(target.to_string()));
                let is_foreign = target.pacemaker().is_some();
                entries.push(Some(Entry {
                    time,
                    timestamp,
                    dc,
                    scheduler,
                    is_foreign,
                    transition,
                    ..entry
                }));
            } else if is_selected {
                entries.push(None);
            }
            previous = Some(current);
        }
        entries
    }
}

/// The inputs in order, and the report's newest CIB.
fn open(host: &dyn Host, path: &Path) -> Result<(Vec<Input>, Box<Input>), Error> {
    let opened = cluster_policy::input::open(path).map_err(|error| match error {
        cluster_policy::input::Error::NoCib { warnings, .. } if warnings.is_empty() => {
            Error::NoInputs(path.to_owned())
        }
        error => FileError::at(path)(io::Error::other(error)).into(),
    })?;
    let cluster_policy::input::Input::Report(report::Report { mut inputs, cib, warnings, .. }) =
        opened
    else {
        return Err(Error::NotAReport(path.to_owned()));
    };
    warnings.iter().for_each(|it| eprintln!("{} history: {}", host.program(), printable(it)));
    inputs.retain(|it| it.name.rsplit(['/', '\\']).next().is_some_and(|it| it.starts_with("pe-")));
    Ok((in_order(host, inputs), cib))
}

pub(crate) fn in_order(host: &dyn Host, mut inputs: Vec<Input>) -> Vec<Input> {
    let heads = inputs.iter().map(|it| Head { name: &it.name, time: it.time, version: it.version });
    let order = order(&Vec::from_iter(heads), &|index| parse(host, &inputs[index]).ok());
    order.into_iter().map(|index| std::mem::take(&mut inputs[index])).collect()
}

/// The error does not quote the input, which may have secrets.
fn parse(host: &dyn Host, input: &Input) -> Result<Document, String> {
    let bytes = input.content().map_err(|error| cause(&error))?;
    let voice = Voice { tool: "history", classic: false };
    prepare(host, voice, bytes, &mut |_| ()).map_err(|error| match error {
        InputError::Unreadable { .. } => "it is not well-formed XML".to_owned(),
        _ => "it is not a valid CIB; `simulate` on this file shows why".to_owned(),
    })
}

struct Loaded {
    state: State,
    target: Target,
    time: i64,
}

fn load(host: &dyn Host, input: &Input) -> Result<Loaded, String> {
    let mut cib = parse(host, input)?;
    let now = local_time(input.time).ok_or("its execution-date is out of range")?;
    let target = Target::of(&cib);
    target.restrict(&mut cib);
    Ok(Loaded { state: State::new(cib, now), target, time: input.time })
}

/// Reads one input of each configuration, until all names are found.
fn check_names(host: &dyn Host, arguments: &Arguments, inputs: &[Input]) -> Result<(), Error> {
    let mut kinds = [
        ("resource", &arguments.resource, BTreeSet::new()),
        ("node", &arguments.node, BTreeSet::new()),
    ];
    let mut error = Error::NoInputs(arguments.report.clone());
    for same in inputs.chunk_by(|a, b| a.version[..2] == b.version[..2]).rev() {
        let Some(Loaded { state, .. }) = same.iter().find_map(|it| load(host, it).ok()) else {
            continue;
        };
        kinds[0].2.extend(state.resource_names().map(str::to_owned));
        kinds[1].2.extend(state.node_names().map(str::to_owned));
        let unknown = kinds.iter().find_map(|(kind, names, known)| {
            let name = names.iter().find(|name| !known.contains(*name))?.clone();
            let known = known.iter().map(String::as_str);
            let advice = match policy_engine::nearest(&name, known.clone()) {
                Some(nearest) => format!("; did you mean {nearest}?"),
                None if known.len() == 0 => String::new(),
                None => {
                    format!("; the names include {}", Vec::from_iter(known.take(10)).join(", "))
                }
            };
            Some(Error::Unknown { kind, name, advice: printable(&advice) })
        });
        let Some(unknown) = unknown else { return Ok(()) };
        error = unknown;
    }
    Err(error)
}

fn printable(text: &str) -> String {
    text.replace(char::is_control, "?")
}

/// A damaged input has only a name and notes.
#[derive(Default, Serialize)]
struct Entry<'a> {
    input: &'a str,
    time: Option<String>,
    timestamp: Option<i64>,
    dc: Option<String>,
    scheduler: Option<String>,
    /// Whether Pacemaker wrote the input.
    #[serde(skip)]
    is_foreign: bool,
    notes: Vec<String>,
    #[serde(flatten)]
    transition: Transition,
}

fn line(text: &str) -> io::Result<()> {
    writeln!(io::stdout(), "{}", printable(text))
}

fn section(label: &str, lines: impl IntoIterator<Item = String>) -> io::Result<()> {
    let labels = std::iter::once(label).chain(std::iter::repeat(""));
    labels.zip(lines).try_for_each(|(label, text)| line(&format!("  {label:<9}{text}")))
}

#[derive(Default)]
struct Output {
    json: bool,
    shown: usize,
    /// Since the last entry.
    quiet: usize,
    has_caveat: bool,
}

impl Output {
    fn new(json: bool) -> io::Result<Output> {
        if json {
            line("{\"transitions\":[")?;
        }
        Ok(Output { json, ..Output::default() })
    }

    fn caveat(&mut self, entry: &Entry<'_>) -> io::Result<()> {
        let Some(target) =
            entry.scheduler.as_ref().filter(|_| entry.is_foreign && !self.has_caveat)
        else {
            return Ok(());
        };
        self.has_caveat = true;
        line(&format!(
            "The inputs are from {target}. Understudy's scheduler recomputed the decisions, and may differ."
        ))?;
        line("")
    }

    fn fold(&mut self) -> io::Result<()> {
        match std::mem::take(&mut self.quiet) {
            0 => return Ok(()),
            1 => line("(1 quiet transition)")?,
            count => line(&format!("({count} quiet transitions)"))?,
        }
        line("")
    }

    fn entry(&mut self, entry: &Entry<'_>) -> io::Result<()> {
        self.shown += 1;
        if self.json {
            let comma = if self.shown > 1 { "," } else { "" };
            return line(&format!("{comma}{}", serde_json::to_string(entry)?));
        }
        self.caveat(entry)?;
        self.fold()?;
        let Entry { input, time, dc, notes, transition, .. } = entry;
        let head = time
            .as_ref()
            .map(|time| format!("{time}  DC {}  ", dc.as_deref().unwrap_or("unknown")));
        line(&(head.unwrap_or_default() + input))?;
        section("note", notes.iter().cloned())?;
        let text = |item: &Item| item.text.clone();
        section("changed", transition.changes.iter().map(text))?;
        let decisions =
            transition.decisions.chunk_by(|a, b| a.reason == b.reason).flat_map(|run| {
                let reason = run[0].reason.as_ref().map(|reason| format!("  because {reason}"));
                run.iter().map(text).chain(reason)
            });
        section("decided", decisions)?;
        match &transition.deviations {
            None if transition.decisions.is_empty() => {}
            None => section("outcome", ["unknown: the next input is not available".to_owned()])?,
            Some(all) => section(
                "outcome",
                all.chunk_by(|a, b| a.kind == b.kind).map(|run| {
                    let label = match &*run[0].kind {
                        "not_run" => "not done before the next transition",
                        "unpredicted" => "ran, although not among these decisions",
                        "unknown" => "unknown, as the node left or its history was erased",
                        other => other,
                    };
                    format!("{label}: {}", Vec::from_iter(run.iter().map(text)).join(", "))
                }),
            )?,
        }
        let delays = transition.possible_delays.iter();
        section("", delays.map(|delay| format!("the DC may have delayed {delay}")))?;
        line("")
    }

    fn finish(mut self, inputs: &[Input]) -> io::Result<()> {
        if self.json {
            return line(&format!("],\"inputs\":{}}}", inputs.len()));
        }
        self.fold()?;
        let times = inputs.iter().filter(|it| it.version != [None; 3]).map(|it| it.time);
        let period = times.clone().min().and_then(local_time).zip(times.max().and_then(local_time));
        let period = period.map(|(first, last)| format!(" The inputs cover {first} to {last}."));
        line(&format!(
            "Transitions shown: {} of {}.{}",
            self.shown,
            inputs.len(),
            period.unwrap_or_default()
        ))
    }
}
