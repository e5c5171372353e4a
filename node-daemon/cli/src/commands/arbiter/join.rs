//! The arbiter's side of `arbiter --join`.

use std::net::IpAddr;
use std::time::Duration;

use cluster_admin::systemd;
use cluster_admin::systemd::ARBITER_UNIT;

use super::messages::{Enrollment, Introduction, Outcome};
use super::store::{Locked, Store};
use super::{Error, control};
use crate::commands::join::{Contact, resolve};
use crate::join_channel::{Bytes, Channel, Kind};
use crate::setup::{Event, addresses};

/// The member changes the ring, waits for the votes, and may have to undo the change.
const TIMEOUT: Duration = Duration::from_secs(600);

/// What a join has changed on this host.
enum Step {
    CreatedAuthority,
    /// The `systemctl` command that undoes it.
    ChangedUnit(&'static str),
    Enrolled,
}

pub struct Joined {
    pub cluster: String,
    pub device_votes: u32,
    pub expected_votes: u32,
}

/// Whether this is a repeat with a pre-shared token, which would wait for a member that no longer listens.
pub fn has_joined(store: &Store, contact: &Contact) -> Result<bool, Error> {
    if !contact.token.is_preshared() {
        return Ok(false);
    }
    let nodes = control::status(store)?.map(|server| server.nodes).unwrap_or_default();
    Ok(resolve(&contact.member).any(|ip| nodes.iter().any(|it| it.address.to_canonical() == ip)))
}

/// Makes this host the arbiter of a cluster. The nodes reach it at `address`, or else at the one that the member sees.
pub fn join(
    store: &Store,
    contact: &Contact,
    address: Option<String>,
    report: &mut dyn FnMut(Event),
) -> Result<Joined, Error> {
    let mut channel = contact.connect(Kind::Arbiter, report)?;
    let introduction: Introduction = channel.receive(TIMEOUT)?;
    let cluster = &introduction.cluster;
    let own: Vec<IpAddr> = addresses::interfaces().into_iter().map(|(_, ip)| ip).collect();
    let checked = check_host(&introduction, &cluster_admin::host_name(), &own);
    let locked = checked.and_then(|()| store.lock()).inspect_err(|error| channel.refuse(error))?;
    let mut steps = Vec::new();
    let outcome = match enroll(store, &locked, cluster, &mut steps) {
        Ok((port, credentials)) => {
            exchange(&mut channel, &Enrollment { host: address, port, credentials })
        }
        Err(error) => {
            channel.refuse(&error);
            Err(error)
        }
    };
    match outcome {
        Ok(Outcome::Added { device_votes, expected_votes, warnings }) => {
            warnings.into_iter().map(Event::Warning).for_each(report);
            Ok(Joined { cluster: cluster.clone(), device_votes, expected_votes })
        }
        Ok(Outcome::InDoubt(reason)) => Err(Error::InDoubt { cluster: cluster.clone(), reason }),
        Err(error) => match undo(store, &locked, cluster, &steps) {
            Ok(()) => Err(error),
            Err(second) => {
                Err(Error::NotRolledBack { cause: error.into(), rollback: second.into() })
            }
        },
    }
}

/// `Err` only if the cluster is known to be unchanged.
fn exchange(channel: &mut Channel, enrollment: &Enrollment) -> Result<Outcome, Error> {
    match channel.send(enrollment).and_then(|()| channel.receive(TIMEOUT)) {
        Err(error @ crate::join_channel::Error::Refused(_)) => Err(error.into()),
        outcome => Ok(outcome.unwrap_or_else(|error| Outcome::InDoubt(error.to_string()))),
    }
}

/// An arbiter on a node would fail together with that node. Loopback addresses identify no host.
fn check_host(introduction: &Introduction, name: &str, own: &[IpAddr]) -> Result<(), Error> {
    let is_own = |address: &IpAddr| !address.is_loopback() && own.contains(address);
    let is_this_host = |(node, addresses): &&(String, Vec<IpAddr>)| {
        node.eq_ignore_ascii_case(name) || addresses.iter().any(is_own)
    };
    match introduction.nodes.iter().find(is_this_host) {
        None => Ok(()),
        Some((node, _)) => {
            Err(Error::IsNode { node: node.clone(), cluster: introduction.cluster.clone() })
        }
    }
}

/// Makes a running server accept the cluster. Returns its port and the cluster's credentials.
fn enroll(
    store: &Store,
    locked: &Locked<'_>,
    cluster: &str,
    steps: &mut Vec<Step>,
) -> Result<(u16, Bytes), Error> {
    if !store.has_authority() {
        steps.push(Step::CreatedAuthority);
    }
    store.check_new(cluster)?;
    let (certificate, credentials) = locked.authority()?.cluster_credentials(cluster)?;
    if store.is_default() && systemd::is_booted() {
        start_unit(store, steps)?;
    }
    let port = super::status(store, |_| ())?.port;
    locked.enroll(cluster, certificate.der())?;
    steps.push(Step::Enrolled);
    control::reload(store)?;
    Ok((port, Bytes(credentials.into_bytes())))
}

fn start_unit(store: &Store, steps: &mut Vec<Step>) -> Result<(), Error> {
    if control::status(store)?.is_none() {
        steps.push(Step::ChangedUnit("stop"));
        systemd::run(&["start", ARBITER_UNIT]).map_err(Error::NotStarted)?;
    }
    if systemd::run(&["is-enabled", ARBITER_UNIT]).is_err() {
        systemd::run(&["enable", ARBITER_UNIT]).map_err(Error::Systemd)?;
        steps.push(Step::ChangedUnit("disable"));
    }
    Ok(())
}

/// Attempts every step, and returns the first error.
fn undo(store: &Store, locked: &Locked<'_>, cluster: &str, steps: &[Step]) -> Result<(), Error> {
    let results = steps.iter().rev().map(|step| match step {
        Step::Enrolled => locked.forget(cluster).and_then(|()| control::reload(store).map(drop)),
        Step::ChangedUnit(command) => {
            systemd::run(&[command, ARBITER_UNIT]).map_err(Error::Systemd)
        }
        Step::CreatedAuthority => locked.remove_authority(),
    });
    results.collect::<Vec<_>>().into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_recognized_by_its_name_or_by_an_address() {
        let ip = |text: &str| text.parse::<IpAddr>().unwrap();
        let nodes = vec![("anna".to_owned(), vec![ip("192.0.2.1"), ip("127.0.0.1")])];
        let introduction = Introduction { cluster: "shop".to_owned(), nodes };
        for (name, address, is_node) in
            [("Anna", "192.0.2.3", true), ("cleo", "192.0.2.1", true), ("cleo", "127.0.0.1", false)]
        {
            assert_eq!(check_host(&introduction, name, &[ip(address)]).is_err(), is_node, "{name}");
        }
    }
}
