//! The trials of a large Understudy cluster, with fencing. Each prints its figures.

use std::fs;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use super::router::Router;
use crate::live::agents::{primitive, primitives};
use crate::live::cluster::{Event, Setup};
use crate::live::node::Node;
use crate::live::{Cluster, Failure, footprint, median, millis, rates, wait_for, wall};

/// The resource that fails over.
const SERVICE: &str = "r1";
/// Clients that change the CIB at once, and the changes of each.
const CLIENTS: u32 = 16;
const EACH: u32 = 100;
/// How long an idle cluster is watched.
const IDLE: Duration = Duration::from_secs(5);

/// A cluster with its service running.
pub struct Trials {
    cluster: Cluster,
    _router: Router,
}

/// Rings that a node has been in, by its log.
pub(super) fn rings(node: &Node) -> usize {
    fs::read_to_string(node.log()).unwrap_or_default().matches("A new membership").count()
}

/// Prints the processor time and the memory of the nodes' daemons at rest.
pub(super) fn at_rest(cluster: &Cluster) -> Result<(), Failure> {
    let daemons: Vec<_> = cluster.alive().map(Node::daemons).collect();
    sleep(Duration::from_secs(2));
    let before = footprint::cpu_of(daemons.iter().flatten());
    sleep(IDLE);
    let used = footprint::cpu_of(daemons.iter().flatten()) - before;
    let share = used / IDLE.as_millis() as f64 * 100.0 / daemons.len() as f64;
    println!("  idle: {share:.3} % of a processor for each node");
    for kind in ["Pss:", "Locked:"] {
        let mut sizes = vec![0.0; daemons.len()];
        for (size, processes) in sizes.iter_mut().zip(&daemons) {
            for process in processes {
                *size +=
                    footprint::mebibytes(&fs::read_to_string(process.join("smaps_rollup"))?, kind);
            }
        }
        println!(
            "  memory of a node, {kind} median {:.1} MiB, most {:.1}",
            median(&sizes),
            most(&sizes)
        );
    }
    Ok(())
}

fn most(values: &[f64]) -> f64 {
    values.iter().copied().fold(0.0, f64::max)
}

impl Trials {
    /// Switches all nodes on at once, and adds the service when all are online.
    ///
    /// # Errors
    /// Here and in the trials: when the cluster does not do what it must.
    pub fn start(setup: Setup, delay: Duration) -> Result<Trials, Failure> {
        let cluster = Cluster::build(setup)?;
        let router = Router::start(&cluster, delay)?;
        let began = cluster.launch_all()?;
        cluster.settled(&[])?;
        cluster.add_fence_device()?;
        cluster.change("resources", &primitive(SERVICE))?;
        let trials = Trials { cluster, _router: router };
        let took = trials.service_starts(began)?;
        let rings = trials.cluster.alive().map(rings).max().unwrap_or(0).saturating_sub(1);
        println!("  all online, service started: {took:.0} ms, {rings} rings");
        trials.cluster.settled(&[])?;
        trials.only_fenced(began, &[])?;
        Ok(trials)
    }

    /// Milliseconds from then until the service starts.
    fn service_starts(&self, from: u128) -> Result<f64, Failure> {
        let start = |event: &Event<'_>| event.resource == SERVICE && event.action == "start";
        Ok(millis(from, self.cluster.event(from, "the service starts", start)?))
    }

    fn only_fenced(&self, from: u128, lost: &[String]) -> Result<(), Failure> {
        let events = self.cluster.events()?;
        let events = events.lines().filter_map(Event::read).filter(|event| event.at >= from);
        let fenced: Vec<_> =
            events.filter_map(|event| event.resource.strip_prefix("fence:")).collect();
        // The first had the service. Idle nodes that are lost together with the DC need no fencing.
        let host = lost.first().is_none_or(|node| fenced.contains(&node.as_str()));
        if host && fenced.iter().all(|node| lost.iter().any(|lost| lost == node)) {
            return Ok(());
        }
        Err(format!("lost {lost:?}, fenced {fenced:?}").into())
    }

    /// Processor time and memory while nothing happens.
    pub fn idle(&self) -> Result<(), Failure> {
        at_rest(&self.cluster)
    }

