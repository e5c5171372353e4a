//! A service is killed on a running cluster: the time until its monitor starts, and until it is back.

mod pacemaker;
mod services;

use std::time::Duration;

use self::services::{MONITOR_INTERVAL, SERVICES, Service};
use crate::live::cluster::{Event, Setup};
use crate::live::footprint::cpu_of;
use crate::live::node::Node;
use crate::live::{Cluster, Failure, Figures, millis, wall};

/// The figures of each kill: name, description and the most that is wanted, in milliseconds.
pub const FIGURES: [(&str, &str, Option<f64>); 3] = [
    ("monitor", "kill -> monitor starts", Some(50.0)),
    ("back", "kill -> service is back", None),
    ("cluster", "the same without the agent's run times", Some(100.0)),
];

/// The names of the services.
pub fn services() -> impl Iterator<Item = &'static str> {
    SERVICES.iter().map(|service| service.agent)
}

/// Kills each service `runs` times under Understudy, then measures the idle cost for `idle`, unless that is zero.
///
/// # Errors
/// Fails if the cluster does not recover a service.
pub fn understudy(setup: &Setup, runs: usize, idle: Duration) -> Result<Figures, Failure> {
    let cluster = Cluster::build(setup.clone())?;
    services::install(&cluster)?;
    cluster.launch_all()?;
    let node = services::start(&cluster)?;
    let mut figures = Figures::default();
    for _ in 0..runs {
        for service in &SERVICES {
            // Stays below the limit on the rate of early monitors.
            std::thread::sleep(Duration::from_secs(2));
            let killed = service.kill(node)?;
            record(&cluster, service, killed, &mut figures)?;
            cluster.settled(&[])?;
        }
    }
    if !idle.is_zero() {
        for watch in ["false", "true"] {
            figures.add(&format!("idle {watch}"), idle_cpu(&cluster, watch, idle)?);
        }
    }
    Ok(figures)
}

/// Kills both services `runs` times under Pacemaker, at evenly spread points of the monitor interval.
///
/// # Errors
/// Fails if Pacemaker is not installed, or does not recover a service.
pub fn pacemaker(setup: &Setup, runs: u32) -> Result<Figures, Failure> {
    let cluster = Cluster::build(setup.clone())?;
    services::install(&cluster)?;
    pacemaker::launch(&cluster, setup)?;
    let node = services::start(&cluster)?;
    let mut figures = Figures::default();
    for run in 0..runs {
        std::thread::sleep(MONITOR_INTERVAL * (2 * run + 1) / (2 * runs));
        let killed: Result<Vec<u128>, _> = SERVICES.iter().map(|it| it.kill(node)).collect();
        for (service, killed) in SERVICES.iter().zip(killed?) {
            record(&cluster, service, killed, &mut figures)?;
        }
        cluster.settled(&[])?;
    }
    Ok(figures)
}

/// Waits until the service has been started again, and takes its figures from the agent's log.
fn record(
    cluster: &Cluster,
    service: &Service,
    killed: u128,
    figures: &mut Figures,
) -> Result<(), Failure> {
    let name = service.agent;
    let event = |action: &str| {
        let what = format!("{action} of {name}");
        cluster.event(killed, &what, |event| event.resource == name && event.action == action)
    };
    // Reading the log in a tight loop would compete with the recovery.
    std::thread::sleep(Duration::from_secs(1));
    let (monitor, back) = (event("monitor")?, event("start=0")?);
    let log = cluster.events()?;
    let during = |event: &Event<'_>| event.resource == name && (monitor..=back).contains(&event.at);
    let stamps: Vec<u128> =
        log.lines().filter_map(Event::read).filter(during).map(|it| it.at).collect();
    let in_agent: f64 = stamps.chunks_exact(2).map(|run| millis(run[0], run[1])).sum();
    let total = millis(killed, back);
    for ((figure, ..), value) in
        FIGURES.iter().zip([millis(killed, monitor), total, total - in_agent])
    {
        figures.add(&format!("{name} {figure}"), value);
    }
    Ok(())
}

/// The CPU time of all daemons, in milliseconds per second, with `monitor-watch` set to this value.
fn idle_cpu(cluster: &Cluster, watch: &str, length: Duration) -> Result<f64, Failure> {
    let changed = wall();
    let pair = format!("<nvpair id='watch' name='monitor-watch' value='{watch}'/>");
    cluster.change(
        "rsc_defaults",
        &format!("<meta_attributes id='defaults'>{pair}</meta_attributes>"),
    )?;
    for name in services() {
        let is_rescheduled =
            |event: &Event<'_>| event.resource == name && event.action == "monitor=0";
        cluster.event(changed, "the monitor is rescheduled", is_rescheduled)?;
    }
    cluster.settled(&[])?;
    let daemons: Vec<_> = cluster.alive().flat_map(Node::daemons).collect();
    let before = cpu_of(daemons.iter());
    std::thread::sleep(length);
    let used = cpu_of(daemons.iter()) - before;
    let log = cluster.events()?;
    if log.lines().filter_map(Event::read).any(|event| event.at > changed && event.action == "stop")
    {
        return Err("changing monitor-watch stopped a service".into());
    }
    Ok(used / length.as_secs_f64())
}
