//! Coordinators on a simulated cluster, with the real scheduler and agents that answer at once.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

use cib_model::Document;
use cluster_member::State;
use cluster_member::durable::{Status, TestCluster};
use fencing::watchdog::{FeedingPlan, Watchdog, WatchdogError};
use lrm::outcome::OcfExit;
use policy_engine::{Options, plan};

use super::*;
use crate::order::Work;
use crate::{Activity, OrderKind, PendingChange, configuration, durable_cib, location};
use crate::{maintenance, watchdog};
use lrm::in_process::FENCING_TOKEN;

const SECOND: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(20);
const WATCHDOG: Duration = Duration::from_secs(5);
const NODES: [u32; 3] = [1, 2, 3];

struct TestLog {
    cluster: Rc<RefCell<TestCluster<Ledger>>>,
    me: u32,
    ledger: Ledger,
    status: Status,
    proposed: Vec<PendingChange>,
}

impl TestLog {
    fn refresh(&mut self) {
        let cluster = self.cluster.borrow();
        self.status = cluster.status(self.me).unwrap().clone();
        let state = cluster.state(self.me).unwrap();
        if state.version != self.ledger.version {
            self.ledger.restore(&state.snapshot());
        }
        self.proposed.retain_mut(|pending| pending.take().is_none());
    }
}

impl Log for TestLog {
    fn ledger(&self) -> impl Deref<Target = Ledger> {
        &self.ledger
    }

    fn leads(&self) -> bool {
        self.cluster.borrow().leadership(self.me).is_some()
    }

    fn is_current(&self) -> bool {
        self.status.stall.is_none()
    }

    fn is_idle(&self) -> bool {
        self.proposed.is_empty()
    }

    fn reachable(&self) -> impl Iterator<Item = u32> {
        self.status.nodes.iter().filter(|node| node.reachable).map(|node| node.id)
    }

    fn has_majority(&self) -> bool {
        durable_cib::has_majority(&self.status)
    }

    fn barrier(&mut self) -> Option<Pending<()>> {
        Some(self.cluster.borrow_mut().read(self.me, |_| ()))
    }

    fn propose(&mut self, command: &Command) -> Result<(), Error> {
        self.proposed.push(self.cluster.borrow_mut().propose(self.me, command));
        Ok(())
    }
}

/// Steps until the reset; 0 while disarmed.
#[derive(Clone, Default)]
struct Countdown(Arc<AtomicU8>);

impl Watchdog for Countdown {
    fn feed(&mut self) -> Result<(), WatchdogError> {
        self.0.store(FeedingPlan::new(WATCHDOG).device.div_duration_f64(STEP) as u8, Relaxed);
        Ok(())
    }

    fn disarm(self) -> Result<(), WatchdogError> {
        self.0.store(0, Relaxed);
        Ok(())
    }
}

#[derive(Default)]
struct Host {
    daemon: Option<Coordinator<TestLog>>,
    active: BTreeMap<String, Activity>,
    watchdog: Countdown,
    /// An order, and the exit code with which it fails.
    fault: Option<(&'static str, OcfExit)>,
    /// An order that does not complete while it is named here.
    delayed: Option<&'static str>,
    orders: Vec<Order>,
}

struct Simulation {
    cluster: Rc<RefCell<TestCluster<Ledger>>>,
    hosts: BTreeMap<u32, Host>,
    now: Duration,
    can_fence: bool,
    token: u64,
    /// Orders other than probes, resets and shutdowns, as `NODE: TEXT`.
    log: Vec<String>,
}

/// The group of `ip` and `web` and the promoted `db` prefer node 1.
fn initial(options: &[(&str, &str)]) -> Ledger {
    let nodes = NODES.map(|id| {
        format!(
            "<node id='{id}' uname='node{id}'><instance_attributes id='a{id}'>\
             <nvpair id='s{id}' name='standby' value='off'/>\
             <nvpair id='m{id}' name='master-db' value='{}'/></instance_attributes></node>",
            10 - id
        )
    });
    let [ip, web, db] = ["ip", "web", "db"]
        .map(|id| format!("<primitive id='{id}' class='ocf' provider='p' type='T'/>"));
    let text = format!(
        "<cib validate-with='pacemaker-4.0' admin_epoch='0' epoch='1' num_updates='0'><configuration><crm_config/>\
         <nodes>{}</nodes><resources><group id='g'>{ip}{web}</group><clone id='c'><meta_attributes id='m'>\
         <nvpair id='p' name='promotable' value='true'/></meta_attributes>{db}</clone>\
         <primitive id='power' class='stonith' type='fence_x'/></resources><constraints>\
         <rsc_location id='l' rsc='g' node='node1' score='1'/></constraints></configuration><status/></cib>",
        nodes.concat()
    );
    let mut cib = Document::parse(&text).unwrap();
    options.iter().for_each(|(name, value)| configuration::set_option(&mut cib, name, value));
    let names = configuration::prepare(&mut cib).unwrap();
    Ledger::new(cib, names)
}

impl Simulation {
    fn new(seed: u64, options: &'static [(&str, &str)]) -> Simulation {
        let cluster = Rc::new(RefCell::new(TestCluster::new(3, seed, || initial(options))));
        let hosts = NODES.map(|node| (node, Host::default())).into();
        let mut it =
            Simulation { cluster, hosts, now: SECOND, can_fence: true, token: 0, log: Vec::new() };
        it.start(&NODES);
        it.run(3);
        assert_eq!((it.on("web"), it.cluster.borrow().leader()), (vec![1], Some(1)));
        it.log.clear();
        it
    }

