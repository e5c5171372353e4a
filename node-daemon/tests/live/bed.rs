//! The usual cluster: a fence device `F`, a resource `d` that prefers node2, and a promotable clone `s-clone`.

use std::ops::Deref;

use cluster_lab::{
    Daemon, Event, FenceMode, Fencing, Kind, Machine, Process, Setup, Signal, Stack, Status,
    TIMEOUT, cib, node_name, wait_for, wait_until,
};

/// Nodes of this build, with the defaults of `init`.
pub fn setup(nodes: usize) -> Setup {
    let stack = Stack::Understudy(env!("CARGO_BIN_EXE_node-daemon").into());
    Setup { edit_cib: crate::init_defaults::add_to, ..Setup::new(stack, nodes) }
}

pub struct Bed {
    pub setup: Setup,
    /// Cluster options.
    pub options: Vec<(&'static str, &'static str)>,
    /// Resources and constraints in place of the usual ones.
    pub resources: Option<(String, String)>,
    /// Fence devices in place of `F`.
    pub devices: Option<String>,
}

impl Bed {
    pub fn of(nodes: usize) -> Bed {
        Bed {
            setup: setup(nodes),
            options: vec![("stonith-enabled", "true")],
            resources: None,
            devices: None,
        }
    }

    pub fn three() -> Bed {
        Bed::of(3)
    }

    /// The same without root.
    pub fn on_loopback(mut self) -> Bed {
        self.setup.kind = Kind::Loopback;
        self
    }

    /// For a test of what clears a failure: a retry would otherwise do that at any moment.
    pub fn without_self_healing(mut self) -> Bed {
        self.options.push((cib_model::self_healing::OPTION, "false"));
        self
    }

    pub fn corosync(self, path: &str, value: impl ToString) -> Bed {
        Bed { setup: self.setup.corosync(path, value), ..self }
    }

    /// Sets the token timeout, and lets the links' timers follow from it.
    pub fn token(self, milliseconds: u32) -> Bed {
        self.corosync("totem.token", milliseconds).corosync("totem.interface", "")
    }

    /// A resource with a monitor of this interval.
    pub fn service(id: &str, meta: &str, seconds: u32) -> String {
        format!(
            "<primitive id='{id}' class='ocf' provider='lab' type='Service'>{meta}<operations>\
             <op id='{id}-monitor' name='monitor' interval='{seconds}s' timeout='20s'/>\
             <op id='{id}-stop' name='stop' interval='0' timeout='20s'/></operations></primitive>"
        )
    }

    pub fn promotable() -> String {
        format!(
            "<clone id='s-clone'>{}<primitive id='s' class='ocf' provider='lab' type='Service'><operations>\
             <op id='s-promoted' name='monitor' interval='4s' timeout='20s' role='Promoted'/>\
             <op id='s-other' name='monitor' interval='5s' timeout='20s'/></operations></primitive></clone>",
            cib::set("meta_attributes", "s-clone", &[("promotable", "true")]),
        )
    }

    fn usual() -> (String, String) {
        let meta = cib::set("meta_attributes", "d", &[("migration-threshold", "2")]);
        let constraints = "<rsc_location id='d-prefers' rsc='d' node='node2' score='10'/>";
        (Bed::service("d", &meta, 1) + &Bed::promotable(), constraints.to_owned())
    }

    /// Nodes that have power, without daemons.
    pub fn dark(self) -> Cluster {
        let hosts = (1..=self.setup.nodes).map(node_name).collect::<Vec<_>>().join(" ");
        let devices = self.devices.unwrap_or_else(|| cib::fence_device("F", &hosts, &[]));
        let (resources, constraints) = self.resources.unwrap_or_else(Bed::usual);
        let setup = Setup { resources: devices + &resources, constraints, ..self.setup };
        let setup = self.options.iter().fold(setup, |all, (name, value)| all.option(name, value));
        Cluster { lab: setup.build(), marked: 0 }
    }

    /// A cluster that runs and is idle.
    pub fn settled(self) -> Cluster {
        self.dark().started_up()
    }
}

pub struct Cluster {
    lab: cluster_lab::Cluster,
    /// The number of events at the last [`Cluster::mark`].
    marked: usize,
}

impl Deref for Cluster {
    type Target = cluster_lab::Cluster;

    fn deref(&self) -> &Self::Target {
        &self.lab
    }
}

impl Cluster {
    pub fn start_all(&self) {
        for node in self.nodes() {
            self.start(node.name());
        }
    }

    /// Starts all daemons, and waits until the cluster is idle.
    pub fn started_up(mut self) -> Cluster {
        self.start_all();
        self.until("all is started", |status| {
            let promotable = !status.active.contains_key("s") || status.promoted("s").len() == 1;
            status.active.contains_key("F") && status.active.contains_key("d") && promotable
        });
        self.settle();
        self.mark();
        self
    }

    /// A node that is on, other than these.
    pub fn other_than(&self, names: &[&str]) -> String {
        let found = self.nodes().into_iter().rfind(|node| !names.contains(&node.name()));
        found.expect("a node").name().to_owned()
    }

    /// Powers a node off, and returns the time just before.
    pub fn kill(&self, node: &str) -> u128 {
        self.machine(node).power_off()
    }

