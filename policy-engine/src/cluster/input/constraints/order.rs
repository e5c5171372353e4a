//! Ordering constraints.

use super::references::{Reference, ResourceSet};
use crate::cluster::Cluster;
use crate::cluster::constraint::{Kind, Ordered, OrderedSet, Ordering, Symmetry};
use crate::cluster::demand::Demand;
use crate::model::ids::ResourceId;
use crate::model::notes::Level;
use cib_model::Score;
use cib_model::elements::{Attribute, RscOrder};
use cib_model::settings::MetaAttribute;

/// Reads one `rsc_order`.
pub(super) fn unpack<'d>(cluster: &mut Cluster<'d>, element: RscOrder<'d>) {
    let mut sets = cluster.resource_sets(*element);
    let mut resources = None;
    if sets.is_empty() {
        let (Some(first), Some(then)) =
            (side(cluster, element, element.first()), side(cluster, element, element.then()))
        else {
            return;
        };
        if let (Reference::Resource(f), Reference::Resource(t)) = (&first, &then) {
            resources = Some((*f, *t));
        } else {
            sets = vec![
                ResourceSet::of_side(element.first(), first),
                ResourceSet::of_side(element.then(), then),
            ];
            sets[0].action = element.first_action().text();
            sets[1].action = element.then_action().text();
        }
    }
    let kind = kind_of(cluster, element.kind(), element.score()).unwrap_or(Kind::Mandatory);
    let symmetry = symmetry(kind, element.symmetrical());
    let ordered = match resources {
        Some(resources) => pair(cluster, element, resources, symmetry),
        // The sets before an invalid one count.
        None => Ordered::Sets(
            sets.iter().map_while(|set| resolve(cluster, element, set, kind)).collect(),
        ),
    };
    let id = element.xml_id().unwrap_or_default();
    cluster.demands.push(Demand::Ordering(Box::new(Ordering { id, kind, symmetry, ordered })));
}

fn pair<'d>(
    cluster: &mut Cluster<'d>,
    element: RscOrder<'d>,
    (first, then): (ResourceId, ResourceId),
    symmetry: Symmetry,
) -> Ordered<'d> {
    let first_name = element.first_action().text().unwrap_or("start");
    let first_task = cluster.names.task(first_name);
    let then_task = cluster.names.task(element.then_action().text().unwrap_or(first_name));
    if symmetry == Symmetry::Symmetric && first_task.inverse().and(then_task.inverse()).is_none() {
        let text = format!(
            "Cannot invert constraint '{}' (please specify inverse manually)",
            element.xml_id().unwrap_or_default()
        );
        cluster.message(Level::Warning, text);
    }
    let minimum = minimum_instances(cluster, element, first);
    Ordered::Pair { first: (first, first_task), then: (then, then_task), minimum }
}

fn side<'d>(
    cluster: &mut Cluster<'d>,
    element: RscOrder<'d>,
    named: Attribute<'d>,
) -> Option<Reference<'d>> {
    let constraint = element.xml_id().unwrap_or_default();
    let Some(id) = named.text() else {
        let name = named.name();
        let text = format!("Ignoring constraint '{constraint}': no '{name}' resource given");
        cluster.message(Level::Error, text);
        return None;
    };
    let found = cluster.reference(id);
    if found.is_none() {
        let text = format!(
            "Ignoring constraint '{constraint}' because '{id}' is not a valid resource or tag"
        );
        cluster.message(Level::Error, text);
    }
    found
}

/// `kind` of a constraint or set, or what the older `score` means; none if it has neither.
fn kind_of(
    cluster: &mut Cluster<'_>,
    kind: Attribute<'_, Kind>,
    score: Attribute<'_, Score>,
) -> Option<Kind> {
    match (kind.text(), score.text()) {
        (Some(_), _) if kind.exact().is_some() => kind.exact(),
        (Some(other), _) => {
            let text = format!("Resetting 'kind' to 'Mandatory' because '{other}' is not valid");
            cluster.message(Level::Error, text);
            Some(Kind::Mandatory)
        }
        (None, Some(score)) => {
            let zero = cluster.parse_score(score).is_some_and(|s| s.value() == 0);
            Some(if zero { Kind::Optional } else { Kind::Mandatory })
        }
        (None, None) => None,
    }
}

fn symmetry(kind: Kind, symmetrical: Attribute<'_, bool>) -> Symmetry {
    let symmetric = match symmetrical.get() {
        Some(wanted) => wanted && kind != Kind::Serialize,
        None => kind != Kind::Serialize,
    };
    if symmetric { Symmetry::Symmetric } else { Symmetry::Asymmetric }
}

/// How many instances of the first clone must run: `clone-min`, or 1 for the deprecated
/// `require-all=false`. 0: no minimum.
fn minimum_instances(cluster: &Cluster<'_>, element: RscOrder<'_>, first: ResourceId) -> u32 {
    let r = cluster.resource(first);
    if !r.is_clone() {
        return 0;
    }
    if let Some(text) = r.meta(MetaAttribute::CloneMin) {
        let minimum = cib_model::scalar::parse_integer(text).unwrap_or(0);
        return u32::try_from(minimum.clamp(0, i64::from(i32::MAX))).unwrap_or(0);
    }
    let require_all = element.require_all().checked();
    u32::from(matches!(require_all, Ok(Some(false)) | Err(_)))
}

fn resolve<'d>(
    cluster: &mut Cluster<'d>,
    element: RscOrder<'d>,
    set: &ResourceSet<'d>,
    kind: Kind,
) -> Option<OrderedSet<'d>> {
    let kind =
        set.element.and_then(|set| kind_of(cluster, set.kind(), set.score())).unwrap_or(kind);
    let own = set.element.map(|set| set.symmetrical()).filter(|own| own.text().is_some());
    let symmetrical = own.unwrap_or(element.symmetrical());
    let mut members = Vec::with_capacity(set.members.len());
    for id in &set.members {
        match cluster.constrained_resource(id) {
            Some(r) => members.push(r),
            None => {
                let text = format!(
                    "Ignoring constraint '{}' because '{id}' is not a valid resource or tag",
                    element.xml_id().unwrap_or_default()
                );
                cluster.message(Level::Error, text);
                return None;
            }
        }
    }
    let require_all = set.element.and_then(|set| set.require_all().get()).unwrap_or(true);
    Some(OrderedSet {
        id: set.id.unwrap_or_default(),
        kind,
        symmetry: symmetry(kind, symmetrical),
        members,
        task: cluster.names.task(set.action.unwrap_or("start")),
        sequential: set.is_sequential(),
        explicitly_sequential: set.is_explicitly_sequential(),
        require_all,
    })
}
