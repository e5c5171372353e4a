//! Shows a roll: its plan, its state, and its progress.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anstream::println;
use cluster_configuration::program;
use policy_engine::forecast::Change;

use super::calls::{Inspect, Output, Progress, ask};
use super::files::{Files, RESULT};
use super::plan::Planned;
use super::record::{Phase, Record, State, Step};
use super::view::Job;
use super::{POLL, store};

/// How long a driver may be missing, as it is during a handover.
const DRIVER_MISSING: Duration = Duration::from_secs(45);

pub fn plan(steps: &[Planned]) {
    let listed = |changes: &[Change]| match changes {
        [] => "no changes".to_owned(),
        _ => changes.iter().map(Change::to_string).collect::<Vec<_>>().join(", "),
    };
    for (index, step) in steps.iter().enumerate() {
        println!("{}. {}", index + 1, step.node);
        println!("   drain:  {}", listed(&step.on_drain));
        println!("   return: {}", listed(&step.on_return));
    }
}

fn activity(phase: Phase) -> &'static str {
    match phase {
        Phase::Waiting => "not started",
        Phase::Draining => "draining",
        Phase::Running => "running the command",
        Phase::Returning => "waiting until the node is up",
        Phase::Recovering => "waiting until its resources are back",
        Phase::Done => "done",
        Phase::Skipped => "skipped",
    }
}

/// The last roll that is over.
pub fn result(state: &Path) -> Result<Option<Record>, String> {
    let read = || Files::all(state)?.iter().find_map(|it| it.read(RESULT).transpose()).transpose();
    read().map_err(|error| format!("{}: {error}", state.join("roll").display()))
}

/// Prints each step with its command's output. Returns whether the roll has finished or is in progress.
pub fn status(state: &Path, record: &Record) -> bool {
    for step in &record.steps {
        let standby = if step.standby.is_some() { ", in standby" } else { "" };
        println!("{}: {}{standby}{}", step.node, activity(step.phase), ending(state, record, step));
        let mut shown = Shown::default();
        shown.output(state, record, step);
        shown.flush(&step.node);
    }
    println!("Roll {}", record.summary());
    match &record.state {
        State::Running(driver) => match waiting(state, record) {
            Some(reason) if reason.is_empty() => println!("{} drives it.", driver.node),
            Some(reason) => println!("{} drives it, and waits: {reason}", driver.node),
            None => {
                println!("Its driver on {} does not run.\n{}", driver.node, advice(record));
                return false;
            }
        },
        State::Stopped(_) => println!("{}", advice(record)),
        State::Finished | State::Aborted => {}
    }
    matches!(record.state, State::Running(_) | State::Finished)
}

fn has_run(step: &Step) -> bool {
    (Phase::Running..=Phase::Done).contains(&step.phase)
}

/// Such as ` (exit status 0, rebooted)`.
fn ending(state: &Path, record: &Record, step: &Step) -> String {
    if !has_run(step) {
        return String::new();
    }
    let request = Inspect { roll: record.id, attempt: step.attempt, health: false };
    let report = match ask(state, &step.node, &request) {
        Ok(report) => report,
        Err(error) => return format!(" ({error})"),
    };
    let end = match report.job {
        Job::NotStarted | Job::Running => return String::new(),
        Job::Exited(status) => format!("exit status {status}"),
        Job::Signaled(signal) => format!("killed by signal {signal}"),
        Job::EndedByShutdown => "the shutdown ended the command".to_owned(),
        Job::Vanished => "no exit status".to_owned(),
    };
    format!(" ({end}{})", if report.rebooted { ", rebooted" } else { "" })
}

fn waiting(state: &Path, record: &Record) -> Option<String> {
    let State::Running(driver) = &record.state else { return None };
    ask(state, &driver.node, &Progress { roll: record.id, driver: driver.clone() }).ok().flatten()
}

/// The commands that continue or end an unfinished roll.
pub fn advice(record: &Record) -> String {
    let mut ways = vec![("--resume", "go on")];
    match record.current().map(|step| step.phase) {
        _ if matches!(record.state, State::Running(_)) => {}
        Some(Phase::Running | Phase::Returning) => {
            ways = vec![
                ("--resume", "check that node again, without running the command"),
                ("--resume --retry", "run the command on that node again"),
                ("--resume --skip", "accept that node as it is, and go on"),
            ];
        }
        Some(Phase::Recovering) => {
            ways.push(("--resume --skip", "accept the resources as they are"))
        }
        _ => ways.push(("--resume --skip", "leave that node out")),
    }
    ways.push(("--abort", "end the roll"));
    let line =
        |(options, effect)| format!("\n    {} roll {options:16}  # {effect}", program::name());
    let held = record.current().filter(|step| step.standby.is_some());
    let held = held.map(|step| format!("{} stays in standby. ", step.node)).unwrap_or_default();
    format!("{held}On any node:{}", ways.into_iter().map(line).collect::<String>())
}

/// How much of a step has been printed.
#[derive(Default, Clone)]
struct Shown {
    phase: Phase,
    attempt: u32,
    offset: u64,
    /// The start of a line.
    partial: Vec<u8>,
}

