//! Schema violations.

use std::fmt;

use crate::document::{Element, ElementId};
use crate::schema_version::SchemaSet;

/// One validation error: a schema violation, a duplicate id or a dangling reference.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// Line of the element in the text it was read from.
    pub line: u32,
    /// The element at fault.
    pub element: ElementId,
    /// The tag name of the invalid element.
    pub name: String,
    /// The element's `id` attribute, if it has one.
    pub xml_id: Option<String>,
    /// A description of the schema violation, including the values or elements that would be valid.
    pub problem: Problem,
    /// The requested schemas that the element violates.
    pub schemas: SchemaSet,
}

impl Finding {
    pub(super) fn new(element: Element<'_>, problem: Problem, schemas: SchemaSet) -> Finding {
        Finding {
            line: element.line(),
            element: element.id(),
            name: element.name().to_owned(),
            xml_id: element.xml_id().map(str::to_owned),
            problem,
            schemas,
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}<{}", crate::document::line_prefix(self.line), self.name)?;
        if let Some(id) = &self.xml_id {
            write!(f, " id={id:?}")?;
        }
        write!(f, ">: {}", self.problem)
    }
}

/// The kind of schema violation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The document's root element is not `cib`.
    #[error("the root element must be <cib>")]
    WrongRoot,
    /// The element is not allowed in its parent.
    #[error("not allowed in <{parent}>, which takes {}", list(accepted))]
    UnknownElement {
        /// Name of the parent.
        parent: String,
        /// The child elements that the parent allows.
        accepted: Vec<&'static str>,
    },
    /// The attribute does not exist on this element.
    #[error("unknown attribute {attribute:?}: accepted are {}", list(accepted))]
    UnknownAttribute {
        /// The name of the attribute.
        attribute: String,
        /// The attributes that the element allows.
        accepted: Vec<&'static str>,
    },
    /// An attribute has an invalid value.
    #[error("{attribute}={value:?} is not accepted: expected {accepted}")]
    WrongValue {
        /// The name of the attribute.
        attribute: String,
        /// The invalid value.
        value: String,
        /// A description of the accepted values.
        accepted: String,
    },
    /// A mandatory attribute is missing.
    #[error("attribute {attribute:?} is missing")]
    MissingAttribute {
        /// The name of the attribute.
        attribute: &'static str,
    },
    /// A mandatory child is missing.
    #[error("needs a <{child}>")]
    MissingElement {
        /// The name of the missing element.
        child: &'static str,
    },
    /// An element that may occur only once is repeated.
    #[error("only one <{child}> is allowed in <{parent}>")]
    SecondElement {
        /// Name of the parent.
        parent: String,
        /// Name of the element.
        child: &'static str,
    },
    /// The element must come before an earlier sibling.
    #[error("must come before <{sibling}>")]
    OutOfOrder {
        /// The earlier sibling that the element must precede.
        sibling: String,
    },
    /// The element matches none of the alternative forms that the schema allows.
    #[error("must have exactly one of: {}", accepted.join(" | "))]
    NoAlternative {
        /// Descriptions of the allowed forms.
        accepted: Vec<String>,
    },
    /// A name/value pair that this schema no longer allows.
    #[error("the name {name:?} with value {value:?} is no longer accepted here")]
    BannedName {
        /// The text of the attribute `name`.
        name: String,
        /// The text of the attribute `value`.
        value: String,
    },
    /// Another element has the same id.
    #[error("id {id:?} is already used{}: ids must be unique", if *first_line == 0 { String::new() } else { format!(" in line {first_line}") })]
    DuplicateId {
        /// The id that both elements have.
        id: String,
        /// The line of the first element with this id.
        first_line: u32,
    },
    /// A reference names an id that does not exist.
    #[error("{attribute}={target:?} does not name the id of any element of the configuration")]
    DanglingReference {
        /// The attribute that holds the reference.
        attribute: String,
        /// The id that was not found.
        target: String,
    },
}

fn list(names: &[&str]) -> String {
    if names.is_empty() { "nothing".to_owned() } else { names.join(", ") }
}
