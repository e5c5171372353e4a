//! Applies a single modification to a CIB, without ACL checks, version updates or validation.

use super::create::create;
use super::delete::{delete, erase, raise};
use super::error::{Failure, OperationError};
use super::merge::{Merge, modify};
use super::replace::replace;
use super::upgrade::upgrade;
use crate::document::{Document, Element};
use crate::operation::section_element;
use crate::patch::Patch;
use crate::schema::Schema;

/// The part of the CIB that a change applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place<'a> {
    /// A section by name; none, `cib` and `all` mean the whole CIB.
    Section(Option<&'a str>),
    /// The elements that match an XPath expression.
    XPath {
        /// The expression, such as `//primitive[@id='web']`.
        expression: &'a str,
        /// Whether to use all matches instead of only the first.
        multiple: bool,
    },
}

impl Place<'_> {
    /// The data for this place: of a whole CIB, the section in question.
    ///
    /// # Errors
    /// When they lack that section.
    pub(super) fn narrow<'d>(&self, data: &'d Document) -> Result<Element<'d>, OperationError> {
        let root = data.root();
        match self {
            Place::Section(section @ Some(_)) if root.name() == "cib" => {
                section_element(data, *section).ok_or(OperationError::Invalid)
            }
            _ => Ok(root),
        }
    }
}

/// A change of a CIB.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Change<'a> {
    /// Adds objects that do not exist yet.
    Create {
        /// The section to which the objects are added.
        place: Place<'a>,
        /// The objects to add, with or without their enclosing section element.
        data: &'a Document,
        /// Whether missing objects may be created when `place` is the whole CIB, in which case `data` is merged.
        create: bool,
    },
    /// Merges attributes and children into existing elements, matched by tag name and id.
    Modify {
        /// The part of the CIB that contains the elements to modify.
        place: Place<'a>,
        /// The elements with their new attributes.
        data: &'a Document,
        /// Whether to create elements that do not exist.
        create: bool,
        /// Whether to evaluate values of the forms `name++` and `name+=score` as score increments.
        compute: bool,
    },
    /// Replaces an object, or the whole CIB.
    Replace {
        /// The section that contains the object, or an XPath expression that selects it.
        place: Place<'a>,
        /// The replacement XML.
        data: &'a Document,
    },
    /// Removes the first object that matches `data`, or the elements that an XPath expression selects. Succeeds if
    /// nothing matches.
    Delete {
        /// The section that contains the object, or an XPath expression that selects it.
        place: Place<'a>,
        /// An element with the tag name, id and attributes that the element to delete must have. Ignored if `place` is
        /// an XPath expression.
        data: Option<&'a Document>,
    },
    /// Removes everything but the attributes of the root, and raises `admin_epoch`.
    Erase,
    /// Raises `epoch`.
    Bump,
    /// Upgrades the configuration as far as possible, up to the given schema.
    Upgrade(Schema),
    /// Applies a patch, provided that its source version is the CIB's current version.
    Patch(&'a Patch),
}

/// Why a change cannot be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{error}: {about}")]
#[non_exhaustive]
pub struct ChangeError {
    /// The error kind, which determines the error code sent to clients.
    pub error: OperationError,
    /// The object, section or other detail that the error refers to.
    pub about: String,
}

impl Change<'_> {
    /// Applies the change to `document`.
    ///
    /// # Errors
    /// Fails if the change cannot be applied. The document may then be partly modified.
    pub fn apply(&self, document: &mut Document) -> Result<(), ChangeError> {
        self.perform(document).map_err(|failure| ChangeError {
            error: failure.error,
            about: failure.about.unwrap_or_else(|| self.subject()),
        })
    }

    pub(super) fn perform(&self, document: &mut Document) -> Result<(), Failure> {
        match *self {
            Change::Create { place, data, create: may } => create(document, place, data, may)?,
            Change::Modify { place, data, create, compute } => {
                modify(document, place, data, &Merge { create, compute })?;
            }
            Change::Replace { place, data } => replace(document, place, data)?,
            Change::Delete { place, data } => delete(document, place, data)?,
            Change::Erase => erase(document),
            Change::Bump => raise(document, "epoch"),
            Change::Upgrade(to) => upgrade(document, to)?,
            Change::Patch(patch) => apply_patch(document, patch)?,
        }
        Ok(())
    }

    /// What it is about, for an error that does not say more.
    fn subject(&self) -> String {
        match *self {
            Change::Create { place, .. }
            | Change::Modify { place, .. }
            | Change::Replace { place, .. }
            | Change::Delete { place, .. } => match place {
                Place::Section(name) => name.unwrap_or("cib").to_owned(),
                Place::XPath { expression, .. } => expression.to_owned(),
            },
            Change::Erase | Change::Bump => "cib".to_owned(),
            Change::Upgrade(to) => to.name().to_owned(),
            Change::Patch(_) => "the patch".to_owned(),
        }
    }
}

fn apply_patch(document: &mut Document, patch: &Patch) -> Result<(), Failure> {
    *document = patch.applied(document)?;
    Ok(())
}
