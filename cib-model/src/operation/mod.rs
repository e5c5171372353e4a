//! Operations on a CIB: query, create, modify, replace, delete and others.
//!
//! [`process`] performs a complete operation, including ACL checks, version updates, patch creation and validation. It
//! is deterministic: the same requests applied in the same order to the same CIB give the same result.
//! [`Change::apply`] performs only the modification; [`crate::manager`] uses it for each part of a transaction.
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
pub(crate) use query::part_at;
pub use request::{Operation, Request};
pub(crate) use section::matches;
pub use section::{SECTIONS, section_element};

#[cfg(test)]
mod tests;
