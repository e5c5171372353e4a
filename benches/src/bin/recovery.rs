//! Recovery of a killed nginx and PostgreSQL with a 60 s monitor, under Understudy and under Pacemaker.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use benches::live::cluster::Setup;
use benches::live::{Failure, Figures};
use benches::recovery::{self, FIGURES};
use clap::Parser;

/// Kills nginx and PostgreSQL on a three-node cluster, and measures their recovery under Understudy and Pacemaker
///
/// The nodes run in namespaces, with their data in memory. The services run under the agents of resource-agents, with
/// a 60 s monitor, on a node that is not the DC. A wrapper logs when each agent action starts and ends; a service is
/// back when its start action has succeeded. Needs root, nginx, PostgreSQL, resource-agents, corosync and Pacemaker.
#[derive(Parser)]
#[command(name = "recovery")]
struct Arguments {
    /// Kills of each service under Understudy; 0 skips it
    #[arg(long, default_value_t = 5)]
    runs: usize,
    /// Kills of each service under Pacemaker, which take a minute each; 0 skips it
    #[arg(long, default_value_t = 3)]
    pacemaker_runs: u32,
    /// How long to measure idle CPU time, with monitor-watch off and then on; 0 skips it
    #[arg(long, default_value_t = 15, value_name = "SECONDS")]
    idle: u64,
    /// Binary to measure, instead of the node-daemon beside this one
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Keep the logs
    #[arg(long)]
    keep: bool,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            eprintln!("recovery: {error}");
            ExitCode::from(2)
        }
    }
}

fn run(arguments: &Arguments) -> Result<bool, Failure> {
    let beside = std::env::current_exe()?.with_file_name("node-daemon");
    let program = arguments.program.as_ref().unwrap_or(&beside);
    let program =
        program.canonicalize().map_err(|error| format!("{}: {error}", program.display()))?;
    let setup = Setup { program, token: 3000, nodes: 3, options: Vec::new(), keep: arguments.keep };
    let (mut ours, mut theirs) = (Figures::default(), Figures::default());
    if arguments.runs > 0 {
        println!("Understudy:");
        ours = recovery::understudy(&setup, arguments.runs, Duration::from_secs(arguments.idle))?;
    }
    if arguments.pacemaker_runs > 0 {
        println!("Pacemaker:");
        theirs = recovery::pacemaker(&setup, arguments.pacemaker_runs)?;
    }
    Ok(print(&ours, &theirs))
}

/// Returns whether all of our figures meet their targets.
fn print(ours: &Figures, theirs: &Figures) -> bool {
    let mut all_met = true;
    println!("\n{:<50} {:>10} {:>10}  wanted", "medians, ms", "Understudy", "Pacemaker");
    let mut row = |what: &str, key: &str, most: Option<f64>| {
        let [own, other] = [ours, theirs].map(|figures| figures.median(key));
        let met = own.zip(most).is_none_or(|(own, most)| own <= most);
        all_met &= met;
        let [own, other] =
            [own, other].map(|it| it.map(|ms| format!("{ms:.1}")).unwrap_or_default());
        let wanted = most.map(|most| format!("<= {most:.1}")).unwrap_or_default();
        println!("{what:<50} {own:>10} {other:>10}  {wanted}{}", if met { "" } else { "  MISSED" });
    };
    for service in recovery::services() {
        for (figure, what, most) in FIGURES {
            row(&format!("{service}: {what}"), &format!("{service} {figure}"), most);
        }
    }
    if let Some(polling) = ours.median("idle false") {
        row("idle CPU of 3 nodes per second, not watching", "idle false", None);
        row("idle CPU of 3 nodes per second, watching", "idle true", Some(polling * 1.1));
    }
    all_met
}
