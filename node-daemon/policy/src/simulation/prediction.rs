//! The answer to one question.

use std::fmt;
use std::sync::{Arc, OnceLock};

use policy_engine::forecast::{Affected, Assessment, Basis, Change, Condition, Forecast, Impact};
use policy_engine::simulate::{Ending, Overload, Place, Round};
use policy_engine::status::{InstanceKind, Status};
use policy_engine::transition::Transition;

use super::conclusion::Evidence;
use super::{Conclusion, Simulation};

/// What a cluster does until it is stable again. It is displayed as its verdict, with the conditions or the cause.
#[derive(Clone)]
pub struct Prediction {
    forecast: Arc<Forecast>,
    end: Simulation,
    assessment: OnceLock<Assessment>,
    status: OnceLock<Status>,
}

/// Whether the services are available at the end of a [`Prediction`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "verdict", content = "cause", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Verdict {
    /// They are, under the [`assumptions`](Prediction::assumptions).
    Survives,
    /// They are if the [`conditions`](Prediction::conditions) are true, which the input does not show.
    Conditional,
    /// It depends on timing, such as a fence race with random delays.
    Unknown,
    /// A service is down, or the cluster is not safe or not stable.
    Fails(Cause),
}

/// The first of these that applies to a [`Verdict::Fails`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Cause {
    /// A resource may run twice, or fencing may switch a healthy node off.
    Unsafe,
    /// The remaining nodes have no quorum.
    NoQuorum,
    /// A node cannot be fenced.
    NotFenced,
    /// The scheduler leaves a resource stopped or unpromoted; see [`Prediction::reason`].
    Placement,
    /// A node's resources exceed its capacity.
    Overload,
    /// Actions are blocked, repeat for ever, or exceed the bounds.
    Unstable,
}

impl Prediction {
    pub(super) fn new(forecast: Arc<Forecast>, end: Simulation) -> Prediction {
        Prediction { forecast, end, assessment: OnceLock::new(), status: OnceLock::new() }
    }

    /// Whether every service that ran before, or should run, does so at the end. A deliberate stop counts as a loss.
    pub fn verdict(&self) -> Verdict {
        self.evidence(self.down().next().is_some()).verdict()
    }

    /// The verdict as a survey gives it, with its reason. What did not run before does not count.
    pub fn conclusion(&self) -> Conclusion {
        self.evidence(!self.lost().is_empty() || !self.unpromoted().is_empty())
            .conclusion(&self.forecast.after.unclean)
    }

