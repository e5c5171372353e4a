//! Probes what becomes managed, because an administrator may have started, stopped or moved it meanwhile.
//!
//! The probes get a transition of their own. For that, the scheduler is given a copy of the CIB that is in maintenance
//! mode and lacks the histories concerned. The real history stays, with its failures and digests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::records::{ProbeRequest, Record, Records};
use cib_model::settings::{ClusterOption, MetaAttribute, Settings};
use cib_model::{Document, Element};
use lrm::outcome::OcfExit;
use policy_engine::transition::Transition;
use policy_engine::unmanaged::Unmanaged;

use super::healing::publish;
use super::histories::{History, histories};
use super::independence::Unfinished;
use super::passes::redefined::subject;
use super::passes::without;
use super::run::{base, is_probe, node};
use crate::context::{Call, Context};
use crate::status::delete_all;

/// The name of a node, and the id of a resource.
type Place = (String, String);

/// The probes that are due, each with the result that the history lets the DC expect.
#[derive(Debug, Default)]
pub(super) struct Due(BTreeMap<Place, OcfExit>);

#[derive(Default)]
pub(super) struct Reprobes {
    /// What has been unmanaged since its last probes. The CIB's status has a copy for the next DC.
    unprobed: Unmanaged,
    /// What was unmanaged when the DC last read the CIB.
    unmanaged: Unmanaged,
    /// The numbers of the transitions whose probes count.
    transitions: BTreeSet<i32>,
    /// The places that have been probed, or that the scheduler does not probe.
    done: BTreeSet<Place>,
}

impl Reprobes {
    /// Takes note of a CIB or its `configuration`.
    pub fn observe(&mut self, cx: &Context, cib: &Document) {
        let is_requested = ProbeRequest::read(cib).next().is_some();
        let unmanaged =
            if is_requested { Unmanaged::default() } else { Unmanaged::at(cib, cx.date()) };
        if !unmanaged.without(&self.unmanaged).is_empty() {
            self.require(unmanaged.clone());
        }
        self.unmanaged = unmanaged;
    }

    /// Requires probes of these resources and nodes, later than any that were made so far.
    pub fn require(&mut self, unprobed: Unmanaged) {
        self.unprobed.add(unprobed);
        self.transitions.clear();
        self.done.clear();
    }

    /// If probes are due, turns `cib` into the scheduler's input for them.
    pub fn prepare(
        &mut self,
        cx: &mut Context,
        cib: &mut Document,
        in_flight: &[Unfinished],
    ) -> Option<Due> {
        self.observe(cx, cib);
        self.unprobed.add(Unmanaged::recorded(cib));
        let mut due = self.unprobed_places(cx, cib);
        if due.is_empty() {
            let is_requested = ProbeRequest::read(cib).next().is_some();
            let unmanaged =
                if is_requested { Unmanaged::at(cib, cx.date()) } else { self.unmanaged.clone() };
            *self = Reprobes { unprobed: unmanaged.clone(), unmanaged, ..Reprobes::default() };
            publish(cx, cib, &Records::none::<ProbeRequest>());
        }
        publish(cx, cib, &self.unprobed.records());
        for work in in_flight.iter().filter(|work| is_probe(&work.action)) {
            subject(&work.action).map(|place| due.remove(&place));
        }
        if due.is_empty() {
            return None;
        }
        let erased =
            Vec::from_iter(histories(cib).filter(|history| due.contains_key(&history.place())));
        // A probe's entry replaces that of the start or stop, by which the scheduler knows that these have ended.
        let ended = Vec::from_iter(erased.iter().flat_map(|history| {
            history.ended_monitors().map(|entry| {
                let [id, call] = ["id", "call-id"].map(|name| entry.attribute(name).unwrap_or_default());
                delete_all(format!(
                    "/cib/status/node_state[@uname='{}']/lrm/lrm_resources/lrm_resource[@id='{}']/lrm_rsc_op[@id='{id}' and @call-id='{call}']",
                    history.node, history.id
                ))
            })
        }));
        if !ended.is_empty() {
            cx.write(ended, Call::Write { what: "removal of ended monitors" });
        }
        for history in Vec::from_iter(erased.iter().map(|history| history.element.id())) {
            cib.remove(history);
        }
        enter_maintenance_mode(cib);
        Some(Due(due))
    }

