//! `node fence`.

use std::sync::mpsc;

use cluster_client::controller::Controller;
use cluster_client::{Fence, Node};
use policy_engine::forecast::Event;
use policy_engine::status::NodeState;

use crate::pipeline::goal::Goal;
use crate::pipeline::{self, CLIENT, Error, Events, Options, Outcome};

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
        let mut forecast = pipeline.forecast(&[])?;
        if !matches!(node.state, NodeState::Offline | NodeState::Unclean) {
            let lost = forecast.then(&[Event::NodeFails(name.clone())])?;
            forecast = forecast.followed_by(lost);
        }
        if Goal::Clean(name.clone()).require(&forecast).is_err() {
            pipeline.note(format!("the cluster is not expected to be able to fence {name}"));
        } else if !forecast.fenced.contains(&name) {
            forecast.fenced.push(name.clone());
        }
        pipeline.affects_unless_retried(forecast.changes.iter().map(|it| &*it.resource));
        if !pipeline.announce(&forecast)? {
            return Ok(Outcome::DryRun);
        }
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
        result.transpose()?;
        pipeline.has_changed = true;
        pipeline.account.iter_mut().for_each(|account| account.announce_fencing(&name));
        waited?;
        pipeline.finish(&Goal::Clean(name.clone()), &forecast)?;
        Ok(Outcome::Reached(format!("{name} was fenced")))
    })
}
