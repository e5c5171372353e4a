//! `node set-address`.
//!
//! A member stays in the ring over another link meanwhile. If there is none, a temporary one connects its new address
//! with the other nodes. Each step is a change on all nodes or none, and a repeat does the remaining ones.
//!
//! Hosts that cannot reach each other make the same edit separately, which gives them the same `config_version`.

use std::net::ToSocketAddrs;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use cib_model::settings::Settings;
use cluster_admin::files::at;
use cluster_admin::pipeline::{Error, Event, Events, Options, Outcome};
use cluster_client::control::{self, Control};
use cluster_client::{Cluster, now};
use cluster_configuration::edit::{Document, Edit, Node};
use cluster_configuration::staged::Staged;
use cluster_configuration::{DEFAULT_PORT, program};

use super::wait_until;
use crate::commands::ring;
use crate::commands::ring::{Cause, Request, Ring};

const TEMPORARY_LINK: u8 = 7;
/// For a link to come up.
const LINK_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY: Duration = Duration::from_millis(500);

pub struct NewAddress<'a> {
    /// A name or id.
    pub node: &'a str,
    pub address: &'a str,
    /// Needed if there are several.
    pub link: Option<u8>,
    pub state: &'a Path,
    /// `corosync.conf` or its directory, for a host whose node is stopped.
    pub config: &'a Path,
    /// Whether to wait until an offline node is back.
    pub wait: bool,
}

/// Changes the address on all members of the local ring, or in this host's file if its node is stopped.
pub fn set_address(
    new: &NewAddress<'_>,
    options: &Options<'_>,
    events: Events<'_>,
) -> Result<Outcome, Error> {
    super::await_link_timeouts(&Control::at(new.state));
    let mut ring = match Ring::open(new.state) {
        Err(Cause::LocalNode(control::Error::NotRunning { .. })) => {
            return Ok(edit_file(new, options.dry_run, events)?);
        }
        ring => ring?,
    };
    let node = ring.node(new.node)?;
    refuse_floating(new.address, options)?;
    let plan = Plan::new(new, &ring.file, &node, events)?;
    let (name, address) = (&node.name, new.address);
    let is_connected = |report: &control::RingReport| {
        report.ring.as_ref().is_some_and(|it| it.members.contains(&node.id) && it.members.len() > 1)
    };
    if is_connected(&ring.report) {
        plan.switch_member(&ring, options, events)?;
    } else {
        let absent = ring.report.nodes.iter().filter(|it| !ring.is_member(it.node));
        let (ids, names): (_, Vec<_>) = absent.map(|it| (it.node, it.name.clone())).unzip();
        // While a membership forms, nobody is known to be absent.
        ring.skipped = if ring.report.ring.is_some() { ids } else { Vec::new() };
        if plan.old != address {
            let request = Request::Edit(plan.edit(plan.link, address));
            note(ring.change(&request, options.dry_run, &mut drop)?.warnings, events);
        }
        if !names.is_empty() {
            events(Event::Note(format!(
                "this change does not reach {}; if you have not yet, run `{} node set-address {name} {address} --link {}` there",
                names.join(", "),
                program::name(),
                plan.link
            )));
        }
        if new.wait && !options.dry_run && !names.is_empty() {
            let is_back =
                || Ok(is_connected(&Control::at(new.state).status().map_err(Cause::from)?));
            wait_until(
                &format!("{name} to enter the ring"),
                options.timeout,
                options,
                events,
                is_back,
            )
            .map_err(|error| Error::InEffect(error.into()))?;
        }
    }
    Ok(if options.dry_run {
        Outcome::DryRun
    } else {
        Outcome::Reached(format!("The members have the address {address} for {name}"))
    })
}

fn note(warnings: Vec<String>, events: Events<'_>) {
    warnings.into_iter().map(Event::Note).for_each(events);
}

/// An address that a resource moves would take the node out of the ring. With only messaging running, none is known.
fn refuse_floating(address: &str, options: &Options<'_>) -> Result<(), Error> {
    let Ok(status) = Cluster::at(options.place.clone()).status() else { return Ok(()) };
    let resolved = Vec::from_iter(
        (address, 0).to_socket_addrs().into_iter().flatten().map(|socket| socket.ip()),
    );
    let settings = Settings::at(status.cib(), now());
    let nodes = || status.nodes().iter().map(|node| Some(&*node.name));
    let owner = status.resources().iter().find(|resource| {
        let values = nodes().map(|node| settings.parameters(&resource.id, node));
        let texts =
            values.flat_map(|values| ["ip", "ipv6addr"].map(|name| values.get(name))).flatten();
        !resource.agent.starts_with("stonith:")
            && texts.filter_map(|text| text.parse().ok()).any(|own| resolved.contains(&own))
    });
    owner.map_or(Ok(()), |resource| {
        Err(Error::Impossible {
            subject: address.to_owned(),
            wanted: "a fixed address of the node".to_owned(),
            reason: format!("it belongs to the resource {}", resource.id),
        })
    })
}

fn edit_file(new: &NewAddress<'_>, dry_run: bool, events: Events<'_>) -> Result<Outcome, Cause> {
    let path = if new.config.is_dir() { &new.config.join("corosync.conf") } else { new.config };
    let content = fs::read(path).map_err(at(path))?;
    let file = Document::parse(&content)?;
    let node = file.node(new.node)?;
    let plan = Plan::new(new, &file, &node, events)?;
    events(Event::Note(format!(
        "the node on this host is stopped, so only {} changes; run this command on the others too",
        path.display()
    )));
    if dry_run {
        return Ok(Outcome::DryRun);
    }
    if plan.old != new.address {
        let edited = file.edited(&plan.edit(plan.link, new.address))?;
        let staged = Staged::create(path, fastrand::u64(..), (&content, &edited), &[]);
        staged.and_then(|staged| staged.install()).map_err(at(path))?;
    }
    Ok(Outcome::Reached(format!("{} has the address {} on this host", node.name, new.address)))
}

