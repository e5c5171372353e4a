//! Probes resources before they leave maintenance, because they may have been started, stopped or moved by hand.
//!
//! A resource is probed where its history is erased. Until the result is in, it counts as stopped, so everything that the
//! scheduler would then start or stop is held in maintenance. The holds expire by themselves if the process dies.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use cib_model::settings::hold::Holder;
use cib_model::settings::{MetaAttribute, Scope, Settings};
use cib_model::{Document, Element};
use cluster_client::edit::{self, Edit, location};
use cluster_client::{ErrorKind, Pending, now, scheduled, summary, without_number};
use policy_engine::forecast::ChangeKind;
use policy_engine::status::{InstanceKind, NodeKind, NodeState, Status};

use super::goal::{final_status, instances};
use super::{Error, Pipeline, upgraded};

/// A hold must outlast the probes, even if the command has a short timeout.
const SHORTEST_HOLD: Duration = Duration::from_secs(120);

/// Pairs of a primitive and a node.
type Places = BTreeSet<(String, String)>;

/// The holds of the commands for one node, one top-level resource, or the cluster.
pub(crate) struct Holds {
    tag: String,
}

impl Holds {
    pub fn of(subject: &str) -> Holds {
        Holds { tag: format!("{:.8}-", cib_model::digest::md5_hex(subject.to_lowercase())) }
    }

    /// The holds that an unfinished command for something else has put on a resource and on others.
    pub fn on(resource: Element<'_>) -> Option<Holds> {
        let rest = resource
            .descendants()
            .find_map(|set| set.xml_id()?.strip_prefix(Holder::Probe.prefix()))?;
        Some(Holds { tag: rest.split_inclusive('-').next()?.to_owned() })
    }

    fn includes(&self, set: &Element<'_>) -> bool {
        let rest = set.xml_id().and_then(|id| id.strip_prefix(Holder::Probe.prefix()));
        rest.is_some_and(|rest| rest.starts_with(&self.tag))
    }

    pub fn are_in(&self, cib: &Document) -> bool {
        Holder::Probe.sets(cib).any(|set| self.includes(&set))
    }

    /// The edits that remove these holds, and all that have expired.
    pub fn removal(&self, cib: &Document) -> Result<Vec<Edit>, Error> {
        let today = location::date(SystemTime::now());
        let has_expired = |set: &Element<'_>| {
            set.descendants().filter_map(|part| part.attribute("end")).any(|end| *end < *today)
        };
        Ok(edit::settings(cib, |editor| {
            editor.release(Holder::Probe, |set| self.includes(set) || has_expired(set));
            Ok(())
        })?)
    }
}

