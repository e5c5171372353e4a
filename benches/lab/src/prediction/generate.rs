//! Draws a case. The true wiring is fixed: the board `boardN` and the plugs `N` and `nodeN` switch `nodeN`.

use std::collections::BTreeMap;

use fastrand::Rng;

use super::{Case, Failure, PROMOTABLE, rack};
use crate::node_name;
use Mistake::*;

macro_rules! mistakes {
    ($($name:ident)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Mistake { $($name),* }
        const MISTAKES: &[Mistake] = &[$($name),*];
    };
}

mistakes! {
    DeviceDisabled DeviceOnlyInRack HostMisspelt LevelMisspelt SameBoard BoardsUnlisted SamePlug FixedPlug NoPlug
    KdumpOnly KdumpInSameLevel NoDelay DelayBeyondTimeout HarmlessAction FencingDisabled WatchdogOnlyClaimed
    WatchdogWithTwoNode NoTwoNode HeavyNode QuorumIgnored
    Pinned WithPinned AfterPinned OptIn OthersInStandby NodeInMaintenance Unmanaged StopBlocks NoCapacity
    NeedsNoFencing NoMonitor
}

struct Draft {
    case: Case,
    random: Rng,
    /// The node that the service prefers.
    home: usize,
    /// The node that a mistake in fencing or votes concerns.
    victim: usize,
    machines: Vec<usize>,
    /// The lines of each TOML table.
    tables: BTreeMap<String, String>,
}

/// Odd seeds have a mistake.
pub fn generate(seed: u64) -> Case {
    use Failure::{Action, PowerLoss, Split};
    let mut random = Rng::with_seed(seed).fork();
    let mistake = (seed % 2 == 1).then(|| MISTAKES[random.usize(..MISTAKES.len())]);
    let is_pair = matches!(mistake, Some(NoDelay | NoTwoNode | WatchdogWithTwoNode));
    let nodes = if is_pair { 2 } else { random.usize(2..=5) };
    let remote = (random.u8(..5) == 0).then_some(nodes + 1);
    let failures = [PowerLoss, PowerLoss, PowerLoss, Split, Split, Action("start"), Action("stop")];
    let failure = random.choice(failures).unwrap();
    let (policy, quorum, watchdog, services, scenarios) = Default::default();
    let votes = vec![1; nodes];
    let case = Case {
        seed,
        policy,
        mistake,
        votes,
        quorum,
        remote,
        watchdog,
        services,
        failure,
        scenarios,
    };
    let home = remote.filter(|_| random.bool()).unwrap_or(random.usize(1..=nodes));
    let victim = if random.u8(..3) == 0 { random.usize(1..=nodes) } else { home };
    let machines = (1..=remote.unwrap_or(nodes)).collect();
    let mut draft = Draft { case, random, home, victim, machines, tables: BTreeMap::new() };
    draft.nodes();
    draft.votes();
    draft.fencing();
    let service = draft.service();
    draft.constraints(service);
    draft.expectation(service);
    let tables = draft.tables.iter().map(|(name, lines)| format!("[{name}]\n{lines}"));
    Case { policy: tables.collect::<String>() + &draft.case.policy, ..draft.case }
}

impl Draft {
    fn has(&self, mistake: Mistake) -> bool {
        self.case.mistake == Some(mistake)
    }

    fn one_in(&mut self, count: u8) -> bool {
        self.random.u8(..count) == 0
    }

    fn set(&mut self, table: &str, line: &str) {
        *self.tables.entry(table.to_owned()).or_default() += &format!("{line}\n");
    }

    fn resource(&mut self, id: &str, line: &str) {
        self.set(&format!("resource.{id}"), line);
    }

    fn append(&mut self, array: &str, lines: &str) {
        self.case.policy += &format!("[[{array}]]\n{lines}\n");
    }

