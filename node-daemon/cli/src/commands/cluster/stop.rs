//! Stops the resources, then all resource managers, and then messaging. So no node loses quorum while it needs it, and
//! the watchdogs are disarmed first. The local node comes last in each step, so that a repeat can finish the rest.

use std::net::ToSocketAddrs;
use std::path::Path;

use cluster_admin::calls::{self, CallError};
use cluster_admin::files::at;
use cluster_admin::pipeline::goal::Goal;
use cluster_admin::pipeline::{self, Error, Event, Events, Options, Outcome, Pipeline};
use cluster_admin::systemd::{self, MESSAGING_UNIT};
use cluster_client::control::{self, Control};
use cluster_configuration::edit::Document;
use cluster_configuration::settings::default_state;
use cluster_configuration::{DEFAULT_PORT, program};

use super::{CALL_TIMEOUT, Daemons, are_resources_disabled, disable_resources, is_member, refusal};
use crate::commands::node::wait_until;
use crate::commands::ring::{self, Cause};
use crate::setup::addresses;

const STOPPED: &str = "stopped";

/// `config` is `corosync.conf` or its directory.
pub(super) fn stop(
    state: &Path,
    config: &Path,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    let ring = match Control::at(state).status() {
        Err(control::Error::NotRunning { .. }) => return without_node(config),
        ring => ring?,
    };
    let local = ring::name_of(&ring, ring.node);
    let (mut others, mut managers) = (Vec::new(), Vec::new());
    for node in &ring.nodes {
        let name = node.name.clone();
        match calls::ask_when_free(state, &name, &Daemons::Query, CALL_TIMEOUT) {
            Ok(has_manager) => managers.extend(has_manager.then(|| name.clone())),
            Err(CallError::NotAMember) if ring.ring.is_some() && !is_member(&ring, node.node) => {
                events(Event::Note(format!(
                    "{name} is offline or unreachable, and is left as it is"
                )));
                continue;
            }
            Err(error) => return Err(refusal(STOPPED, format!("node {name}: {error}"))),
        }
        others.extend((name != local).then_some(name));
    }
    if !managers.contains(&local) {
        let advice = match managers.first() {
            Some(other) => format!("this node runs only messaging; run this on {other}"),
            None => format!(
                "only messaging runs, so the resources cannot be kept stopped. Run `{} cluster start` first. \
                 If an earlier `cluster stop` was interrupted, run `systemctl stop {MESSAGING_UNIT}` on each node",
                program::name()
            ),
        };
        return Err(refusal(STOPPED, advice));
    }
    if pipeline::run(options, events, stop_resources)? == Outcome::DryRun || options.dry_run {
        return Ok(Outcome::DryRun);
    }
    let local = std::slice::from_ref(&local);
    for step in [Daemons::StopManager, Daemons::StopAll] {
        for nodes in [&others[..], local].into_iter().filter(|nodes| !nodes.is_empty()) {
            stop_daemons(state, nodes, step, options, events).map_err(unfinished)?;
        }
    }
    let goal = "this node's messaging to exit";
    wait_until(goal, options.timeout, options, &mut |_| (), || {
        let is_unit_active = state == default_state() && systemd::runs(MESSAGING_UNIT);
        Ok(!is_unit_active && Control::at(state).status().is_err())
    })
    .map_err(unfinished)?;
    Ok(Outcome::Reached(format!(
        "The cluster is stopped. Its resources stay stopped, also after a reboot, until `{} cluster start`",
        program::name()
    )))
}

fn stop_resources(pipeline: &mut Pipeline<'_>) -> Result<Outcome, Error> {
    let status = pipeline.status.clone();
    // The change would be merged later, and stop the resources of the other partition.
    if !status.has_quorum() && !are_resources_disabled(&status) {
        return Err(refusal(
            STOPPED,
            "this partition has no quorum, so the other nodes may be running",
        ));
    }
    let tickets = status.cib().elements().filter(|it| it.name() == "ticket_state");
    let granted = tickets.filter(|it| cib_model::scalar::is_true(it.attribute("granted")));
    for ticket in granted.filter_map(|it| it.xml_id()) {
        pipeline.note(format!("after the next start, the ticket {ticket} must be granted again"));
    }
    let nodes = status.nodes().iter().filter(|node| status.has_quorum() || node.is_online());
    let goal = Goal::All(nodes.map(|node| Goal::Drained(node.name.clone())).collect());
    let change = disable_resources(&status, true)?;
    let forecast = pipeline.settle(change.applied_to(status.cib())?)?;
    goal.require(&forecast)?;
    let active = status.typed().instances().filter(|it| !it.nodes.is_empty());
    pipeline.affects(active.map(|it| it.name()));
    if !pipeline.announce(&forecast, true)? {
        return Ok(Outcome::DryRun);
    }
    pipeline.carry_out(&change, &goal, &forecast)?;
    Ok(Outcome::Reached(String::new()))
}

/// Repeats the request until it has taken effect, because each node that leaves interrupts the ring.
fn stop_daemons(
    state: &Path,
    nodes: &[String],
    step: Daemons,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<(), Error> {
    let is_manager = matches!(step, Daemons::StopManager);
    let daemon = if is_manager { "the resource manager" } else { "messaging" };
    let goal = format!("{daemon} to stop on {}", nodes.join(", "));
    wait_until(&goal, options.timeout, options, events, || {
        let mut is_done = true;
        for node in nodes {
            is_done &= match calls::ask(state, node, &step, CALL_TIMEOUT) {
                Ok(has_manager) => is_manager && !has_manager,
                Err(CallError::NotAMember | CallError::NoLocalNode) => true,
                // The shutdown kills the process that answers.
                Err(_) => false,
            };
        }
        Ok(is_done)
    })
}

fn unfinished(error: Error) -> Error {
    let cause = format!("{error}. Run this command again to finish").into();
    Error::Step { cause, is_refused: false }
}

/// Members ping every listed node, so a stopped node can tell whether any runs.
fn without_node(config: &Path) -> Result<Outcome, Error> {
    let path = if config.is_dir() { &config.join("corosync.conf") } else { config };
    let content = std::fs::read(path).map_err(at(path)).map_err(Cause::from)?;
    let file = Document::parse(&content).map_err(Cause::from)?;
    for (link, address) in file.nodes().into_iter().flat_map(|node| node.addresses) {
        let port = file.map().number(&format!("totem.interface.{link}.mcastport"));
        let port = port.and_then(|it| it.try_into().ok()).unwrap_or(DEFAULT_PORT + u16::from(link));
        let mut own = (address, port).to_socket_addrs().into_iter().flatten();
        if let Some(member) = own.find_map(|own| addresses::caller(own.ip(), port)) {
            return Err(refusal(
                STOPPED,
                format!("this node is stopped, but {member} runs; run this there"),
            ));
        }
    }
    Ok(Outcome::Reached("This node is stopped, and no other node sends to it".to_owned()))
}
