//! Leaves out the actions that could conflict with those of an overtaken transition. The scheduler does not order its
//! actions after pending ones.

use std::collections::BTreeSet;

use cib_model::{Document, Element};
use policy_engine::transition::{ActionKind, GraphAction, Transition};

use super::precautions::with_followers;
use crate::leader::overtaking::subjects;
use crate::leader::run::task;
use crate::task::Task;

/// The busy resources, and all that a group, a guest, an ordering or a colocation links to them, directly or not.
#[derive(Debug)]
pub(super) struct Related {
    ids: BTreeSet<String>,
    bundles: Vec<String>,
}

impl Related {
    pub fn to(cib: &Document, busy: &BTreeSet<&str>) -> Related {
        let section = |name| {
            let section = cib.root().child("configuration").and_then(|it| it.child(name));
            section.into_iter().flat_map(Element::children)
        };
        let constraints =
            section("constraints").filter(|it| matches!(it.name(), "rsc_order" | "rsc_colocation"));
        let mut links: Vec<Vec<&str>> =
            constraints.map(|it| it.descendants().flat_map(references).collect()).collect();
        // Tags and templates link their resources only through constraints.
        let used: BTreeSet<&str> = links.iter().flatten().copied().collect();
        let tags = section("tags").filter(|tag| tag.xml_id().is_some_and(|id| used.contains(id)));
        links.extend(tags.chain(section("resources")).map(|top| {
            let templates = top.descendants().filter_map(|it| it.attribute("template"));
            top.descendants()
                .flat_map(references)
                .chain(templates.filter(|id| used.contains(id)))
                .collect()
        }));
        let bundles =
            section("resources").filter(|it| it.name() == "bundle").filter_map(Element::xml_id);
        let mut related =
            Related { ids: BTreeSet::new(), bundles: bundles.map(str::to_owned).collect() };
        let mut ids: BTreeSet<&str> = busy.iter().flat_map(|id| related.with_bundles(id)).collect();
        loop {
            let linked: Vec<_> =
                links.extract_if(.., |link| link.iter().any(|id| ids.contains(id))).collect();
            if linked.is_empty() {
                related.ids = ids.into_iter().map(str::to_owned).collect();
                return related;
            }
            ids.extend(linked.into_iter().flatten());
        }
    }

    /// The ids of a bundle's containers, addresses and connections begin with its own.
    fn with_bundles<'i>(&'i self, id: &'i str) -> impl Iterator<Item = &'i str> {
        self.bundles
            .iter()
            .map(String::as_str)
            .filter(move |bundle| id.starts_with(bundle))
            .chain([id])
    }

    fn affects(&self, action: &GraphAction) -> bool {
        subjects(action).flat_map(|id| self.with_bundles(id)).any(|id| self.ids.contains(id))
    }

    pub fn omit_from(&self, transition: Transition) -> Transition {
        let fences = transition.synapses().iter().any(|step| task(&step.action) == Task::Fence);
        let omitted = with_followers(&transition, |step| match task(&step.action) {
            Task::ShutDown => true,
            // No later transition would notify a clone of the instances that fencing stops.
            Task::Notify if fences => false,
            _ => step.action.head.kind != ActionKind::Pseudo && self.affects(&step.action),
        });
        let steps = transition.synapses().iter().filter(|it| !omitted.contains(&it.action.head.id));
        Transition::new(transition.attributes.clone(), steps.cloned().collect())
    }
}

/// The resources and resource sets that an element is or names.
fn references(element: Element<'_>) -> impl Iterator<Item = &str> {
    let names: &[&str] = match (element.name(), element.attribute("name")) {
        ("rsc_order" | "rsc_colocation", _) => &["first", "then", "rsc", "with-rsc"],
        ("nvpair", Some("remote-node" | "container")) => &["value"],
        ("resource_set", _) => &["id", "id-ref"],
        _ => &["id"],
    };
    names.iter().filter_map(move |name| element.attribute(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_orderings_and_colocations_link_separate_resources() {
        let cib = Document::parse(
            "<cib><configuration><resources>\
               <group id='g'><primitive id='ip'/><primitive id='web' template='t'/></group>\
               <primitive id='db'/><primitive id='other' template='t'/><bundle id='b'><primitive id='inner'/></bundle>\
               <primitive id='vm'><meta_attributes><nvpair name='remote-node' value='guest'/></meta_attributes></primitive>\
             </resources><constraints>\
               <rsc_order first='data' then='g'/><rsc_colocation><resource_set><resource_ref id='b'/>\
               <resource_ref id='vm'/></resource_set></rsc_colocation><rsc_location rsc='all'/>\
             </constraints><tags><tag id='data'><obj_ref id='db'/></tag>\
               <tag id='all'><obj_ref id='db'/><obj_ref id='other'/></tag></tags></configuration></cib>",
        )
        .unwrap();
        for (busy, expected) in [
            ("web", "data db g ip web"),
            ("other", "other"),
            ("b-podman-0", "b b-podman-0 guest inner vm"),
        ] {
            assert_eq!(Vec::from_iter(Related::to(&cib, &[busy].into()).ids).join(" "), expected);
        }
    }
}
