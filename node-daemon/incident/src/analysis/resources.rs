//! Outages of resources: from a failure, a stop or the loss of a node until the next start.

use std::collections::BTreeSet;

use super::blackouts::Blackout;
use super::cases::Cases;
use super::nodes::BLACKOUT_MS;
use super::timeline::Timeline;
use crate::event::{Event, Operation, PlannedFencing, Trigger};
use crate::refusal::RefusedAction;
use crate::report::{Cause, NodeEnd, Unavailable};

#[derive(Default)]
pub(super) struct Resources {
    /// Outages without an end, the oldest first.
    open: Vec<usize>,
    /// Resource and node, as far as starts are recorded.
    active: BTreeSet<(String, String)>,
    /// Resource and node of a failed start or of a migration's source, with the outage that its stop belongs to.
    leftovers: Vec<((String, String), usize)>,
    /// Resource and node that may have kept running through the latest blackout, with its case and time.
    unattended: Vec<((String, String), usize, i64)>,
}

fn place(operation: &Operation) -> (String, String) {
    (operation.resource.clone(), operation.node.clone())
}

/// What an operation takes down or brings back.
fn subject(operation: &Operation) -> Unavailable {
    let resource = operation.resource.clone();
    match (operation.action.as_str(), operation.failure) {
        ("promote" | "demote", None) => Unavailable::PromotedRole { resource },
        ("migrate_to" | "migrate_from", None) => Unavailable::Migration { resource },
        _ => Unavailable::Resource { resource },
    }
}

impl Cases {
    pub(super) fn operation(
        &mut self,
        timeline: &Timeline<'_>,
        index: usize,
        operation: &Operation,
    ) {
        if let Some(state) = self.nodes.get(&operation.node).filter(|state| state.is_excluded) {
            let on_node = self.open_outage(&subject(operation), Some(&operation.node));
            return match on_node {
                Some(outage) => self.outages[outage].steps.push(index),
                None if operation.failure.is_some() => {
                    self.all[state.case].steps.insert(index);
                }
                None => {}
            };
        }
        let decision = operation.transition().and_then(|name| self.decisions.get(&name).copied());
        let outage = match (operation.action.as_str(), operation.failure) {
            (_, Some(_)) => Some(self.failed(timeline, index, operation, decision)),
            ("stop" | "demote" | "migrate_to", None) => {
                Some(self.stopped(timeline, index, operation, decision))
            }
            (_, None) => self.started(timeline, index, operation, decision),
        };
        if let Some(outage) = outage {
            // A recurring monitor has the key of the transition that once started it.
            let decision = decision.filter(|_| operation.action != "monitor");
            self.outages[outage].steps.extend(decision.into_iter().chain([index]));
        }
    }

    /// A refusal prolongs an outage, but begins none: the holder may be running the resource.
    pub(super) fn refused(&mut self, index: usize, refused: &RefusedAction) {
        let resource = refused.resource.clone();
        let of = match refused.action.as_str() {
            "promote" => Unavailable::PromotedRole { resource },
            _ => Unavailable::Resource { resource },
        };
        match self.open_outage(&of, None) {
            Some(outage) => self.outages[outage].steps.push(index),
            None => {
                let case = self.rooted_at(index, Cause::Refused(refused.clone()));
                self.all[case].nodes.push(refused.node.clone());
                self.all[case].resources.push(refused.resource.clone());
            }
        }
    }

    pub(super) fn delayed(&mut self, index: usize, resources: &BTreeSet<String>) {
        for outage in &self.resources.open {
            let outage = &mut self.outages[*outage];
            if outage.of.resource().is_some_and(|id| resources.contains(id)) {
                outage.steps.push(index);
            }
        }
    }

    /// The open outage of the case that led to a decision.
    fn open_outage_behind(
        &mut self,
        timeline: &Timeline<'_>,
        decision: usize,
        of: &Unavailable,
        node: &str,
    ) -> Option<usize> {
        let case = self.case_of_decision(timeline, decision);
        let is_open = |outage: &usize| {
            self.outages[*outage].of == *of && self.resources.open.contains(outage)
        };
        self.all[case]
            .outages
            .iter()
            .copied()
            .filter(is_open)
            .min_by_key(|outage| self.outages[*outage].node != node)
    }

    /// The latest one.
    fn open_outage(&self, of: &Unavailable, node: Option<&str>) -> Option<usize> {
        self.resources.open.iter().copied().rfind(|outage| {
            let outage = &self.outages[*outage];
            outage.of == *of && node.is_none_or(|node| outage.node == node)
        })
    }

