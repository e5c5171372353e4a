//! The arbiter's side of `arbiter --join`.

use std::net::IpAddr;
use std::time::Duration;

use anstream::println;
use cluster_join::{Bytes, Channel, Error, Kind};

use super::control;
use super::messages::{Enrollment, Introduction, Outcome};
use super::serve::how_to_start;
use super::store::{Locked, Store};
use crate::install::{ARBITER_UNIT, systemd};
use crate::setup::{self, addresses};

/// The member changes the ring, waits for the votes, and may have to undo the change.
const TIMEOUT: Duration = Duration::from_secs(600);

/// What a join has changed on this host.
enum Step {
    CreatedAuthority,
    /// The `systemctl` command that undoes it.
    ChangedUnit(&'static str),
    Enrolled,
}

pub(super) fn join(
    store: &Store,
    host: &str,
    token: &str,
    address: Option<String>,
) -> Result<(), String> {
    let token = setup::read_token(token)?;
    let mut channel = cluster_join::connect(host, &token, Kind::Arbiter)?;
    let introduction: Introduction = channel.receive(TIMEOUT)?;
    let cluster = &introduction.cluster;
    let own: Vec<IpAddr> = addresses::interfaces().into_iter().map(|(_, ip)| ip).collect();
    let checked = check_host(&introduction, &crate::node::host_name(), &own);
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
            setup::warn(&warnings);
            println!("This host is now the arbiter of cluster {cluster}.");
            match device_votes {
                0 => println!("It gets its vote when the cluster has a second node."),
                _ => println!(
                    "It has {device_votes} of {expected_votes} votes, and all nodes count it."
                ),
            }
            Ok(())
        }
        Ok(Outcome::InDoubt(reason)) => Err(format!(
            "{reason}. The cluster may use this arbiter, so it stays enrolled; see `understudy arbiter \
             status`. To start over, run `understudy ring remove-device` on a node and `understudy \
             arbiter forget {cluster}` here"
        )),
        Err(error) => match undo(store, &locked, cluster, &steps) {
            Ok(()) => Err(error),
            Err(second) => {
                Err(format!("{error}. Undoing the changes on this host failed: {second}"))
            }
        },
    }
}

/// `Err` only if the cluster is known to be unchanged.
fn exchange(channel: &mut Channel, enrollment: &Enrollment) -> Result<Outcome, String> {
    match channel.send(enrollment).and_then(|()| channel.receive(TIMEOUT)) {
        Err(Error::Refused(reason)) => Err(reason),
        outcome => Ok(outcome.unwrap_or_else(|error| Outcome::InDoubt(error.to_string()))),
    }
}

/// An arbiter on a node would fail together with that node. Loopback addresses identify no host.
fn check_host(introduction: &Introduction, name: &str, own: &[IpAddr]) -> Result<(), String> {
    let is_own = |address: &IpAddr| !address.is_loopback() && own.contains(address);
    let is_this_host = |(node, addresses): &&(String, Vec<IpAddr>)| {
        node.eq_ignore_ascii_case(name) || addresses.iter().any(is_own)
    };
    match introduction.nodes.iter().find(is_this_host) {
        None => Ok(()),
        Some((node, _)) => Err(format!(
            "this host is node {node} of cluster {}; the arbiter must run on a host outside the cluster",
            introduction.cluster
        )),
    }
}

/// Makes a running server accept the cluster. Returns its port and the cluster's credentials.
fn enroll(
    store: &Store,
    locked: &Locked<'_>,
    cluster: &str,
    steps: &mut Vec<Step>,
) -> Result<(u16, Bytes), String> {
    if !store.has_authority() {
        steps.push(Step::CreatedAuthority);
    }
    store.check_new(cluster)?;
    let (certificate, credentials) = locked.authority()?.cluster_credentials(cluster)?;
    if store.is_default() && systemd::is_booted() {
        start_unit(store, steps)?;
    }
    locked.enroll(cluster, certificate.der())?;
    steps.push(Step::Enrolled);
    let stopped = || format!("the server is not running. {}", how_to_start(store));
    Ok((control::reload(store)?.ok_or_else(stopped)?.port, Bytes(credentials.into_bytes())))
}

fn start_unit(store: &Store, steps: &mut Vec<Step>) -> Result<(), String> {
    if control::status(store)?.is_none() {
        steps.push(Step::ChangedUnit("stop"));
        systemd::run(&["start", ARBITER_UNIT]).map_err(|error| {
            format!("{error}\nAnother server, such as corosync-qnetd, may be using the port")
        })?;
    }
    if systemd::run(&["is-enabled", ARBITER_UNIT]).is_err() {
        systemd::run(&["enable", ARBITER_UNIT]).map_err(|error| error.to_string())?;
        steps.push(Step::ChangedUnit("disable"));
    }
    Ok(())
}

/// Attempts every step, and returns the first error.
fn undo(store: &Store, locked: &Locked<'_>, cluster: &str, steps: &[Step]) -> Result<(), String> {
    let results = steps.iter().rev().map(|step| match step {
        Step::Enrolled => locked.forget(cluster).and_then(|()| control::reload(store).map(drop)),
        Step::ChangedUnit(command) => {
            systemd::run(&[command, ARBITER_UNIT]).map_err(|error| error.to_string())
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
