//! Starts all nodes, waits for them, and only then lets the resources start.

use std::collections::BTreeMap;
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use cib_model::records::{Record, StartupWait};
use cluster_admin::calls;
use cluster_admin::pipeline::goal::Goal;
use cluster_admin::pipeline::{self, CLIENT, Error, Event, Events, Options, Outcome};
use cluster_admin::systemd::{self, UNIT};
use cluster_client::control::{self, Control, RingReport};
use cluster_client::{Cluster, NodeState, Status};
use cluster_configuration::program;
use cluster_configuration::settings::default_state;

use super::{
    CALL_TIMEOUT, Daemons, NO_UNITS, are_resources_disabled, disable_resources, is_member, refusal,
};
use crate::commands::adopt::hosts::Host;

const RUNNING: &str = "running";
/// A node that runs enters the ring within this time, and then needs no ssh.
const RING_TIME: Duration = Duration::from_secs(3);
/// Between two attempts to start a node, whose host may still be booting.
const RETRY: Duration = Duration::from_secs(10);

pub(super) fn start(
    state: &Path,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    let (control, cluster) =
        (Control::at(state), Cluster::at(options.place.clone()).with_name(CLIENT));
    let is_stopped = match control.status() {
        Err(control::Error::NotRunning { .. }) => true,
        ring => ring.map(|_| false)?,
    };
    if is_stopped && !(state == default_state() && systemd::is_booted()) {
        return Err(refusal(RUNNING, NO_UNITS));
    }
    if options.dry_run {
        let status = cluster.status().ok();
        let missing = if is_stopped {
            vec!["this node, and any other that is stopped".to_owned()]
        } else {
            offline(&control.status()?, status.as_ref())
        };
        if !missing.is_empty() {
            events(Event::Changing);
            events(Event::Note(format!("this would start {}", missing.join(", "))));
            return Ok(Outcome::DryRun);
        }
    } else {
        if is_stopped {
            systemd::run(&["start", UNIT]).map_err(|error| refusal(RUNNING, error))?;
            events(Event::Changing);
        }
        start_nodes(state, &cluster, options, events)?;
    }
    pipeline::run(options, events, |pipeline| {
        if are_resources_disabled(&pipeline.status) {
            // The forecast needs the results of the probes.
            pipeline.status = pipeline.cluster.wait_idle(options.timeout)?;
        }
        let change = disable_resources(&pipeline.status, false)?;
        let missing = offline(&control.status()?, Some(&pipeline.status));
        pipeline.change(&change, &Goal::All(Vec::new()), |_| match missing.join(", ") {
            missing if missing.is_empty() => "The cluster is running on all nodes".to_owned(),
            missing => format!("The cluster is running without {missing}"),
        })
    })
}

/// The nodes of `corosync.conf` that have not joined.
fn offline(ring: &RingReport, status: Option<&Status>) -> Vec<String> {
    let is_online = |name: &str| {
        status.and_then(|status| status.node(name)).is_some_and(|it| it.state == NodeState::Online)
    };
    ring.nodes.iter().map(|node| node.name.clone()).filter(|name| !is_online(name)).collect()
}

/// The attempts to start one node.
#[derive(Default)]
struct Attempts {
    running: Option<JoinHandle<Result<(), String>>>,
    /// When the last one ended, and how.
    last: Option<(Instant, Result<(), String>)>,
}

/// Returns when each node is online, or is known to be down and cannot be started.
fn start_nodes(
    state: &Path,
    cluster: &Cluster,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<(), Error> {
    let (began, mut all, mut reported) = (Instant::now(), BTreeMap::<_, Attempts>::new(), None);
    let missing = cluster_client::poll(options.timeout, || {
        if (options.is_cancelled)() {
            return Err(Error::Interrupted);
        }
        let (ring, status) = (Control::at(state).status()?, cluster.status().ok());
        let mut missing = offline(&ring, status.as_ref());
        for node in ring.nodes.iter().filter(|node| missing.contains(&node.name)) {
            let attempts = all.entry(node.name.clone()).or_default();
            attempts.collect(&node.name, events);
            let is_member = is_member(&ring, node.node);
            if attempts.is_due() && (is_member || began.elapsed() > RING_TIME) {
                let addresses = node.addresses.iter().map(|(_, address)| address.clone());
                let names = Vec::from_iter([node.name.clone()].into_iter().chain(addresses));
                let state = state.to_owned();
                attempts.running =
                    Some(thread::spawn(move || start_node(&state, &names, is_member)));
            }
        }
        missing.retain(|name| {
            let has_failed = matches!(all[name].last, Some((_, Err(_))));
            !(has_failed && status.as_ref().is_some_and(|status| is_known_down(status, name)))
        });
        let missing = missing.join(", ");
        if !missing.is_empty() && reported.replace(missing.clone()).as_ref() != Some(&missing) {
            events(Event::Waiting(&format!("{missing} to join")));
        }
        let is_complete = missing.is_empty();
        Ok((missing, is_complete))
    })?;
    for (name, attempts) in &mut all {
        attempts.collect(name, events);
    }
    if missing.is_empty() {
        return Ok(());
    }
    Err(Error::TimedOut(format!(
        "{missing} to join. Start what is missing, or verify that it is powered off and run `{} node confirm-down`. \
         Then run this command again",
        program::name()
    )))
}

impl Attempts {
    fn is_due(&self) -> bool {
        let has_failed =
            |(at, result): &(Instant, Result<_, _>)| result.is_err() && at.elapsed() > RETRY;
        self.running.is_none() && self.last.as_ref().is_none_or(has_failed)
    }

    fn collect(&mut self, node: &str, events: Events<'_>) {
        let finished = self.running.take_if(|attempt| attempt.is_finished());
        let Some(result) = finished.and_then(|attempt| attempt.join().ok()) else { return };
        match &result {
            Ok(()) => events(Event::Changing),
            Err(_) if self.last.is_some() => {}
            Err(reason) => events(Event::Note(format!("failed to start {node}: {reason}"))),
        }
        self.last = Some((Instant::now(), result));
    }
}

/// `names` are the node's name and its addresses.
fn start_node(state: &Path, names: &[String], is_member: bool) -> Result<(), String> {
    if is_member {
        let answer = calls::ask_when_free(state, &names[0], &Daemons::StartManager, CALL_TIMEOUT);
        return answer.map(drop).map_err(|error| error.to_string());
    }
    let output = Host::reach(names).and_then(|host| host.run(&format!("systemctl start {UNIT}")));
    output.map(drop).map_err(|error| error.to_string())
}

/// Whether the DC would start resources without fencing the node first.
fn is_known_down(status: &Status, name: &str) -> bool {
    status.has_quorum()
        && status.node(name).is_some_and(|node| node.state == NodeState::Offline)
        && !StartupWait::read(status.cib()).any(|wait| wait.node == name)
}
