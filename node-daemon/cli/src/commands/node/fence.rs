//! `node fence`.

use std::sync::mpsc;
use std::time::{Duration, Instant};

use cib_model::configuration::watchdog;
use cluster_admin::pipeline;
use cluster_admin::pipeline::goal::Goal;
use cluster_admin::pipeline::{CLIENT, Error, Events, Options, Outcome};
use cluster_client::control::{Control, RingName};
use cluster_client::controller::Controller;
use cluster_client::{Fence, Node};
use cluster_configuration::directories::local_state;
use cluster_incident::event::Event as Recorded;
use policy_engine::forecast::Event;
use policy_engine::status::NodeState;

/// How long a node that is in the ring again may take to start its daemon and record that.
const STARTUP: Duration = Duration::from_secs(30);

/// Reboots another node with its fence device, or powers it off, and waits until its resources are recovered.
pub fn fence(
    name: &str,
    off: bool,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let node = pipeline.node(name)?;
        let name = node.name;
        let local = Controller::connect(&options.place, CLIENT).and_then(|mut it| it.name_of(None));
        if local
            .map_err(cluster_client::Error::from)?
            .is_some_and(|it| it.eq_ignore_ascii_case(&name))
        {
            return Err(Error::LocalNode(name));
        }
        let mut prediction = pipeline.predict(&[])?;
        if !matches!(node.state, NodeState::Offline | NodeState::Unclean) {
            let lost = pipeline::continued(&prediction, &[Event::NodeFails(name.clone())])?;
            prediction = prediction.followed_by(lost);
        }
        let mut forecast = policy_engine::forecast::Forecast::from(prediction);
        if Goal::Clean(name.clone()).require(&forecast).is_err() {
            pipeline.note(format!("the cluster is not expected to be able to fence {name}"));
        } else if !forecast.fenced.contains(&name) {
            forecast.fenced.push(name.clone());
        }
        pipeline.affects_unless_retried(forecast.changes.iter().map(|it| &*it.resource));
        if !pipeline.announce(&forecast, true)? {
            return Ok(Outcome::DryRun);
        }
        let control = Control::at(&local_state());
        let ring = current_ring(&control);
        let request = if off { Fence::off(&name) } else { Fence::reboot(&name) };
        let (cluster, (sender, answer)) = (pipeline.cluster.clone(), mpsc::channel());
        // The node may leave and return before the device answers.
        std::thread::spawn(move || drop(sender.send(cluster.fence(request))));
        let (mut result, mut has_left) = (None, false);
        let waited = pipeline.until(|now| {
            result = result.take().or_else(|| answer.try_recv().ok());
            has_left |= !now.status.node(&name).is_some_and(Node::is_online);
            Ok(match result {
                None => Some(format!("the fencing of {name}")),
                Some(Ok(())) if !has_left => {
                    Some(format!("{name} to leave, after its fence device reported success"))
                }
                Some(_) => None,
            })
        });
        // A node that is back before the wait for its watchdog has ended fails that wait.
        if matches!(result, Some(Err(_)))
            && !off
            && watchdog::is_on(pipeline.status.cib())
            && ring.is_some_and(|ring| is_back_after_reboot(&control, &name, &ring))
        {
            pipeline.has_changed = true;
            return Ok(Outcome::Reached(format!("{name} was reset, and is back")));
        }
        result.transpose()?;
        pipeline.has_changed = true;
        pipeline.account.iter_mut().for_each(|account| account.announce_fencing(&name));
        waited?;
        pipeline.finish(&Goal::Clean(name.clone()), &forecast)?;
        Ok(Outcome::Reached(format!("{name} was fenced")))
    })
}

fn current_ring(control: &Control) -> Option<RingName> {
    control.status().ok()?.ring
}

fn is_back_after_reboot(control: &Control, node: &str, before: &RingName) -> bool {
    let deadline = Instant::now() + STARTUP;
    let has_returned = |ring: RingName| {
        ring.sequence > before.sequence && before.members.iter().all(|id| ring.members.contains(id))
    };
    while !has_rebooted(control, node, before.sequence) {
        if Instant::now() > deadline || !current_ring(control).is_some_and(has_returned) {
            return false;
        }
        std::thread::sleep(Duration::from_millis(500));
    }
    true
}

/// Whether the node has booted, and has met other nodes only in rings after the one with this sequence number.
fn has_rebooted(control: &Control, node: &str, ring: u64) -> bool {
    let records = control.events().map(|records| records.records).unwrap_or_default();
    records.iter().filter(|record| record.node == node).any(|record| {
        let run = record.clock.map(|(run, _)| run);
        let mut entries = record.entries.iter().filter(|entry| Some(entry.run) == run);
        entries.clone().any(|entry| entry.event == Recorded::Started { same_boot: false })
            && entries.all(|entry| match &entry.event {
                Recorded::Ring(own) => own.members.len() < 2 || entry.position.ring.sequence > ring,
                _ => true,
            })
    })
}
