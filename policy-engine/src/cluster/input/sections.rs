//! The sections of a CIB that scheduling reads, found in one walk over the document.

use cib_model::document::Name;
use cib_model::{Document, Element};

/// Each field is the **only** element of its name anywhere in the document. If there are several,
/// the section counts as absent.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sections<'d> {
    pub crm_config: Option<Element<'d>>,
    pub nodes: Option<Element<'d>>,
    pub resources: Option<Element<'d>>,
    pub constraints: Option<Element<'d>>,
    pub status: Option<Element<'d>>,
    pub rsc_defaults: Option<Element<'d>>,
    pub op_defaults: Option<Element<'d>>,
    pub tags: Option<Element<'d>>,
    pub fencing_topology: Option<Element<'d>>,
}

impl<'d> Sections<'d> {
    /// Finds the CIB sections that the scheduler reads, in a single pass over the document.
    pub fn find(document: &'d Document) -> Sections<'d> {
        let mut found = Sections::default();
        let mut several = Vec::new();
        for element in document.elements() {
            let Some(slot) = found.slot(element.tag()) else { continue };
            if slot.replace(element).is_some() {
                several.push(element.tag());
            }
        }
        for name in several {
            if let Some(slot) = found.slot(name) {
                *slot = None;
            }
        }
        found
    }

    fn slot(&mut self, name: Name) -> Option<&mut Option<Element<'d>>> {
        Some(match name {
            Name::CRM_CONFIG => &mut self.crm_config,
            Name::NODES => &mut self.nodes,
            Name::RESOURCES => &mut self.resources,
            Name::CONSTRAINTS => &mut self.constraints,
            Name::STATUS => &mut self.status,
            Name::RSC_DEFAULTS => &mut self.rsc_defaults,
            Name::OP_DEFAULTS => &mut self.op_defaults,
            Name::TAGS => &mut self.tags,
            Name::FENCING_TOPOLOGY => &mut self.fencing_topology,
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Sections;
    use cib_model::Document;

    #[test]
    fn a_section_that_exists_twice_counts_as_absent() {
        let text = "<cib><nodes/><a><tags/><nodes/></a><nodes/></cib>";
        let document = Document::parse(text).unwrap();
        let found = Sections::find(&document);
        assert!(found.tags.is_some() && found.nodes.is_none() && found.status.is_none());
    }
}
