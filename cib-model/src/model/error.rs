//! Errors found while reading the typed model.

use thiserror::Error;

use crate::document::Element;

/// An invalid element or attribute found while reading the typed model.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{}<{element}{}>: {problem}", crate::document::line_prefix(*line), id.as_ref().map(|id| format!(" id={id:?}")).unwrap_or_default())]
pub struct ModelError {
    /// Line of the element.
    pub line: u32,
    /// Name of the element.
    pub element: String,
    /// The invalid element's `id` attribute, if it has one.
    pub id: Option<String>,
    /// A description of the error, including the values or elements that would be valid.
    pub problem: ModelProblem,
}

/// The cause of a [`ModelError`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ModelProblem {
    /// A mandatory attribute is absent.
    #[error("attribute {attribute} is missing")]
    Missing {
        /// The name of the attribute.
        attribute: &'static str,
    },
    /// An attribute has an invalid value.
    #[error("{attribute}={value:?} is invalid: expected {accepted}")]
    Value {
        /// The name of the attribute.
        attribute: &'static str,
        /// The invalid value.
        value: String,
        /// A description of the accepted values.
        accepted: String,
    },
    /// The element has an invalid combination of attributes or children.
    #[error("expected {accepted}")]
    Form {
        /// A description of the valid combinations.
        accepted: &'static str,
    },
    /// The element is not allowed in its parent.
    #[error("not allowed in <{parent}>, which takes {accepted}")]
    Unknown {
        /// Name of the parent.
        parent: String,
        /// The child elements that the parent allows.
        accepted: &'static str,
    },
}

impl ModelError {
    pub(super) fn new(element: Element<'_>, problem: ModelProblem) -> ModelError {
        ModelError {
            line: element.line(),
            element: element.name().to_owned(),
            id: element.xml_id().map(str::to_owned),
            problem,
        }
    }
}
