//! Parses a CIB for a simulation, which accepts a larger one than a cluster does.

use cib_model::document::ParseLimits;
use cib_model::{Document, ParseError};

use crate::LARGEST;

const LIMITS: ParseLimits =
    ParseLimits { bytes: LARGEST, depth: 1000, nodes: 8_000_000, attributes_per_element: 4096 };
/// Bytes. The scheduler copies ids and parameters into its actions, so they cost several times their size.
const MAX_SETTINGS: usize = 64 << 20;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Xml(#[from] ParseError),
    #[error("the ids, names and values in the configuration exceed {} MiB", MAX_SETTINGS >> 20)]
    Settings,
}

pub fn parse(bytes: Vec<u8>) -> Result<Document, Error> {
    let is_large = bytes.len() > MAX_SETTINGS;
    let cib = Document::from_bytes_within(bytes, &LIMITS)?;
    let sections = cib.root().children().filter(|section| is_large && section.name() != "status");
    let attributes =
        sections.flat_map(|section| section.descendants()).flat_map(|element| element.attributes());
    let size: usize =
        attributes.filter(|(name, _)| *name != "description").map(|(_, value)| value.len()).sum();
    if size > MAX_SETTINGS { Err(Error::Settings) } else { Ok(cib) }
}