    fn evidence(&self, is_down: bool) -> Evidence<'_> {
        let Forecast { before, after, .. } = self.forecast();
        let is_new = |new: &&Overload| {
            before
                .overloaded
                .iter()
                .all(|old| (&old.node, &old.attribute) != (&new.node, &new.attribute))
        };
        Evidence {
            basis: self.basis(),
            ending: self.ending(),
            has_quorum: self.has_quorum(),
            is_down,
            blocked: after.uncertain.keys().map(String::as_str).collect(),
            overloaded: after.overloaded.iter().filter(is_new).map(|it| it.node.as_str()).collect(),
            skipped: self.skipped(),
        }
    }

    /// The services that are interrupted, down or left with reduced redundancy, each with the reason. The others that
    /// ran before are untouched.
    pub fn affected(&self) -> &[Affected] {
        &self.basis().affected
    }

    /// The result for a primitive, or the worst for the members of a group, clone or bundle. `None` if nothing of it ran
    /// before, or the id is unknown.
    pub fn impact(&self, resource: &str) -> Option<Impact> {
        let parts = self.status().resource(resource)?.instances();
        let running = parts.filter(|part| !self.forecast.before.nodes_of(part.name()).is_empty());
        let impacts = running.map(|part| {
            let names = [Some(part.name()), Some(&*part.primitive), part.bundle.as_deref()];
            let result = self.affected().iter().find(|it| names.contains(&Some(&*it.resource)));
            result.map_or(Impact::Untouched, |it| it.impact)
        });
        impacts.max()
    }

    /// Joins this prediction with one that starts from [its end](Prediction::then).
    #[must_use]
    pub fn followed_by(self, next: Prediction) -> Prediction {
        let end = next.end.clone();
        Prediction::new(Arc::new(Forecast::from(self).followed_by(next.into())), end)
    }

    /// The starts, stops, moves and promotions in order, with their reasons.
    pub fn changes(&self) -> &[Change] {
        &self.forecast.changes
    }

    /// The nodes that are fenced, in order.
    pub fn fenced(&self) -> &[String] {
        &self.forecast.fenced
    }

    /// The primitives that ran before and run nowhere at the end. That leaves out fence devices, one replica of several,
    /// and the losses that a [suppression](Simulation::suppress) accepts.
    pub fn lost(&self) -> &[String] {
        &self.assessment().lost
    }

    /// The primitives that have stopped with the only node that their constraints allow. They are lost like any other.
    pub fn pinned(&self) -> impl Iterator<Item = &str> {
        self.basis().pinned.keys().map(String::as_str)
    }

    /// The primitives that had a promoted instance before, and have none at the end.
    pub fn unpromoted(&self) -> &[String] {
        &self.assessment().unpromoted
    }

    /// The nodes on which a primitive, group, clone or bundle runs at the end, sorted; none for an unknown id. For a bundle
    /// these are the hosts, while changes and events name its own nodes, such as `web-bundle-0`.
    pub fn nodes_of(&self, resource: &str) -> Vec<&str> {
        self.nodes_where(resource, |_| true)
    }

    /// Those of them on which it is promoted.
    pub fn primaries_of(&self, resource: &str) -> Vec<&str> {
        self.nodes_where(resource, |place| place.is_promoted())
    }

    /// A sentence on why a resource ends up where it does; `None` for an unknown id.
    pub fn reason(&self, resource: &str) -> Option<String> {
        let scheduled = self.forecast.reason(resource)?;
        // The status still shows a failed instance as active.
        let is_shown = !self.nodes_of(resource).is_empty();
        let down =
            self.affected().iter().find(|it| it.resource == resource && it.impact == Impact::Down);
        if let Some(service) =
            down.filter(|_| is_shown && self.lost().iter().any(|id| id == resource))
        {
            return Some(service.reason.clone());
        }
        // The scheduler expects fencing to succeed.
        let is_blocked = self.forecast.after.uncertain.contains_key(resource)
            || self.nodes_of(resource).is_empty();
        Some(self.basis().unfenced.clone().filter(|_| is_blocked).unwrap_or(scheduled))
    }

    /// Whether the cluster has quorum at the end.
    pub fn has_quorum(&self) -> bool {
        self.forecast.has_quorum()
    }

    /// The facts that the input lacks, each with the option that supplies it. The prediction takes them to be true.
    pub fn conditions(&self) -> impl Iterator<Item = &Condition> {
        self.basis().conditions.iter()
    }

    /// What no input could show, such as that the fence devices work, and the defaults that were used.
    pub fn assumptions(&self) -> impl Iterator<Item = &Condition> {
        self.basis().assumed.iter()
    }

    /// The cluster at the end, for the next question. Its answers inherit the conditions of this one.
    pub fn then(&self) -> Simulation {
        self.end.clone()
    }

    fn assessment(&self) -> &Assessment {
        self.assessment.get_or_init(|| self.forecast.assess())
    }

    fn down(&self) -> impl Iterator<Item = &String> {
        let Assessment { lost, unpromoted, idle, .. } = self.assessment();
        unpromoted.iter().filter(|id| !lost.contains(id)).chain(lost).chain(idle)
    }

    fn nodes_where(&self, resource: &str, counts: impl Fn(&Place) -> bool) -> Vec<&str> {
        let all =
            self.status().resource(resource).into_iter().flat_map(|resource| resource.instances());
        let own = all.filter(|part| part.bundle.is_none() || part.kind != InstanceKind::Connection);
        let mut nodes = Vec::new();
        for instance in own {
            // Only the forecast knows both sides of a split, and that a remote node has failed.
            let places = self.forecast.after.running.get(instance.name()).into_iter().flatten();
            nodes.extend(places.filter(|place| counts(place)).map(|place| {
                let host = self.status().node(&place.node).and_then(|node| node.host.as_deref());
                host.filter(|_| instance.bundle.is_some()).unwrap_or(&place.node)
            }));
        }
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }
}

