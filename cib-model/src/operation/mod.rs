//! Operations on a CIB: query, create, modify, replace, delete and others.
//!
//! [`process`] carries out an operation with all that belongs to it: access control, version,
//! patch, validation. It is deterministic: managers that start with the same CIB and process the
//! same requests in the same order have the same CIB afterwards.
//! [`Change::apply`] makes the change alone, as [`crate::manager`] does for each part of a transaction.
//!
//! ```
//! use cib_model::Document;
//! use cib_model::operation::{CallOptions, Context, Operation, Request, process};
//!
//! let cib = Document::parse(
//!     r#"<cib validate-with="none" admin_epoch="0" epoch="1" num_updates="7"><configuration>
//!        <nodes/></configuration><status/></cib>"#,
//! )?;
//! let request = Request {
//!     section: Some("nodes".into()),
//!     data: Some(Document::parse(r#"<node id="1" uname="n1"/>"#)?),
//!     ..Request::new(Operation::Create)
//! };
//! let outcome = process(&cib, &request, &Context::default());
//! assert_eq!(outcome.result, Ok(()));
//! let changed = outcome.document.unwrap();
//! assert_eq!(changed.root().attribute("epoch"), Some("2"));
//! # Ok::<(), cib_model::ParseError>(())
//! ```

mod author;
mod change;
mod create;
mod delete;
mod error;
mod merge;
mod options;
mod process;
mod query;
mod replace;
mod request;
mod section;
mod transaction;
mod upgrade;

pub(crate) use author::{Rights, Signature};
pub use change::{Change, ChangeError, Place};
pub use error::OperationError;
pub(crate) use merge::Merge;
pub use options::CallOptions;
pub use process::{Context, Outcome, empty_cib, process};
pub use query::part_at;
pub use request::{Operation, Request};
pub use section::{SECTIONS, section_element};

#[cfg(test)]
mod tests;
