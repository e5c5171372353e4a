//! Chooses the order of the nodes by simulation, and refuses a step that would lose quorum or a resource.

use std::collections::BTreeMap;

use cib_model::{Document, Element};
use cluster_admin::pipeline::continued;
use cluster_policy::health::Membership;
use cluster_policy::{Facts, Impact, Prediction, Simulation};
use policy_engine::forecast::{Change, End, Event, Places};
use policy_engine::status::{Instance, InstanceKind, Status};

use super::Refusal;
use super::record::{Instances, Options};
use super::view::{Kind, View};
use crate::commands::resource::swapped_scores;

/// Every order of the last four nodes is simulated, which takes 64 steps, unless the cluster has more resources than this.
const SEARCHED: (usize, usize) = (4, 200);

/// The forecast for one node.
#[derive(Debug, Clone)]
pub struct Planned {
    pub node: String,
    pub on_drain: Vec<Change>,
    pub on_return: Vec<Change>,
}

/// What an order of nodes costs, most important first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    /// Steps that demote an instance while a node without a promoted one is still to come. Agents choose the successor,
    /// so it might be that node, whatever the simulation says.
    early_demotions: usize,
    interruptions: usize,
    /// Steps after that of the node on which the administrator is.
    after_local: usize,
}

pub struct Planner<'v> {
    view: &'v View,
    options: &'v Options,
    status: Status,
    /// The cluster once it is idle.
    pub settled: Prediction,
}