    fn begin_resource_outage(
        &mut self,
        case: usize,
        of: Unavailable,
        node: &str,
        began_ms: i64,
    ) -> usize {
        let outage = self.open_outage(&of, Some(node)).unwrap_or_else(|| {
            let outage = self.begin_outage(case, of, node, began_ms);
            self.resources.open.push(outage);
            outage
        });
        self.all[case].outages.insert(outage);
        outage
    }

    pub(super) fn resources_lost(&mut self, case: usize, fencing: &PlannedFencing, began_ms: i64) {
        let active =
            fencing.active.iter().cloned().map(|resource| Unavailable::Resource { resource });
        let promoted =
            fencing.promoted.iter().cloned().map(|resource| Unavailable::PromotedRole { resource });
        // Earlier releases listed the notifications of a clone as resources.
        let is_notification = |id: &str| id.ends_with("post_notify") || id.ends_with("pre_notify");
        for of in active.chain(promoted).filter(|of| !of.resource().is_some_and(is_notification)) {
            self.begin_resource_outage(case, of, &fencing.node, began_ms);
        }
        for resource in &fencing.active {
            self.resources.active.remove(&(resource.clone(), fencing.node.clone()));
        }
        self.resources.leftovers.retain(|((_, node), _)| *node != fencing.node);
    }

    pub(super) fn lost_in_reset(&mut self, case: usize, node: &str, began_ms: i64) {
        let active = std::mem::take(&mut self.resources.active);
        let lost: BTreeSet<_>;
        (lost, self.resources.active) = active.into_iter().partition(|(_, on)| on == node);
        for (resource, _) in lost {
            let outage = self.begin_resource_outage(
                case,
                Unavailable::Resource { resource },
                node,
                began_ms,
            );
            self.outages[outage].is_upper_bound = true;
        }
    }

    pub(super) fn all_resources_lost(
        &mut self,
        case: usize,
        blackout: &Blackout<'_>,
        down_ms: i64,
    ) {
        let is_unrelated = |cause: &Cause| {
            matches!(
                cause,
                Cause::Configuration(_) | Cause::OperationFailed { .. } | Cause::Ticket { .. }
            )
        };
        for &outage in &self.resources.open {
            if down_ms.saturating_sub(self.outages[outage].began_ms) < BLACKOUT_MS
                && self
                    .all
                    .iter()
                    .any(|it| it.outages.contains(&outage) && !is_unrelated(&it.cause))
            {
                self.all[case].outages.insert(outage);
            }
        }
        self.resources.leftovers.clear();
        self.resources.unattended.clear();
        for place in self.resources.active.clone() {
            let (resource, node) = place.clone();
            if blackout.ends.get(&*node) == Some(&NodeEnd::Halted) {
                self.resources.active.remove(&place);
                self.begin_resource_outage(
                    case,
                    Unavailable::Resource { resource },
                    &node,
                    down_ms,
                );
            } else {
                self.all[case].resources.push(resource);
                self.resources.unattended.push((place, case, down_ms));
            }
        }
    }

    /// A start soon after a blackout shows that the resource did not keep running.
    fn lost_unattended(
        &mut self,
        timeline: &Timeline<'_>,
        index: usize,
        start: &Operation,
    ) -> Option<usize> {
        let Resources { unattended, active, .. } = &mut self.resources;
        let found = (0..unattended.len()).filter(|at| unattended[*at].0.0 == start.resource);
        let found = found.min_by_key(|at| unattended[*at].0.1 != start.node)?;
        let (place, case, down_ms) = unattended.remove(found);
        let back_ms = timeline.time(*self.all[case].steps.last()?);
        if timeline.time(index).saturating_sub(back_ms) > BLACKOUT_MS || !active.remove(&place) {
            return None;
        }
        let outage = self.begin_resource_outage(case, subject(start), &place.1, down_ms);
        self.outages[outage].is_upper_bound = true;
        Some(outage)
    }

