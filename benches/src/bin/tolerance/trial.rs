//! One disturbance of a cluster, and its consequences.

use std::thread::sleep;
use std::time::Duration;

use cluster_lab::{Cluster, Lab, Machine, Setup, Stack, cib, node_name, poll, wait_until};

use crate::fault::{Fault, add_disk};

pub const NODES: usize = 3;
pub const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, clap::ValueEnum)]
pub enum Target {
    Dc,
    /// One node that is not the DC
    Other,
    All,
}

impl Target {
    pub fn name(self) -> &'static str {
        match self {
            Target::Dc => "the DC",
            Target::Other => "another node",
            Target::All => "all nodes",
        }
    }
}

/// A cluster with fencing, and a monitored resource on each node.
pub fn start(stack: &Stack, token: Duration, fault: Fault) -> Cluster {
    let names = Vec::from_iter((1..=NODES).map(node_name));
    let mut setup = Setup::new(stack.clone(), NODES)
        .corosync("totem.token", token.as_millis())
        .corosync("totem.fast_exclusion", "")
        .corosync("totem.interface", "")
        .corosync("logging.to_logfile", "yes")
        .corosync("logging.logfile", "/var/log/pacemaker/corosync.log")
        // Shortens the first election, and is deleted after it.
        .option("dc-deadtime", "2s")
        // The nodes start one after another.
        .corosync("quorum.wait_for_all", 1);
    setup.resources = cib::fence_device("power", &names.join(" "), &[]);
    for name in &names {
        setup.resources += &format!(
            r#"<primitive id="on-{name}" class="ocf" provider="lab" type="App"><operations>
               <op id="monitor-{name}" name="monitor" interval="2s" timeout="20s"/></operations></primitive>"#
        );
        setup.constraints +=
            &format!(r#"<rsc_location id="at-{name}" rsc="on-{name}" node="{name}" score="100"/>"#);
    }
    let cluster = setup.build();
    for node in cluster.nodes() {
        if fault == Fault::Disk {
            add_disk(&node);
            stack.start(&node, "PCMK_logfile=/var/log/pacemaker/pacemaker.log");
        } else {
            stack.start(&node, "");
        }
    }
    wait_until("each node runs its resource", || {
        names.iter().all(|name| cluster.agents().places(&format!("on-{name}")) == [name.as_str()])
    });
    cluster.nodes()[0].run("crm_attribute --name dc-deadtime --delete");
    cluster
}

/// Applies the fault for `time`. A library's leader counts as its DC.
pub fn disturb(
    lab: &Lab,
    (dc, all): (&Machine, Vec<Machine>),
    token: Duration,
    (fault, target): (Fault, Target),
    time: Duration,
    write: impl FnOnce(),
) {
    let nodes = match target {
        Target::Dc => vec![dc.clone()],
        Target::Other => vec![all[dc.number() % NODES].clone()],
        Target::All => all,
    };
    // Varies the phase against the cluster's timers.
    sleep(token.mul_f64(0.5 + fastrand::f64() / 2.0));
    fault.apply(lab, &nodes, time, write);
}

/// Disturbs the cluster for `time`, and describes the first harm that follows.
pub fn harm(
    cluster: &Cluster,
    token: Duration,
    case: (Fault, Target),
    time: Duration,
) -> Option<String> {
    let dc = cluster.settle();
    // The journal has every start and stop, and every node that was fenced or has reset itself.
    let earlier = cluster.agents().events().len();
    let recorded = || {
        let event = cluster.agents().events().into_iter().nth(earlier)?;
        Some(format!("{} {} (DC {dc})", event.node, event.action))
    };
    let machine = cluster.machine(&dc);
    // An idle cluster writes nothing.
    let write = || drop(machine.spawn("change", "crm_attribute --name change --update $$"));
    disturb(cluster, (&machine, cluster.nodes()), token, case, time, write);
    // Longer than a token timeout and a consensus timeout that begin only now.
    poll(3 * token, recorded).or_else(|| {
        let recovered = poll(RECOVERY_TIMEOUT, || recorded().or_else(|| cluster.idle_dc()));
        recorded().or_else(|| recovered.is_none().then(|| "no idle DC with all nodes".into()))
    })
}
