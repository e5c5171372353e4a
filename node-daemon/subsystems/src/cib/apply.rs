//! Queries and updates a CIB document without a CIB manager, using the operations of [`cib_model`].

pub use cib_model::document::is_name as is_valid_name;
pub use cib_model::manager::update::{Versioning, apply, query};

use cib_model::operation::{empty_cib, section_element};
use cib_model::schema::Schema;
use cib_model::{Document, Element, digest};
use policy_engine::transition::FEATURE_SET;

/// The element of the CIB section with this name.
pub fn section<'d>(document: &'d Document, name: &str) -> Option<Element<'d>> {
    section_element(document, Some(name).filter(|name| !name.is_empty()))
}

/// An empty CIB of this schema.
pub fn empty(schema: &str) -> Document {
    let mut document = empty_cib(Schema::NEWEST, FEATURE_SET, 0);
    document.set_attribute(document.root_id(), "validate-with", schema);
    document
}

/// The digest of a CIB, which nodes use to compare their replicas.
pub fn digest_of(document: &Document) -> String {
    digest::on_wire(document.root())
}