impl Shown {
    fn step(&mut self, state: &Path, record: &Record, step: &Step) {
        if step.attempt != self.attempt {
            *self = Shown { attempt: step.attempt, ..Shown::default() };
        }
        if self.phase >= Phase::Done {
            return;
        }
        let is_new = std::mem::replace(&mut self.phase, step.phase) != step.phase;
        let announce = |ending: &str| {
            let time = jiff::Zoned::now().strftime("%H:%M:%S");
            println!("{time} {}: {}{ending}", step.node, activity(step.phase));
        };
        if is_new && step.phase == Phase::Running {
            announce("");
        }
        self.output(state, record, step);
        if is_new && step.phase != Phase::Running {
            self.flush(&step.node);
            announce(&if step.phase == Phase::Done {
                ending(state, record, step)
            } else {
                String::new()
            });
        }
    }

    /// Prints what the node has. One that is down is asked again later.
    fn output(&mut self, state: &Path, record: &Record, step: &Step) {
        // Bounded, so that a command that never stops printing cannot keep an interrupt from being noticed.
        let chunks = if step.phase == Phase::Running && matches!(record.state, State::Running(_)) {
            32
        } else {
            1024
        };
        for _ in (0..chunks).take_while(|_| has_run(step)) {
            let request = Output { roll: record.id, attempt: step.attempt, offset: self.offset };
            let Ok((bytes, end)) = ask(state, &step.node, &request) else { return };
            if bytes.is_empty() {
                return;
            }
            self.offset = end;
            for byte in bytes {
                self.partial.push(byte);
                if byte == b'\n' || self.partial.len() >= 1 << 16 {
                    self.flush(&step.node);
                }
            }
        }
    }

    fn flush(&mut self, node: &str) {
        if !self.partial.is_empty() {
            let line = String::from_utf8_lossy(&self.partial);
            // The roll goes on if the terminal is gone.
            let _ = writeln!(anstream::stdout(), "  {node}| {}", line.trim_end());
            self.partial.clear();
        }
    }
}

/// Prints the progress of a roll until it stops or is over. Only SIGINT stops the roll: the end of a session or the
/// shutdown of this node must not.
pub fn follow(state: &Path, start: &Record, interrupted: &Arc<AtomicBool>) -> Result<(), String> {
    let seen = |step: &Step| {
        let phase = if step.phase >= Phase::Done { step.phase } else { Phase::Waiting };
        Shown { phase, attempt: step.attempt, ..Shown::default() }
    };
    let mut shown: Vec<Shown> = start.steps.iter().map(seen).collect();
    let Record { options, .. } = start;
    let outage = Duration::from_secs(options.command_timeout.saturating_add(options.boot_timeout));
    let (mut node_seen, mut driver_seen) = (Instant::now(), Instant::now());
    let unattended = format!("; the roll may go on: {} roll --status", program::name());
    loop {
        let is_interrupted = interrupted.load(Ordering::Relaxed);
        let record = match latest(state, start.id) {
            Ok(Some(record)) => record,
            Ok(None) => {
                return Err("the roll is over, but this node does not have its result".to_owned());
            }
            Err(error) if is_interrupted || node_seen.elapsed() > outage => {
                return Err(error + &unattended);
            }
            Err(_) => {
                driver_seen = Instant::now();
                thread::sleep(POLL);
                continue;
            }
        };
        node_seen = Instant::now();
        if is_interrupted && matches!(record.state, State::Running(_)) {
            match store::save(&record, &record.with_state(State::Stopped("interrupted".to_owned())))
            {
                Ok(()) | Err(store::Error::Conflict) => continue,
                Err(error) => return Err(error.to_string() + &unattended),
            }
        }
        shown
            .iter_mut()
            .zip(&record.steps)
            .for_each(|(shown, step)| shown.step(state, &record, step));
        match &record.state {
            State::Running(_) if waiting(state, &record).is_some() => driver_seen = Instant::now(),
            State::Running(driver) if driver_seen.elapsed() > DRIVER_MISSING => {
                return Err(format!(
                    "the driver on {} does not run.\n{}",
                    driver.node,
                    advice(&record)
                ));
            }
            State::Running(_) => {}
            _ => {
                shown
                    .iter_mut()
                    .zip(&record.steps)
                    .for_each(|(shown, step)| shown.flush(&step.node));
                return outcome(&record);
            }
        }
        thread::sleep(POLL);
    }
}

fn latest(state: &Path, id: u64) -> Result<Option<Record>, String> {
    match store::load()?.filter(|record| record.id == id) {
        Some(record) => Ok(Some(record)),
        None => Ok(result(state)?.filter(|record| record.id == id)),
    }
}

fn outcome(record: &Record) -> Result<(), String> {
    match record.state {
        State::Finished => {
            println!("Roll {}.", record.summary());
            Ok(())
        }
        State::Aborted => Err(record.summary()),
        _ => Err(format!("{}\n{}", record.summary(), advice(record))),
    }
}
