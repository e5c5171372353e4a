//! Changes to the configuration, computed from a CIB without I/O.
//!
//! [`Cluster`](crate::Cluster) applies them to a running node. The CLI tools also apply them to the
//! file that `CIB_file` names.
//!
//! Settings change through [`settings`]. The selectors of [`attribute`] and [`resource`] address single pairs, as
//! `crm_attribute` and `crm_resource` must.

pub mod attribute;
pub mod location;
pub mod resource;

use cib_model::Document;
use cib_model::operation::{CallOptions, Context, Operation, Request, process};
use cib_model::settings::{EditError, Editor};

use crate::cib::{Call, CibError};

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

/// The edits that `change` makes with the editor of settings.
pub fn settings(
    cib: &Document,
    change: impl FnOnce(&mut Editor) -> Result<(), EditError>,
) -> Result<Vec<Edit>, EditError> {
    let mut editor = Editor::at(cib, crate::now());
    change(&mut editor)?;
    let edits = editor.requests().iter().cloned().filter_map(
        |Request { operation, section, options, data, .. }| {
            Some(Edit { operation, section: section?, options: options.0, data: data? })
        },
    );
    Ok(edits.collect())
}

/// A copy of `cib` with the edits, as the CIB manager would apply them for root.
pub fn applied(cib: &Document, edits: &[Edit]) -> Result<Document, CibError> {
    edits.iter().try_fold(cib.clone(), |cib, edit| {
        let outcome = process(&cib, &request(edit.operation, edit.call()), &Context::default());
        match outcome.result {
            Ok(()) => Ok(outcome.document.unwrap_or(cib)),
            Err(error) => Err(CibError::Refused {
                code: error.code(),
                reason: None,
                output: outcome.output.map(Box::new),
            }),
        }
    })
}

fn request(operation: Operation, Call { section, options, data }: Call<'_>) -> Request {
    Request {
        section: section.map(str::to_owned),
        options: CallOptions(options),
        data,
        ..Request::new(operation)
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
