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

/// The values of [`FIGURES`] for one kill.
type Times = [f64; 3];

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
            record(&mut figures, service, kill(&cluster, node, service)?);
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
    let results = std::thread::scope(|scope| {
        let cluster = &cluster;
        let threads = SERVICES.each_ref().map(|service| {
            let run = move |run| {
                let delay = MONITOR_INTERVAL * (2 * run + 1) / (2 * runs);
                kill_after_monitor(cluster, node, service, delay).map_err(|error| error.to_string())
            };
            scope.spawn(move || (0..runs).map(run).collect::<Result<Vec<_>, _>>())
        });
        threads.map(|thread| thread.join().expect("measuring does not panic"))
    });
    let mut figures = Figures::default();
    for (service, kills) in SERVICES.iter().zip(results) {
        kills?.into_iter().for_each(|times| record(&mut figures, service, times));
    }
    Ok(figures)
}

/// Kills the service this long after the first monitor since its last start.
fn kill_after_monitor(
    cluster: &Cluster,
    node: &Node,
    service: &Service,
    delay: Duration,
) -> Result<Times, Failure> {
    let is = |event: &Event<'_>, action| event.resource == service.agent && event.action == action;
    let log = cluster.events()?;
    let started = log.lines().filter_map(Event::read).rfind(|event| is(event, "start=0"));
    let started = started.map_or(0, |event| event.at);
    let monitored = cluster.event(started, "the first monitor", |event| is(event, "monitor=0"))?;
    std::thread::sleep(
        delay.saturating_sub(Duration::from_secs_f64(millis(monitored, wall()) / 1e3)),
    );
    kill(cluster, node, service)
}

fn record(figures: &mut Figures, service: &Service, times: Times) {
    for ((figure, ..), time) in FIGURES.iter().zip(times) {
        figures.add(&format!("{} {figure}", service.agent), time);
    }
}

/// Kills the service, waits until it has been started again, and takes the times from the agent's log.
fn kill(cluster: &Cluster, node: &Node, service: &Service) -> Result<Times, Failure> {
    let killed = service.kill(node)?;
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
    let in_agent: f64 = stamps.as_chunks().0.iter().map(|[begin, end]| millis(*begin, *end)).sum();
    let total = millis(killed, back);
    Ok([millis(killed, monitor), total, total - in_agent])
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
