//! The samples, and their table in Markdown.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use benches::live::median;
use clap::ValueEnum;

use crate::cluster::Stack;

/// A row for each database client.
pub const POWER_LOSS: [&str; 2] =
    ["PostgreSQL, power loss, host list", "PostgreSQL, power loss, floating address"];
pub const SWITCHOVER: [&str; 2] =
    ["PostgreSQL, switchover, host list", "PostgreSQL, switchover, floating address"];
pub const REJOIN: &str = "the old primary replicates again";
pub const ADDRESS: &str = "floating address, power loss";
pub const SLOW_START: &str = "floating address, power loss during an unrelated 60 s start";
pub const EQUAL_TOLERANCE: [(&str, Stack); 2] = [
    ("floating address, power loss, at keepalived's tolerance", Stack::Keepalived),
    ("floating address, power loss, at Pacemaker's tolerance", Stack::Pacemaker),
];

#[derive(Default)]
pub struct Table {
    /// In seconds; infinite if the service did not recover by itself.
    samples: Mutex<BTreeMap<(&'static str, Stack), Vec<f64>>>,
    tolerances: Mutex<BTreeMap<Stack, Duration>>,
    failures: Mutex<Vec<String>>,
}

impl Table {
    pub fn add(&self, row: &'static str, stack: Stack, time: Option<Duration>, note: &str) {
        let seconds = time.map_or(f64::INFINITY, |time| time.as_secs_f64());
        println!("{stack:?}: {row}: {} ({note})", text(seconds));
        self.samples.lock().unwrap().entry((row, stack)).or_default().push(seconds);
    }

    pub fn set_tolerance(&self, stack: Stack, tolerance: Duration) {
        self.tolerances.lock().unwrap().insert(stack, tolerance);
    }

    /// Repeats a peer's samples of [`ADDRESS`] in another row, if it has any, and returns its tolerance.
    pub fn copy_address_cell(&self, peer: Stack, row: &'static str) -> Option<Duration> {
        let mut samples = self.samples.lock().unwrap();
        let cell = samples.get(&(ADDRESS, peer))?.clone();
        samples.insert((row, peer), cell);
        self.tolerances.lock().unwrap().get(&peer).copied()
    }

    pub fn fail(&self, trial: String) {
        println!("FAILED: {trial}");
        self.failures.lock().unwrap().push(trial);
    }

    /// Returns whether no trial has failed.
    pub fn print(self) -> bool {
        let (samples, stacks) = (self.samples.into_inner().unwrap(), Stack::value_variants());
        let names: Vec<_> = stacks.iter().map(|stack| format!("{stack:?}")).collect();
        println!("\n| seconds: median (range) | {} | ratio to the best peer |", names.join(" | "));
        println!("|---|--:|--:|--:|--:|--:|");
        let tolerances = self.tolerances.into_inner().unwrap();
        let tolerance = |stack| tolerances.get(stack).map(|time| text(time.as_secs_f64()));
        let columns: Vec<_> = stacks.iter().map(tolerance).map(Option::unwrap_or_default).collect();
        println!("| tolerance: a node may be silent for | {} |  |", columns.join(" | "));
        let rows = POWER_LOSS.into_iter().chain(SWITCHOVER).chain([REJOIN, ADDRESS, SLOW_START]);
        for row in rows.chain(EQUAL_TOLERANCE.map(|(row, _)| row)) {
            let cells: Vec<_> = stacks.iter().map(|stack| samples.get(&(row, *stack))).collect();
            let medians = cells[1..].iter().flatten().map(|cell| median(cell));
            let best = medians.filter(|median| median.is_finite()).reduce(f64::min);
            let ratio = cells[0].zip(best).map(|(ours, best)| text(median(ours) / best));
            let columns = cells.iter().map(|cell| cell.map(|cell| summary(cell))).chain([ratio]);
            let columns: Vec<_> = columns.map(Option::unwrap_or_default).collect();
            if cells.iter().any(Option::is_some) {
                println!("| {row} | {} |", columns.join(" | "));
            }
        }
        let failures = self.failures.into_inner().unwrap();
        failures.iter().for_each(|trial| println!("FAILED, so its cells are incomplete: {trial}"));
        failures.is_empty()
    }
}

fn summary(samples: &[f64]) -> String {
    let [least, most] =
        [f64::min, f64::max].map(|pick| samples.iter().copied().fold(f64::NAN, pick));
    if least == most {
        return text(least);
    }
    format!("{} ({} to {})", text(median(samples)), text(least), text(most))
}

fn text(value: f64) -> String {
    if value.is_finite() { format!("{value:.2}") } else { "never".into() }
}