    fn failed(
        &mut self,
        timeline: &Timeline<'_>,
        index: usize,
        operation: &Operation,
        decision: Option<usize>,
    ) -> usize {
        let of = subject(operation);
        if let Some(outage) = self.open_outage(&of, Some(&operation.node)) {
            return outage;
        }
        match (operation.action.as_str(), self.open_outage(&of, None)) {
            ("start", Some(outage)) => {
                self.resources.leftovers.push((place(operation), outage));
                return outage;
            }
            // The outage began with the decision to stop.
            ("stop", _) if decision.is_some() => {
                return self.stopped(timeline, index, operation, decision);
            }
            _ => {}
        }
        let cause =
            Cause::of_failure(operation).unwrap_or(Cause::Unknown { candidates: Vec::new() });
        let case = self.rooted_at(index, cause);
        let outage = self.begin_resource_outage(
            case,
            of,
            &operation.node,
            began(timeline, index, operation),
        );
        self.outages[outage].unnoticed_ms =
            operation.onset.map(|it| it.at_most_ms.saturating_sub(it.at_least_ms));
        outage
    }

    fn stopped(
        &mut self,
        timeline: &Timeline<'_>,
        index: usize,
        operation: &Operation,
        decision: Option<usize>,
    ) -> usize {
        let (of, place) = (subject(operation), place(operation));
        if operation.action == "stop" {
            self.resources.active.remove(&place);
            let leftovers = &mut self.resources.leftovers;
            if let Some(found) = leftovers.iter().position(|(left, _)| *left == place) {
                return leftovers.remove(found).1;
            }
        }
        if let Some(outage) = self.open_outage(&of, Some(&operation.node)) {
            return outage;
        }
        let case = match decision {
            Some(decision) => self.case_of_decision(timeline, decision),
            None => self.case_without_decision(index, operation),
        };
        self.begin_resource_outage(case, of, &operation.node, began(timeline, index, operation))
    }

    /// The DC's record is missing. The demotion of a failed instance is the only action whose reason is certain.
    fn case_without_decision(&mut self, index: usize, operation: &Operation) -> usize {
        let of = Unavailable::Resource { resource: operation.resource.clone() };
        let failed = self.open_outage(&of, Some(&operation.node));
        let case = failed
            .and_then(|outage| self.all.iter().position(|case| case.outages.contains(&outage)));
        case.unwrap_or_else(|| self.rooted_at(index, Cause::Unknown { candidates: Vec::new() }))
    }

    fn started(
        &mut self,
        timeline: &Timeline<'_>,
        index: usize,
        operation: &Operation,
        decision: Option<usize>,
    ) -> Option<usize> {
        // A remote node returns with its connection resource.
        self.node_returned(&operation.resource, index);
        let of = subject(operation);
        let mut here = self.open_outage(&of, Some(&operation.node));
        if here.is_none() && operation.action == "start" {
            here = self.lost_unattended(timeline, index, operation);
        }
        self.resources.active.insert(place(operation));
        let outage = match decision {
            _ if operation.action == "monitor" => here,
            Some(decision) => self
                .open_outage_behind(timeline, decision, &of, &operation.node)
                .or(here)
                .or_else(|| self.lost_without_fencing(timeline, decision, &of))
                .or_else(|| self.open_outage(&of, None)),
            None => self.open_outage(&of, None),
        }?;
        // An older outage on this node is over too, even if the record of its recovery is missing.
        self.resources.open.retain(|open| *open != outage && Some(*open) != here);
        self.outages[outage].end = Some(index);
        if let Unavailable::Migration { resource } = of {
            self.resources.leftovers.push(((resource, self.outages[outage].node.clone()), outage));
        }
        Some(outage)
    }

    /// No decision lists a lost resource that does not wait for fencing. Its recorded start shows where it ran.
    fn lost_without_fencing(
        &mut self,
        timeline: &Timeline<'_>,
        decision: usize,
        of: &Unavailable,
    ) -> Option<usize> {
        let Event::Decision(decision) = &timeline[decision].event else { return None };
        let Unavailable::Resource { resource } = of else { return None };
        decision.triggers.iter().find_map(|trigger| {
            let Trigger::NodeLeft { node } = trigger else { return None };
            let (case, began_ms) = (self.nodes.get(node)?.case, self.absent_since(node)?);
            let was_active = self.resources.active.remove(&(resource.clone(), node.clone()));
            was_active.then(|| self.begin_resource_outage(case, of.clone(), node, began_ms))
        })
    }
}

fn began(timeline: &Timeline<'_>, index: usize, operation: &Operation) -> i64 {
    let earlier_ms = operation.onset.map(|it| it.at_least_ms).or(operation.duration_ms);
    timeline.time(index).saturating_sub_unsigned(earlier_ms.unwrap_or(0))
}
