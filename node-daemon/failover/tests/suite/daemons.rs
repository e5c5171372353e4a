//! Durable daemons in this process, with Rust resources and real fence agents.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cib_model::Document;
use cluster_failover::{
    Activity, Agents, ConfigureError, Context, Daemon, DurableCib, Event, Failure, Order,
    OrderKind, Report, Resource, Shutdown, now,
};
use cluster_member::Cluster;
use cluster_member::durable::{self, Pending};
use fencing::watchdog::{Watchdog, WatchdogError};
use lrm::driver::DriverConfig;
use policy_engine::{Options, plan};

/// Longest time for anything that is waited for, on a busy host.
const DEADLINE: Duration = Duration::from_secs(60);
const PLAIN: &str = "<primitive id='r' class='ocf' provider='rust' type='Test'><operations>\
    <op id='o' name='monitor' interval='100ms'/></operations></primitive>";

/// What is active, by node and resource.
type Active = Arc<Mutex<BTreeMap<(String, String), Activity>>>;

struct Test(Active);

impl Test {
    fn set(&self, context: &Context, activity: Activity) -> Result<(), Failure> {
        let key = (context.node().to_owned(), context.resource().to_owned());
        self.0.lock().unwrap().insert(key, activity);
        Ok(())
    }
}

impl Resource for Test {
    fn start(&mut self, context: &mut Context) -> Result<(), Failure> {
        match context.parameter("fault") {
            Some("panic") => panic!("a bug in the user's code"),
            Some("error") => return Err("no\nluck".into()),
            Some("hang") => std::thread::park(),
            _ => {}
        }
        if let Some(token) = context.fencing_token() {
            context.set_attribute("token", Some(&token.to_string()));
        }
        context.set_promotion_score(context.node()["node".len()..].parse().ok());
        self.set(context, Activity::Running)
    }

    fn stop(&mut self, context: &mut Context) -> Result<(), Failure> {
        self.set(context, Activity::Stopped)
    }

    fn monitor(&mut self, context: &mut Context) -> Result<Activity, Failure> {
        let key = (context.node().to_owned(), context.resource().to_owned());
        Ok(self.0.lock().unwrap().get(&key).copied().unwrap_or(Activity::Stopped))
    }

    fn promote(&mut self, context: &mut Context) -> Result<(), Failure> {
        self.set(context, Activity::Promoted)
    }

    fn demote(&mut self, context: &mut Context) -> Result<(), Failure> {
        self.set(context, Activity::Running)
    }
}

struct Hosts {
    ip: [u8; 4],
    size: u32,
    directory: tempfile::TempDir,
    daemons: BTreeMap<u32, Daemon>,
    active: Active,
    /// Orders, failures and cluster events, in their order.
    log: Vec<String>,
}

impl Hosts {
    fn new(size: u32) -> Hosts {
        let ip = [127, fastrand::u8(1..), fastrand::u8(..), fastrand::u8(1..255)];
        let (daemons, active, log) = Default::default();
        Hosts { ip, size, directory: tempfile::tempdir().unwrap(), daemons, active, log }
    }

    fn running(size: u32, resources: &str) -> Hosts {
        let mut hosts = Hosts::new(size);
        (1..=size).for_each(|node| hosts.start(node, resources));
        hosts
    }

    fn address(&self, node: u32) -> SocketAddr {
        (self.ip, 7400 + node as u16).into()
    }

    /// The daemons share a thread, so the timeout allows for all their writes on a busy host.
    fn cluster(&self) -> Cluster {
        let empty = Cluster::new(&[7; 128]).token(Duration::from_secs(2));
        (1..=self.size).fold(empty, |cluster, node| cluster.node(node, self.address(node)))
    }

    fn document(&self, resources: &str) -> Document {
        let nodes: String =
            (1..=self.size).map(|n| format!("<node id='{n}' uname='node{n}'/>")).collect();
        let directory = self.directory.path().display();
        Document::parse(&format!(
            "<cib validate-with='pacemaker-4.0' admin_epoch='0' epoch='1' num_updates='0'><configuration>\
             <crm_config/><nodes>{nodes}</nodes><resources>{resources}\
             <primitive id='power' class='stonith' type='fence_pidfile'><instance_attributes id='power-a'>\
             <nvpair id='power-d' name='pid_directory' value='{directory}'/></instance_attributes></primitive>\
             </resources><constraints/><rsc_defaults><meta_attributes id='d'>\
             <nvpair id='sticky' name='resource-stickiness' value='1'/></meta_attributes></rsc_defaults>\
             </configuration><status/></cib>"
        ))
        .unwrap()
    }

