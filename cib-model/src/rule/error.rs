//! Errors in rules.

use thiserror::Error;

use crate::date::DateError;
use crate::document::{Element, ReferenceError};
use crate::scalar::IntervalError;

/// A rule or condition that cannot be evaluated, and so is never satisfied.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}<{element}> '{id}': {kind}", crate::document::line_prefix(*line))]
#[non_exhaustive]
pub struct RuleError {
    /// Line of the element, 0 if it was not read from a text.
    pub line: u32,
    /// Tag name of the element.
    pub element: String,
    /// The element's id, if it has one.
    pub id: String,
    /// The cause of the error.
    pub kind: RuleErrorKind,
}

/// The cause of a [`RuleError`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RuleErrorKind {
    /// A mandatory attribute is absent.
    #[error("attribute '{0}' is missing")]
    Missing(&'static str),
    /// An attribute's value is not one of the accepted keywords.
    #[error("unknown {attribute} '{value}'; use {accepted}")]
    Unknown {
        /// The name of the attribute.
        attribute: &'static str,
        /// The invalid value.
        value: String,
        /// The accepted values.
        accepted: &'static str,
    },
    /// `value` is set for `defined` or `not_defined`, or is missing for a comparison.
    #[error("'value' is required for comparisons and not allowed with 'defined' or 'not_defined'")]
    Value,
    /// An `id-ref` cannot be resolved.
    #[error(transparent)]
    Reference(#[from] ReferenceError),
    /// A start date, end date or duration is invalid.
    #[error(transparent)]
    Date(#[from] DateError),
    /// An operation interval is invalid.
    #[error(transparent)]
    Interval(#[from] IntervalError),
    /// A date expression lacks an attribute or child that its operation requires.
    #[error("this operation needs {0}")]
    Needs(&'static str),
    /// A `date_spec` field is not a valid range.
    #[error("'{value}' is not a range of {field}; write N, N-M, N- or -M")]
    Range {
        /// The name of the field, such as `hours`.
        field: &'static str,
        /// The invalid value.
        value: String,
    },
    /// A `duration` field is not a valid integer.
    #[error("'{value}' is not a number of {field}; write an integer of at most 32 bits")]
    Amount {
        /// The name of the field, such as `hours`.
        field: &'static str,
        /// The invalid value.
        value: String,
    },
    /// Rules are nested deeper than the given limit, or refer to each other in a cycle.
    #[error("rules are nested more than {0} deep; a rule must not contain itself")]
    TooDeep(usize),
    /// The rule expands to more conditions than the given limit, usually through nested references.
    #[error("more than {0} conditions; split the rule")]
    TooLarge(usize),
}

impl RuleErrorKind {
    pub(super) fn unknown(
        attribute: &'static str,
        value: &str,
        accepted: &'static str,
    ) -> RuleErrorKind {
        RuleErrorKind::Unknown { attribute, value: value.to_owned(), accepted }
    }
}

impl RuleError {
    pub(super) fn new(element: Element<'_>, kind: RuleErrorKind) -> RuleError {
        RuleError {
            line: element.line(),
            element: element.name().to_owned(),
            id: element.xml_id().unwrap_or_default().to_owned(),
            kind,
        }
    }

    /// Whether reading was given up because there is too much.
    pub(super) fn is_excess(&self) -> bool {
        matches!(self.kind, RuleErrorKind::TooDeep(_) | RuleErrorKind::TooLarge(_))
    }
}
