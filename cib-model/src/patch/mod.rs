//! Patches between two versions of a CIB: how to create and apply them, and their XML form (format
//! 2).
//!
//! ```
//! use cib_model::Document;
//! use cib_model::patch::{AttributeOrder, Patch};
//!
//! let old = r#"<cib admin_epoch="0" epoch="1" num_updates="0"><status><x id="a"/></status></cib>"#;
//! let new = r#"<cib admin_epoch="0" epoch="1" num_updates="1"><status><x id="b"/></status></cib>"#;
//! let (old, new) = (Document::parse(old)?, Document::parse(new)?);
//! let patch = Patch::between(&old, &new, AttributeOrder::Significant).unwrap();
//! let sent = patch.to_document().to_xml();
//!
//! let received = Patch::read(Document::parse(&sent)?.root())?;
//! let patched = received.applied(&old)?;
//! assert_eq!(patched.to_xml(), new.to_xml());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod apply;
mod difference;
mod error;
mod growth;
mod path;
mod skips;
mod versions;
mod xml;

pub use difference::AttributeOrder;
pub(crate) use difference::touched;
pub use error::{PatchError, PatchFailure};
pub(crate) use growth::Growth;
pub(crate) use path::{of as path_of, resolve};
pub use versions::{bump, complete, record, versioned};

use crate::cib_version::CibVersion;
use crate::document::Document;

/// The changes that lead from one version of a CIB to another.
#[derive(Clone, Debug, Default)]
pub struct Patch {
    /// The source and target versions, if the patch has them.
    pub versions: Option<Versions>,
    /// The on-wire digest of the result.
    pub digest: Option<String>,
    /// The changes, in the order in which they are applied.
    pub changes: Vec<Change>,
}

/// The source and target CIB versions of a patch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The version to which the patch applies; none if it applies to any.
    pub source: Option<CibVersion>,
    /// The version of the result; none if only `num_updates` is raised by one.
    pub target: Option<CibVersion>,
}

/// One change. Paths are made of `/name` or `/name[@id='ID']` steps from the root; a comment's step is
/// `comment`. Positions count nodes of all kinds.
#[derive(Clone, Debug)]
pub enum Change {
    /// Removes a node with its descendants.
    Delete {
        /// Path of the node in the old document.
        path: String,
        /// For a deleted comment, its position among its siblings after the patch's earlier deletions.
        position: Option<usize>,
    },
    /// Replaces the attributes of an element.
    Modify {
        /// Path of the element.
        path: String,
        /// The changed attributes, for people who read the patch.
        list: Vec<AttributeChange>,
        /// Name of the element.
        name: String,
        /// All attributes of the element after the change.
        result: Vec<(String, String)>,
    },
    /// Adds a node with its descendants.
    Create {
        /// Path of the parent.
        parent: String,
        /// Position among the children after the change.
        position: usize,
        /// The node as it is after the change.
        content: Content,
    },
    /// Moves a node among its siblings.
    Move {
        /// Path of the node.
        path: String,
        /// Position among the siblings after the change.
        position: usize,
    },
    /// An unknown operation. A patch that contains one cannot be applied.
    Unknown {
        /// Name of the operation.
        operation: String,
        /// The line in the text the patch was read from.
        line: u32,
    },
}

/// The change of one attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttributeChange {
    /// Name of the attribute.
    pub name: String,
    /// New value; none if the attribute is removed.
    pub value: Option<String>,
}

/// The node that a change adds.
#[derive(Clone, Debug)]
pub enum Content {
    /// An element with its descendants.
    Element(Document),
    /// The text of a comment, without its delimiters.
    Comment(String),
}

impl Change {
    /// Path of the changed node. For an added node, path of its parent.
    pub fn path(&self) -> &str {
        match self {
            Change::Delete { path, .. }
            | Change::Modify { path, .. }
            | Change::Create { parent: path, .. }
            | Change::Move { path, .. } => path,
            Change::Unknown { .. } => "",
        }
    }
}

impl Patch {
    /// Whether the patch changes the element with this path, such as `/cib/configuration/resources`, or a descendant.
    pub fn touches(&self, path: &str) -> bool {
        self.changes.iter().any(|change| {
            if path::is_at_or_below(change.path(), path) {
                return true;
            }
            match change {
                Change::Create { parent, content: Content::Element(content), .. } => {
                    path.strip_prefix(parent.as_str()).and_then(|rest| rest.strip_prefix('/'))
                        == Some(content.root().name())
                }
                _ => false,
            }
        })
    }

    /// Whether the patch changes the `configuration` element or a descendant.
    pub fn touches_configuration(&self) -> bool {
        self.touches("/cib/configuration")
    }
}

#[cfg(test)]
mod tests;
