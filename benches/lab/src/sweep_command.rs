//! `cluster-lab sweep`. See `benches/lab/ORDER.md`.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use cluster_lab::Stack;
use cluster_lab::scenario::{draw_history, play_history};
use cluster_lab::sweep::History;

#[derive(clap::Args)]
pub struct Sweep {
    /// Names such as "drbd switchover dc=c hold=fs.stop@a lose:c", or seeds
    #[arg(required = true, value_parser = parse)]
    histories: Vec<Choice>,
    /// Play on one stack
    #[arg(long, value_parser = ["understudy", "pacemaker"])]
    only: Option<String>,
    /// Also print every call and fault
    #[arg(long)]
    trace: bool,
    /// How many clusters run at once
    #[arg(long, default_value = "4")]
    jobs: NonZeroUsize,
}

#[derive(Clone)]
enum Choice {
    Named(History),
    Seed(u64),
}

fn parse(text: &str) -> Result<Choice, String> {
    if let Ok(seed) = text.parse() {
        return Ok(Choice::Seed(seed));
    }
    let history: History = text.parse()?;
    if !history.layout.guests.is_empty() {
        return Err("the lab has no guests or bundles".into());
    }
    Ok(Choice::Named(history))
}

impl Sweep {
    pub fn run(&self, binary: Result<PathBuf, String>) -> Result<bool, String> {
        let mut stacks = Vec::new();
        for (name, stack) in
            [("understudy", binary.map(Stack::Understudy)), ("pacemaker", Ok(Stack::Pacemaker))]
        {
            if self.only.as_ref().is_none_or(|only| only == name) {
                stacks.push((name, stack?));
            }
        }
        let (next, passed) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let work = || {
            while let Some(choice) = self.histories.get(next.fetch_add(1, Relaxed)) {
                let result = std::panic::catch_unwind(|| self.play(choice, &stacks));
                passed.fetch_add(result.unwrap_or(false).into(), Relaxed);
            }
        };
        std::thread::scope(|scope| (0..self.jobs.get()).for_each(|_| drop(scope.spawn(work))));
        let (passed, count) = (passed.into_inner(), self.histories.len());
        println!("{}: {passed} passed, {} failed", stacks[0].0, count - passed);
        Ok(passed == count)
    }

    /// Returns whether the first stack passed.
    fn play(&self, choice: &Choice, stacks: &[(&str, Stack)]) -> bool {
        let history = match choice {
            Choice::Named(history) => history.clone(),
            Choice::Seed(seed) => draw_history(*seed, &stacks[0].1),
        };
        let (mut text, mut passed) = (history.to_string(), Vec::new());
        for (name, stack) in stacks {
            let report = std::panic::catch_unwind(|| play_history(&history, stack));
            let report =
                report.unwrap_or_else(|_| panic!("`{history}` could not be played on {name}"));
            text += &format!("\n  {name:10} {report}");
            for (at, event) in report.trace.iter().filter(|_| self.trace) {
                text += &format!("\n      {:7.3} {event}", at.as_secs_f64());
            }
            passed.push(report.passed());
        }
        println!("{text}");
        passed[0]
    }
}
