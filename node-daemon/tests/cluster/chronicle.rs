//! What the nodes log and plan for, with the virtual time and the node.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use cluster_messages::NodeId;
use cluster_subsystems::scheduler::Scheduler;
use cluster_subsystems::scheduler::inputs::{Input, Inputs};
use log::{LevelFilter, Log, Metadata, Record};

/// A line of the source that logs.
type Place = (&'static str, u32);

thread_local! {
    static PRINTS: Cell<bool> = const { Cell::new(false) };
    static TRAIL: RefCell<Option<Vec<(u32, Place)>>> = const { RefCell::new(None) };
    /// The lines that a node would log by default.
    pub static LINES: Cell<usize> = const { Cell::new(0) };
    static NOW: Cell<(Duration, u32)> = const { Cell::new((Duration::ZERO, 0)) };
}

/// From now on this node acts, at this time.
pub fn at(now: Duration, node: NodeId) {
    NOW.set((now, node.get()));
}

struct Chronicle;

impl Log for Chronicle {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &Record<'_>) {
        let (now, node) = NOW.get();
        LINES.set(LINES.get() + usize::from(record.level() <= log::Level::Info));
        let place = (record.file_static().unwrap_or_default(), record.line().unwrap_or(0));
        TRAIL.with_borrow_mut(|trail| trail.as_mut().map(|trail| trail.push((node, place))));
        if PRINTS.get() {
            println!("{:12.6} node{node} {}", now.as_secs_f64(), record.args());
        }
        // No simulated configuration has orderings that form a circle.
        assert!(!record.target().ends_with("passes::cycles"), "a cycle: {}", record.args());
    }

    fn flush(&self) {}
}

/// Prints everything logged from now on.
pub fn start() {
    PRINTS.set(true);
    listen();
}

/// Prints what happens to the world among what the nodes log.
pub fn note(now: Duration, text: &str) {
    if PRINTS.get() {
        println!("{:12.6} world {text}", now.as_secs_f64());
    }
}

/// A scheduler that keeps the input of each plan in the folder `CLUSTER_INPUTS`, if that is set.
pub fn scheduler() -> Scheduler {
    match std::env::var_os("CLUSTER_INPUTS") {
        Some(folder) => Scheduler::new(0).keeping(Box::new(Folder(folder.into()))),
        None => Scheduler::new(0),
    }
}

struct Folder(PathBuf);

impl Inputs for Folder {
    fn keep(&mut self, input: Input) -> Option<String> {
        let (now, node) = NOW.get();
        let path = self.0.join(format!("{:.6}-node{node}.xml", now.as_secs_f64()));
        std::fs::create_dir_all(&self.0).unwrap();
        std::fs::write(&path, input.cib.to_xml()).unwrap();
        Some(path.display().to_string())
    }
}

/// What some work reaches: all pairs of places from which one node has logged in a row.
pub fn steps_of<R>(work: impl FnOnce() -> R) -> (R, BTreeSet<(Place, Place)>) {
    listen();
    TRAIL.set(Some(Vec::new()));
    let result = work();
    let mut trail = TRAIL.take().unwrap_or_default();
    trail.sort_by_key(|(node, _)| *node);
    let steps = trail.windows(2).filter(|pair| pair[0].0 == pair[1].0);
    (result, steps.map(|pair| (pair[0].1, pair[1].1)).collect())
}

/// Has what is logged checked from now on.
pub fn listen() {
    if log::set_logger(&Chronicle).is_ok() {
        log::set_max_level(LevelFilter::Debug);
    }
}