    fn open(&self, node: u32, resources: &str) -> DurableCib {
        let own = self.directory.path().join(format!("node{node}"));
        DurableCib::open(&self.cluster(), node, own, self.document(resources)).unwrap()
    }

    fn start(&mut self, node: u32, resources: &str) {
        let mut config = DriverConfig::default();
        config.paths.fence = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fencing/agents");
        let (own, cib) =
            (self.directory.path().join(format!("node{node}")), self.document(resources));
        let mut daemon = Daemon::open(&self.cluster(), node, own, cib, config).unwrap();
        let active = self.active.clone();
        daemon.register("Test", move || Test(active.clone()));
        self.daemons.insert(node, daemon);
    }

    fn power_off(&mut self, node: u32) {
        self.daemons.remove(&node);
        self.active.lock().unwrap().retain(|(host, _), _| *host != format!("node{node}"));
    }

    fn shut_down(&mut self, nodes: &[u32]) -> Vec<Shutdown> {
        nodes.iter().for_each(|node| self.cib(*node).begin_shutdown(DEADLINE));
        let finish = |node: &u32| {
            _ = self.until(|hosts| hosts.cib(*node).shutdown_result());
            self.daemons.remove(node).unwrap().shutdown(DEADLINE).unwrap()
        };
        nodes.iter().map(finish).collect()
    }

    fn set_option(&mut self, name: &str, value: &str) -> Result<(), ConfigureError> {
        let options = format!(
            "<crm_config><cluster_property_set id='s'><nvpair id='v' name='{name}' value='{value}'/>\
             </cluster_property_set></crm_config>"
        );
        let text = self.document(PLAIN).to_xml().replace("<crm_config/>", &options);
        let pending = self.cib(1).configure(Document::parse(&text).unwrap())?;
        self.wait(pending)
    }

    fn cib(&mut self, node: u32) -> &mut DurableCib {
        self.daemons.get_mut(&node).unwrap().cib()
    }

    fn until<T>(&mut self, mut found: impl FnMut(&mut Hosts) -> Option<T>) -> T {
        let end = Instant::now() + DEADLINE;
        loop {
            if let Some(value) = found(self) {
                return value;
            }
            assert!(Instant::now() < end, "timeout after {:#?}", self.log);
            for daemon in self.daemons.values_mut() {
                let events = daemon.turn(Some(Duration::from_millis(1))).unwrap();
                self.log.extend(events.into_iter().filter_map(|event| match event {
                    Event::Order(order) => Some(order.to_string()),
                    Event::Report(report) => report.failure(),
                    Event::Cluster(event) => Some(event.to_string()),
                    _ => None,
                }));
            }
        }
    }

    fn wait<T>(&mut self, mut pending: Pending<T>) -> T {
        self.until(|_| pending.take()).unwrap()
    }

    fn position(&self, text: &str) -> Option<usize> {
        self.log.iter().position(|line| line.contains(text))
    }

    fn nodes_with(&self, resource: &str, wanted: Activity) -> Vec<u32> {
        let active = self.active.lock().unwrap();
        let found =
            active.iter().filter(|((_, id), activity)| id == resource && **activity == wanted);
        found.map(|((node, _), _)| node["node".len()..].parse().unwrap()).collect()
    }

    /// Waits until one node, and not `former`, has the resource in that state.
    fn place(&mut self, resource: &str, wanted: Activity, former: u32) -> u32 {
        self.until(|hosts| match hosts.nodes_with(resource, wanted)[..] {
            [] => None,
            [node] => (node != former).then_some(node),
            _ => panic!("{resource} is {wanted:?} twice after {:#?}", hosts.log),
        })
    }
}

#[test]
fn a_changed_configuration_survives_a_power_cut_with_one_host_missing() {
    let mut hosts = Hosts::running(3, "");
    let changed = hosts.document(PLAIN);
    let pending = hosts.cib(2).configure(changed).unwrap();
    hosts.wait(pending).unwrap();
    let missing = hosts.place("r", Activity::Running, 0);
    let token = |hosts: &mut Hosts, node| -> u64 {
        hosts.until(|hosts| hosts.cib(node).attribute(node, "token")).parse().unwrap()
    };
    let before = token(&mut hosts, missing);
    (1..=3).for_each(|node| hosts.power_off(node));
    hosts.log.clear();
    (1..=3).filter(|node| *node != missing).for_each(|node| hosts.start(node, ""));
    let next = hosts.place("r", Activity::Running, missing);
    assert!(token(&mut hosts, next) > before);
    let fenced = hosts.position(&format!("fence node{missing}")).unwrap();
    assert!(fenced < hosts.position("start r").unwrap(), "{:#?}", hosts.log);
    assert!(hosts.position("the CIB given at the start is ignored").is_some());
}

