//! The colocations of a resource: its own, and those that it inherits from its group, clone or
//! bundle.

use crate::cluster::constraint::{Colocation, Direction, precedence};
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, ResourceId};
use crate::placement::Placement;
use cib_model::Score;
use std::cmp::Ordering;

/// Colocations in which the resource is the primary, in the order in which they are applied.
pub fn with_this(placement: &Placement<'_, '_>, r: ResourceId) -> Vec<ColocationId> {
    effective(placement, r, Direction::WithThis)
}

/// Colocations in which the resource is the dependent, in the order in which they are applied.
pub fn this_with(placement: &Placement<'_, '_>, r: ResourceId) -> Vec<ColocationId> {
    effective(placement, r, Direction::ThisWith)
}

pub fn effective(
    placement: &Placement<'_, '_>,
    r: ResourceId,
    direction: Direction,
) -> Vec<ColocationId> {
    let mut collector = Collector { placement, asker: r, direction, list: Vec::new() };
    collector.ask(r);
    collector.list
}

/// Adds a colocation that follows from where a resource was placed.
pub(in crate::placement) fn add<'d>(placement: &mut Placement<'_, 'd>, colocation: Colocation<'d>) {
    let Colocation { dependent, primary, .. } = colocation;
    let id = ColocationId::from(placement.cluster.colocations.len() + placement.colocations.len());
    placement.colocations.push(colocation);
    placement.of_mut(primary).has_clone_dependent |= placement.resource(dependent).is_clone();
    let at = position(placement, &placement.of(dependent).this_with, id, Direction::ThisWith);
    placement.of_mut(dependent).this_with.to_mut().insert(at, id);
    let at = position(placement, &placement.of(primary).with_this, id, Direction::WithThis);
    placement.of_mut(primary).with_this.to_mut().insert(at, id);
}

/// The position before the first element of a sorted list that does not sort strictly before the new one.
fn position(
    placement: &Placement<'_, '_>,
    list: &[ColocationId],
    id: ColocationId,
    direction: Direction,
) -> usize {
    let new = other(placement, id, direction);
    list.partition_point(|c| {
        precedence(placement, other(placement, *c, direction), new) == Ordering::Less
    })
}

/// The resource at the other end of a colocation: the dependent or the primary, depending on `direction`.
pub fn other(placement: &Placement<'_, '_>, id: ColocationId, direction: Direction) -> ResourceId {
    let c = placement.colocation(id);
    match direction {
        Direction::WithThis => c.dependent,
        Direction::ThisWith => c.primary,
    }
}

struct Collector<'c, 'd> {
    placement: &'c Placement<'c, 'd>,
    asker: ResourceId,
    direction: Direction,
    list: Vec<ColocationId>,
}

impl<'c> Collector<'c, '_> {
    fn own(&self, r: ResourceId) -> &'c [ColocationId] {
        let r = self.placement.of(r);
        match self.direction {
            Direction::WithThis => &r.with_this,
            Direction::ThisWith => &r.this_with,
        }
    }

    fn insert(&mut self, id: ColocationId) {
        let at = position(self.placement, &self.list, id, self.direction);
        self.list.insert(at, id);
    }

    /// Joins a list. If the present list is not empty, the first element of the added list is
    /// inserted once for each of its elements. Pacemaker does this, and scores depend on it.
    fn join(&mut self, added: &[ColocationId]) {
        if self.list.is_empty() {
            self.list.extend_from_slice(added);
            return;
        }
        for _ in added {
            self.insert(added[0]);
        }
    }

    /// Adds the colocations that a resource has, and those that it passes on to the resource in
    /// question.
    fn ask(&mut self, r: ResourceId) {
        match self.placement.resource(r).variant {
            Variant::Primitive | Variant::Clone(_) => {
                let own = self.own(r);
                self.join(own);
                self.ask_parent(r);
            }
            Variant::Group(_) => self.ask_group(r),
            Variant::Bundle(_) => {
                if self.is_heard_by_bundle(r) {
                    let own = self.own(r);
                    self.join(own);
                }
            }
        }
    }

    fn ask_parent(&mut self, r: ResourceId) {
        if let Some(parent) = self.placement.resource(r).parent {
            self.ask(parent);
        }
    }

    fn ask_group(&mut self, g: ResourceId) {
        let group = self.placement.resource(g);
        let speaker = match self.direction {
            Direction::WithThis => self.placement.children(g).last(),
            Direction::ThisWith => self.placement.children(g).first(),
        };
        if self.asker != g && speaker != Some(&self.asker) {
            if self.direction == Direction::ThisWith {
                self.follow_unmanaged(g);
            }
            return;
        }
        let own = self.own(g);
        self.join(own);
        self.ask_parent(g);
        if group.as_group().is_none_or(|v| !v.colocated) {
            return;
        }
        let asker = self.asker;
        for member in self.placement.children(g).iter().filter(|m| **m != asker) {
            for c in self.own(*member) {
                if self.placement.colocation(*c).explicit {
                    self.insert(*c);
                }
            }
        }
    }

    /// Members after an unmanaged one get the mandatory colocations of the group, because the first
    /// members no longer decide where they run.
    fn follow_unmanaged(&mut self, g: ResourceId) {
        let earlier = self.placement.children(g).iter().take_while(|m| **m != self.asker);
        if earlier.into_iter().any(|m| !self.placement.of(*m).managed) {
            for c in self.own(g) {
                if self.placement.colocation(*c).score == Score::INFINITY {
                    self.insert(*c);
                }
            }
        }
    }

    fn is_heard_by_bundle(&self, b: ResourceId) -> bool {
        let Some(bundle) = self.placement.resource(b).as_bundle() else { return false };
        if self.asker == b || bundle.replicas.iter().any(|r| r.container == self.asker) {
            return true;
        }
        let Some(inner) = bundle.inner.map(|i| (i, self.placement.resource(i))) else {
            return false;
        };
        if !inner.1.flags.promotable {
            return false;
        }
        if self.asker == inner.0 {
            return self.placement.of(inner.0).roles_begun;
        }
        inner.1.children.contains(&self.asker) && !self.placement.of(self.asker).unassigned
    }
}