    pub fn cable(&self, node: &str, plugged: bool) {
        self.machine(node).set_links(plugged);
    }

    /// Shuts a node's daemon down, and returns its exit status. The node stays on.
    pub fn leave(&self, node: &str) -> Option<i32> {
        self.stack().stop(&self.machine(node))
    }

    /// A node's supervisor.
    pub fn daemon(&self, node: &str) -> Daemon {
        self.machine(node).daemon("node")
    }

    pub fn subsystem(&self, node: &str, name: &str) -> Vec<Process> {
        self.stack().subsystem(&self.machine(node), name)
    }

    pub fn signal(&self, node: &str, subsystem: &str, signal: Signal) {
        let found = self.subsystem(node, subsystem);
        assert!(!found.is_empty(), "no {subsystem} on {node}");
        found.iter().for_each(|process| process.signal(signal));
    }

    /// The processes that `ocf:lab:Service` has started on a node.
    pub fn services(&self, node: &str) -> Vec<Process> {
        let all = self.machine(node).processes().into_iter();
        all.filter(|process| process.arguments == ["sleep", "100000"]).collect()
    }

    pub fn kill_service(&self, resource: &str, node: &str) {
        let places = self.agents().places(resource);
        assert!(places.contains(&node.to_owned()), "{resource} is on {places:?}, not on {node}");
        self.agents().crash(resource, &self.machine(node));
    }

    pub fn fencing(&self, mode: FenceMode) {
        self.fence_device().set_mode(mode);
    }

    pub fn orders(&self) -> Vec<Fencing> {
        self.fence_device().history()
    }

    pub fn fenced(&self) -> Vec<String> {
        self.fence_device().targets()
    }

    /// Runs a script on a node that is on.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        self.nodes()[0].run(script)
    }

    /// Adds to a section of the CIB.
    pub fn create(&self, section: &str, xml: &str) {
        self.run(&format!("cibadmin -C -o {section} -p <<'END'\n{xml}\nEND"));
    }

    pub fn status_at(&self, node: &str) -> Option<Status> {
        Status::of(&self.machine(node))
    }

    /// Like `wait_until`, and prints the status after a timeout.
    #[track_caller]
    pub fn wait(&self, what: &str, mut holds: impl FnMut() -> bool) {
        let held = cluster_lab::poll(TIMEOUT, || holds().then_some(()));
        assert!(held.is_some(), "timeout after {TIMEOUT:?}: {what}\n{:#?}", self.status());
    }

    /// Waits for an idle DC and then for a status: the node that is asked may lag behind.
    #[track_caller]
    pub fn settled_with(&self, what: &str, holds: impl FnMut(&Status) -> bool) -> Status {
        self.settle();
        self.until(what, holds)
    }

    /// Waits until each node's own CIB has this value of a cluster option.
    #[track_caller]
    pub fn until_read(&self, option: &str, value: &str) {
        for node in self.nodes() {
            wait_until(&format!("{option} is {value} on {}", node.name()), || {
                node.sh(&format!("crm_attribute -n {option} -G -q")).stdout.trim() == value
            });
        }
    }

    /// Where `d` runs, once it runs on one node.
    pub fn place(&self) -> String {
        let status = self.until("d runs on one node", |status| status.places("d").len() == 1);
        status.places("d")[0].to_owned()
    }

    pub fn mark(&mut self) {
        self.marked = self.agents().events().len();
    }

    /// The events of all resources since the mark.
    pub fn changes(&self) -> Vec<Event> {
        let events = self.agents().events().into_iter().skip(self.marked);
        events.filter(|event| event.action != "off").collect()
    }

    pub fn did(&self, resource: &str, action: &str) -> Vec<Event> {
        let events = self.changes().into_iter();
        events.filter(|event| event.resource == resource && event.action == action).collect()
    }

    /// Waits for a start of `d`, since the mark, on a node that `wanted` accepts.
    #[track_caller]
    pub fn started(&self, wanted: impl Fn(&str) -> bool) -> Event {
        wait_for("d is started", || self.did("d", "start").into_iter().find(|it| wanted(&it.node)))
    }

    /// Whether all other nodes follow the DC, and all have the same CIB.
    fn agrees(&self) -> bool {
        let Some(dc) = self.idle_dc() else { return false };
        let nodes = self.nodes();
        let follows = |node: &Machine| {
            node.controller_state().as_deref() == Some("S_NOT_DC")
                && Status::of(node).is_some_and(|status| status.dc.as_ref() == Some(&dc))
        };
        let cibs: Vec<_> = nodes.iter().map(|node| node.sh("cibadmin -Q -l").ok()).collect();
        cibs.windows(2).all(|pair| pair[0].is_some() && pair[0] == pair[1])
            && nodes.iter().filter(|node| node.name() != dc).all(follows)
    }

    /// Expects that all nodes come to agree, that no resource has run twice, and that no daemon has panicked.
    #[track_caller]
    pub fn finish(self) {
        self.settle();
        self.wait("all nodes agree", || self.agrees());
        assert_eq!(self.agents().overlaps(), []);
        let signs = ["panicked", "stack overflow", "Segmentation fault", "Aborted"];
        for node in self.machines() {
            let log = self.daemon(node.name()).log();
            assert_eq!(log.lines().find(|line| signs.iter().any(|it| line.contains(it))), None);
        }
    }
}
