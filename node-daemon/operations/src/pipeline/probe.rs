//! Probes resources before they leave maintenance, because they may have been started, stopped or moved by hand.
//!
//! A resource is probed where its history is erased. Until the result is in, it counts as stopped, so everything that the
//! scheduler would then start or stop is held in maintenance. The holds expire by themselves if the process dies.

use std::collections::BTreeSet;
use std::time::SystemTime;

use cib_model::settings::hold::Holder;
use cib_model::settings::{Scope, Settings};
use cib_model::{Document, Element};
use cluster_client::edit::{self, Edit, location};
use cluster_client::{ErrorKind, Pending, now, scheduled, summary, without_number};
use policy_engine::forecast::ChangeKind;
use policy_engine::status::{InstanceKind, NodeState, Status};

use super::{Error, Pipeline, upgraded};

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

impl Pipeline<'_> {
    /// Where a probe is needed and possible before the CIB changes from `before` to `after`.
    pub fn unwatched(&self, before: &Document, after: &Document) -> Result<Places, Error> {
        let cib = upgraded(before.clone())?;
        let [old, new] =
            [&cib, &upgraded(after.clone())?].map(|cib| Status::of_current(cib, now()));
        let managed = BTreeSet::from_iter(
            new.instances().filter(|part| part.managed).map(|part| &part.primitive),
        );
        let settings = Settings::at(&cib, now());
        // Only the cluster can run these.
        let services = old.instances().filter(|part| {
            !matches!(part.kind, InstanceKind::Connection | InstanceKind::FenceDevice)
        });
        let mut places = Places::new();
        for part in services.filter(|part| managed.contains(&part.primitive)) {
            for node in old.nodes().iter().filter(|node| node.state == NodeState::Online) {
                let returns =
                    node.maintenance && new.node(&node.name).is_some_and(|node| !node.maintenance);
                // Without this history, the guest would count as lost.
                let hosts_node = || {
                    part.nodes.contains(&node.name)
                        && (part.kind == InstanceKind::Container
                            || settings.meta(&part.primitive).get("remote-node").is_some())
                };
                if (returns || !part.managed) && !hosts_node() {
                    places.insert((part.primitive.clone(), node.name.clone()));
                }
            }
        }
        if places.is_empty() {
            return Ok(places);
        }
        // A probe would record new parameters as applied, and the restart for them would be lost.
        let redefined = self.settle(after.clone())?.changes.into_iter().filter(|change| {
            matches!(change.kind, ChangeKind::Restart | ChangeKind::Reload | ChangeKind::Recover)
        });
        for change in redefined {
            let node = change.from.or(change.to).unwrap_or_default();
            places.remove(&(without_number(&change.resource).to_owned(), node));
        }
        // Where `resource-discovery` forbids a probe, the history is the only record of the resource.
        Ok(&places & &after_erasing(&cib, &places).iter().filter_map(probed_place).collect())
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
        let end = location::date(SystemTime::now() + self.options.timeout);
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
                self.note("the probes need write access to the resources, their dependents and their history");
            }
        })?;
        // The changes in between only reflect the missing history.
        let before = self.status.clone();
        self.is_quiet = true;
        let waited = self.wait_for_probes(|place| places.contains(place));
        self.is_quiet = false;
        let after = std::mem::replace(&mut self.status, before);
        waited?;
        self.advance(after);
        Ok(())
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
            self.note("probes are still running, so dependent resources stay in maintenance until you repeat this command, or its timeout has passed");
            return Ok(());
        }
        Ok(self.connect()?.apply(&holds.removal(self.status.cib())?)?)
    }
}
