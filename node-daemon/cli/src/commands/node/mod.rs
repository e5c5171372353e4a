//! The subcommands of `node`.

pub mod cli;
mod confirm_down;
mod fence;
mod replace;
mod set_address;

pub use confirm_down::confirm_down;
pub use fence::fence;
pub use replace::replace;
pub use set_address::{NewAddress, set_address};

use std::time::Duration;

use cluster_admin::pipeline;
use cluster_admin::pipeline::goal::{Goal, final_status};
use cluster_admin::pipeline::settings::Change;
use cluster_admin::pipeline::{Error, Event, Events, Options, Outcome};
use cluster_client::control::{Control, RingReport};
use policy_engine::status::{Instance, NodeState, Resource};

const STANDBY: &str = "standby";

/// Puts a node in standby permanently, and waits until its resources have moved or stopped.
/// Without `force`, it refuses to leave a promotable clone without a primary, or a primary without its replicas.
pub fn drain(
    name: &str,
    force: bool,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let (node, status) = (pipeline.node(name)?, pipeline.status.clone());
        let name = &node.name;
        pipeline.affects_unless_retried(
            status.typed().instances().filter(|it| it.nodes.contains(name)).map(Instance::name),
        );
        let goal = Goal::All(vec![Goal::Standby(name.clone(), true), Goal::Drained(name.clone())]);
        let change = Change::of_node(status.cib(), name, STANDBY, true)?;
        let forecast = pipeline.settle(change.applied_to(status.cib())?)?;
        pipeline.protect_replication(&forecast, force)?;
        let after = final_status(&forecast);
        // A primary that is going down anyway is no reason to refuse.
        let unchanged = final_status(&pipeline.forecast(&[])?);
        let primaries = unchanged.resources().filter(|resource| resource.has_primary());
        for Resource { id, .. } in primaries
            .filter(|resource| !after.resource(&resource.id).is_some_and(Resource::has_primary))
        {
            if !force {
                let reason = format!(
                    "without {name}, no replica can become the primary. --force drains the node anyway"
                );
                return Err(Error::Impossible {
                    subject: id.clone(),
                    wanted: "promoted anywhere".to_owned(),
                    reason,
                });
            }
            pipeline.note(format!("{id} is left without a primary"));
        }
        pipeline.change(&change, &goal, |_| format!("{name} is in standby, and runs no resources"))
    })
}

/// Takes a node out of permanent and transient standby, and waits for the resources that start on it.
pub fn online(name: &str, options: &Options<'_>, events: Events<'_>) -> Result<Outcome, Error> {
    pipeline::run(options, events, |pipeline| {
        let node = pipeline.node(name)?;
        let change = Change::of_node(pipeline.status.cib(), &node.name, STANDBY, false)?;
        pipeline.change(&change, &Goal::Standby(node.name.clone(), false), |status| {
            let caveat = match status.node(name) {
                Some(it) if it.state != NodeState::Online => ", but has not joined the cluster",
                Some(it) if it.maintenance => ", but in maintenance",
                _ => "",
            };
            format!("{} is out of standby{caveat}", node.name)
        })
    })
}

/// Polls for something that an administrator or the network has to bring about.
pub(crate) fn wait_until(
    goal: &str,
    timeout: Duration,
    options: &Options<'_>,
    events: Events<'_>,
    is_reached: impl Fn() -> Result<bool, Error>,
) -> Result<(), Error> {
    events(Event::Waiting(goal));
    let is_reached = cluster_client::poll(timeout, || match is_reached()? {
        false if (options.is_cancelled)() => Err(Error::Interrupted),
        is_reached => Ok((is_reached, is_reached)),
    })?;
    if is_reached { Ok(()) } else { Err(Error::TimedOut(goal.to_owned())) }
}

/// The links to a node count as connected for some seconds after it has left, which would refuse a valid request.
fn await_link_timeouts(control: &Control) {
    let is_in_flux = |report: RingReport| {
        let Some(ring) = &report.ring else { return true };
        report.links.iter().any(|link| link.connected && !ring.members.contains(&link.node))
    };
    crate::setup::wait_for(Duration::from_secs(15), || {
        (!control.status().is_ok_and(is_in_flux)).then_some(())
    });
}
