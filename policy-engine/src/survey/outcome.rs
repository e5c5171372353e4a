//! The result of a failure scenario.

use super::scenario::Scenario;
use crate::simulate::{Ending, Overload, Place, Places, Simulation};
use serde::Serialize;

/// The result of one scenario.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Outcome {
    /// The simulated failures.
    pub scenario: Scenario,
    /// Why the simulation stopped: stable, blocked, in a loop or at a limit.
    pub ending: Ending,
    /// How many transitions were executed.
    pub transitions: usize,
    /// How many actions were executed, in all transitions together.
    pub actions: usize,
    /// Nodes fenced, in order.
    pub fenced: Vec<String>,
    /// Resources that ran before and run nowhere at the end, except fence devices, the connections to failed nodes, and
    /// those whose loss a suppression of `service-down` accepts.
    /// One replica of a bundle or a unique clone is not listed while another runs.
    pub lost: Vec<String>,
    /// Resources with fewer active instances than before.
    pub fewer: Vec<Fewer>,
    /// Resources that had a promoted instance before the failure and have none at the end.
    pub unpromoted: Vec<String>,
    /// Resources whose nodes or roles changed, with their final placement. Resources not listed are placed as in the
    /// baseline.
    pub moved: Vec<Move>,
    /// Nodes over capacity at the end that were not before.
    pub overloaded: Vec<Overload>,
    /// Resources that may still be active on a lost node that was not fenced.
    pub uncertain: Vec<String>,
    /// The nodes that are lost, and were not fenced.
    #[serde(skip)]
    pub unclean: Vec<String>,
    /// Events and operations that could not be simulated.
    pub skipped: Vec<String>,
}

/// A resource with fewer active instances than before.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Fewer {
    /// The id of the resource.
    pub resource: String,
    /// How many instances were active before the failure.
    pub before: usize,
    /// The number of active instances at the end of the scenario.
    pub after: usize,
}

/// A resource whose nodes or roles changed in a scenario.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Move {
    /// The id of the resource.
    pub resource: String,
    /// The resource's nodes and roles before the failure.
    pub before: Vec<Place>,
    /// The resource's nodes and roles at the end of the scenario.
    pub after: Vec<Place>,
    /// Whether the resource left a node that stayed online, although the resource itself did not fail.
    pub needless: bool,
}

impl Outcome {
    pub(super) fn of(scenario: Scenario, simulation: &Simulation) -> Outcome {
        let (before, after) = (&simulation.before, &simulation.after);
        let mut out = Outcome {
            ending: simulation.ending.clone(),
            transitions: simulation.rounds.len(),
            actions: simulation.rounds.iter().map(|r| r.actions).sum(),
            fenced: simulation.fenced(),
            unclean: after.unclean.clone(),
            lost: Vec::new(),
            fewer: Vec::new(),
            unpromoted: Vec::new(),
            moved: Vec::new(),
            overloaded: Vec::new(),
            uncertain: after.uncertain.keys().cloned().collect(),
            skipped: simulation.skipped.clone(),
            scenario,
        };
        let known = |o: &&Overload| {
            before.overloaded.iter().all(|b| b.node != o.node || b.attribute != o.attribute)
        };
        out.overloaded = after.overloaded.iter().filter(known).cloned().collect();
        out.compare(before, after);
        out
    }

    fn compare(&mut self, before: &Places, after: &Places) {
        let failed: Vec<String> = self.scenario.resources().map(str::to_owned).collect();
        for (resource, was) in &before.running {
            let is = after.running.get(resource).map_or(&[][..], Vec::as_slice);
            if was.as_slice() == is {
                continue;
            }
            if !is.is_empty() && is.len() < was.len() {
                let (before, after) = (was.len(), is.len());
                self.fewer.push(Fewer { resource: resource.clone(), before, after });
            }
            let left =
                |p: &Place| after.up.contains(&p.node) && is.iter().all(|now| now.node != p.node);
            let needless = !is.is_empty() && !failed.contains(resource) && was.iter().any(left);
            self.moved.push(Move {
                resource: resource.clone(),
                before: was.clone(),
                after: is.to_vec(),
                needless,
            });
        }
    }

    /// The moves of resources that did not fail and whose nodes stayed online.
    pub fn needless(&self) -> impl Iterator<Item = &Move> {
        self.moved.iter().filter(|m| m.needless)
    }

    /// Whether the cluster became stable with no lost or uncertain resources, no skipped operations and no overloaded
    /// nodes. Services may have been [interrupted](crate::forecast::Basis::affected).
    pub fn is_harmless(&self) -> bool {
        self.ending == Ending::Stable
            && self.lost.is_empty()
            && self.uncertain.is_empty()
            && self.overloaded.is_empty()
            && self.unpromoted.is_empty()
            && self.skipped.is_empty()
    }
}
