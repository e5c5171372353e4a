//! The resources that systemd could start too, as each node has to treat them.

use std::collections::BTreeMap;

use cib_model::settings::{NodeAttribute, Settings};
use cib_model::{DateTime, Document, Element};

use crate::cluster::situation::Situation;
use crate::cluster::{Cluster, input};
use crate::model::ids::ResourceId;
use crate::start_rules::upgraded_configuration;

const CLASSES: [&str; 3] = ["systemd", "service", "lsb"];
const FILE_SYSTEM: &str = "Filesystem";

/// What systemd would start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// The type of an agent that is a unit or an init script.
    Agent(String),
    /// The directory of a `Filesystem` resource.
    Mount(String),
}

/// A resource that has a unit, on one node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Use {
    /// What names the unit.
    pub subject: Subject,
    /// Whether a copy on this node would be a second one. It is not for an anonymous clone, nor where
    /// `resource-discovery` excludes the node.
    pub is_exclusive: bool,
    /// False also in a maintenance of the cluster or the node.
    pub is_managed: bool,
}

/// The uses on the cluster node `own` and on each remote node, from a CIB or its `configuration`.
pub fn units_by_node(cib: &Document, now: DateTime, own: &str) -> BTreeMap<String, Vec<Use>> {
    let is_unit = |class: &str| CLASSES.iter().any(|it| it.eq_ignore_ascii_case(class));
    let has_unit = |it: Element<'_>| {
        it.attribute("class").is_some_and(is_unit) || it.attribute("type") == Some(FILE_SYSTEM)
    };
    if !cib.elements().any(has_unit) {
        return BTreeMap::new();
    }
    let document = upgraded_configuration(cib);
    let generated = input::generate(&document);
    let cluster = Cluster::read_locations(&document, &generated, now);
    let settings = Settings::at(cib, now);
    let units = Vec::from_iter((0..cluster.resources.len()).map(ResourceId::from).filter(|id| {
        let resource = cluster.resource(*id);
        // A bundle runs its primitive in a container.
        resource.is_primitive()
            && (is_unit(resource.class) || resource.agent == FILE_SYSTEM)
            && !cluster.resource(cluster.top(*id)).is_bundle()
    }));
    let remotes = cluster.nodes.iter().filter(|node| node.is_pacemaker_remote());
    let uses = |name: &str| {
        let node = cluster.find_node(None, Some(name));
        let in_maintenance = settings.node(name).flag(NodeAttribute::Maintenance);
        let uses = units.iter().filter_map(|id| {
            let resource = cluster.resource(*id);
            let is_cloned = cluster.resource(cluster.top(*id)).as_clone().is_some();
            let directory = || settings.parameters(&resource.base_id, Some(name)).get("directory");
            Some(Use {
                subject: match is_unit(resource.class) {
                    true => Subject::Agent(resource.agent.to_owned()),
                    false => Subject::Mount(directory()?.to_owned()),
                },
                is_exclusive: (!is_cloned || resource.flags.unique)
                    && node.is_none_or(|node| cluster.is_discoverable(*id, node)),
                is_managed: resource.flags.managed && !in_maintenance,
            })
        });
        (name.to_owned(), uses.collect())
    };
    remotes.map(|node| &*node.name).chain([own]).map(uses).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_is_exclusive_where_it_is_probed_unless_it_is_an_anonymous_clone() {
        let unit = |id| format!("<primitive id='{id}' class='systemd' type='{id}'/>");
        let [plain, never, only, cloned] = ["plain", "never", "only", "cloned"].map(unit);
        let cib = Document::parse(&format!(
            "<configuration><crm_config/><nodes><node id='1' uname='a'/><node id='2' uname='b'>
               <instance_attributes id='b'><nvpair id='m' name='maintenance' value='on'/></instance_attributes></node>
             </nodes><resources>{plain}<group id='g'>{never}</group>{only}<clone id='c'>{cloned}</clone>
               <primitive id='far' class='ocf' provider='pacemaker' type='remote'/></resources><constraints>
               <rsc_location id='l1' rsc='g' node='a' score='-INFINITY' resource-discovery='never'/>
               <rsc_location id='l2' rsc='only' node='far' score='0' resource-discovery='exclusive'/>
             </constraints></configuration>"
        ))
        .unwrap();
        let read = |own, node: &str| {
            let uses = &units_by_node(&cib, DateTime::from_epoch(0, 0), own)[node];
            let exclusive = uses.iter().filter(|it| it.is_exclusive).map(|it| {
                let (Subject::Agent(name) | Subject::Mount(name)) = &it.subject;
                &**name
            });
            (Vec::from_iter(exclusive).join(" "), uses.iter().all(|it| it.is_managed))
        };
        assert_eq!(read("a", "a"), ("plain".into(), true));
        assert_eq!(read("b", "b"), ("plain never".into(), false));
        assert_eq!(read("a", "far"), ("plain never only".into(), true));
    }
}