#[test]
fn scores_and_attributes_decide_the_promotion() {
    let clone = format!(
        "<clone id='c'><meta_attributes id='m'><nvpair id='p' name='promotable' value='true'/>\
         </meta_attributes>{PLAIN}</clone>"
    );
    let mut hosts = Hosts::running(3, &clone);
    hosts.cib(1).report(Report::attribute("rack", Some("a <1>"))).unwrap();
    hosts.until(|hosts| (hosts.nodes_with("r", Activity::Promoted) == [3]).then_some(()));
    assert_eq!(hosts.cib(2).attribute(1, "rack").as_deref(), Some("a <1>"));
    hosts.cib(1).report(Report::attribute("master-r", Some("100"))).unwrap();
    assert_eq!(hosts.place("r", Activity::Promoted, 3), 1);
    hosts.cib(1).report(Report::attribute("standby", Some("true"))).unwrap();
    assert_eq!(hosts.place("r", Activity::Promoted, 1), 3);
    let at = hosts.until(|hosts| {
        hosts.cib(2).locate("c").filter(|at| at.unknown.is_empty() && at.promoted == [3])
    });
    assert_eq!((at.running, hosts.cib(2).locate("typo")), (vec![2, 3], None));
    hosts.until(|hosts| hosts.cib(2).is_drained(1).then_some(()));
    assert!([0, 2, 3, 4].iter().all(|node| !hosts.cib(2).is_drained(*node)));
}

fn with_fault(fault: &str) -> String {
    // A panic may take longer than a second to print its backtrace.
    let timeout = if fault == "hang" { "1s" } else { "60s" };
    format!(
        "<primitive id='{fault}' class='ocf' provider='rust' type='Test'><instance_attributes id='{fault}-a'>\
         <nvpair id='{fault}-p' name='fault' value='{fault}'/></instance_attributes><operations>\
         <op id='{fault}-o' name='start' interval='0' timeout='{timeout}'/></operations></primitive>"
    )
}

#[test]
fn errors_panics_timeouts_and_unknown_agents_are_failures() {
    let unknown = "<primitive id='unknown' class='ocf' provider='rust' type='Typo'/>";
    let mut hosts =
        Hosts::running(1, &(["error", "panic", "hang"].map(with_fault).concat() + unknown));
    for text in ["no luck", "the resource panicked", "did not complete within 1s", "named Typo"] {
        hosts.until(|hosts| hosts.position(text));
    }
}

#[test]
fn a_dead_resource_is_restarted_and_its_failure_can_be_cleaned_up() {
    let mut hosts = Hosts::running(1, &format!("<group id='g'>{PLAIN}</group>"));
    hosts.place("r", Activity::Running, 0);
    hosts.active.lock().unwrap().clear();
    hosts.place("r", Activity::Running, 0);
    let count = |hosts: &mut Hosts| hosts.cib(1).attribute(1, "fail-count-r#monitor_100");
    assert_eq!(count(&mut hosts).as_deref(), Some("1"));
    let [typo, group] = ["typo", "g"].map(|id| hosts.cib(1).clean_up(id));
    assert!(hosts.wait(typo).is_err() && hosts.wait(group).is_ok());
    assert_eq!(count(&mut hosts), None);
}

#[test]
fn a_resource_is_stopped_by_the_agent_that_started_it() {
    let (mut hosts, other) = (Hosts::running(1, PLAIN), Active::default());
    let active = other.clone();
    hosts.daemons.get_mut(&1).unwrap().register("Other", move || Test(active.clone()));
    hosts.place("r", Activity::Running, 0);
    let changed = hosts.document(&PLAIN.replace("Test", "Other"));
    let pending = hosts.cib(1).configure(changed).unwrap();
    hosts.wait(pending).unwrap();
    hosts
        .until(|_| other.lock().unwrap().values().any(|it| *it == Activity::Running).then_some(()));
    assert_eq!(hosts.nodes_with("r", Activity::Stopped), [1]);
    let orders = &hosts.log[hosts.position("stop r").unwrap()..];
    assert_eq!(orders[..4], ["stop r", "forget r", "monitor r", "start r"]);
}

