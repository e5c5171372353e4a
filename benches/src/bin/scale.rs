//! Large clusters on one machine: start, idle cost, updates, failover, loss of many nodes, memory.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use benches::live::cluster::Setup;
use benches::live::{Failure, rates};
use benches::scale::trials::Trials;
use benches::scale::{corosync, router};
use clap::{Parser, Subcommand, ValueEnum};

/// Measures how a running cluster's costs grow with its nodes
///
/// Each node is one process in namespaces of its own, with its state on a memory file system. Nodes are fenced, by an
/// agent that says yes at once. Needs root, iproute2, util-linux and target/release/node-daemon.
#[derive(Parser)]
#[command(name = "scale")]
struct Arguments {
    /// Sizes of the clusters
    #[arg(long, value_delimiter = ',', default_value = "10,32,64,100",
          value_parser = clap::value_parser!(u8).range(3..router::ROUTER as i64))]
    nodes: Vec<u8>,
    /// Trials after the start, in this order; `rack` has to be the last
    #[arg(long, value_delimiter = ',', num_args = 0.., default_value = "idle,updates,failover,tenth,rack")]
    only: Vec<Trial>,
    /// Token timeout in milliseconds; Understudy runs with `totem.fast_exclusion`
    #[arg(long, default_value_t = 1000)]
    token: u32,
    /// One-way delay between nodes, in microseconds
    #[arg(long, default_value_t = 0)]
    delay: u64,
    /// Kills of the trial `failover`
    #[arg(long, default_value_t = 4)]
    runs: usize,
    /// Resources of the trial `resources`
    #[arg(long, default_value_t = 400)]
    resources: usize,
    /// Program to measure, instead of the node-daemon beside this program
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Measure the ring of the installed corosync instead
    #[arg(long)]
    corosync: bool,
    /// Leave logs behind
    #[arg(long)]
    keep: bool,
    #[command(subcommand)]
    hidden: Option<Hidden>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Trial {
    /// Processor time and memory at rest
    Idle,
    /// Changes of the CIB per second
    Updates,
    /// From a kill to the service elsewhere
    Failover,
    /// Every tenth node is killed at once
    Tenth,
    /// Memory with many resources
    Resources,
    /// The first tenth of the nodes is cut off
    Rack,
}

#[derive(Subcommand)]
enum Hidden {
    /// Runs a loop inside a node
    #[command(hide = true, subcommand)]
    Inside(rates::Inside),
    /// Delays packets inside the switch
    #[command(hide = true)]
    Delay { microseconds: u64 },
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = match &arguments.hidden {
        Some(Hidden::Inside(what)) => rates::inside(what).map(|seconds| println!("{seconds}")),
        Some(Hidden::Delay { microseconds }) => {
            router::delay(Duration::from_micros(*microseconds)).map_err(Into::into)
        }
        None => arguments.nodes.iter().try_for_each(|nodes| measure(&arguments, (*nodes).into())),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("scale: {error}");
            ExitCode::FAILURE
        }
    }
}

fn measure(arguments: &Arguments, nodes: usize) -> Result<(), Failure> {
    println!("{nodes} nodes");
    let beside = std::env::current_exe()?.with_file_name("node-daemon");
    let program = arguments.program.as_ref().unwrap_or(&beside);
    let program =
        program.canonicalize().map_err(|error| format!("{}: {error}", program.display()))?;
    let options = vec!["--single-process".to_owned()];
    let setup = Setup { program, token: arguments.token, nodes, options, keep: arguments.keep };
    let delay = Duration::from_micros(arguments.delay);
    if arguments.corosync {
        return corosync::measure(&setup, delay);
    }
    let mut trials = Trials::start(setup, delay)?;
    arguments.only.iter().try_for_each(|trial| match trial {
        Trial::Idle => trials.idle(),
        Trial::Updates => trials.updates(),
        Trial::Failover => trials.failovers(arguments.runs),
        Trial::Tenth => trials.kill_a_tenth(),
        Trial::Resources => trials.resources(arguments.resources),
        Trial::Rack => trials.cut_a_rack_off(),
    })
}
