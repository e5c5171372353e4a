//! Raises the version of a CIB when its content changes.

use super::{AttributeOrder, Patch, Versions};
use crate::cib_version::CibVersion;
use crate::document::Document;

/// Raises the version: `epoch` if the configuration has changed, which resets `num_updates` to 0;
/// otherwise `num_updates`.
pub fn bump(document: &mut Document, configuration_changed: bool) {
    let version = CibVersion::of(document.root(), 0);
    let root = document.root_id();
    if configuration_changed {
        let epoch = version.epoch.saturating_add(1);
        document.set_attribute(root, "epoch", &epoch.to_string());
        document.set_attribute(root, "num_updates", "0");
    } else {
        let num_updates = version.num_updates.saturating_add(1);
        document.set_attribute(root, "num_updates", &num_updates.to_string());
    }
}

/// Creates the patch from `old` to `new` and raises the version of `new` accordingly. None if there
/// is no change; the version stays the same then.
pub fn record(old: &Document, new: &mut Document) -> Option<Patch> {
    complete(Patch::between(old, new, AttributeOrder::Significant)?, old, new)
}

/// Like [`record`], but starts from a `patch` that already contains all changes except those to the root element's
/// attributes.
pub fn complete(mut patch: Patch, old: &Document, new: &mut Document) -> Option<Patch> {
    bump(new, patch.touches_configuration());
    // The attributes of the root contain the version. Their change comes directly after the
    // deletions.
    let is_root = |change: &super::Change| matches!(change, super::Change::Modify { path, .. } if *path == super::path::of(new.root()));
    let change = Patch::of_root(old, new)?;
    match patch.changes.iter().position(is_root) {
        Some(index) => patch.changes[index] = change,
        None => {
            let deletes = |change: &super::Change| matches!(change, super::Change::Delete { .. });
            let index = patch.changes.iter().take_while(|change| deletes(change)).count();
            patch.changes.insert(index, change);
        }
    }
    Some(with_versions(patch, old, new))
}

/// Creates the patch between two documents without changing their versions; `None` if they are equal.
pub fn versioned(old: &Document, new: &Document) -> Option<Patch> {
    Some(with_versions(Patch::between(old, new, AttributeOrder::Significant)?, old, new))
}

fn with_versions(patch: Patch, old: &Document, new: &Document) -> Patch {
    let [source, target] = [old, new].map(|document| Some(CibVersion::of(document.root(), 1)));
    Patch { versions: Some(Versions { source, target }), ..patch }
}
