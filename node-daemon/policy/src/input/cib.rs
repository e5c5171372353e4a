//! Parses a CIB for a simulation, which accepts a larger one than a cluster does.

use cib_model::document::ParseLimits;
use cib_model::settings::MetaAttribute;
use cib_model::{Document, ParseError};

use crate::input::LARGEST;

const LIMITS: ParseLimits =
    ParseLimits { bytes: LARGEST, depth: 1000, nodes: 8_000_000, attributes_per_element: 4096 };
/// Bytes of one id.
const MAX_ID: usize = 64 << 10;
/// Bytes of all resources' ids and settings, times the nodes. The scheduler copies them into each probe.
const MAX_PROBES: usize = 256 << 20;
/// The sum of `clone-max` and `replicas`.
const MAX_INSTANCES: usize = 100_000;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Xml(#[from] ParseError),
    #[error("line {0}: an id is longer than {limit} KiB", limit = MAX_ID >> 10)]
    Id(u32),
    #[error("the resources' settings, times the number of nodes, exceed {} MiB", MAX_PROBES >> 20)]
    Probes,
    #[error("the clones and bundles have more than {MAX_INSTANCES} instances")]
    Instances,
}

pub fn parse(bytes: Vec<u8>) -> Result<Document, Error> {
    let cib = Document::from_bytes_within(bytes, &LIMITS)?;
    let configuration = cib.root().child("configuration").unwrap_or(cib.root());
    // A simulation keeps a few copies, however few nodes there are.
    let copies = configuration.child("nodes").map_or(0, |nodes| nodes.children().count()).max(8);
    let (mut size, mut instances) = (0, 0);
    for element in
        configuration.child("resources").into_iter().flat_map(|section| section.descendants())
    {
        if element.xml_id().is_some_and(|id| id.len() > MAX_ID) {
            return Err(Error::Id(element.line()));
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
        return Err(Error::Probes);
    }
    if instances > MAX_INSTANCES { Err(Error::Instances) } else { Ok(cib) }
}
