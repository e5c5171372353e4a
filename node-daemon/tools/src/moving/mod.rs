//! `adopt` and `release`: replace corosync and Pacemaker with this stack, or the reverse, while the resources keep running.
//!
//! The cluster is in maintenance mode meanwhile, so neither stack starts, stops or moves a resource.

mod begun;
mod carried;
mod forecast;
mod holds;
mod machines;
mod obstacles;
mod picture;
mod stacks;

use std::process::ExitCode;
use std::thread;
use std::time::{Duration, Instant};

use anstream::println;
use cib_model::Document;
use clap::Args;
use cluster_configuration::NodeSettings;
use cluster_configuration::settings::{LogSettings, Places, default_state};

use begun::Move;
use machines::{Machine, for_all};
use picture::Picture;
use stacks::{CLASSIC, OWN, Stack};

/// The timeout of each step that waits for the cluster.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const MAINTENANCE: &str = "maintenance-mode";

/// Options of both commands.
#[derive(Debug, Clone, Args)]
pub struct Arguments {
    /// Only check whether all nodes are ready, and say what would be done
    #[arg(long)]
    dry_run: bool,
}

/// Takes the place of the classic stack.
pub fn adopt(arguments: &Arguments) -> ExitCode {
    end("adopt", change(&CLASSIC, &OWN, arguments))
}

/// Gives the place back to the classic stack.
pub fn release(arguments: &Arguments) -> ExitCode {
    end("release", change(&OWN, &CLASSIC, arguments))
}

fn end(command: &str, result: Result<(), String>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{} {command}: {error}", cluster_configuration::program::name());
            ExitCode::FAILURE
        }
    }
}

fn change(from: &Stack, to: &Stack, arguments: &Arguments) -> Result<(), String> {
    let node = settings()?;
    let machines = machines(&node)?;
    let here =
        machines.iter().find(|machine| machine.is_local()).ok_or("this machine is no node")?;
    let running = |stack: &Stack| machines.iter().filter(|one| one.run(stack.runs).is_ok()).count();
    let interrupted = Move::interrupted()?;
    if interrupted.is_none() && running(to) == machines.len() {
        println!("{} already runs on all nodes.", to.name);
        return Ok(());
    }
    check_all(&machines, to)?;
    if let Some(interrupted) = interrupted {
        println!("An earlier move was interrupted.");
        if arguments.dry_run {
            println!("It would be finished with {} on all nodes. Nothing was changed.", to.name);
            return Ok(());
        }
        return interrupted.carry_out(&machines, here, from, to);
    }
    if let Some(idle) = machines.iter().find(|machine| machine.run(from.runs).is_err()) {
        return Err(format!("{} does not run on {}; start it there first", from.name, idle.name));
    }
    let before = look(here)?;
    if before.online.len() < machines.len() {
        return Err(format!("only these nodes are online: {:?}", before.online));
    }
    println!(
        "{} nodes run {}, with {} resources.",
        machines.len(),
        from.name,
        before.running.len()
    );
    let has_device = node.map().text("quorum.device.model").is_some();
    let units = for_all(&machines, |one| Ok((one.name.clone(), from.units_on(one, has_device)?)))?;
    let cib = cib(here)?;
    let mut planned = Move::plan(before, &cib, units.into_iter().collect());
    let obstacles = obstacles::find(&planned, &cib, &machines)?;
    if !obstacles.is_empty() {
        return Err(format!("refused, and nothing was changed:\n- {}", obstacles.join("\n- ")));
    }
    if arguments.dry_run {
        println!("They are ready for {}. Nothing was changed.", to.name);
        return Ok(());
    }
    planned.begin(here)?;
    planned.carry_out(&machines, here, from, to)
}

fn settings() -> Result<NodeSettings, String> {
    NodeSettings::read(&Places {
        config: "/etc/corosync".into(),
        name: None,
        state: default_state().to_owned(),
        ocf_root: "/usr/lib/ocf".into(),
        fence_agents: "/usr/sbin".into(),
        ipc_directory: None,
        schema: String::new(),
        watchdog: None,
        log: LogSettings::default(),
    })
    .map_err(|error| error.to_string())
}

/// The nodes of `corosync.conf`. Each is reached by its name, or else by one of its addresses.
fn machines(node: &NodeSettings) -> Result<Vec<Machine>, String> {
    for_all(&node.cluster().nodes, |configured| {
        let hosts: Vec<String> =
            configured.name.iter().chain(configured.written.values()).cloned().collect();
        if configured.id == node.cluster().local_node().id {
            return Ok(Machine::local(node.name.clone()));
        }
        Machine::reach(&hosts)
    })
}

/// Runs the preflight checks of a stack on every node, and prints their warnings.
fn check_all(machines: &[Machine], stack: &Stack) -> Result<(), String> {
    let version = format!("node-daemon {}", env!("CARGO_PKG_VERSION"));
    let outputs = for_all(machines, |machine| {
        let found = machine.run("node-daemon --version")?;
        if found.trim() != version {
            return Err(format!("{}: has {}, not {version}", machine.name, found.trim()));
        }
        machine.run(stack.check)
    })?;
    let mut warnings: Vec<(&str, Vec<&str>)> = Vec::new();
    for (machine, output) in machines.iter().zip(&outputs) {
        for warning in output.lines().filter_map(|line| line.strip_prefix("Note: ")) {
            match warnings.iter_mut().find(|(known, _)| *known == warning) {
                Some((_, nodes)) => nodes.push(&machine.name),
                None => warnings.push((warning, vec![&machine.name])),
            }
        }
    }
    for (warning, nodes) in warnings {
        println!("Note ({}): {warning}", nodes.join(", "));
    }
    Ok(())
}

fn look(here: &Machine) -> Result<Picture, String> {
    let status = cluster_client::Status::from_cib(cib(here)?).map_err(|error| error.to_string())?;
    Ok(Picture::of(status.typed()))
}

fn cib(here: &Machine) -> Result<Document, String> {
    Document::parse(&here.run("cibadmin --query")?).map_err(|error| error.to_string())
}

/// Waits until `outstanding` returns nothing. It may fail meanwhile, as the tools do while a stack starts.
fn wait(
    what: &str,
    mut outstanding: impl FnMut() -> Result<Vec<String>, String>,
) -> Result<(), String> {
    println!("Waiting until {what}.");
    let end = Instant::now() + TIMEOUT;
    loop {
        let reason = match outstanding() {
            Ok(left) if left.is_empty() => return Ok(()),
            Ok(left) => left.join(", "),
            Err(error) => error,
        };
        if Instant::now() > end {
            return Err(format!(
                "timeout after {} s waiting until {what}: {reason}",
                TIMEOUT.as_secs()
            ));
        }
        thread::sleep(POLL_INTERVAL);
    }
}
