//! The longest harmless disturbance, under Understudy, corosync with Pacemaker, and `cluster-member`.

mod fault;
mod library;
mod trial;

use std::panic::catch_unwind;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use benches::live::Failure;
use clap::{Parser, ValueEnum, value_parser};
use cluster_lab::{Cluster, Lab, Stack};

use crate::fault::Fault;
use crate::trial::Target;

/// Finds the longest harmless disturbance under Understudy and Pacemaker, with the same corosync.conf
///
/// A disturbance is harmless if none of the three nodes is fenced, no resource stops or starts, and all nodes are
/// online afterwards. For cluster-member, no node may count as unreachable. Its duration is doubled until it does harm, and then bisected with one trial per step. Needs
/// root, iptables and loop devices. Exits with 1 if a measurement failed, or if Understudy's result is shorter by more
/// than the resolution.
#[derive(Parser)]
#[command(name = "tolerance")]
struct Arguments {
    /// Understudy's binary
    #[arg(long, value_name = "FILE", default_value = "target/release/node-daemon")]
    binary: PathBuf,
    /// Stacks to measure
    #[arg(long, value_delimiter = ',', default_value = "understudy,pacemaker,cluster-member")]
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
    /// Runs this node of cluster-member
    #[arg(long, hide = true)]
    node: Option<u32>,
    /// The addresses of all its nodes
    #[arg(long, hide = true, value_delimiter = ',')]
    peers: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
enum Column {
    Understudy,
    Pacemaker,
    ClusterMember,
}

impl Column {
    fn name(self) -> String {
        self.to_possible_value().expect("no column is hidden").get_name().to_owned()
    }
}

struct Row {
    case: (Fault, Target),
    /// Milliseconds by [`Column`]. Unset if not selected, `None` if the measurement failed.
    cells: [OnceLock<Option<u64>>; 3],
}

impl Row {
    fn name(&self) -> String {
        format!("{}, {}", self.case.0.name(), self.case.1.name())
    }
}

fn main() -> Result<ExitCode, Failure> {
    let mut arguments = Arguments::parse();
    if let Some(node) = arguments.node {
        let token = Duration::from_millis(arguments.token);
        library::run(node, &arguments.peers, token)?;
    }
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
                    let result = || catch_unwind(|| measure(&arguments, row, column)).ok();
                    row.cells[column as usize].get_or_init(result);
                }
            });
        }
    });
    Ok(if print(&arguments, &rows) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn measure(arguments: &Arguments, row: &Row, column: Column) -> u64 {
    let (token, case) = (Duration::from_millis(arguments.token), row.case);
    let report = |lab: &Lab, time: Duration, harm: Option<String>| {
        let (result, lab) = (harm.as_deref().unwrap_or("harmless"), lab.folder().display());
        eprintln!("{}: {}, {} ms: {result} [{lab}]", column.name(), row.name(), time.as_millis());
        harm.is_some()
    };
    let stack = match column {
        Column::Understudy => Stack::Understudy(arguments.binary.clone()),
        Column::Pacemaker => Stack::Pacemaker,
        Column::ClusterMember => {
            let harms = |lab: &Lab, time| report(lab, time, library::harm(lab, token, case, time));
            return search(arguments, || library::start(token, case.0), harms);
        }
    };
    let harms =
        |cluster: &Cluster, time| report(cluster, time, trial::harm(cluster, token, case, time));
    search(arguments, || trial::start(&stack, token, case.0), harms)
}

/// The longest harmless disturbance in milliseconds. A cluster is reused until it is harmed.
fn search<C>(
    arguments: &Arguments,
    start: impl Fn() -> C,
    harms: impl Fn(&C, Duration) -> bool,
) -> u64 {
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
        let cluster = healthy.take().unwrap_or_else(&start);
        if harms(&cluster, Duration::from_millis(time)) {
            harmful = Some(time);
        } else {
            (harmless, healthy) = (time, Some(cluster));
        }
    }
}

/// Prints the table, and returns whether all rows have passed.
fn print(Arguments { token, resolution, limit, .. }: &Arguments, rows: &[Row]) -> bool {
    println!("token {token} ms, consensus {} ms, resolution {resolution} ms\n", token * 6 / 5);
    println!("| longest harmless disturbance, seconds | Understudy | Pacemaker | cluster-member |");
    println!("|---|--:|--:|--:|");
    let mut passed = true;
    for row in rows {
        let cells = row.cells.each_ref().map(|cell| cell.get().copied());
        let [ours, theirs, member] = cells.map(|cell| match cell {
            None => String::new(),
            Some(None) => "FAILED".into(),
            Some(Some(time)) => {
                format!("{}{:.2}", if time == *limit { "at least " } else { "" }, time as f64 / 1e3)
            }
        });
        let shorter = matches!(cells, [Some(Some(ours)), Some(Some(theirs)), ..] if ours + resolution < theirs);
        let mark = if shorter { " SHORTER" } else { "" };
        println!("| {} | {ours}{mark} | {theirs} | {member} |", row.name());
        passed &= !shorter && !cells.contains(&Some(None));
    }
    passed
}