#[test]
fn a_parameter_that_was_changed_in_maintenance_takes_effect_after_the_probe() {
    let with = |managed: bool, value: &str| {
        let sets = format!(
            "<meta_attributes id='m'><nvpair id='is' name='is-managed' value='{managed}'/></meta_attributes>\
             <instance_attributes id='i'><nvpair id='v' name='value' value='{value}'/></instance_attributes>"
        );
        PLAIN.replace("<operations>", &format!("{sets}<operations>"))
    };
    let mut hosts = Hosts::running(1, &with(true, "old"));
    hosts.until(|hosts| hosts.cib(1).locate("r").filter(|at| at.running == [1]));
    for managed in [false, true] {
        hosts.log.clear();
        let cib = hosts.document(&with(managed, "new"));
        let pending = hosts.cib(1).configure(cib).unwrap();
        hosts.wait(pending).unwrap();
    }
    let start = hosts.until(|hosts| hosts.position("start r"));
    let stop = hosts.position("stop r").unwrap();
    assert!(hosts.position("monitor r").unwrap() < stop && stop < start, "{:#?}", hosts.log);
}

#[test]
fn a_pair_is_told_at_once_that_it_cannot_fail_over() {
    let event = Hosts::new(2).open(1, PLAIN).next_event().unwrap();
    assert!(event.to_string().starts_with("warning: two nodes cannot fail over"));
}

#[test]
fn unsafe_and_stale_changes_are_refused() {
    let mut hosts = Hosts::running(2, PLAIN);
    hosts.place("r", Activity::Running, 0);
    let invalid = hosts.document("<primitive id='x'/>");
    assert!(matches!(hosts.cib(1).configure(invalid), Err(ConfigureError::Invalid(_))));

    let [first, second] = [(); 2].map(|()| hosts.cib(1).edit(|_| ()).unwrap());
    assert_eq!((hosts.wait(first), hosts.wait(second)), (Ok(()), Err(ConfigureError::Conflict)));

    let in_use = ConfigureError::NodeInUse("node2".to_owned());
    let without_second = hosts.cib(1).edit(|cib| {
        let node = cib.elements().find(|one| one.attribute("uname") == Some("node2")).unwrap();
        cib.remove(node.id());
    });
    assert_eq!(hosts.wait(without_second.unwrap()), Err(in_use.clone()));
    let address = hosts.address(2);
    assert_eq!(hosts.cib(1).replace_node(2, address).unwrap_err(), in_use);
}

#[test]
fn an_added_node_takes_over_and_is_removed_after_a_clean_shutdown() {
    let mut hosts = Hosts::running(1, PLAIN);
    hosts.place("r", Activity::Running, 0);
    hosts.size = 2;
    hosts.start(2, PLAIN);
    let (address, cib) = (hosts.address(2), hosts.document(PLAIN));
    let added = hosts.cib(1).add_node(2, address).unwrap();
    hosts.wait(added);
    let configured = hosts.cib(1).configure(cib).unwrap();
    hosts.wait(configured).unwrap();
    hosts.cib(1).report(Report::attribute("standby", Some("true"))).unwrap();
    assert_eq!(hosts.place("r", Activity::Running, 1), 2);

    hosts.size = 3;
    hosts.start(3, PLAIN);
    let address = hosts.address(3);
    let added = hosts.cib(1).add_node(3, address).unwrap();
    hosts.wait(added);
    let cib = hosts.document(PLAIN);
    let configured = hosts.cib(1).configure(cib).unwrap();
    hosts.wait(configured).unwrap();
    assert_eq!(hosts.shut_down(&[2]), [Shutdown::Clean]);
    let removed = hosts.until(|hosts| hosts.cib(1).remove_node(2).ok());
    hosts.wait(removed);
    let edited = hosts.cib(1).edit(|cib| {
        let node = cib.elements().find(|one| one.attribute("uname") == Some("node2")).unwrap();
        cib.remove(node.id());
    });
    hosts.wait(edited.unwrap()).unwrap();
    assert_eq!(hosts.place("r", Activity::Running, 2), 3);
    assert_eq!(hosts.shut_down(&[3, 1]), [Shutdown::Clean; 2]);
    assert_eq!(hosts.position("fence"), None);
}