    fn host(&mut self, node: u32) -> &mut Host {
        self.hosts.get_mut(&node).unwrap()
    }

    fn daemon(&mut self, node: u32) -> &mut Coordinator<TestLog> {
        self.host(node).daemon.as_mut().unwrap()
    }

    fn start(&mut self, nodes: &[u32]) {
        for &me in nodes {
            self.cluster.borrow_mut().start(me);
            let (cluster, (status, proposed)) = (self.cluster.clone(), Default::default());
            let log = TestLog { cluster, me, ledger: initial(&[]), status, proposed };
            self.host(me).daemon = Some(Coordinator::new(log, me, Some(SECOND)));
        }
    }

    fn use_watchdog(&mut self, node: u32) {
        let device = self.host(node).watchdog.clone();
        self.daemon(node).watchdog = Some(OwnWatchdog::new(WATCHDOG, move |_| Ok(device.clone())));
        self.daemon(node).report(Report::attribute(watchdog::TIMEOUT, Some("5"))).unwrap();
    }

    fn kill(&mut self, node: u32) {
        self.cluster.borrow_mut().crash(node);
        self.host(node).daemon = None;
    }

    fn reset(&mut self, node: u32) {
        self.kill(node);
        *self.host(node) = Host::default();
        self.log.push(format!("{node}: reset"));
    }

    /// Changes the text of the configuration through node 2, as `DurableCib::configure` does.
    fn configure(&mut self, old: &str, new: &str) {
        let daemon = self.daemon(2);
        let text = daemon.log.ledger.cib.root().to_xml_compact();
        assert!(text.contains(old), "{text}");
        let mut cib = Document::parse(&text.replace(old, new)).unwrap();
        let names = configuration::prepare(&mut cib).unwrap();
        daemon.propose(Change::Configure { cib, names, epoch: None }).unwrap();
        self.run(1);
    }

    fn shut_down(&mut self, node: u32) {
        let now = self.now;
        self.daemon(node).begin_shutdown(now, SECOND * 8);
    }

    /// Cuts off each of these nodes, and no others.
    fn cut(&mut self, nodes: &[u32]) {
        let mut cluster = self.cluster.borrow_mut();
        cluster.heal();
        nodes.iter().for_each(|node| cluster.partition(&[*node]));
    }

    fn on(&self, resource: &str) -> Vec<u32> {
        NODES.into_iter().filter(|node| self.hosts[node].active.contains_key(resource)).collect()
    }

    fn lines(&self, text: &str) -> Vec<&str> {
        self.log.iter().map(String::as_str).filter(|line| line.contains(text)).collect()
    }

    fn run(&mut self, seconds: u32) {
        let end = self.now + SECOND * seconds;
        while self.now < end {
            self.step();
        }
    }

    fn step(&mut self) {
        self.now += STEP;
        self.cluster.borrow_mut().run_for(STEP);
        for node in NODES {
            let countdown = &self.hosts[&node].watchdog.0;
            if countdown.load(Relaxed) > 0 && countdown.fetch_sub(1, Relaxed) == 1 {
                self.reset(node);
            }
            let Some(mut daemon) = self.host(node).daemon.take() else { continue };
            daemon.log.refresh();
            daemon.turn(self.now).unwrap();
            let host = self.host(node);
            host.orders.extend(std::iter::from_fn(|| daemon.next_order()));
            let is_ready = |order: &mut Order| host.delayed != Some(&order.to_string());
            for order in Vec::from_iter(host.orders.extract_if(.., is_ready)) {
                daemon.report(self.execute(node, &order)).unwrap();
            }
            if daemon.wants_plan() {
                let plan = plan(&daemon.log.ledger.cib, now(), &Options::default());
                daemon.carry_out(plan.transition).unwrap();
            }
            if let Some(result) = self.host(node).daemon.insert(daemon).shutdown_result() {
                self.log.push(format!("{node}: exit {result:?}"));
                self.cluster.borrow_mut().step_down(node);
                self.cluster.borrow_mut().run_for(STEP);
                self.kill(node);
            }
        }
        let promoted =
            self.hosts.values().filter(|it| it.active.get("db") == Some(&Activity::Promoted));
        assert!(self.on("web").len() <= 1 && promoted.count() <= 1, "{:#?}", self.log);
    }