/// Details.
impl Prediction {
    /// The state of all nodes and resources at the end.
    pub fn status(&self) -> &Status {
        self.status.get_or_init(|| Status::of_current(self.end.cib(), self.end.now()))
    }

    /// All that the verdict rests on, with the reasons for a loss of quorum or a failure of fencing.
    pub fn basis(&self) -> &Basis {
        &self.assessment().basis
    }

    /// Every call of an agent, and the placement before and after.
    pub fn forecast(&self) -> &Forecast {
        &self.forecast
    }

    /// The summary and the executed actions of each transition.
    pub fn transitions(&self) -> &[Round] {
        &self.forecast.execution().rounds
    }

    /// The graph of each transition; empty without [`Simulation::with_graphs`].
    pub fn graphs(&self) -> &[Transition] {
        &self.forecast.execution().graphs
    }

    /// Why there were no further transitions.
    pub fn ending(&self) -> &Ending {
        &self.forecast.execution().ending
    }

    /// The results and operations that could not be simulated, each with the reason.
    pub fn skipped(&self) -> &[String] {
        &self.forecast.execution().skipped
    }
}

impl From<Prediction> for Forecast {
    fn from(prediction: Prediction) -> Forecast {
        drop(prediction.end);
        Arc::unwrap_or_clone(prediction.forecast)
    }
}

impl fmt::Display for Prediction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let basis = self.basis();
        let accepted = self.affected().iter().filter(|service| service.accepted);
        let survives = &match Vec::from_iter(accepted.map(|service| &*service.resource)).join(", ")
        {
            accepted if accepted.is_empty() => "survives".to_owned(),
            accepted => format!("survives with the accepted loss of {accepted}"),
        }[..];
        let (verdict, detail) = match self.verdict() {
            Verdict::Survives => (survives, None),
            Verdict::Conditional => {
                return write!(f, "{survives}, if {}", Condition::joined(&basis.conditions));
            }
            Verdict::Unknown => ("not checked", basis.unknown.clone()),
            Verdict::Fails(Cause::Unsafe) => ("unsafe", basis.harm.clone()),
            Verdict::Fails(Cause::NoQuorum) => ("no quorum", basis.quorum_lost.clone()),
            Verdict::Fails(Cause::NotFenced) => ("not fenced", basis.unfenced.clone()),
            Verdict::Fails(Cause::Placement) => {
                let down = Vec::from_iter(self.down().map(String::as_str));
                return write!(
                    f,
                    "down: {}. {}",
                    down.join(", "),
                    self.reason(down[0]).unwrap_or_default()
                );
            }
            Verdict::Fails(Cause::Overload) => (
                "over capacity",
                self.forecast.after.overloaded.last().map(|overload| overload.node.clone()),
            ),
            Verdict::Fails(Cause::Unstable) => (
                "not stable",
                self.skipped().first().cloned().or(Some(self.forecast.end.to_string())),
            ),
        };
        f.write_str(verdict)?;
        detail.map_or(Ok(()), |detail| write!(f, ": {detail}"))
    }
}

/// `forecast` has the form that `plan --json` prints.
impl serde::Serialize for Prediction {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(serde::Serialize)]
        struct Fields<'p> {
            #[serde(flatten)]
            verdict: Verdict,
            quorum: bool,
            lost: &'p [String],
            unpromoted: &'p [String],
            basis: &'p Basis,
            forecast: &'p Forecast,
        }
        let fields = Fields {
            verdict: self.verdict(),
            quorum: self.has_quorum(),
            lost: self.lost(),
            unpromoted: self.unpromoted(),
            basis: self.basis(),
            forecast: self.forecast(),
        };
        fields.serialize(serializer)
    }
}

/// Without the CIB, which has secrets.
impl fmt::Debug for Prediction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Prediction")
            .field("verdict", &self.verdict())
            .field("fenced", &self.fenced())
            .field("changes", &self.changes())
            .field("basis", self.basis())
            .finish_non_exhaustive()
    }
}
