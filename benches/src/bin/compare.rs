//! Compares the costs of two builds.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;

use benches::compare::{Build, Cost};
use benches::live::{Failure, median, rates};
use clap::{Parser, Subcommand, ValueEnum};

/// Above this ratio, a cost should be profiled.
const NOTABLE: f64 = 1.05;

/// Compares two builds in instructions and CPU time
///
/// The builds take turns in short samples. Each row has their medians, and the median and quartiles of the ratios of
/// all pairs. Needs valgrind, and root for `cib` and `start`. The script benches/compare makes the builds.
#[derive(Parser)]
#[command(name = "compare", subcommand_negates_reqs = true, disable_help_subcommand = true)]
struct Arguments {
    /// Directories with node-daemon and examples/throughput
    #[arg(required = true, num_args = 2, action = clap::ArgAction::Set, value_names = ["OLD", "NEW"])]
    builds: Vec<PathBuf>,
    /// What to measure
    #[arg(long, value_delimiter = ',', default_value = "simulate,cli,cib,messaging,start")]
    only: Vec<Work>,
    /// Rounds of 1 to 20 pairs of samples; each starts its clusters again
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
    #[command(subcommand)]
    hidden: Option<Hidden>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Work {
    /// The transition of a new cluster (32 nodes, 1000 resources) and of a running one (16, 400)
    Simulate,
    /// crm_attribute reads an option from a small CIB file
    Cli,
    /// One client changes the configuration; counts the daemons of all three nodes
    Cib,
    /// Three processes exchange encrypted messages of 1000 bytes on loopback
    Messaging,
    /// 64 nodes start at once; counts their daemons until all are online
    Start,
}

#[derive(Subcommand)]
enum Hidden {
    /// Runs a loop inside a node
    #[command(hide = true, subcommand)]
    Inside(rates::Inside),
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let result = match &arguments.hidden {
        Some(Hidden::Inside(what)) => rates::inside(what).map(|seconds| println!("{seconds}")),
        None => compare(&arguments),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("compare: {error}");
            ExitCode::FAILURE
        }
    }
}

fn prepare(work: Work, build: &Build) -> Result<Vec<Cost<'_>>, Failure> {
    match work {
        Work::Simulate => build.simulate(),
        Work::Cli => build.cli(),
        Work::Cib => build.cib_change(),
        Work::Messaging => Ok(build.messaging()),
        Work::Start => Ok(build.start()),
    }
}

fn compare(arguments: &Arguments) -> Result<(), Failure> {
    let builds = [Build::open(&arguments.builds[0])?, Build::open(&arguments.builds[1])?];
    println!("{:<48} {:>9} {:>9}  ratio", "", "old", "new");
    for work in &arguments.only {
        let mut rows = BTreeMap::<String, [Vec<f64>; 2]>::new();
        for _ in 0..arguments.rounds {
            for (old, new) in
                std::iter::zip(prepare(*work, &builds[0])?, prepare(*work, &builds[1])?)
            {
                let values = rows.entry(old.name.clone()).or_default();
                for _ in 0..old.samples {
                    let first = values[0].len() % 2;
                    for side in [first, 1 - first] {
                        values[side].push(([&old, &new][side].sample)()?);
                    }
                }
            }
        }
        rows.iter().for_each(|(name, [old, new])| print_row(name, old, new));
    }
    Ok(())
}

fn print_row(name: &str, old: &[f64], new: &[f64]) {
    let mut ratios: Vec<f64> = new.iter().zip(old).map(|(new, old)| new / old).collect();
    ratios.sort_by(f64::total_cmp);
    let (ratio, quarter) = (median(&ratios), ratios.len() / 4);
    let (lower, upper) = (ratios[quarter], ratios[ratios.len() - 1 - quarter]);
    let (old, new) = (median(old), median(new));
    let remark = if ratio > NOTABLE { "  slower" } else { "" };
    println!("{name:<48} {old:>9.2} {new:>9.2}  {ratio:.2} ({lower:.2} to {upper:.2}){remark}");
}
