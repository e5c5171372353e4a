//! The outage that a client sees, under Understudy and its peers. `benches/README.md` has the method.

mod cluster;
mod database;
mod table;
mod web;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, ValueEnum};

use crate::cluster::{Cluster, Service, Stack};
use crate::table::{ADDRESS, EQUAL_TOLERANCE, SLOW_START, Table};

/// Measures the outage that a client sees under Understudy, Patroni, keepalived and Pacemaker
///
/// Each stack runs on three lab machines with instant fencing; benches/README.md has the method. Needs
/// root, the packages of the machine tests, and benches/outage/fetch.sh. Exits with 1 if a measurement failed.
#[derive(Parser)]
#[command(name = "outage")]
struct Arguments {
    /// Understudy's binary
    #[arg(long, value_name = "FILE", default_value = "target/release/node-daemon")]
    binary: PathBuf,
    /// Samples per cell. In every second one, the lost node is also the DC or etcd's leader
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    samples: u32,
    /// Measure only these rows
    #[arg(long, value_delimiter = ',')]
    rows: Vec<Trial>,
    /// Measure only these stacks
    #[arg(long, value_delimiter = ',')]
    stacks: Vec<Stack>,
}

#[derive(Debug, Clone, Copy, PartialEq, ValueEnum)]
enum Trial {
    /// PostgreSQL: a planned change of the primary
    Switchover,
    /// PostgreSQL: the primary loses power, boots, and replicates again
    PowerLoss,
    /// The node with the floating address loses power
    Address,
    /// The same while an unrelated resource takes 60 s to start
    SlowStart,
    /// `address` again, with the tolerance of each peer that this run has measured in that row
    EqualTolerance,
}

fn main() -> ExitCode {
    let (arguments, table) = (Arguments::parse(), Table::default());
    let run = |stack, service, trials: &[Trial]| run(&arguments, &table, stack, service, trials);
    let database = [Trial::Switchover, Trial::PowerLoss];
    run(Stack::Understudy, Service::Postgresql, &database);
    run(Stack::Patroni, Service::Postgresql, &database);
    run(Stack::Keepalived, Service::Web, &[Trial::Address]);
    // Pacemaker's web cluster spends most of its time waiting for the slow starts.
    std::thread::scope(|scope| {
        scope.spawn(|| run(Stack::Pacemaker, Service::Web, &[Trial::SlowStart, Trial::Address]));
        run(Stack::Pacemaker, Service::Postgresql, &database);
    });
    // After the peers, because it needs their tolerances.
    run(
        Stack::Understudy,
        Service::Web,
        &[Trial::Address, Trial::SlowStart, Trial::EqualTolerance],
    );
    if table.print() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs the selected trials on one cluster. A failed trial prints the logs, and the next gets a new cluster.
fn run(arguments: &Arguments, table: &Table, stack: Stack, service: Service, trials: &[Trial]) {
    fn has<T: PartialEq>(selection: &[T], item: &T) -> bool {
        selection.is_empty() || selection.contains(item)
    }
    let mut healthy = None;
    for trial in
        trials.iter().filter(|it| has(&arguments.stacks, &stack) && has(&arguments.rows, it))
    {
        let measure = || {
            let cluster =
                healthy.unwrap_or_else(|| Cluster::set_up(stack, service, &arguments.binary));
            table.set_tolerance(stack, cluster.tolerance());
            let leads = || (0..arguments.samples).map(|sample| sample % 2 == 1);
            let web = |row| leads().for_each(|leads| web::power_loss(&cluster, table, leads, row));
            match trial {
                Trial::Switchover => leads().for_each(|_| database::switchover(&cluster, table)),
                Trial::PowerLoss => {
                    leads().for_each(|leads| database::power_loss(&cluster, table, leads))
                }
                Trial::Address => web(ADDRESS),
                Trial::SlowStart => web(SLOW_START),
                Trial::EqualTolerance => {
                    for (row, peer) in EQUAL_TOLERANCE {
                        if let Some(tolerance) = table.copy_address_cell(peer, row) {
                            cluster.set_tolerance(peer, tolerance);
                            web(row);
                        }
                    }
                }
            }
            cluster
        };
        healthy = catch_unwind(AssertUnwindSafe(measure)).ok();
        if healthy.is_none() {
            table.fail(format!("{stack:?}, {trial:?}"));
        }
    }
}