impl<'v> Planner<'v> {
    pub fn new(view: &'v View, options: &'v Options) -> Result<Planner<'v>, Refusal> {
        // An attempt to fence refuses a step even if it would fail.
        let settled = Simulation::new(all_ready(&view.cib), view.now, Facts::default())
            .with_perfect_fencing()
            .settle()
            .map_err(|error| Refusal::Forecast(error.into()));
        Ok(Planner { view, options, status: Status::of(&view.cib, view.now), settled: settled? })
    }

    /// The placement now.
    pub fn places(&self) -> &Places {
        &self.settled.forecast().before
    }

    /// The steps for `nodes`, in the order that interrupts resources least. Nodes with promoted instances come last.
    pub fn plan(&self, nodes: &[String]) -> Result<Vec<Planned>, Refusal> {
        self.check_peers()?;
        for node in nodes {
            self.check_node(node, &[Kind::Fault, Kind::Outage])?;
        }
        Ok(self.search(&self.settled, nodes)?.1)
    }

    /// No other node may be about to go down, as after an aborted roll.
    fn check_peers(&self) -> Result<(), Refusal> {
        let mut reports = self.view.reports.iter();
        let unsettled = reports
            .find_map(|(node, report)| Some((node, report.as_ref().ok()?.unsettled.as_ref()?)));
        unsettled.map_or(Ok(()), |(node, reason)| {
            Err(Refusal::MayGoDown { node: node.clone(), reason: reason.clone() })
        })
    }

    /// Whether a node is up and sees a healthy cluster.
    pub fn check_health(&self, node: &str, kinds: &[Kind]) -> Result<(), Refusal> {
        let report = self.view.report(node)?;
        self.check_peers()?;
        if let Some(concern) =
            report.concerns(kinds, &self.options.ignore).find(|concern| !concern.is_passing())
        {
            return Err(Refusal::Unhealthy { node: node.to_owned(), concern: concern.clone() });
        }
        match self.places().up.iter().any(|up| up == node) {
            true => Ok(()),
            false => Err(Refusal::NotOnline(node.to_owned())),
        }
    }

    /// The same, and whether the others keep quorum without it.
    pub fn check_node(&self, node: &str, kinds: &[Kind]) -> Result<(), Refusal> {
        self.check_health(node, kinds)?;
        check_quorum(&self.view.membership, node)
    }

    /// Whether all instances are ready. A replica that still copies its data cannot replace the next node.
    pub fn check_ready(&self, node: &str) -> Result<(), Refusal> {
        let mut concerns = self.view.report(node)?.concerns(&[Kind::Outage], &self.options.ignore);
        concerns.find(|concern| concern.is_passing()).map_or(Ok(()), |concern| {
            Err(Refusal::Unhealthy { node: node.to_owned(), concern: concern.clone() })
        })
    }

    fn search(&self, from: &Prediction, nodes: &[String]) -> Result<(Cost, Vec<Planned>), Refusal> {
        let (local, after) = (&self.view.membership.local, &from.forecast().after);
        let is_promoted = |node: &String| {
            let mut places = after.running.values().flatten();
            places.any(|place| place.node == *node && place.is_promoted())
        };
        let mut candidates: Vec<&String> = nodes.iter().collect();
        // An empty node goes first, so that the resources of the next one can move to a node that is done.
        candidates.sort_by_key(|node| {
            (is_promoted(node), self.active_on(after, node).len(), *node == local)
        });
        if nodes.len() > SEARCHED.0 || after.running.len() > SEARCHED.1 {
            candidates.truncate(1);
        }
        let orders = candidates.into_iter().map(|node| {
            let (planned, back) = self.step(from, node)?;
            let rest: Vec<String> = nodes.iter().filter(|other| *other != node).cloned().collect();
            let (mut cost, later) = self.search(&back, &rest)?;
            let changes = planned.on_drain.iter().chain(&planned.on_return);
            let own = changes.filter(|it| it.kind.interrupts() && !self.is_device(&it.resource));
            cost.early_demotions += usize::from(is_promoted(node) && !rest.iter().all(is_promoted));
            cost.interruptions += own.count();
            if node == local {
                cost.after_local = rest.len();
            }
            Ok((cost, [vec![planned], later].concat()))
        });
        let best = orders.min_by_key(|order| order.as_ref().map(|order| order.0).map_err(drop));
        best.unwrap_or(Ok(Default::default()))
    }

    /// Simulates one step, and returns the cluster after it.
    pub fn step(&self, from: &Prediction, node: &str) -> Result<(Planned, Prediction), Refusal> {
        let then = |from: &Prediction, events: &[Event]| {
            let next = continued(from, events)?;
            match (next.fenced().first(), &next.forecast().end) {
                (Some(fenced), _) => {
                    Err(Refusal::WouldFence { node: node.to_owned(), target: fenced.clone() })
                }
                (None, end @ (End::Loop { .. } | End::Limit)) => {
                    Err(Refusal::Unstable { node: node.to_owned(), end: end.clone() })
                }
                _ => Ok(next),
            }
        };
        let standby = |on| [Event::Standby { node: node.to_owned(), on }];
        let drained = then(from, &standby(true))?;
        self.check_empty(&drained.forecast().after, node)?;
        let mut losses = drained.forecast().replication_losses().into_iter();
        if let Some((id, loss)) = losses.find(|(id, _)| !self.may_stop(id)) {
            return Err(Refusal::Replication { node: node.to_owned(), id, loss });
        }
        // `check_quorum` counts the live votes.
        let gone = then(&drained, &[Event::NodeLeaves(node.to_owned()), Event::Quorum(true)])?;
        let before = self.instances(&from.forecast().after);
        for prediction in [&drained, &gone] {
            // An accepted loss is one by a failure, so a roll needs its own consent.
            let mut down = prediction.affected().iter().filter(|it| it.impact == Impact::Down);
            if let Some(service) =
                down.find(|it| self.is_configured(&it.resource) && !self.may_stop(&it.resource))
            {
                let (id, reason) = (service.resource.clone(), format!(" {}", service.reason));
                let state =
                    if prediction.nodes_of(&id).is_empty() { "running" } else { "promoted" };
                return Err(Refusal::WouldStop { node: node.to_owned(), id, state, reason });
            }
            // The roll will also wait for each instance of a unique clone.
            if let Some((id, state)) = self.lost(&before, &prediction.forecast().after) {
                let reason = prediction.reason(&id).map(|it| format!(" {it}")).unwrap_or_default();
                return Err(Refusal::WouldStop { node: node.to_owned(), id, state, reason });
            }
        }
        // From the drained cluster, because only the real agents could restore the attributes of a node that has left.
        let stays = super::view::standby(&self.view.cib, node).is_some_and(|value| is_on(&value));
        let back =
            then(&drained, &[&standby(stays), &swapped_scores(drained.forecast())[..]].concat())?;
        let (on_drain, on_return) = (drained.changes().to_vec(), back.changes().to_vec());
        Ok((Planned { node: node.to_owned(), on_drain, on_return }, back))
    }

    pub fn check_empty(&self, places: &Places, node: &str) -> Result<(), Refusal> {
        self.active_on(places, node).first().map_or(Ok(()), |id| {
            Err(Refusal::NotDrained { node: node.to_owned(), id: (*id).to_owned() })
        })
    }

    fn active_on<'p>(&self, places: &'p Places, node: &str) -> Vec<&'p str> {
        let ids = places.running.keys().map(String::as_str);
        ids.filter(|id| places.nodes_of(id).contains(&node) && !self.is_device(id)).collect()
    }

    /// Any instance of a configured resource.
    fn instance(&self, id: &str) -> Option<&Instance> {
        self.status.resource(id)?.instances().find(|it| !it.removed)
    }

    /// A fence device whose resource is stopped can still fence.
    fn is_device(&self, id: &str) -> bool {
        self.instance(id).is_some_and(Instance::is_fence_device)
    }

    /// The containers and connections of a bundle count as instances of the bundle.
    pub fn instances(&self, places: &Places) -> Instances {
        let mut instances = Instances::new();
        for (id, places) in places.running.iter().filter(|(id, _)| !self.is_device(id)) {
            let key = self.instance(id).map(|it| {
                it.bundle.as_ref().filter(|_| it.kind != InstanceKind::Ordinary).unwrap_or(id)
            });
            if let Some(key) = key.filter(|_| !places.is_empty()) {
                let (running, promoted) = instances.entry(key.to_owned()).or_default();
                *running += places.len();
                *promoted += places.iter().filter(|place| place.is_promoted()).count();
            }
        }
        instances
    }

    fn is_configured(&self, id: &str) -> bool {
        self.instance(id).is_some()
    }

    fn may_stop(&self, id: &str) -> bool {
        let allowed = self.options.allow_stop.iter().filter_map(|id| self.status.resource(id));
        self.options.allow_stop.contains(id)
            || allowed.flat_map(|it| it.instances()).any(|it| it.name() == id || it.primitive == id)
    }

    /// A resource that has really lost its last instance, or its last promoted one, although it may not stop.
    pub fn lost(&self, before: &Instances, now: &Places) -> Option<(String, &'static str)> {
        self.shortfalls(before, now, 1).find(|(id, _)| !self.may_stop(id))
    }

    /// The configured resources that have fewer instances than before, counting at most `enough`.
    pub fn shortfalls(
        &self,
        before: &Instances,
        now: &Places,
        enough: usize,
    ) -> impl Iterator<Item = (String, &'static str)> {
        let now = self.instances(now);
        let configured = before.iter().filter(|(id, _)| self.instance(id).is_some());
        configured.filter_map(move |(id, (running, promoted))| {
            let now = now.get(id).copied().unwrap_or_default();
            let counts = [(now.0, *running, "running"), (now.1, *promoted, "promoted")];
            let (.., state) = counts.into_iter().find(|(now, then, _)| *now < enough.min(*then))?;
            Some((id.clone(), state))
        })
    }
}

