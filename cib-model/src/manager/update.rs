//! Converts the queries and updates in messages to [operations](crate::operation) on a document.

use super::history;
use super::message::{CibError, CibUpdate, Scope};
use crate::CibVersion;
use crate::operation::{Change, ChangeError, OperationError, Place, part_at};
use crate::patch::{AttributeOrder, Patch};
use crate::schema::Schema;
use crate::xpath::XPath;
use crate::{Document, Element};

/// How a change affects the CIB version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Versioning {
    /// The version is incremented according to what changed.
    Raised,
    /// The change supplies the version itself.
    Given,
}

/// Whether a CIB holds what these changes make: making them changes nothing more.
pub(super) fn is_done(document: &Document, updates: &[CibUpdate]) -> bool {
    let mut changed = document.clone();
    updates.iter().all(|update| apply(&mut changed, update).is_ok())
        && Patch::between(document, &changed, AttributeOrder::Ignored).is_none()
}

/// Whether a change is one of the status, also where it changes nothing.
pub(super) fn is_of_status(document: &Document, update: &CibUpdate) -> bool {
    let is_below = |element: Element<'_>| {
        std::iter::successors(Some(element), |element| element.parent())
            .any(|element| element.name() == "status")
    };
    let (scope, content) = match update {
        CibUpdate::Create { scope, content }
        | CibUpdate::Modify { scope, content, .. }
        | CibUpdate::Replace { scope, content, .. } => (scope, Some(content)),
        CibUpdate::Delete { scope, content } => (scope, content.as_ref()),
        CibUpdate::Patch(patch) => return !patch.touches_configuration(),
        CibUpdate::Erase | CibUpdate::Bump | CibUpdate::Upgrade => return false,
    };
    match (scope, content) {
        (Scope::XPath { expression, .. }, _) => {
            let document = history::unpacked_for_query(document, scope);
            let matches = XPath::parse(expression).and_then(|path| path.elements(&document));
            matches.is_ok_and(|matches| matches.into_iter().all(is_below))
        }
        (Scope::Section(name), _) if name == "status" => true,
        (_, Some(content)) => {
            let data = content.root();
            let same = |element: &Element<'_>| {
                element.name() == data.name() && element.xml_id() == data.xml_id()
            };
            let document = history::unpacked_for_data(document, content);
            document.root().descendants().find(same).is_some_and(is_below)
        }
        (_, None) => false,
    }
}

/// Copies the part of `document` that `scope` selects into a new document.
///
/// # Errors
/// Fails if nothing matches.
pub fn query(document: &Document, scope: &Scope, children: bool) -> Result<Document, CibError> {
    let place = place(scope);
    part_at(&history::unpacked_for_query(document, scope), place, children)
        .map_err(|error| cib_error(ChangeError { error, about: format!("{scope:?}") }, document))
}

/// Applies one change to `document`.
///
/// # Errors
/// Fails if the change cannot be applied. The document may then be partly modified.
pub fn apply(document: &mut Document, update: &CibUpdate) -> Result<Versioning, CibError> {
    history::unpack_for_update(document, update);
    let (change, versioning) = match update {
        CibUpdate::Create { scope, content } => {
            let change = Change::Create { place: place(scope), data: content, create: true };
            (change, Versioning::Raised)
        }
        CibUpdate::Modify { scope, content, create, scores } => {
            let (place, create, compute) = (place(scope), *create, *scores);
            (Change::Modify { place, data: content, create, compute }, Versioning::Raised)
        }
        CibUpdate::Replace { scope, content, keep_version } => {
            let versioning = if *keep_version { Versioning::Given } else { Versioning::Raised };
            (Change::Replace { place: place(scope), data: content }, versioning)
        }
        CibUpdate::Delete { scope, content } => {
            let change = Change::Delete { place: place(scope), data: content.as_deref() };
            (change, Versioning::Raised)
        }
        CibUpdate::Erase => (Change::Erase, Versioning::Raised),
        CibUpdate::Bump => (Change::Bump, Versioning::Given),
        CibUpdate::Patch(patch) => {
            let is_given = patch.versions.is_some();
            let versioning = if is_given { Versioning::Given } else { Versioning::Raised };
            (Change::Patch(patch), versioning)
        }
        CibUpdate::Upgrade => (Change::Upgrade(Schema::NEWEST), Versioning::Given),
    };
    make(document, &change)?;
    Ok(versioning)
}

/// Makes a change. A CIB that replaces this one gets the status section that every replica has.
///
/// # Errors
/// When it cannot be made.
pub(super) fn make(document: &mut Document, change: &Change<'_>) -> Result<(), CibError> {
    change.apply(document).map_err(|refusal| cib_error(refusal, document))?;
    if matches!(change, Change::Replace { .. }) && document.root().child("status").is_none() {
        let root = document.root_id();
        document.append_element(root, "status");
    }
    Ok(())
}

fn place(scope: &Scope) -> Place<'_> {
    match scope {
        Scope::All => Place::Section(None),
        Scope::Section(name) => Place::Section(Some(name.as_str()).filter(|name| !name.is_empty())),
        Scope::XPath { expression, multiple } => Place::XPath { expression, multiple: *multiple },
    }
}

fn cib_error(refusal: ChangeError, document: &Document) -> CibError {
    let ChangeError { error, about } = refusal;
    match error {
        OperationError::NotFound => CibError::NotFound(about),
        OperationError::Exists => CibError::Exists(about),
        OperationError::OldData => CibError::OldData {
            have: CibVersion::of(document.root(), 0).to_string(),
            offered: about,
        },
        OperationError::DiffFailed => CibError::PatchFailed(about),
        OperationError::SchemaUnchanged => CibError::SchemaUnchanged,
        OperationError::Schema | OperationError::Transform | OperationError::Corrupt => {
            CibError::Schema { finding: format!("{error}: {about}"), rejected: None }
        }
        _ => CibError::Invalid(about),
    }
}
