//! The limits on a configuration, beyond which the scheduler would need minutes or gigabytes.

use cib_model::Document;
use cib_model::settings::MetaAttribute;

/// Bytes of one id.
const MAX_ID: usize = 64 << 10;
/// Bytes of all resources' ids and settings, times the nodes. The scheduler copies them into each probe.
const MAX_PROBES: usize = 256 << 20;
/// The sum of `clone-max` and `replicas`.
const MAX_INSTANCES: usize = 100_000;
/// In one ring.
const MAX_NODES: usize = 384;

#[derive(Debug, thiserror::Error)]
pub enum Exceeded {
    #[error("line {0}: an id is longer than {limit} KiB", limit = MAX_ID >> 10)]
    Id(u32),
    #[error("the resources' settings, times the number of nodes, exceed {} MiB", MAX_PROBES >> 20)]
    Probes,
    #[error("the clones and bundles have more than {MAX_INSTANCES} instances")]
    Instances,
    #[error("there are more than {MAX_NODES} cluster nodes")]
    Nodes,
}

impl From<Exceeded> for crate::Error {
    fn from(error: Exceeded) -> crate::Error {
        crate::Error::Input(error.to_string())
    }
}

pub fn check(cib: &Document) -> Result<(), Exceeded> {
    let configuration = cib.root().child("configuration").unwrap_or(cib.root());
    let nodes = || configuration.child("nodes").into_iter().flat_map(|nodes| nodes.children());
    if nodes().filter(|node| node.attribute("type") != Some("remote")).count() > MAX_NODES {
        return Err(Exceeded::Nodes);
    }
    // A simulation keeps a few copies, however few nodes there are.
    let copies = nodes().count().max(8);
    let (mut size, mut instances) = (0, 0);
    for element in
        configuration.child("resources").into_iter().flat_map(|section| section.descendants())
    {
        if element.xml_id().is_some_and(|id| id.len() > MAX_ID) {
            return Err(Exceeded::Id(element.line()));
        }
        let is_copied =
            |name: &str| name != "description" && (name != "id" || element.name() == "primitive");
        size += element
            .attributes()
            .filter(|(name, _)| is_copied(name))
            .map(|(_, value)| value.len())
            .sum::<usize>();
        let count = element.attribute(
            if element.attribute("name") == Some(MetaAttribute::CloneMax.name()) {
                "value"
            } else {
                "replicas"
            },
        );
        // The scheduler caps each clone at 2000.
        instances += count.and_then(|count| count.parse().ok()).unwrap_or(0_usize).min(2000);
    }
    if size.saturating_mul(copies) > MAX_PROBES {
        return Err(Exceeded::Probes);
    }
    if instances > MAX_INSTANCES { Err(Exceeded::Instances) } else { Ok(()) }
}