    fn names(&self, wanted: impl Fn(usize) -> bool) -> Vec<String> {
        self.machines.iter().copied().filter(|node| wanted(*node)).map(node_name).collect()
    }

    fn nodes(&mut self) {
        // Both would otherwise depend on the host.
        self.set("options", "node-action-limit = 4\nload-threshold = '9000%'");
        // The defaults of `init`.
        if self.case.seed.is_multiple_of(2) {
            self.set(
                "options",
                "understudy-self-healing = true\nunderstudy-fence-race-delay = '10s'",
            );
            self.set("resource-defaults", "resource-stickiness = 1\nmigration-threshold = 3");
        }
        for node in self.machines.clone() {
            let table = &format!("node.node{node}");
            self.set(table, &format!("attributes.rack = {}", rack(node)));
            if self.case.remote == Some(node) {
                self.set(table, "type = 'remote'");
                let lines = "agent = 'ocf:pacemaker:remote'\nop.start.timeout = 6\nmonitor = { interval = 3, timeout = 5 }";
                self.resource(&node_name(node), lines);
            } else {
                self.set(table, &format!("id = '{node}'"));
            }
        }
    }

    fn votes(&mut self) {
        let (nodes, draw) = (self.case.votes.len(), self.random.u8(..8));
        let device = |name| vec![("device.model", "net"), ("device.net.algorithm", name)];
        let weighted = self.victim.min(nodes);
        let (quorum, assumed) = match draw {
            _ if self.has(NoTwoNode) => (vec![], "two-node = false"),
            _ if self.has(HeavyNode) || draw == 7 && nodes > 3 => {
                let votes = if self.has(HeavyNode) { nodes as u32 } else { 2 };
                self.case.votes[weighted - 1] = votes;
                (vec![], &*format!("votes.node{weighted} = {votes}"))
            }
            _ if nodes == 2 && draw > 2 || self.has(NoDelay) || self.has(WatchdogWithTwoNode) => {
                (vec![("two_node", "1")], "two-node = true")
            }
            0 => (device("lms"), "quorum-device = 'lms'"),
            1 if nodes % 2 == 0 => (
                [device("ffsplit"), vec![("device.votes", "1")]].concat(),
                "quorum-device = 'ffsplit'",
            ),
            2 | 3 if nodes % 2 == 0 => (vec![("auto_tie_breaker", "1")], "tie-breaker = 'node1'"),
            _ => (vec![], ""),
        };
        self.case.quorum = quorum;
        // For more nodes, the forecast states that it assumes one vote each.
        if nodes > 2 || !self.one_in(6) {
            self.set("assume", assumed);
        }
        let policy = self.random.choice(["stop", "stop", "freeze", "demote", "suicide"]).unwrap();
        let policy = if self.has(QuorumIgnored) { "ignore" } else { policy };
        self.set("options", &format!("no-quorum-policy = '{policy}'"));
    }