    /// Changes of the configuration, by one client and by many. Each waits for the answer to the one before.
    pub fn updates(&self) -> Result<(), Failure> {
        let other = self.cluster.other(&self.cluster.settled(&[])?)?;
        let node = self.cluster.node(&other)?;
        let rate = rates::by_connection(node, "cib", 500, "scale")?;
        println!("  CIB updates, one after the other: {rate:.0} a second");
        let began = Instant::now();
        thread::scope(|scope| {
            let client = |number| {
                move || {
                    rates::by_connection(node, "cib", EACH, &format!("client{number}"))
                        .map_err(|error| error.to_string())
                }
            };
            let clients: Vec<_> = (0..CLIENTS).map(|number| scope.spawn(client(number))).collect();
            clients.into_iter().try_for_each(|client| client.join().expect("no panic").map(drop))
        })?;
        let rate = f64::from(CLIENTS * EACH) / began.elapsed().as_secs_f64();
        println!("  CIB updates, {CLIENTS} clients at once: {rate:.0} a second");
        Ok(())
    }

    /// Kills the node of the service, which is the DC every second time.
    pub fn failovers(&mut self, runs: usize) -> Result<(), Failure> {
        let mut times = Vec::new();
        for run in 0..runs {
            let dc = self.cluster.settled(&[])?;
            let victim = if run % 2 == 1 { dc } else { self.cluster.other(&dc)? };
            times.push(self.kill(if run % 2 == 1 { "the DC" } else { "a node" }, &[victim])?);
        }
        println!("  failover: median {:.0} ms, most {:.0}", median(&times), most(&times));
        Ok(())
    }

    /// Kills every tenth node at once.
    pub fn kill_a_tenth(&mut self) -> Result<(), Failure> {
        let victims: Vec<_> =
            self.cluster.alive().step_by(10).map(|node| node.name.clone()).collect();
        self.kill("every tenth node", &victims).map(drop)
    }

    /// The nodes are back afterwards.
    fn kill(&mut self, what: &str, victims: &[String]) -> Result<f64, Failure> {
        let kill = |cluster: &mut Cluster| cluster.kill_together(victims);
        let took = self.lose(&format!("{what} killed"), victims, kill)?;
        for victim in victims {
            self.cluster.switch_on(self.cluster.number(victim)?)?;
            Router::connect(self.cluster.node(victim)?)?;
        }
        victims.iter().try_for_each(|victim| self.cluster.launch(victim))?;
        self.cluster.settled(&[])?;
        Ok(took)
    }

    /// Cuts the first tenth of the nodes off, for good.
    pub fn cut_a_rack_off(&mut self) -> Result<(), Failure> {
        let rack: Vec<usize> = (1..=self.cluster.alive().count().div_ceil(10)).collect();
        let names: Vec<_> = rack.iter().map(|number| format!("n{number}")).collect();
        self.lose("a rack cut off", &names, |cluster| Router::cut_off(cluster, &rack)).map(drop)
    }

    /// Milliseconds until the service, which ran on one of the victims, starts elsewhere.
    fn lose(
        &mut self,
        what: &str,
        victims: &[String],
        strike: impl FnOnce(&mut Cluster) -> Result<(), Failure>,
    ) -> Result<f64, Failure> {
        self.cluster.prefer(SERVICE, &victims[0])?;
        self.cluster.settled(&[(SERVICE, &victims[0])])?;
        let well = self.cluster.alive().filter(|node| !victims.contains(&node.name));
        let before: Vec<usize> = well.map(rings).collect();
        let began = wall();
        strike(&mut self.cluster)?;
        let took = self.service_starts(began)?;
        // The fence agent only says that it has done so.
        self.cluster.kill_together(victims)?;
        self.cluster.settled(&[])?;
        self.only_fenced(began, victims)?;
        let new = self.cluster.alive().zip(before).map(|(node, before)| rings(node) - before).max();
        println!("  {what}: service elsewhere after {took:.0} ms, {} new rings", new.unwrap_or(0));
        Ok(took)
    }

    /// Adds resources, each of which is probed on every node, and measures the cluster at rest again.
    pub fn resources(&self, count: usize) -> Result<(), Failure> {
        let began = wall();
        self.cluster.change("resources", &primitives(count))?;
        wait_for(
            "all resources run",
            Duration::from_secs(1200),
            Duration::from_millis(500),
            || {
                let events = self.cluster.events()?;
                let events = events.lines().filter_map(Event::read);
                let started = events.filter(|event| event.at >= began && event.action == "start");
                Ok((started.count() >= count).then_some(()))
            },
        )?;
        println!("  {count} resources probed and started: {:.0} ms", millis(began, wall()));
        self.cluster.settled(&[])?;
        self.only_fenced(began, &[])?;
        self.idle()
    }
}