/// The name of the setting that puts a scope in maintenance.
pub(crate) fn setting_of(scope: Scope<'_>) -> &'static str {
    if scope == Scope::Cluster { "maintenance-mode" } else { "maintenance" }
}

/// The actions that follow when these histories are erased.
fn after_erasing(cib: &Document, places: &Places) -> Vec<Pending> {
    let mut erased = cib.clone();
    for history in cib.root().descendants().filter(|element| element.name() == "lrm_resource") {
        let node =
            history.ancestors().find_map(|state| state.attribute("uname")).unwrap_or_default();
        let primitive = without_number(history.xml_id().unwrap_or_default());
        if places.contains(&(primitive.to_owned(), node.to_owned())) {
            erased.remove(history.id());
        }
    }
    scheduled(&erased, now())
}

fn probed_place(action: &Pending) -> Option<(String, String)> {
    let place = (action.primitive()?.to_owned(), action.node()?.to_owned());
    (action.action()? == "probe").then_some(place)
}

/// The primitives that leave maintenance, on each node where nobody has watched them.
fn candidates(old: &Status, new: &Status, settings: &Settings<'_>) -> Places {
    let managed = BTreeSet::from_iter(
        new.instances().filter(|part| part.managed).map(|part| &part.primitive),
    );
    let nodes = old.nodes().iter().filter(|node| {
        node.state == NodeState::Online
            && new.node(&node.name).is_some_and(|node| !node.maintenance)
    });
    let (mut places, mut exempt) = (Places::new(), Places::new());
    for part in old.instances().filter(|part| managed.contains(&part.primitive)) {
        let on = |node: &String| (part.primitive.clone(), node.clone());
        // Only the cluster can run these.
        if !matches!(part.kind, InstanceKind::Connection | InstanceKind::FenceDevice) {
            places.extend(
                nodes
                    .clone()
                    .filter(|node| node.maintenance || !part.managed)
                    .map(|node| on(&node.name)),
            );
        }
        // Without the history of its VM or container, a guest would count as lost.
        if part.managed
            || part.kind == InstanceKind::Container
            || settings.meta(&part.primitive).text(MetaAttribute::RemoteNode).is_some()
        {
            exempt.extend(part.nodes.iter().map(on));
        }
    }
    &places - &exempt
}

/// The places that the scheduler would probe. Where `resource-discovery` forbids that, the history is the only record.
fn discoverable(cib: &Document, places: &Places) -> Places {
    places & &after_erasing(cib, places).iter().filter_map(probed_place).collect()
}

fn active(status: &Status, id: &str) -> usize {
    instances(status, id).map(|part| part.nodes.len()).sum()
}

impl Pipeline<'_> {
    /// Where a probe is needed and harmless before the CIB becomes `after`.
    pub fn unwatched(&mut self, after: &Document) -> Result<Places, Error> {
        let cib = upgraded(self.status.cib().clone())?;
        let [old, new] =
            [&cib, &upgraded(after.clone())?].map(|cib| Status::of_current(cib, now()));
        let mut places = candidates(&old, &new, &Settings::at(&cib, now()));
        if places.is_empty() {
            return Ok(places);
        }
        let forecast = self.settle(after.clone())?;
        // A probe would record new parameters as applied, and the restart for them would be lost.
        let restarts = forecast.changes.iter().filter(|change| {
            matches!(change.kind, ChangeKind::Restart | ChangeKind::Reload | ChangeKind::Recover)
        });
        let restarts = restarts.filter_map(|change| {
            Some((
                &change.resource,
                change.from.as_ref().or(change.to.as_ref())?,
                "a restart or reload is due",
            ))
        });
        // It would also end `on-fail=stop`, which is for `resource cleanup` to do.
        let (status, end) =
            (cluster_client::Status::from_cib(after.clone())?, final_status(&forecast));
        let failures = status
            .failures()
            .iter()
            .filter(|failure| active(&end, without_number(&failure.resource)) == 0);
        let failures = failures.map(|failure| {
            (
                &failure.resource,
                &failure.node,
                "a failure keeps it stopped until `resource cleanup`, or a retry by self-healing",
            )
        });
        for (resource, node, reason) in restarts.chain(failures) {
            if places.remove(&(without_number(resource).to_owned(), node.clone())) {
                self.note(format!("{resource} is not probed on {node}, because {reason}"));
            }
        }
        Ok(discoverable(&cib, &places))
    }

    /// Holds `scope` and all that would be disturbed, and waits for the probes. The caller removes the holds.
    pub fn probe(
        &mut self,
        places: &Places,
        holds: &Holds,
        scope: Option<Scope<'_>>,
    ) -> Result<(), Error> {
        let mut edits = holds.removal(self.status.cib())?;
        let cib = edit::applied(self.status.cib(), &edits)?;
        let current = upgraded(cib.clone())?;
        let [due, actions] = [&Places::new(), places].map(|places| after_erasing(&current, places));
        let [due, disturbed] = [&due, &actions].map(|actions| {
            let changes = actions
                .iter()
                .filter(|action| !matches!(action.action(), Some("probe" | "monitor")));
            BTreeSet::from_iter(changes.filter_map(Pending::primitive))
        });
        let status = self.status.typed();
        let configured = BTreeSet::from_iter(disturbed.difference(&due).filter_map(|id| {
            let part = status.resource(id)?.instances().next()?;
            edit::resource::find(&cib, part.bundle.as_ref().unwrap_or(&part.primitive))?.xml_id()
        }));
        let end = location::date(SystemTime::now() + self.options.timeout.max(SHORTEST_HOLD));
        edits.extend(edit::settings(&cib, |editor| {
            scope.into_iter().chain(configured.into_iter().map(Scope::Resource)).try_for_each(
                |scope| {
                    editor.hold(
                        (Holder::Probe, &holds.tag),
                        scope,
                        (setting_of(scope), "true"),
                        Some(&end),
                    )
                },
            )
        })?);
        let held = self.connect()?.apply(&edits).map_err(cluster_client::Error::from);
        held.and_then(|()| self.cluster.reprobe(places)).inspect_err(|error| {
            if error.kind() == ErrorKind::PermissionDenied {
                self.note("the probes need write access to the resources and their dependents");
            }
        })?;
        // The changes in between only reflect the missing history.
        let before = self.status.clone();
        self.is_quiet = true;
        let waited = self.wait_for_probes(|place| places.contains(place));
        self.is_quiet = false;
        let after = std::mem::replace(&mut self.status, before);
        waited?;
        let before = self.status.clone();
        self.advance(after);
        self.search_missing(before.typed(), places)
    }

    /// A resource that has vanished may run on a node that stays in maintenance, or on one without cluster daemons.
    fn search_missing(&mut self, before: &Status, probed: &Places) -> Result<(), Error> {
        let missing = |now: &Status| {
            BTreeSet::from_iter(
                probed.iter().map(|(id, _)| id).filter(|id| active(now, id) < active(before, id)),
            )
        };
        let paused = before.nodes().iter().filter(|node| node.maintenance).map(|node| &node.name);
        let mut further = Places::new();
        for id in missing(self.status.typed()) {
            let others = paused
                .clone()
                .filter(|node| instances(before, id).all(|part| !part.nodes.contains(node)));
            further.extend(others.map(|node| (id.clone(), node.clone())));
        }
        if !further.is_subset(probed) {
            let further = discoverable(&upgraded(self.status.cib().clone())?, &(&further - probed));
            self.cluster.reprobe(&further)?;
            self.wait_for_probes(|place| further.contains(place))?;
        }
        let absent = before
            .nodes()
            .iter()
            .filter(|node| node.state == NodeState::Offline && node.kind != NodeKind::Guest);
        let absent = Vec::from_iter(absent.map(|node| &*node.name)).join(", ");
        match missing(self.status.typed()).first() {
            Some(id) if !absent.is_empty() => Err(Error::Impossible {
                subject: (*id).clone(),
                wanted: "safe to start".to_owned(),
                reason: format!(
                    "it has stopped, and cannot be probed on {absent}. If it does not run there, repeat this command"
                ),
            }),
            _ => Ok(()),
        }
    }

    pub fn wait_for_probes(
        &mut self,
        is_meant: impl Fn(&(String, String)) -> bool,
    ) -> Result<(), Error> {
        self.until(|now| {
            let mut probes = now.pending()?;
            probes.retain(|action| probed_place(action).is_some_and(|place| is_meant(&place)));
            Ok(now.election().or_else(|| (!probes.is_empty()).then(|| summary(&probes))))
        })
    }

    /// Removes the holds, unless a probe is outstanding. They then protect the resources until they expire.
    pub fn release(&mut self, holds: &Holds) -> Result<(), Error> {
        self.status = self.cluster.status()?;
        if !holds.are_in(self.status.cib()) {
            return Ok(());
        } else if self.pending()?.iter().any(|action| probed_place(action).is_some()) {
            self.note("probes are still running, so dependent resources may stay in maintenance too; repeat this command");
            return Ok(());
        }
        Ok(self.connect()?.apply(&holds.removal(self.status.cib())?)?)
    }
}