    fn fencing(&mut self) {
        let is_two_node = self.case.quorum.contains(&("two_node", "1"));
        self.case.watchdog = self.has(WatchdogWithTwoNode) || self.one_in(8);
        if self.case.watchdog {
            self.set("options", "stonith-watchdog-timeout = 10");
            self.set("assume", "watchdog = true");
            let suffices =
                !is_two_node && self.case.remote.is_none() && self.case.mistake.is_none();
            if suffices || self.has(WatchdogWithTwoNode) {
                return;
            }
        }
        let has_boards = match self.case.mistake {
            Some(SameBoard | BoardsUnlisted) => true,
            Some(SamePlug | FixedPlug | NoPlug) => false,
            _ => self.random.bool(),
        };
        let device = |node| if has_boards { format!("board{node}") } else { "power".to_owned() };
        self.devices(has_boards);
        if is_two_node && !self.has(NoDelay) && !self.has(DelayBeyondTimeout) {
            let node = self.random.usize(1..=2);
            match self.random.u8(..5) {
                0 => self.resource(&device(node), "params.pcmk_delay_max = 8"),
                1 => {
                    self.set("options", "priority-fencing-delay = 6");
                    self.set("resource-defaults", "priority = 1");
                }
                2 if has_boards => self.resource(&device(node), "params.delay = 6"),
                _ => self
                    .resource(&device(node), &format!("params.pcmk_delay_base = 'node{node}:6'")),
            }
        }
        let (victim, own) = (self.victim, &*device(self.victim));
        let outside = self.names(|node| rack(node) != rack(victim));
        match self.case.mistake {
            Some(DeviceDisabled) => self.resource(own, "meta.target-role = 'Stopped'"),
            Some(DeviceOnlyInRack) => self.resource(own, &format!("avoids = {outside:?}")),
            Some(FixedPlug) => self.resource(own, "params.plug = 'node1'"),
            Some(NoPlug) => self.resource(own, "params.pcmk_host_argument = 'none'"),
            Some(DelayBeyondTimeout) => {
                self.resource(own, "params.delay = 9\nparams.pcmk_reboot_timeout = 4")
            }
            Some(HarmlessAction) => self.resource(own, "params.pcmk_reboot_action = 'monitor'"),
            Some(FencingDisabled) => self.set("options", "stonith-enabled = false"),
            Some(WatchdogOnlyClaimed) => self.set("options", "have-watchdog = true"),
            _ => {}
        }
        let levels: &[&[&str]] = match (self.case.mistake, self.one_in(4)) {
            (Some(LevelMisspelt), _) => &[&["powre"]],
            (Some(KdumpOnly), _) => &[&["kdump"]],
            (Some(KdumpInSameLevel), _) => &[&["kdump", own]],
            (_, true) => &[&["kdump"], &[own]],
            _ => return,
        };
        self.resource(
            "kdump",
            &format!("agent = 'stonith:fence_kdump'\nparams.pcmk_host_list = 'node{victim}'"),
        );
        for (devices, index) in levels.iter().zip(1..) {
            self.append(
                "fencing-level",
                &format!("target = 'node{victim}'\nindex = {index}\ndevices = {devices:?}"),
            );
        }
    }

    fn devices(&mut self, has_boards: bool) {
        let is_misspelt = self.has(HostMisspelt) || self.has(WatchdogOnlyClaimed);
        let is_miswired = self.has(SameBoard) || self.has(SamePlug);
        let (mut hosts, mut map) = (Vec::new(), Vec::new());
        for node in self.machines.clone() {
            let is_victim = node == self.victim;
            let host = node_name(node) + if is_victim && is_misspelt { ".example" } else { "" };
            let outlet =
                if is_victim && is_miswired { node % self.machines.len() + 1 } else { node };
            if has_boards {
                let id = &format!("board{node}");
                self.resource(
                    id,
                    &format!("agent = 'stonith:fence_ipmilan_lab'\nparams.ip = 'board{outlet}'"),
                );
                if !self.has(BoardsUnlisted) {
                    self.resource(id, &format!("params.pcmk_host_list = '{host}'"));
                }
            }
            map.push(format!("{host}:{outlet}"));
            hosts.push(host);
        }
        if !has_boards {
            let line = match self.random.u8(..8) {
                0 if !is_miswired && !is_misspelt => String::new(),
                1..5 if !is_miswired => format!("params.pcmk_host_list = '{}'", hosts.join(" ")),
                _ => format!("params.pcmk_host_map = '{}'", map.join(";")),
            };
            self.resource("power", &format!("agent = 'stonith:fence_switch_lab'\n{line}"));
        }
    }

    fn primitive(&mut self, id: &str) {
        self.resource(id, "agent = 'ocf:lab:Service'");
        match id {
            _ if self.has(NoMonitor) => {}
            PROMOTABLE => self.resource(id, "monitor = [5, { interval = 4, role = 'promoted' }]"),
            _ => self.resource(id, "monitor = 5"),
        }
    }

