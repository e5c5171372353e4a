//! Sends one alert when a top-level resource is down, has moved or is back.
//!
//! Only good news waits: each failure doubles the time for which a resource must run before it is announced as back.
//! So a resource that keeps failing is announced as down once.

use std::cell::{Cell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::records::{Announced, DeadLink, Record, Records};
use cib_model::self_healing::dead_links;
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document};
use cluster_incident::event::{Failure, agent_text};
use cluster_incident::report::Cause;
use cluster_messages::Finding;
use policy_engine::status::{Instance, NodeState, Resource, Role, Status};

use super::healing::{SOON, publish};
use crate::context::Context;

/// A recovery that is faster gets one message and not two.
const DOWN_AFTER: Duration = Duration::from_secs(15);
/// How long a resource must run to count as recovered, after its first incident and at most.
const SHORTEST_RUN: Duration = Duration::from_secs(5);
const LONGEST_RUN: Duration = Duration::from_secs(1800);
/// After this long without an incident, the earlier ones no longer count.
const CALM: Duration = Duration::from_secs(3600);
/// This many failures without a recovery count as down, however brief each outage is.
const CRASH_LOOP: usize = 5;
/// The announced states. `UP` is followed by the nodes, except for a clone without a primary.
const DOWN: &str = "down";
const UP: &str = "up";

#[derive(Default)]
pub(super) struct Announcements {
    resources: BTreeMap<String, Watched>,
    /// The failures at the last review; `None` before the first.
    known: Option<BTreeSet<String>>,
}

#[derive(Default)]
struct Watched {
    /// The state at the last review, and the time of its last change or failure.
    state: String,
    since: Duration,
    /// The first known cause and the number of failures, since the last announced recovery.
    cause: Option<String>,
    failures: usize,
    /// The node whose loss is that cause.
    lost: Option<String>,
    /// The announced recoveries from failures since it was last calm.
    incidents: u32,
}

/// The CIB of one review.
struct View<'c> {
    cib: &'c Document,
    date: DateTime,
    now: Duration,
    settings: Settings<'c>,
    status: Status,
    failures: Vec<policy_engine::healing::Failure<'c>>,
    /// Of the last assessment of the cluster's health.
    findings: &'c [Finding],
    sets: OnceCell<BTreeMap<String, usize>>,
    next_review: Cell<Option<Duration>>,
}

impl<'c> View<'c> {
    fn review_in(&self, pause: Duration) {
        self.next_review
            .set(Some(self.next_review.get().map_or(pause, |earlier| earlier.min(pause))));
    }

    /// Whether this time has come. If not, there will be a review then.
    fn is_past(&self, time: Duration) -> bool {
        if time > self.now {
            self.review_in(time - self.now);
        }
        time <= self.now
    }

    fn is_online(&self, node: &str) -> bool {
        self.status.node(node).is_some_and(|node| node.state == NodeState::Online)
    }

    fn set_of(&self, id: &str) -> Option<usize> {
        self.sets
            .get_or_init(|| policy_engine::related_resources(self.cib, self.date))
            .get(id)
            .copied()
    }

    fn attribute(&self, failure: &policy_engine::healing::Failure<'_>, name: &str) -> &'c str {
        self.cib.element(failure.element).attribute(name).unwrap_or_default()
    }
}

impl Announcements {
    /// Returns the time until the next review, if one is needed.
    pub fn review(
        &mut self,
        cx: &mut Context,
        cib: &Document,
        findings: &[Finding],
    ) -> Option<Duration> {
        let date = cx.date();
        let view = View {
            cib,
            date,
            now: cx.now.elapsed,
            settings: Settings::at(cib, date),
            status: Status::of_current(cib, date),
            failures: policy_engine::healing::failures(cib).collect(),
            findings,
            sets: OnceCell::new(),
            next_review: Cell::new(None),
        };
        self.announce(cx, &view);
        view.next_review.get()
    }