#[test]
fn a_node_without_quorum_stops_its_resources_and_locates_none() {
    let mut hosts = Hosts::running(2, PLAIN);
    let node = hosts.place("r", Activity::Running, 0);
    hosts.set_option("no-quorum-policy", "stop").unwrap();
    hosts.until(|hosts| (hosts.cib(node).epoch() == 1).then_some(()));
    hosts.power_off(3 - node);
    hosts.until(|hosts| hosts.nodes_with("r", Activity::Running).is_empty().then_some(()));
    assert_eq!(hosts.cib(node).locate("r").unwrap().unknown, [1, 2]);
    hosts.start(3 - node, PLAIN);
    let node = hosts.place("r", Activity::Running, 0);
    let results = [3 - node, node].map(|node| hosts.shut_down(&[node])[0]);
    assert_eq!(results, [Shutdown::Clean, Shutdown::Unrecorded]);
    assert_eq!((hosts.nodes_with("r", Activity::Running), hosts.position("fence")), (vec![], None));
}

#[test]
fn a_setting_without_effect_causes_a_warning() {
    let mut hosts = Hosts::running(1, &PLAIN.replace("<op ", "<op start-delay='1s' "));
    hosts.until(|hosts| hosts.position("warning: start-delay is ignored"));
    for (name, value) in [("migration-limit", "1"), ("no-quorum-policy", "ignore")] {
        hosts.set_option(name, value).unwrap();
        hosts.until(|hosts| hosts.position(&format!("warning: {name}")));
    }
}

/// Whether the device is armed.
#[derive(Clone, Default)]
struct FakeWatchdog(Arc<Mutex<bool>>);

impl Watchdog for FakeWatchdog {
    fn feed(&mut self) -> Result<(), WatchdogError> {
        *self.0.lock().unwrap() = true;
        Ok(())
    }

    fn disarm(self) -> Result<(), WatchdogError> {
        *self.0.lock().unwrap() = false;
        Ok(())
    }
}

#[test]
fn watchdogs_need_all_nodes_and_then_fence_without_a_device() {
    const OPTION: &str = "stonith-watchdog-timeout";
    let (mut hosts, devices) = (Hosts::running(3, PLAIN), <[FakeWatchdog; 3]>::default());
    let armed = || devices.iter().filter(|device| *device.0.lock().unwrap()).count();
    for (node, device) in (1..).zip(devices.clone()) {
        let refusal = hosts.set_option(OPTION, "16s").unwrap_err().to_string();
        assert!(refusal.ends_with(&format!("on node{node}")), "{refusal}");
        let arm = move |_| Ok(device.clone());
        assert!(hosts.cib(node).use_watchdog(Duration::from_secs(7), arm.clone()).is_err());
        hosts.cib(node).use_watchdog(Duration::from_secs(8), arm).unwrap();
        hosts.until(|hosts| hosts.cib(1).attribute(node, "failover-watchdog"));
    }
    assert!(hosts.set_option(OPTION, "15s").unwrap_err().to_string().contains("too short"));
    for (value, count) in [("16s", 3), ("0", 0), ("16s", 3)] {
        hosts.set_option(OPTION, value).unwrap();
        hosts.until(|_| (armed() == count).then_some(()));
    }
    let edited = hosts.cib(1).edit(|cib| {
        let device = cib.elements().find(|one| one.xml_id() == Some("power")).unwrap();
        cib.remove(device.id());
    });
    hosts.wait(edited.unwrap()).unwrap();
    let lost = hosts.place("r", Activity::Running, 0);
    hosts.until(|hosts| hosts.cib(1).attribute(lost, "failover-watchdog-armed"));
    let began = Instant::now();
    hosts.power_off(lost);
    let next = hosts.place("r", Activity::Running, lost);
    assert!(began.elapsed() > Duration::from_secs(16));
    assert_eq!((hosts.shut_down(&[next]), armed()), (vec![Shutdown::Clean], 2));
}

#[test]
fn a_node_can_be_fenced_as_soon_as_it_is_configured() {
    let mut hosts = Hosts::running(1, "");
    for absent in [2, 3] {
        hosts.size = absent;
        std::fs::create_dir(hosts.directory.path().join(format!("node{absent}"))).unwrap();
        let cib = hosts.document(&PLAIN.replace("id='r'", &format!("id='r{absent}'")));
        let configured = hosts.cib(1).configure(cib).unwrap();
        hosts.wait(configured).unwrap();
        hosts.place(&format!("r{absent}"), Activity::Running, 0);
        assert!(hosts.position(&format!("fence node{absent}")).is_some());
    }
    assert_eq!(hosts.position("fencing failed"), None);
    hosts.until(|hosts| hosts.position("warning: node2 is in the CIB but not a member"));
}