    /// Returns the resource that must survive.
    fn service(&mut self) -> &'static str {
        let shapes: [(_, &[_]); 3] = [("a", &["a"]), ("g", &["a", "b"]), ("db", &[PROMOTABLE])];
        let (service, primitives) = self.random.choice(shapes).unwrap();
        self.case.services = primitives;
        primitives.iter().for_each(|id| self.primitive(id));
        let at_home = format!("node = 'node{}'\nscore = 100", self.home);
        if service == "g" {
            self.resource("g", "group = ['a', 'b']");
        }
        if service != "db" {
            self.append("location", &format!("resource = '{service}'\n{at_home}"));
        }
        if service == "db" || self.one_in(6) {
            self.resource("db", "clone = 's'\nmeta.promotable = true");
            self.set("assume", "promotion.db.'*' = 5");
            self.append("location", &format!("resource = 'db'\nrole = 'promoted'\n{at_home}"));
            if service != "db" {
                self.primitive(PROMOTABLE);
                self.append(
                    "colocation",
                    &format!("resource = '{service}'\nwith = 'db'\nwith-role = 'promoted'"),
                );
            }
        }
        service
    }

    fn constraints(&mut self, service: &str) {
        let (first, home) = (self.case.services[0], &format!("node.node{}", self.home));
        let others = self.names(|node| node != self.home);
        let pin = &format!("avoids = {others:?}");
        match self.case.mistake {
            Some(Pinned) => self.resource(service, pin),
            Some(WithPinned | AfterPinned) => {
                self.primitive("c");
                self.resource("c", pin);
                self.resource(
                    service,
                    if self.has(WithPinned) { "with = 'c'" } else { "after = 'c'" },
                );
            }
            Some(OptIn) => self.set("options", "symmetric-cluster = false"),
            Some(OthersInStandby) => {
                others
                    .iter()
                    .for_each(|it| self.set(&format!("node.{it}"), "attributes.standby = true"));
            }
            Some(NodeInMaintenance) => self.set(home, "attributes.maintenance = true"),
            Some(Unmanaged) => self.resource(service, "meta.is-managed = false"),
            Some(StopBlocks) => self.resource(first, "op.stop.on-fail = 'block'"),
            Some(NeedsNoFencing) => self.resource(first, "meta.requires = 'nothing'"),
            Some(NoCapacity) => {
                self.set("options", "placement-strategy = 'utilization'");
                self.set(home, "utilization.cpu = 1");
                self.resource(first, "utilization.cpu = 1");
            }
            _ => {}
        }
    }

    fn expectation(&mut self, service: &str) {
        let mut nodes = self.machines.clone();
        let (failure, draw) = match self.case.failure {
            Failure::PowerLoss => ("node", self.random.u8(..5)),
            Failure::Split => {
                nodes.truncate(self.case.votes.len());
                ("split", self.random.u8(..5))
            }
            Failure::Action(action) => {
                nodes = vec![self.home];
                (action, u8::MAX)
            }
        };
        let mut sets: Vec<Vec<usize>> = nodes.iter().map(|node| vec![*node]).collect();
        let extent = match draw {
            0 if nodes.len() > 2 => {
                sets.extend(nodes.iter().flat_map(|&b| (1..b).map(move |a| vec![a, b])));
                "node-failures = 2"
            }
            1 => {
                nodes.sort_by_key(|node| rack(*node));
                sets = nodes.chunk_by(|a, b| rack(*a) == rack(*b)).map(Vec::from).collect();
                "domain = 'rack'"
            }
            _ => "",
        };
        self.random.shuffle(&mut sets);
        sets.sort_by_key(|set| (set.contains(&self.victim), set.contains(&self.home), set.len()));
        sets.reverse();
        self.case.scenarios = sets;
        self.append("expect", &format!("survives = '{service}'\nfailure = '{failure}'\n{extent}"));
    }
}