    fn announce(&mut self, cx: &mut Context, view: &View<'_>) {
        let known =
            self.known.replace(view.failures.iter().map(|failure| failure.id.clone()).collect());
        let new = view
            .failures
            .iter()
            .filter(|failure| known.as_ref().is_some_and(|known| !known.contains(&failure.id)));
        let new = Vec::from_iter(
            new.filter(|failure| failure.counts && failure.on_fail(&view.settings) != "ignore"),
        );
        let mut announced = BTreeMap::from_iter(
            Announced::read(view.cib).map(|record| (record.resource.clone(), record)),
        );
        let (mut earlier, mut records) = (std::mem::take(&mut self.resources), BTreeSet::new());
        let dead = dead_links(view.cib, view.date);
        for resource in view.status.resources().filter(|resource| is_watched(view, resource)) {
            let (id, state) = (&resource.id, state(resource, &dead));
            let record = |time, state: &str| Announced {
                resource: id.clone(),
                time,
                state: state.to_owned(),
            };
            let first = || record(None, if state == DOWN { "" } else { &state });
            let (mut last, mut watched) = (
                announced.remove(id).unwrap_or_else(first),
                earlier.remove(id).unwrap_or_default(),
            );
            // The failure of a replica is no outage.
            let is_clone = resource.instances().any(|part| part.number.is_some());
            let failure = new.iter().find(|failure| {
                resource.instances().any(|part| part.primitive == failure.primitive)
                    && (!is_clone
                        || state == DOWN
                        || nodes(&last.state).any(|node| node == failure.node))
            });
            watched.observe(view.now, &state, failure.is_some());
            if watched.cause.is_none() && (failure.is_some() || state != last.state) {
                let related =
                    || new.iter().find(|failure| view.set_of(failure.primitive) == view.set_of(id));
                let failure = failure.or_else(related).map(|failure| describe(view, failure));
                let is_unclean = |name: &&str| {
                    view.status.node(name).is_some_and(|node| node.state == NodeState::Unclean)
                };
                let lost = nodes(&last.state).find(is_unclean).filter(|_| failure.is_none());
                watched.lost = lost.map(str::to_owned);
                watched.cause = failure.or_else(|| node_cause(cx, view, id, &last.state));
            }
            if watched.announce(cx, view, resource, &last.state) {
                last = record(Some(view.date.epoch()), &watched.state);
            }
            records.insert(last);
            self.resources.insert(id.clone(), watched);
        }
        // A resource that was stopped for its repair is still announced when it is back.
        records.extend(
            announced.into_values().filter(|last| {
                last.state == DOWN && view.status.resource(&last.resource).is_some()
            }),
        );
        publish(cx, view.cib, &Records::of(records));
    }
}

impl Watched {
    fn observe(&mut self, now: Duration, state: &str, has_failed: bool) {
        if self.state != DOWN && now >= self.since + CALM {
            self.incidents = 0;
        }
        if self.state != state || has_failed && state != DOWN {
            (self.state, self.since) = (state.to_owned(), now);
        }
        self.failures += usize::from(has_failed);
    }

