//! Queries and updates a CIB document without a CIB manager, using the operations of [`cib_model`].

pub use cib_model::document::is_name as is_valid_name;
pub use cib_model::manager::update::{Versioning, apply, query};

use cib_model::Document;
use cib_model::operation::empty_cib;
use cib_model::schema::Schema;
use policy_engine::transition::FEATURE_SET;

/// An empty CIB of this schema.
pub fn empty(schema: &str) -> Document {
    let mut document = empty_cib(Schema::NEWEST, FEATURE_SET, 0);
    document.set_attribute(document.root_id(), "validate-with", schema);
    document
}
