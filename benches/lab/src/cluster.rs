//! A lab whose machines are the nodes of one cluster.

use std::ops::Deref;
use std::time::Duration;

use crate::{CorosyncConf, Daemon, Kind, Lab, Machine, Stack, Status, cib, wait_for};

pub fn node_name(number: usize) -> String {
    format!("node{number}")
}

/// The description of a cluster.
#[derive(Debug, Clone)]
pub struct Setup {
    pub stack: Stack,
    /// `Light` or `Loopback`.
    pub kind: Kind,
    pub nodes: usize,
    /// The machines' links. The ring uses only the first unless `corosync` adds others.
    pub links: usize,
    /// Keys of `corosync.conf`, as for [`CorosyncConf::set`]. An empty value removes the key.
    pub corosync: Vec<(String, String)>,
    /// Cluster options.
    pub options: Vec<(String, String)>,
    /// The content of the CIB's sections of these names.
    pub resources: String,
    pub constraints: String,
    /// Changes the CIB before the nodes get it.
    pub edit_cib: fn(String) -> String,
}

impl Setup {
    pub fn new(stack: Stack, nodes: usize) -> Setup {
        let (corosync, options, resources, constraints) = Default::default();
        Setup {
            stack,
            kind: Kind::Light,
            nodes,
            links: 1,
            corosync,
            options,
            resources,
            constraints,
            edit_cib: |cib| cib,
        }
        // Long enough for a host that runs several clusters and a compiler.
        .corosync("totem.token", 2000)
        .corosync("totem.token_coefficient", 0)
        .corosync("totem.interface.linknumber", 0)
        .corosync("totem.interface.knet_ping_interval", 250)
        .corosync("totem.interface.knet_ping_timeout", 1000)
        .corosync("logging.to_stderr", "yes")
        .corosync("logging.to_syslog", "no")
        .corosync("logging.timestamp", "hires")
        // The load average is the host's.
        .option("load-threshold", "9000%")
    }

    pub fn corosync(mut self, path: &str, value: impl ToString) -> Setup {
        self.corosync.push((path.into(), value.to_string()));
        self
    }

    pub fn option(mut self, name: &str, value: &str) -> Setup {
        self.options.retain(|(known, _)| known != name);
        self.options.push((name.into(), value.into()));
        self
    }

    /// Powers on and configures the nodes. No daemon runs yet.
    pub fn build(self) -> Cluster {
        let cluster = Cluster { lab: Lab::with_links(self.links), setup: self };
        let nodes: Vec<Machine> = (0..cluster.setup.nodes).map(|_| cluster.add_node()).collect();
        let (file, cib) = (cluster.setup.corosync_conf(&nodes).to_string(), cluster.setup.cib());
        for node in &nodes {
            node.write(node.config_folder().join("corosync.conf"), &file);
            node.write(node.cib_folder().join("cib.xml"), &cib);
            node.run(match node.kind() {
                Kind::Loopback => r#"chmod -R go= "$LAB_HOME/state""#,
                _ => "cd /var/lib/pacemaker/cib; chmod 600 cib.xml; chown --reference=. cib.xml",
            });
        }
        cluster
    }

    fn corosync_conf(&self, nodes: &[Machine]) -> CorosyncConf {
        let mut file = CorosyncConf::of(nodes);
        if self.kind == Kind::Loopback {
            file = file.set("totem.interface.mcastport", crate::reserve_port());
        }
        self.corosync.iter().fold(file, |file, (path, value)| match value.as_str() {
            "" => file.unset(path),
            _ => file.set(path, value),
        })
    }

    fn cib(&self) -> String {
        let node = |number| format!(r#"<node id="{number}" uname="{}"/>"#, node_name(number));
        let nodes: String = (1..=self.nodes).map(node).collect();
        let options = cib::pairs("cib-bootstrap-options", &self.options);
        (self.edit_cib)(cib::document(&options, &nodes, &self.resources, &self.constraints))
    }
}

/// The machines are `node1`, `node2` and so on. Those beyond [`Setup::nodes`] are remote nodes.
#[derive(Debug)]
pub struct Cluster {
    lab: Lab,
    setup: Setup,
}

impl Deref for Cluster {
    type Target = Lab;

    fn deref(&self) -> &Lab {
        &self.lab
    }
}

impl Cluster {
    pub fn stack(&self) -> &Stack {
        &self.setup.stack
    }

    /// Adds the next machine, with the stack and the key for remote nodes.
    pub fn add_node(&self) -> Machine {
        let machine = self.add(&node_name(self.machines().len() + 1), self.setup.kind);
        self.stack().install(&machine);
        if machine.kind() != Kind::Loopback {
            machine.write("/etc/pacemaker/authkey", [7; 4096]);
            machine.run("cd /etc/pacemaker; chmod 640 authkey; chgrp haclient . authkey");
        }
        machine
    }

    pub fn is_remote(&self, machine: &Machine) -> bool {
        machine.number() > self.setup.nodes
    }

    /// The cluster nodes that have power.
    pub fn nodes(&self) -> Vec<Machine> {
        self.machines().into_iter().take(self.setup.nodes).filter(Machine::is_on).collect()
    }

    /// Powers a node on if it is off, and starts its daemons.
    pub fn start(&self, name: &str) -> Daemon {
        let machine = self.machine(name);
        machine.power_on();
        if self.is_remote(&machine) {
            self.stack().start_remote(&machine, "")
        } else {
            self.stack().start(&machine, "")
        }
    }

    /// The status from the first node that answers.
    pub fn status(&self) -> Option<Status> {
        self.nodes().iter().find_map(Status::of)
    }

    /// Waits for a status that `holds` accepts.
    #[track_caller]
    pub fn until(&self, what: &str, mut holds: impl FnMut(&Status) -> bool) -> Status {
        wait_for(what, || self.status().filter(&mut holds))
    }

    /// The DC, if it is idle and all cluster nodes that have power have joined it.
    pub fn idle_dc(&self) -> Option<String> {
        let nodes = self.nodes();
        let status = Status::of(nodes.first()?)?;
        let dc = nodes.iter().find(|node| status.dc.as_deref() == Some(node.name()))?;
        let joined = nodes.iter().all(|node| status.online.contains(node.name()));
        (joined && dc.controller_state()? == "S_IDLE").then(|| dc.name().to_owned())
    }

    /// Waits until [`Cluster::idle_dc`] holds twice in a row, and returns the DC.
    #[track_caller]
    pub fn settle(&self) -> String {
        wait_for("all nodes have joined an idle DC", || {
            self.idle_dc()?;
            std::thread::sleep(Duration::from_millis(150));
            self.idle_dc()
        })
    }
}

impl Machine {
    /// The state of its controller, such as `S_IDLE` or `S_NOT_DC`.
    pub fn controller_state(&self) -> Option<String> {
        let answer = self.sh("exec timeout 5 crmadmin -S $LAB_MACHINE").text();
        let mut words = answer.split(|c: char| !c.is_ascii_uppercase() && c != '_');
        words.find(|word| word.starts_with("S_")).map(str::to_owned)
    }
}
