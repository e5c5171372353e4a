//! Ordering constraints.

use super::references::{Reference, ResourceSet, Side};
use crate::cluster::Cluster;
use crate::cluster::constraint::{Kind, Ordered, OrderedSet, Ordering, Symmetry};
use crate::cluster::demand::Demand;
use crate::model::ids::ResourceId;
use crate::model::notes::Level;
use cib_model::Element;
use cib_model::scalar::parse_boolean;

/// Reads one `rsc_order`.
pub(super) fn unpack<'d>(cluster: &mut Cluster<'d>, element: Element<'d>) {
    let mut sets = cluster.resource_sets(element);
    let mut resources = None;
    if sets.is_empty() {
        let (Some(first), Some(then)) =
            (side(cluster, element, "first"), side(cluster, element, "then"))
        else {
            return;
        };
        if let (Reference::Resource(f), Reference::Resource(t)) = (&first, &then) {
            resources = Some((*f, *t));
        } else {
            for (names, detail, reference) in
                [("first", "first-action", first), ("then", "then-action", then)]
            {
                let side = Side { names, detail, set_detail: "action" };
                sets.push(cluster.side_as_set(element, side, &reference));
            }
        }
    }
    let kind = kind_of(cluster, element.attribute("kind"), element.attribute("score"))
        .unwrap_or(Kind::Mandatory);
    let symmetry = symmetry(kind, element.attribute("symmetrical"));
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
    element: Element<'d>,
    (first, then): (ResourceId, ResourceId),
    symmetry: Symmetry,
) -> Ordered<'d> {
    let first_name = element.attribute("first-action").unwrap_or("start");
    let first_task = cluster.names.task(first_name);
    let then_task = cluster.names.task(element.attribute("then-action").unwrap_or(first_name));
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

fn side<'d>(cluster: &mut Cluster<'d>, element: Element<'d>, name: &str) -> Option<Reference<'d>> {
    let constraint = element.xml_id().unwrap_or_default();
    let Some(id) = element.attribute(name) else {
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
fn kind_of(cluster: &mut Cluster<'_>, kind: Option<&str>, score: Option<&str>) -> Option<Kind> {
    match (kind, score) {
        (Some("Mandatory"), _) => Some(Kind::Mandatory),
        (Some("Optional"), _) => Some(Kind::Optional),
        (Some("Serialize"), _) => Some(Kind::Serialize),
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

fn symmetry(kind: Kind, symmetrical: Option<&str>) -> Symmetry {
    let symmetric = match symmetrical.and_then(parse_boolean) {
        Some(wanted) => wanted && kind != Kind::Serialize,
        None => kind != Kind::Serialize,
    };
    if symmetric { Symmetry::Symmetric } else { Symmetry::Asymmetric }
}

/// How many instances of the first clone must run: `clone-min`, or 1 for the deprecated
/// `require-all=false`. 0: no minimum.
fn minimum_instances(cluster: &Cluster<'_>, element: Element<'_>, first: ResourceId) -> u32 {
    let r = cluster.resource(first);
    if !r.is_clone() {
        return 0;
    }
    if let Some(text) = r.meta("clone-min") {
        let minimum = cib_model::scalar::parse_integer(text).unwrap_or(0);
        return u32::try_from(minimum.clamp(0, i64::from(i32::MAX))).unwrap_or(0);
    }
    match element.attribute("require-all") {
        Some(text) if parse_boolean(text) != Some(true) => 1,
        _ => 0,
    }
}

fn resolve<'d>(
    cluster: &mut Cluster<'d>,
    element: Element<'d>,
    set: &ResourceSet<'d>,
    kind: Kind,
) -> Option<OrderedSet<'d>> {
    let kind = kind_of(cluster, set.attribute("kind"), set.attribute("score")).unwrap_or(kind);
    let symmetrical = set.attribute("symmetrical").or(element.attribute("symmetrical"));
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
    let require_all = set.attribute("require-all").and_then(parse_boolean).unwrap_or(true);
    Some(OrderedSet {
        id: set.id().unwrap_or_default(),
        kind,
        symmetry: symmetry(kind, symmetrical),
        members,
        task: cluster.names.task(set.attribute("action").unwrap_or("start")),
        sequential: set.is_sequential(),
        explicitly_sequential: set.is_explicitly_sequential(),
        require_all,
    })
}
