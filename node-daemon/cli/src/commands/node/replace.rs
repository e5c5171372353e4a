//! `node replace`. The node keeps its id and its vote, so neither quorum nor the CIB changes. A new key keeps the old
//! host out of the ring.

use std::path::Path;

use cluster_admin::pipeline;
use cluster_admin::pipeline::{Error, Event, Events, Options, Outcome};
use cluster_client::NodeState;
use cluster_client::control::Control;
use cluster_configuration::edit::Edit;
use cluster_configuration::program;
use policy_engine::forecast;

use super::wait_until;
use crate::commands::arbiter::REVOKE_CERTIFICATE;
use crate::commands::ring::removal::{check_clean, claims, quorate_status};
use crate::commands::ring::{Cause, Request, Ring};
use crate::commands::token::{DEFAULT_LIFETIME, MAX_LIFETIME, Member, Scope};

/// Locks out the host of a node that is down, and issues a token for a new one. With `wait`, it returns when the
/// node is online.
pub fn replace(
    name: &str,
    state: &Path,
    wait: bool,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    super::await_link_timeouts(&Control::at(state));
    pipeline::run(options, events, |pipeline| {
        let name = &pipeline.node(name)?.name;
        let mut ring = Ring::open(state)?;
        let node = ring.node(name)?;
        if ring.is_member(node.id)
            || ring.report.links.iter().any(|it| it.node == node.id && it.connected)
        {
            return Err(Error::NotDown(node.name));
        }
        check_clean(&quorate_status(&ring, &pipeline.cluster)?, name, false)?;
        if let Some(resource) = claims(&ring, &node)?.pop_first() {
            return Err(Cause::Claimed { resource, node: node.name }.into());
        }
        ring.skipped.push(node.id);
        let (request, lockout) = match ring.key_id()? {
            Some(_) => {
                (Request::RotateKey, "the ring gets a new key, which locks the old host out")
            }
            None => (
                Request::Edit(Edit::Version),
                "the ring is not encrypted, so only config_version locks the old host out",
            ),
        };
        ring.change(&request, true, &mut drop)?;
        pipeline.note(lockout);
        pipeline.note(format!("before the new host joins, make sure that the fence device of {name} switches it, and not the old host"));
        if ring.file.has_device() {
            pipeline.note(format!("the old host has the quorum device's certificate. Unless its disk is lost or wiped, revoke that \
                 after the join. {REVOKE_CERTIFICATE}"));
        }
        let joined = pipeline::continued(
            &pipeline.predict(&[])?,
            &[forecast::Event::NodeJoins(name.clone())],
        )?;
        let forecast = forecast::Forecast::from(joined);
        if !pipeline.announce(&forecast, true)? {
            return Ok(Outcome::DryRun);
        }
        let changed =
            ring.change(&request, false, &mut |event| pipeline.note(event.to_string()))?;
        // That the old host misses the change is its purpose.
        let warnings = changed.warnings.into_iter();
        warnings
            .filter(|it| !it.starts_with(&format!("node {name}:")))
            .for_each(|warning| pipeline.note(warning));

        let lifetime = options.timeout.clamp(DEFAULT_LIFETIME, MAX_LIFETIME);
        let issued = Member::new(state)?.issue(1, lifetime, Scope::Replacement(name.clone()))?;
        let (program, token) = (program::name(), issued.tokens.concat());
        let command = format!("{program} join --node {name} {} {token}", issued.address);
        (pipeline.events)(Event::Join(&command));
        pipeline.has_changed = true;
        if !wait {
            let minutes = lifetime.as_secs() / 60;
            return Ok(Outcome::Reached(format!(
                "A new host can join as {name} within {minutes} min"
            )));
        }
        let cluster = &pipeline.cluster;
        wait_until(
            &format!("the new host of {name}"),
            options.timeout,
            options,
            pipeline.events,
            || Ok(cluster.status()?.node(name).is_some_and(|it| it.state == NodeState::Online)),
        )?;
        Ok(Outcome::Reached(format!("{name} is online on its new host")))
    })
}
