//! Reports the state and the progress of a roll.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use cluster_admin::calls::CallError;
use cluster_types::files::FileError;

use super::calls::{Inspect, Output, Progress, ask};
use super::files::{Files, RESULT};
use super::record::{Phase, Record, State, Step};
use super::view::Report;
use super::{Error, Event, POLL, Status, store};

/// How long a driver may be missing, as it is during a handover.
const DRIVER_MISSING: Duration = Duration::from_secs(45);

/// The last roll that is over.
fn result(state: &Path) -> Result<Option<Record>, Error> {
    let read = || Files::all(state)?.iter().find_map(|it| it.read(RESULT).transpose()).transpose();
    Ok(read().map_err(FileError::at(&state.join("roll")))?)
}

/// Reports each step of the current or last roll, with its command's output.
pub fn status(state: &Path, on_event: &mut dyn FnMut(Event)) -> Result<Option<Status>, Error> {
    let record = store::load()?.map_or_else(|| result(state), |record| Ok(Some(record)))?;
    let Some(record) = record else { return Ok(None) };
    for step in &record.steps {
        on_event(Event::Step { step: step.clone(), report: report(state, &record, step) });
        let mut cursor = Cursor::default();
        cursor.output(state, &record, step, on_event);
        cursor.flush(&step.node, on_event);
    }
    Ok(Some(Status { driver: waiting(state, &record), record }))
}

fn has_run(step: &Step) -> bool {
    (Phase::Running..=Phase::Done).contains(&step.phase)
}

fn report(state: &Path, record: &Record, step: &Step) -> Option<Result<Report, CallError>> {
    let request = Inspect { roll: record.id, attempt: step.attempt, health: false };
    has_run(step).then(|| ask(state, &step.node, &request))
}

fn waiting(state: &Path, record: &Record) -> Option<String> {
    let State::Running(driver) = &record.state else { return None };
    ask(state, &driver.node, &Progress { roll: record.id, driver: driver.clone() }).ok().flatten()
}

/// How much of a step has been reported.
#[derive(Default, Clone)]
struct Cursor {
    phase: Phase,
    attempt: u32,
    offset: u64,
    /// The start of a line.
    partial: Vec<u8>,
}

impl Cursor {
    fn step(
        &mut self,
        state: &Path,
        record: &Record,
        step: &Step,
        on_event: &mut dyn FnMut(Event),
    ) {
        if step.attempt != self.attempt {
            *self = Cursor { attempt: step.attempt, ..Cursor::default() };
        }
        if self.phase >= Phase::Done {
            return;
        }
        let is_new = std::mem::replace(&mut self.phase, step.phase) != step.phase;
        if is_new && step.phase == Phase::Running {
            on_event(Event::Entered { step: step.clone(), report: None });
        }
        self.output(state, record, step, on_event);
        if is_new && step.phase != Phase::Running {
            self.flush(&step.node, on_event);
            let report = (step.phase == Phase::Done).then(|| report(state, record, step)).flatten();
            on_event(Event::Entered { step: step.clone(), report });
        }
    }

    /// Reports new output. A node that is down is asked again later.
    fn output(
        &mut self,
        state: &Path,
        record: &Record,
        step: &Step,
        on_event: &mut dyn FnMut(Event),
    ) {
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
                    self.flush(&step.node, on_event);
                }
            }
        }
    }

    fn flush(&mut self, node: &str, on_event: &mut dyn FnMut(Event)) {
        if !self.partial.is_empty() {
            let line = String::from_utf8_lossy(&self.partial);
            on_event(Event::Output { node: node.to_owned(), line: line.trim_end().to_owned() });
            self.partial.clear();
        }
    }
}

/// Reports the progress of a roll until it stops or is over. Only `interrupted` stops the roll: the end of a session or
/// the shutdown of this node must not.
pub fn follow(
    state: &Path,
    start: &Record,
    interrupted: &AtomicBool,
    on_event: &mut dyn FnMut(Event),
) -> Result<Record, Error> {
    let seen = |step: &Step| {
        let phase = if step.phase >= Phase::Done { step.phase } else { Phase::Waiting };
        Cursor { phase, attempt: step.attempt, ..Cursor::default() }
    };
    let mut cursors: Vec<Cursor> = start.steps.iter().map(seen).collect();
    let Record { options, .. } = start;
    let outage = Duration::from_secs(options.command_timeout.saturating_add(options.boot_timeout));
    let (mut node_seen, mut driver_seen) = (Instant::now(), Instant::now());
    loop {
        let is_interrupted = interrupted.load(Ordering::Relaxed);
        let record = match latest(state, start.id) {
            Ok(Some(record)) => record,
            Ok(None) => return Err(Error::NoResult),
            Err(error) if is_interrupted || node_seen.elapsed() > outage => {
                return Err(Error::ContactLost(error.into()));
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
                Ok(()) | Err(Error::Conflict) => continue,
                Err(error) => return Err(Error::ContactLost(error.into())),
            }
        }
        cursors
            .iter_mut()
            .zip(&record.steps)
            .for_each(|(cursor, step)| cursor.step(state, &record, step, on_event));
        match &record.state {
            State::Running(_) if waiting(state, &record).is_some() => driver_seen = Instant::now(),
            State::Running(driver) if driver_seen.elapsed() > DRIVER_MISSING => {
                return Err(Error::DriverLost { node: driver.node.clone(), record: record.into() });
            }
            State::Running(_) => {}
            _ => {
                cursors
                    .iter_mut()
                    .zip(&record.steps)
                    .for_each(|(cursor, step)| cursor.flush(&step.node, on_event));
                return match record.state {
                    State::Finished => Ok(record),
                    State::Aborted => Err(Error::Aborted(record.into())),
                    _ => Err(Error::Stopped(record.into())),
                };
            }
        }
        thread::sleep(POLL);
    }
}

fn latest(state: &Path, id: u64) -> Result<Option<Record>, Error> {
    match store::load()?.filter(|record| record.id == id) {
        Some(record) => Ok(Some(record)),
        None => Ok(result(state)?.filter(|record| record.id == id)),
    }
}