    fn unprobed_places(&mut self, cx: &Context, cib: &Document) -> BTreeMap<Place, OcfExit> {
        let released = self.unprobed.without(&self.unmanaged);
        if released.is_empty() {
            return BTreeMap::new();
        }
        let services = Vec::from_iter(histories(cib).filter(|history| history.is_service()));
        let mut copies = BTreeMap::<_, usize>::new();
        for history in services.iter().filter(|history| history.may_be_active()) {
            *copies.entry(history.id).or_default() += 1;
            // It may have been moved from there to any other node.
            if released.nodes.contains(history.node) {
                self.unprobed.resources.insert(history.base().to_owned());
            }
        }
        let (settings, mut due) = (Settings::at(cib, cx.date()), BTreeMap::new());
        for history in services {
            let is_released = !self.unmanaged.resources.contains(history.base())
                && (self.unprobed.resources.contains(history.base())
                    || released.nodes.contains(history.node))
                && !(self.unmanaged.nodes.contains(history.node) && history.may_be_active());
            if !is_released || self.done.contains(&history.place()) {
                continue;
            }
            let Some(key) = history.last_key() else { continue };
            if key.uuid == cx.uuid && self.transitions.contains(&key.transition)
                || is_exempt(history, &settings)
            {
                self.done.insert(history.place());
                continue;
            }
            // A second copy must stay recognizable as one that the cluster has not started.
            let is_second = history.was_only_found() && copies[history.id] > 1;
            let expected = match history.last_result() {
                Some((
                    "start" | "monitor" | "demote" | "migrate_from" | "reload" | "reload-agent",
                    "0",
                )) if !is_second => OcfExit::Ok,
                _ => OcfExit::NotRunning,
            };
            due.insert(history.place(), expected);
        }
        due
    }

    /// Reduces the transition for the input of [`Reprobes::prepare`] to the probes that are due.
    pub fn select(&mut self, transition: Transition, Due(due): &Due) -> Transition {
        let is_due = BTreeSet::from_iter(
            due.keys().map(|(node, id)| (&**node, cib_text::without_number(id))),
        );
        let actions = transition.synapses().iter().map(|step| &step.action);
        let probes = actions.filter(|it| {
            is_probe(it) && node(&it.head).zip(base(it)).is_some_and(|it| is_due.contains(&it))
        });
        let kept = BTreeSet::from_iter(probes.map(|probe| probe.head.id));
        let mut transition = without(transition, |number| !kept.contains(&number));
        let mut omitted = BTreeSet::from_iter(due.keys());
        for (step, position) in transition.synapses_mut().iter_mut().zip(0..) {
            step.id = position;
            let Some((place, expected)) =
                subject(&step.action).and_then(|it| due.get_key_value(&it))
            else {
                continue;
            };
            omitted.remove(place);
            // An unexpected result aborts the transition, and a pending entry would hide that the resource runs.
            step.action.attributes.set("CRM_meta_op_target_rc", &expected.code().to_string());
            step.action.attributes.set("CRM_meta_record_pending", "false");
        }
        self.done.extend(omitted.into_iter().cloned());
        transition
    }

    pub fn began(&mut self, transition: i32) {
        self.transitions.insert(transition);
    }
}

/// Whether a probe would erase something that the scheduler needs to know. In none of these cases would it start a
/// second copy.
fn is_exempt(history: History<'_>, settings: &Settings<'_>) -> bool {
    // Without the history of its VM or container, a guest node counts as lost. Its connection monitors it.
    let hosts_guest = || {
        settings.resource(history.id).is_none()
            || settings.meta(history.id).text(MetaAttribute::RemoteNode).is_some()
    };
    // A probe that finds the resource stopped would end the effect of `on-fail`, which is for a cleanup to do.
    let keeps_it_down = |entry: Element<'_>| {
        let interval = entry.attribute("interval").and_then(|text| text.parse().ok()).unwrap_or(0);
        let name = entry.attribute("operation").unwrap_or_default();
        let operation = || settings.operation(history.id, name, Duration::from_millis(interval));
        entry.xml_id().is_some_and(|id| id.ends_with("_last_failure_0"))
            && (name, interval) != ("monitor", 0)
            && match operation().get("on-fail").map(str::to_ascii_lowercase).as_deref() {
                Some("stop") => !history.may_be_active(),
                policy => matches!(policy, Some("block" | "standby")),
            }
    };
    history.is_pending()
        || history.has_failed_stop()
        || history.may_be_active() && hosts_guest()
        || history.element.children().any(keeps_it_down)
}

fn enter_maintenance_mode(cib: &mut Document) {
    let name = ClusterOption::MaintenanceMode.name();
    let Some(options) = cib.root().child("configuration").and_then(|it| it.child("crm_config"))
    else {
        return;
    };
    let pairs = options.descendants().filter(|pair| pair.attribute("name") == Some(name));
    let (options, pairs) = (options.id(), Vec::from_iter(pairs.map(Element::id)));
    pairs.into_iter().for_each(|pair| cib.remove(pair));
    let set = cib.append_element(options, "cluster_property_set");
    cib.set_attribute(set, "id", "understudy-probes");
    let pair = cib.append_element(set, "nvpair");
    for (key, value) in [("id", "understudy-probes-only"), ("name", name), ("value", "true")] {
        cib.set_attribute(pair, key, value);
    }
}
