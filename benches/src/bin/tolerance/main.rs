//! The longest harmless disturbance, under Understudy and under corosync with Pacemaker.

mod fault;
mod trial;

use std::panic::catch_unwind;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use benches::live::Failure;
use clap::{Parser, ValueEnum, value_parser};
use cluster_lab::Stack;

use crate::fault::Fault;
use crate::trial::Target;

/// Finds the longest harmless disturbance under Understudy and Pacemaker, with the same corosync.conf
///
/// A disturbance is harmless if none of the three nodes is fenced, no resource stops or starts, and all nodes are
/// online afterwards. Its duration is doubled until it does harm, and then bisected with one trial per step. Needs
/// root, iptables and loop devices. Exits with 1 if a measurement failed, or if Understudy's result is shorter by more
/// than the resolution.
#[derive(Parser)]
#[command(name = "tolerance")]
struct Arguments {
    /// Understudy's binary
    #[arg(long, value_name = "FILE", default_value = "target/release/node-daemon")]
    binary: PathBuf,
    /// Stacks to measure
    #[arg(long, value_delimiter = ',', default_value = "understudy,pacemaker")]
    stacks: Vec<Column>,
    /// Disturbances to measure
    #[arg(long, value_delimiter = ',', default_value = "pause,drop,reject,link,disk")]
    faults: Vec<Fault>,
    /// Nodes to disturb
    #[arg(long, value_delimiter = ',', default_value = "dc,all")]
    targets: Vec<Target>,
    /// Effective token timeout in milliseconds; consensus has its default of 1.2 times that
    #[arg(long, default_value_t = 2000, value_parser = value_parser!(u64).range(200..))]
    token: u64,
    /// Bisect down to this many milliseconds
    #[arg(long, default_value_t = 250, value_parser = value_parser!(u64).range(1..))]
    resolution: u64,
    /// The longest disturbance to try, in milliseconds
    #[arg(long, default_value_t = 16000, value_parser = value_parser!(u64).range(1..))]
    limit: u64,
    /// Clusters that run at once
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u8).range(1..))]
    jobs: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
enum Column {
    Understudy,
    Pacemaker,
}

struct Row {
    case: (Fault, Target),
    /// Milliseconds by [`Column`]. Unset if not selected, `None` if the measurement failed.
    cells: [OnceLock<Option<u64>>; 2],
}

impl Row {
    fn name(&self) -> String {
        format!("{}, {}", self.case.0.name(), self.case.1.name())
    }
}

fn main() -> Result<ExitCode, Failure> {
    let mut arguments = Arguments::parse();
    if arguments.stacks.contains(&Column::Understudy) {
        let binary = arguments.binary.canonicalize();
        arguments.binary = binary.map_err(|error| format!("--binary: {error}"))?;
    }
    let Arguments { faults, targets, stacks, .. } = &arguments;
    let cases = faults.iter().flat_map(|fault| targets.iter().map(|target| (*fault, *target)));
    let rows = Vec::from_iter(cases.map(|case| Row { case, cells: Default::default() }));
    let queue = Mutex::new(rows.iter().flat_map(|row| stacks.iter().map(move |it| (row, *it))));
    std::thread::scope(|scope| {
        for _ in 0..arguments.jobs {
            scope.spawn(|| {
                for (row, column) in std::iter::from_fn(|| queue.lock().unwrap().next()) {
                    let measure = || catch_unwind(|| search(&arguments, row, column)).ok();
                    row.cells[column as usize].get_or_init(measure);
                }
            });
        }
    });
    Ok(if print(&arguments, &rows) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The longest harmless disturbance in milliseconds. A cluster is reused until it is harmed.
fn search(arguments: &Arguments, row: &Row, column: Column) -> u64 {
    let stack = match column {
        Column::Understudy => Stack::Understudy(arguments.binary.clone()),
        Column::Pacemaker => Stack::Pacemaker,
    };
    let token = Duration::from_millis(arguments.token);
    let (mut harmless, mut harmful, mut healthy) = (0, None::<u64>, None);
    loop {
        let time = match harmful {
            None if harmless < arguments.limit => {
                arguments.limit.min(2 * arguments.token.max(harmless))
            }
            Some(harmful) if harmful - harmless > arguments.resolution => {
                harmful.midpoint(harmless)
            }
            _ => return harmless,
        };
        let cluster = healthy.take().unwrap_or_else(|| trial::start(&stack, token, row.case.0));
        let harm = trial::harm(&cluster, token, row.case, Duration::from_millis(time));
        let (result, lab) = (harm.as_deref().unwrap_or("harmless"), cluster.folder().display());
        eprintln!("{column:?}: {}, {time} ms: {result} [{lab}]", row.name());
        if harm.is_some() {
            harmful = Some(time);
        } else {
            (harmless, healthy) = (time, Some(cluster));
        }
    }
}

/// Prints the table, and returns whether all rows have passed.
fn print(Arguments { token, resolution, limit, .. }: &Arguments, rows: &[Row]) -> bool {
    println!("token {token} ms, consensus {} ms, resolution {resolution} ms\n", token * 6 / 5);
    println!("| longest harmless disturbance, seconds | Understudy | Pacemaker |\n|---|--:|--:|");
    let mut passed = true;
    for row in rows {
        let cells = row.cells.each_ref().map(|cell| cell.get().copied());
        let [ours, theirs] = cells.map(|cell| match cell {
            None => String::new(),
            Some(None) => "FAILED".into(),
            Some(Some(time)) => {
                format!("{}{:.2}", if time == *limit { "at least " } else { "" }, time as f64 / 1e3)
            }
        });
        let shorter =
            matches!(cells, [Some(Some(ours)), Some(Some(theirs))] if ours + resolution < theirs);
        println!("| {} | {ours}{} | {theirs} |", row.name(), if shorter { " SHORTER" } else { "" });
        passed &= !shorter && !cells.contains(&Some(None));
    }
    passed
}