/// Runs the scheduler with an executor of the program's own until nothing is left to do. Returns the orders for `r`.
fn execute(cib: &mut DurableCib, is_running: &mut bool) -> Vec<String> {
    let (end, mut orders) = (Instant::now() + DEADLINE, Vec::new());
    loop {
        assert!(Instant::now() < end, "timeout after {orders:?}");
        std::thread::sleep(cib.timeout().min(Duration::from_millis(5)));
        cib.turn().unwrap();
        while let Some(order) = cib.next_order() {
            let is_own = order.resource() == Some("r");
            orders.extend(is_own.then(|| format!("{:?}", order.kind())));
            *is_running |= is_own && order.kind() == OrderKind::Start;
            let report = match order.kind() {
                OrderKind::Probe if !is_own || !*is_running => {
                    Report::monitored(&order, Activity::Stopped)
                }
                _ => Report::succeeded(&order),
            };
            assert_eq!(report.failure().filter(|_| order.kind() != OrderKind::Probe), None);
            cib.report(report).unwrap();
        }
        if cib.wants_plan() {
            let transition = plan(&cib.document(), now(), &Options::default()).transition;
            let is_empty = transition.synapses().is_empty();
            cib.carry_out(transition).unwrap();
            if is_empty {
                return orders;
            }
        }
    }
}

#[test]
fn a_program_can_execute_orders_itself_and_ask_for_a_plan() {
    let (hosts, mut is_running) = (Hosts::new(1), false);
    let mut cib = hosts.open(1, PLAIN);
    assert_eq!(execute(&mut cib, &mut is_running), ["Probe", "Start", "Monitor(100ms)"]);
    assert!(!cib.wants_plan());
    cib.request_plan().unwrap();
    assert!(execute(&mut cib, &mut is_running).is_empty());
    assert!(matches!(cib.next_event(), Some(durable::Event::NodesChanged(_))));
}

/// `ledger-1.log` is of one node that started `r`, changed the configuration and set an attribute.
#[test]
fn a_stored_ledger_of_the_first_format_opens() {
    let hosts = Hosts::new(1);
    let own = hosts.directory.path().join("node1");
    std::fs::create_dir(&own).unwrap();
    std::fs::write(own.join("log"), include_bytes!("ledger-1.log")).unwrap();
    let mut cib = hosts.open(1, "");
    assert_eq!((cib.epoch(), cib.attribute(1, "rack").as_deref()), (1, Some("a")));
    assert_eq!(execute(&mut cib, &mut true), ["Probe", "Monitor(100ms)"]);
}

#[test]
fn a_hand_made_order_runs_a_resource() {
    let hosts = Hosts::new(1);
    let mut agents = Agents::open(&hosts.open(1, ""), DriverConfig::default()).unwrap();
    let active = hosts.active.clone();
    agents.register("Test", move || Test(active.clone()));
    for kind in [OrderKind::Start, OrderKind::Probe] {
        let order = Order::new(kind, "r", "ocf:rust:Test", &[("fault", "none")]).unwrap();
        assert_eq!((order.kind(), order.parameter("fault")), (kind, Some("none")));
        agents.begin(order).unwrap();
    }
    let end = Instant::now() + DEADLINE;
    while agents.next_report().and_then(|report| report.activity()) != Some(Activity::Running) {
        assert!(Instant::now() < end, "no probe result");
        agents.turn().unwrap();
    }
    assert!(Order::new(OrderKind::Start, "r", "ocf", &[]).is_err());
}

#[test]
fn a_resource_whose_port_closes_fails_its_health_check() {
    let listener = std::net::TcpListener::bind((Hosts::new(0).address(0).ip(), 0)).unwrap();
    let address = listener.local_addr().unwrap();
    let check = format!(
        "<meta_attributes id='m'><nvpair id='h' name='health-check' value='tcp://{address}'/></meta_attributes><operations>"
    );
    let mut hosts = Hosts::running(1, &PLAIN.replace("<operations>", &check));
    listener.set_nonblocking(true).unwrap();
    for _ in 0..5 {
        hosts.until(|_| listener.accept().ok());
    }
    let quiet = hosts.log.len();
    for _ in 0..5 {
        hosts.until(|_| listener.accept().ok());
    }
    assert!(hosts.log[quiet..].iter().all(|line| !line.contains(" r ")), "{:#?}", hosts.log);
    drop(listener);
    hosts.until(|hosts| hosts.position(&format!("health check of {address}")));
    hosts.until(|hosts| hosts.position("stop r"));
}