    /// Returns whether `self.state` replaces the state that was `last` announced.
    fn announce(
        &mut self,
        cx: &mut Context,
        view: &View<'_>,
        resource: &Resource,
        last: &str,
    ) -> bool {
        let (id, is_looping) = (&resource.id, self.failures >= CRASH_LOOP && last != DOWN);
        let [from, to] = [last, &self.state].map(|state| Vec::from_iter(nodes(state)).join(", "));
        if self.state == DOWN || is_looping {
            let mut related = view.status.instances().filter(|part| part.pending.is_some());
            let is_busy = related.any(|part| view.set_of(&part.primitive) == view.set_of(id));
            if is_busy {
                view.review_in(SOON);
            }
            // A planned move may take long.
            let is_planned =
                is_busy && self.failures == 0 && nodes(last).all(|node| view.is_online(node));
            // It has never run, and other work may come before its first start.
            let is_new = last.is_empty()
                && self.failures == 0
                && view.status.instances().any(|part| part.pending.is_some());
            if is_new {
                view.review_in(SOON);
            }
            // A node that boots without quorum does not know what runs elsewhere.
            let is_unknown = last.is_empty() && !view.status.has_quorum();
            if last == DOWN
                || is_unknown
                || is_planned
                || is_new
                || !is_looping && !view.is_past(self.since + DOWN_AFTER)
            {
                return false;
            }
            let old = view
                .failures
                .iter()
                .filter(|failure| view.set_of(failure.primitive) == view.set_of(id));
            let latest = old.max_by_key(|failure| view.attribute(failure, "last-rc-change"));
            let (first, latest) =
                (self.cause.clone(), latest.map(|failure| describe(view, failure)));
            let unfenced = nodes(last)
                .find(|node| cx.fence_failures.contains_key(*node) && !view.is_online(node));
            let cause = match unfenced {
                Some(node) => {
                    Some(format!("node {node} failed, and so did the attempts to fence it"))
                }
                None if self.failures > 0 => latest.or(first),
                None => first.or(latest),
            };
            let finding = view.findings.iter().find(|finding| finding.subject == *id);
            let cause = cause.as_ref().or(finding.map(|finding| &finding.reason));
            let cause = cause.map_or("`understudy status` has the reason", String::as_str);
            crate::alerts::summary(cx, "down", id, &from, format!("{id} is down: {cause}"));
            DOWN.clone_into(&mut self.state);
            view.review_in(SOON);
            return true;
        }
        let run = (SHORTEST_RUN * (1 << self.incidents.min(16))).min(LONGEST_RUN);
        let is_news = self.state != last || self.failures > 0;
        let run = if self.failures > 0 || last == DOWN { run } else { SHORTEST_RUN };
        if is_news && !view.is_past(self.since + run) {
            return false;
        }
        // A node that an administrator fences is lost before the fencing is reported, but it has not failed.
        let fenced = self.lost.take().filter(|node| cx.recorder.fenced.contains(node));
        let fenced = fenced.map(|node| format!("node {node} was fenced"));
        let cause =
            fenced.or(self.cause.take()).map(|cause| format!(": {cause}")).unwrap_or_default();
        let on = if to.is_empty() { String::new() } else { format!(" on {to}") };
        self.incidents += u32::from(std::mem::take(&mut self.failures) > 0 || last == DOWN);
        let (task, text) = match last {
            _ if !is_news || last.is_empty() => return is_news,
            DOWN => ("back", format!("{id} is back{on}")),
            _ if from == to => ("back", format!("{id} is back{on} after a restart{cause}")),
            _ if from.is_empty() || to.is_empty() => return true,
            _ => ("moved", format!("{id} has moved from {from} to {to}{cause}")),
        };
        crate::alerts::summary(cx, task, id, &to, text);
        true
    }
}

/// Nobody needs a message about what an administrator has stopped or is working on.
fn is_watched(view: &View<'_>, resource: &Resource) -> bool {
    !view.settings.options().flag(ClusterOption::StopAllResources)
        && resource
            .replicas()
            .into_iter()
            .flatten()
            .any(|part| !part.is_fence_device() && (part.managed || part.blocked))
        && !resource.instances().any(|part| part.maintenance && !part.is_running())
}

fn state(resource: &Resource, dead_links: &[(&str, DeadLink)]) -> String {
    let serves = |part: &&Instance| {
        let is_replica =
            part.role == Role::Unpromoted && part.target_role != Some(Role::Unpromoted);
        let is_cut_off = dead_links
            .iter()
            .any(|(address, link)| *address == part.primitive && part.nodes.contains(&link.node));
        part.runs_as(part.role) && !is_replica && !is_cut_off
    };
    let serving = Vec::from_iter(
        resource.replicas().into_iter().filter(|parts| parts.iter().all(serves)).flatten(),
    );
    let located =
        serving.iter().filter(|part| part.number.is_none() || part.role == Role::Promoted);
    let nodes = BTreeSet::from_iter(located.flat_map(|part| &part.nodes));
    nodes.iter().fold(if serving.is_empty() { DOWN } else { UP }.to_owned(), |text, node| {
        format!("{text} {node}")
    })
}

fn nodes(state: &str) -> impl Iterator<Item = &str> {
    state.split(' ').skip(1)
}

fn describe(view: &View<'_>, failure: &policy_engine::healing::Failure<'_>) -> String {
    let number = |name| view.attribute(failure, name).parse().unwrap_or(1);
    let cause = Cause::OperationFailed {
        resource: failure.primitive.to_owned(),
        node: failure.node.to_owned(),
        action: view.attribute(failure, "operation").to_owned(),
        failure: Failure { exit: number("rc-code"), status: number("op-status") },
        exit_reason: agent_text(view.attribute(failure, "exit-reason")),
    };
    cause.to_string()
}

/// What has happened to the cluster, or to a node on which the resource was `last` announced.
fn node_cause(cx: &Context, view: &View<'_>, id: &str, last: &str) -> Option<String> {
    if !view.status.has_quorum() {
        return Some(format!(
            "{} (as seen from {}; another may take over)",
            Cause::QuorumLost,
            cx.name
        ));
    }
    nodes(last).find_map(|name| {
        let node = view.status.node(name)?;
        let mut links = dead_links(view.cib, view.date).into_iter();
        Some(match node.state {
            NodeState::Unclean => format!("node {name} failed"),
            NodeState::Offline if cx.recorder.fenced.contains(name) => {
                format!("node {name} was fenced")
            }
            NodeState::Offline if !node.standby => format!("node {name} left the cluster"),
            _ if view.settings.node(name).get("shutdown").is_some_and(|time| time != "0") => {
                Cause::Shutdown { node: name.to_owned() }.to_string()
            }
            _ if node.standby => format!("{name} is in standby"),
            _ => {
                let (_, link) = links.find(|(address, link)| {
                    link.node == name && view.set_of(address) == view.set_of(id)
                })?;
                format!("link {} of {name} is down", link.link)
            }
        })
    })
}