struct Plan<'a> {
    new: &'a NewAddress<'a>,
    node: &'a Node,
    link: u8,
    old: String,
    /// Whether the file has one link, apart from a temporary one that an interrupted run has left.
    is_only_link: bool,
}

impl<'a> Plan<'a> {
    /// Checks the change, and announces it.
    fn new(
        new: &'a NewAddress<'a>,
        file: &Document,
        node: &'a Node,
        events: Events<'_>,
    ) -> Result<Plan<'a>, Cause> {
        let is_copy_of = |link| {
            let mut others = file.nodes().into_iter().filter(|it| it.id != node.id);
            others.all(|it| it.addresses.get(&link) == it.addresses.get(&TEMPORARY_LINK))
        };
        let only = match Vec::from_iter(file.links())[..] {
            [link] => Some(link),
            [link, TEMPORARY_LINK] if is_copy_of(link) => Some(link),
            _ => None,
        };
        let link = new.link.or(only).ok_or(Cause::AmbiguousLink)?;
        let old = node.addresses.get(&link).cloned().unwrap_or_default();
        let is_only_link = only == Some(link) && link != TEMPORARY_LINK;
        let plan = Plan { new, node, link, old, is_only_link };
        file.edited(&plan.edit(link, new.address))?;
        let change = format!("link {link} of {}: {} -> {}", node.name, plan.old, new.address);
        events(Event::Note(change + "; this stops and moves no resource"));
        if plan.old != new.address || is_only_link && file.links().len() > 1 {
            events(Event::Changing);
        }
        Ok(plan)
    }

    fn edit(&self, link: u8, address: &str) -> Edit {
        Edit::SetAddresses(self.node.id.to_string(), [(link, address.to_owned())].into())
    }

    fn switch_member(
        &self,
        ring: &Ring,
        options: &Options<'_>,
        events: Events<'_>,
    ) -> Result<(), Error> {
        let (address, link) = (self.new.address, self.link);
        let has_leftover = self.is_only_link && self.node.addresses.contains_key(&TEMPORARY_LINK);
        let remove_temporary = || self.finish(Edit::RemoveLink(TEMPORARY_LINK)).map(drop);
        if self.old == address {
            return if has_leftover && !options.dry_run { remove_temporary() } else { Ok(()) };
        }
        let port = ring.file.map().number(&format!("totem.interface.{link}.mcastport"));
        let port = port.and_then(|it| it.try_into().ok()).unwrap_or(DEFAULT_PORT + u16::from(link));
        let spare_port = port.saturating_add(1);
        let first = if has_leftover {
            self.edit(TEMPORARY_LINK, address)
        } else if self.is_only_link {
            events(Event::Note(format!(
                "a temporary link needs UDP port {spare_port} between all nodes"
            )));
            let entry = |mut it: Node| Some((it.id.to_string(), it.addresses.remove(&link)?));
            let present = ring.file.nodes().into_iter().filter_map(entry);
            let addresses =
                present.chain([(self.node.id.to_string(), address.to_owned())]).collect();
            Edit::AddLink { link: TEMPORARY_LINK, addresses, port: Some(spare_port) }
        } else {
            self.edit(link, address)
        };
        note(ring.change(&Request::Edit(first), options.dry_run, &mut drop)?.warnings, events);
        if options.dry_run {
            return Ok(());
        }
        if self.is_only_link {
            self.await_link(TEMPORARY_LINK, spare_port, options, events)
                .and_then(|()| self.finish(self.edit(link, address)))
                .map(|warnings| note(warnings, events))
                .or_else(|error| remove_temporary().and(Err(error)))?;
        }
        let result = self.await_link(link, port, options, events);
        if result.is_err() {
            self.finish(self.edit(link, &self.old))?;
        }
        if self.is_only_link { remove_temporary().and(result) } else { result }
    }

    /// Waits for the connections between the local node and the new address.
    fn await_link(
        &self,
        link: u8,
        port: u16,
        options: &Options<'_>,
        events: Events<'_>,
    ) -> Result<(), Error> {
        let is_up = || {
            let report = Control::at(self.new.state).status().map_err(Cause::from)?;
            let mut ends = report
                .links
                .iter()
                .filter(|it| it.link == link && [it.node, report.node].contains(&self.node.id))
                .peekable();
            Ok(ends.peek().is_some() && ends.all(|it| it.connected))
        };
        let (address, timeout) = (self.new.address.to_owned(), options.timeout.min(LINK_TIMEOUT));
        match wait_until(&format!("{address} on link {link}"), timeout, options, events, is_up) {
            Err(Error::TimedOut(_)) => Err(Cause::Unreachable { address, port }.into()),
            result => result,
        }
    }

    /// Makes a further step, even after an interrupt. Each node rejects it until its own end of the other link is up.
    /// Returns the nodes' warnings.
    fn finish(&self, edit: Edit) -> Result<Vec<String>, Error> {
        let (start, change) = (Instant::now(), edit.into());
        loop {
            match ring::apply(self.new.state, &change) {
                Err(ring::Error::Refused(Cause::Rejected(_))) if start.elapsed() < LINK_TIMEOUT => {
                    thread::sleep(RETRY)
                }
                Err(ring::Error::Refused(cause)) => {
                    return Err(ring::Error::Unfinished(cause).into());
                }
                result => return Ok(result?.warnings),
            }
        }
    }
}