/// Each step waits until the instances are ready, so the forecast takes them to be.
fn all_ready(cib: &Document) -> Document {
    let status = cib.root().child("status").into_iter().flat_map(Element::descendants);
    let waiting =
        status.filter(|it| it.attribute("name").is_some_and(|name| name.ends_with("-waiting")));
    let mut ready = cib.clone();
    waiting.for_each(|pair| ready.remove(pair.id()));
    ready
}

pub fn is_on(value: &str) -> bool {
    cib_model::scalar::is_true(Some(value))
}

/// The configured resources and templates by id.
pub fn resources(cib: &Document) -> BTreeMap<&str, Element<'_>> {
    let section = cib.root().child("configuration").and_then(|all| all.child("resources"));
    let kinds = ["primitive", "group", "clone", "bundle", "template"];
    let all = section.into_iter().flat_map(Element::descendants);
    all.filter(|it| kinds.contains(&it.name())).filter_map(|it| Some((it.xml_id()?, it))).collect()
}

/// The quorum device's votes count only while it casts them. A tie-breaker is not relied on.
pub(crate) fn check_quorum(membership: &Membership, node: &str) -> Result<(), Refusal> {
    let Membership { votes, needed, quorate, .. } = *membership;
    let (own, others): (Vec<_>, Vec<_>) = membership.nodes.iter().partition(|it| it.name == node);
    let left = votes.saturating_sub(own.iter().filter_map(|it| it.votes).sum());
    if !quorate {
        Err(Refusal::NoQuorum)
    } else if others.iter().all(|other| other.votes.is_none()) {
        Err(Refusal::LastNode(node.to_owned()))
    } else if left < needed {
        Err(Refusal::WouldLoseQuorum { node: node.to_owned(), needed, left })
    } else {
        Ok(())
    }
}