    fn execute(&mut self, node: u32, order: &Order) -> Report {
        self.log.extend((order.kind() != OrderKind::Probe).then(|| format!("{node}: {order}")));
        if let Some(token) =
            order.parameter(FENCING_TOKEN).filter(|_| order.resource() == Some("web"))
        {
            assert!(std::mem::replace(&mut self.token, token.parse().unwrap()) < self.token);
        }
        let (id, mut report) =
            (order.resource().unwrap_or_default().to_owned(), Report::succeeded(order));
        let Host { active, fault, .. } = self.hosts.get_mut(&node).unwrap();
        if let (Some((text, exit)), Ending::Ran(result)) = (*fault, &mut report.0)
            && text == order.to_string()
        {
            result.outcome.exit = exit;
            return report;
        }
        match (order.kind(), &order.work) {
            (OrderKind::Start | OrderKind::Demote, _) => _ = active.insert(id, Activity::Running),
            (OrderKind::Promote, _) => _ = active.insert(id, Activity::Promoted),
            (OrderKind::Stop, _) => _ = active.remove(&id),
            (OrderKind::Probe, _) => {
                return Report::monitored(order, *active.get(&id).unwrap_or(&Activity::Stopped));
            }
            (_, Work::Fence { target, .. }) if self.can_fence => self.reset(*target),
            _ => return Report::failed(order, "no device"),
        }
        report
    }
}

const NOTHING: [&str; 0] = [];

mod changes;

#[test]
#[ignore = "slow"]
fn a_node_that_reconnects_late_after_an_outage_is_not_fenced() {
    // With a head start, the leader proposes the loss of the node just before it loses quorum itself.
    for (late, head_start) in [(1, 0), (2, 0), (3, 0), (3, 25)] {
        let mut it = Simulation::new(late.into(), &[]);
        it.cut(&[late]);
        (0..head_start).for_each(|_| it.step());
        for (nodes, seconds) in [(&NODES[..], 6), (&[late], 3), (&[], 3)] {
            it.cut(nodes);
            it.run(seconds);
        }
        assert_eq!(it.log, NOTHING, "node {late}");
    }
}

#[test]
fn a_node_that_stays_away_after_an_outage_is_fenced() {
    let mut it = Simulation::new(1, &[]);
    it.cut(&NODES);
    it.run(4);
    it.cut(&[1]);
    it.run(6);
    assert_eq!((it.lines("reset"), it.lines("start web").len()), (vec!["1: reset"], 1));
}

#[test]
fn the_grace_does_not_delay_the_failover_from_a_dead_leader() {
    let [with, without] = [Some(SECOND), None].map(|timeout| {
        let mut it = Simulation::new(1, &[]);
        NODES.into_iter().for_each(|node| it.daemon(node).failure_timeout = timeout);
        it.kill(1);
        (0..500).position(|_| {
            it.step();
            !it.lines("start web").is_empty()
        })
    });
    assert_eq!(with.unwrap(), without.unwrap());
}

#[test]
fn nodes_that_shut_down_together_are_not_fenced_by_any_later_majority() {
    for missing in NODES {
        let mut it = Simulation::new(missing.into(), &[]);
        NODES.into_iter().for_each(|node| it.shut_down(node));
        it.run(2);
        assert_eq!((it.lines("exit Clean").len(), it.on("db")), (3, vec![]), "{:#?}", it.log);
        it.start(&[missing % 3 + 1, (missing + 1) % 3 + 1]);
        it.run(4);
        assert_eq!((it.lines("fence"), it.on("web").len()), (vec![], 1));
    }
}

#[test]
fn the_last_node_to_shut_down_stops_its_resources_without_quorum() {
    let mut it = Simulation::new(1, &[]);
    for node in NODES {
        assert_eq!(it.on("web").len(), 1);
        it.shut_down(node);
        it.run(3);
    }
    assert_eq!(it.lines("exit"), ["1: exit Clean", "2: exit Clean", "3: exit Unrecorded"]);
    assert!(it.hosts.values().all(|host| host.active.is_empty()));
    for node in NODES {
        it.start(&[node]);
        it.run(3);
    }
    assert_eq!((it.lines("fence"), it.on("web")), (vec![], vec![1]));
}

#[test]
fn a_shutdown_that_leaves_resources_running_times_out() {
    let mut it = Simulation::new(1, &[]);
    it.host(1).fault = Some(("monitor web", OcfExit::NotInstalled));
    it.cut(&NODES);
    it.shut_down(1);
    it.run(9);
    assert_eq!(it.lines("exit"), ["1: exit TimedOut"]);
}

#[test]
fn only_a_drained_node_may_vanish_and_it_returns_in_standby() {
    let mut it = Simulation::new(1, &[]);
    it.daemon(1).set_flag("standby", true).unwrap();
    for nodes in [&[][..], &[1], &[]] {
        it.cut(nodes);
        it.run(3);
        assert_eq!(it.daemon(2).log.ledger.is_down(1), nodes == [1]);
    }
    assert_eq!((it.lines("fence"), it.lines("1: start")), (vec![], vec![]));

    let ledger = &mut it.daemon(1).log.ledger;
    assert!(is_drained(ledger, 1));
    cib_model::status::forget_resource(&mut ledger.cib, "1", "web");
    assert!(!is_drained(ledger, 1));
    assert_eq!(location::locate(ledger, "g", Some(&NODES)).unwrap().unknown, [1]);

    it.daemon(3).set_flag("standby", true).unwrap();
    it.step();
    it.kill(3);
    it.run(3);
    assert_eq!(it.lines("reset"), ["3: reset"]);
}

#[test]
fn no_quorum_policy_applies_after_a_delay_and_resources_return_with_quorum() {
    for (options, expected) in [
        (&[("no-quorum-policy", "stop")], &["1: demote db", "1: stop db"][..]),
        (&[("no-quorum-policy", "suicide")], &["1: demote db", "1: stop db"]),
        (&[("no-quorum-policy", "demote")], &["1: demote db"]),
    ] {
        let mut it = Simulation::new(1, options);
        let before = it.host(1).active.clone();
        it.cut(&NODES);
        it.run(4);
        assert_eq!(it.log, NOTHING);
        it.run(2);
        let (db, group): (Vec<_>, _) =
            it.lines("1: ").into_iter().partition(|it| it.ends_with("db"));
        assert_eq!((&db[..], group), (expected, vec!["1: stop web", "1: stop ip"]));
        it.cut(&[]);
        it.run(4);
        assert_eq!((it.lines("fence"), &it.hosts[&1].active), (vec![], &before));
    }
}

#[test]
fn a_failed_stop_without_quorum_blocks_only_what_it_depends_on() {
    let mut it = Simulation::new(1, &[("no-quorum-policy", "stop")]);
    it.host(1).fault = Some(("stop web", OcfExit::Error));
    it.cut(&NODES);
    it.run(7);
    assert_eq!((it.lines("stop web").len(), it.on("ip"), it.on("db")), (1, vec![1], vec![]));
}

#[test]
#[ignore = "slow"]
fn only_an_armed_watchdog_replaces_a_fence_device() {
    let faults: [fn(&mut Simulation); 3] = [
        |it| it.cut(&[1]),
        |it| it.kill(1),
        |it| {
            it.host(1).fault = Some(("stop web", OcfExit::Error));
            it.daemon(1).set_flag("standby", true).unwrap();
        },
    ];
    for (fault, has_watchdog) in faults.map(|it| (it, true)).into_iter().chain([(faults[0], false)])
    {
        let mut it = Simulation::new(1, &[("stonith-watchdog-timeout", "10s")]);
        it.can_fence = false;
        NODES
            .into_iter()
            .filter(|node| has_watchdog || *node != 1)
            .for_each(|n| it.use_watchdog(n));
        it.run(1);
        fault(&mut it);
        it.run(14);
        let counts = ["reset", "start web"].map(|text| it.lines(text).len());
        assert_eq!(counts, [has_watchdog.into(); 2], "{:#?}", it.log);
    }
}

#[test]
fn the_reporting_node_keeps_its_claim_after_a_probe_without_an_agent() {
    let mut it = Simulation::new(1, &[]);
    it.host(1).fault = Some(("monitor web", OcfExit::NotInstalled));
    it.daemon(1).propose(Change::CleanUp("web".into())).unwrap();
    it.run(3);
    let ledger = &it.daemon(2).log.ledger;
    assert!(ledger.holds(1, "web"));
    assert!(!location::locate(ledger, "web", Some(&NODES)).unwrap().is_stopped());
}
