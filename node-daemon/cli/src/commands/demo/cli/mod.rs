//! `demo`: an unprivileged cluster of real processes on this host. It starts a service, loses a node to SIGKILL and
//! fails over.

mod agents;
mod scenario;

pub use agents::{AgentArguments, agent};

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::Args;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use crate::commands::demo::{Cluster, Options};

/// Options of `demo`.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Number of nodes, 2 to 9
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(2..=9))]
    pub nodes: u32,
    /// Leave the cluster running until Ctrl-C
    #[arg(long)]
    pub keep: bool,
    /// Token timeout after which a silent node is declared dead; a bare number is milliseconds
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = crate::arguments::milliseconds_in(100..=60_000))]
    pub token: u32,
    /// Run the subsystems of a node as threads of one process
    #[arg(long)]
    pub single_process: bool,
    /// Serve the web UI for the cluster on a free port, and open it in a browser; implies --keep
    #[arg(long)]
    pub page: bool,
}

/// Whether somebody pressed Ctrl-C or closed the terminal.
#[derive(Debug, Clone)]
pub(crate) struct Interrupted(Arc<AtomicBool>);

impl Interrupted {
    fn watch() -> std::io::Result<Interrupted> {
        let flag = Arc::new(AtomicBool::new(false));
        for signal in [SIGHUP, SIGINT, SIGTERM] {
            signal_hook::flag::register(signal, flag.clone())?;
        }
        Ok(Interrupted(flag))
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Runs the demo. With `--keep` it provides the CLI tools named in `links`, which this binary must implement when
/// invoked under those names.
pub fn run(arguments: &Arguments, links: &[&str]) -> ExitCode {
    let result = Interrupted::watch().and_then(|interrupted| {
        let Arguments { nodes, token, single_process, .. } = *arguments;
        let cluster = Cluster::build(&Options { nodes, token, single_process })?;
        scenario::run(arguments, links, cluster, &interrupted)
    });
    match result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            eprintln!("demo: {error}");
            ExitCode::from(1)
        }
    }
}
