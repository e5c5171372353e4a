//! Changes to the configuration, computed from a CIB without I/O.
//!
//! [`Cluster`](crate::Cluster) applies them to a running node. The CLI tools also apply them to the
//! file that `CIB_file` names.

pub mod attribute;
pub mod location;
pub mod resource;

use cib_model::Document;
use cib_model::operation::Operation;

use crate::cib::Call;

/// One change to the CIB, in the form of a request to the CIB manager.
#[derive(Debug, Clone)]
pub struct Edit {
    pub operation: Operation,
    pub section: String,
    /// The bits of [`cib_model::operation::CallOptions`].
    pub options: u32,
    pub data: Document,
}

impl Edit {
    pub fn new(operation: Operation, section: &str, data: Document) -> Edit {
        Edit { operation, section: section.to_owned(), options: 0, data }
    }

    pub fn call(&self) -> Call<'_> {
        Call { section: Some(&self.section), options: self.options, data: Some(self.data.clone()) }
    }
}

/// An `nvpair`; one without a value matches any value in a deletion.
fn pair(id: &str, name: &str, value: Option<&str>) -> Document {
    let mut pair = crate::fencer::element("nvpair", &[("id", id), ("name", name)]);
    if let Some(value) = value {
        pair.set_attribute(pair.root_id(), "value", value);
    }
    pair
}
