//! The location and colocation constraints that affect a resource, directly or through colocated resources.

use super::selection;
use crate::cluster::constraint::Direction;
use crate::cluster::{Cluster, Switches};
use crate::model::ids::{ColocationId, ResourceId};
use crate::model::role::Role;
use cib_model::{DateTime, Document, Score};
use std::collections::BTreeSet;

/// A resource's score on one node from a location constraint.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Located {
    /// Id of the constraint or of its rule.
    pub id: String,
    /// The id of the resource.
    pub resource: String,
    /// The name of the node.
    pub node: String,
    /// The score: positive prefers the node, negative avoids it.
    pub score: Score,
}

/// A colocation constraint, with the further constraints of the resource at its other end.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Colocated {
    /// Id of the constraint.
    pub id: String,
    /// The dependent resource, which is placed relative to the primary.
    pub dependent: String,
    /// The primary resource, which is placed first.
    pub primary: String,
    /// Positive: together; negative: apart.
    pub score: Score,
    /// Nodes with the same value of this attribute count as the same location.
    pub node_attribute: String,
    /// The dependent's role that the constraint is limited to, if any.
    pub dependent_role: Option<&'static str>,
    /// The primary's role that the constraint is limited to, if any.
    pub primary_role: Option<&'static str>,
    /// The constraints of the resource at the other end; `None` if they were already listed.
    pub beyond: Option<Relations>,
}

/// The location and colocation constraints that affect one resource.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Relations {
    /// Id of the resource.
    pub resource: String,
    /// The resource's location constraints, last configured first.
    pub locations: Vec<Located>,
    /// The colocations in which this resource is the primary, in the order in which they are applied.
    pub dependents: Vec<Colocated>,
    /// The colocations in which this resource is the dependent, in the order in which they are applied.
    pub primaries: Vec<Colocated>,
}

/// Lists the constraints of the top-level resource that contains `resource`, or of `resource` itself if `exactly` is
/// set. With `all`, colocations are followed recursively, separately towards dependents and towards primaries.
pub fn relations(
    document: &Document,
    now: DateTime,
    resource: &str,
    exactly: bool,
    all: bool,
) -> Option<Relations> {
    let generated = crate::cluster::input::generate(document);
    let cluster = Cluster::read(document, &generated, now, Switches::default()).with_constraints();
    let found = selection::named(&cluster, resource)?;
    let start = if exactly { found } else { cluster.top(found) };
    let tell = |direction| {
        Teller { cluster: &cluster, direction, all, told: BTreeSet::new() }.relations(start)
    };
    let dependents = tell(Direction::WithThis).dependents;
    Some(Relations { dependents, ..tell(Direction::ThisWith) })
}

struct Teller<'c, 'd> {
    cluster: &'c Cluster<'d>,
    direction: Direction,
    all: bool,
    told: BTreeSet<ResourceId>,
}

impl Teller<'_, '_> {
    fn relations(&mut self, r: ResourceId) -> Relations {
        self.told.insert(r);
        let resource = self.cluster.resource(r);
        let list = match self.direction {
            Direction::WithThis => &resource.with_this,
            Direction::ThisWith => &resource.this_with,
        };
        let configured = list.iter().filter(|id| self.cluster.colocation(**id).explicit);
        let colocations = configured.map(|id| self.colocated(*id)).collect();
        let mut relations = self.located(r);
        match self.direction {
            Direction::WithThis => relations.dependents = colocations,
            Direction::ThisWith => relations.primaries = colocations,
        }
        relations
    }

    fn located(&self, r: ResourceId) -> Relations {
        let name = self.cluster.resource(r).id.to_string();
        let mut locations = Vec::new();
        for location in self.cluster.locations.iter().rev().filter(|l| l.resource == r) {
            locations.extend(location.nodes.iter().map(|(node, score)| Located {
                id: location.id.to_string(),
                resource: name.clone(),
                node: self.cluster.node(*node).name.to_string(),
                score: *score,
            }));
        }
        Relations { resource: name, locations, ..Relations::default() }
    }

    fn colocated(&mut self, id: ColocationId) -> Colocated {
        let colocation = self.cluster.colocation(id);
        let name = |r| self.cluster.resource(r).id.to_string();
        let role = |role| Some(role).filter(|role| *role > Role::Started).map(Role::name);
        let far = match self.direction {
            Direction::WithThis => colocation.dependent,
            Direction::ThisWith => colocation.primary,
        };
        let beyond = match self.all {
            false => Some(self.located(far)),
            true => (!self.told.contains(&far)).then(|| self.relations(far)),
        };
        Colocated {
            id: colocation.id.to_string(),
            dependent: name(colocation.dependent),
            primary: name(colocation.primary),
            score: colocation.score,
            node_attribute: colocation.node_attribute.to_string(),
            dependent_role: role(colocation.dependent_role),
            primary_role: role(colocation.primary_role),
            beyond,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_circle_is_told_once_and_the_more_important_first() {
        let document = Document::parse(
            r#"<cib validate-with="pacemaker-4.0"><configuration><crm_config/><nodes><node id="1" uname="n"/>
               </nodes><resources><primitive id="a" class="lsb" type="T"/><group id="g">
               <primitive id="b" class="lsb" type="T"/></group><primitive id="c" class="lsb" type="T">
               <meta_attributes id="m"><nvpair id="p" name="priority" value="3"/></meta_attributes></primitive>
               </resources><constraints>
               <rsc_colocation id="g-a" rsc="g" with-rsc="a" score="INFINITY"/>
               <rsc_colocation id="c-a" rsc="c" with-rsc="a" score="7"/>
               <rsc_colocation id="a-c" rsc="a" with-rsc="c" score="-8"/>
               <rsc_location id="g-n" rsc="g" node="n" score="9"/>
               </constraints></configuration><status/></cib>"#,
        )
        .unwrap();
        let of = |name, all| relations(&document, DateTime::from_epoch(0, 0), name, false, all);
        let ids = |list: &[Colocated]| list.iter().map(|c| c.id.clone()).collect::<Vec<_>>();
        let a = of("a", true).unwrap();
        assert_eq!(ids(&a.dependents), ["c-a", "g-a"]);
        assert_eq!(ids(&a.primaries), ["a-c"]);
        let behind_c = a.dependents[0].beyond.as_ref().unwrap();
        assert_eq!(ids(&behind_c.dependents), ["a-c"]);
        assert_eq!(behind_c.dependents[0].beyond, None);
        assert_eq!(a.dependents[1].beyond.as_ref().unwrap().locations[0].node, "n");
        // A member is where its group is.
        assert_eq!(of("b", false), of("g", false));
        assert_eq!(of("nobody", false), None);
    }
}
