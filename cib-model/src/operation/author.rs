//! The requester of an operation: ACL checks, and the `update-*` attributes that record who made a change.
//!
//! Used for operations on both CIB files and live replicas.

use std::borrow::Cow;

use cluster_types::log;

use crate::acl::{Permissions, User, is_enabled, is_exempt};
use crate::date::DateTime;
use crate::document::Document;
use crate::schema::{Schema, claimed};

/// The rights of a user under the access rules of a CIB.
pub(crate) struct Rights<'u> {
    user: &'u str,
    /// None if everything is allowed.
    limits: Option<Permissions>,
}

impl<'u> Rights<'u> {
    pub fn of(
        cib: &Document,
        user: Option<&'u str>,
        groups: &[impl AsRef<str>],
        now: DateTime,
    ) -> Rights<'u> {
        let user = user.unwrap_or_default();
        let limits = (!is_exempt(user) && is_enabled(cib, now)).then(|| {
            let groups: Vec<&str> = groups.iter().map(AsRef::as_ref).collect();
            Permissions::of(cib, &User { name: user, groups: &groups })
        });
        Rights { user, limits }
    }

    pub fn are_unlimited(&self) -> bool {
        self.limits.is_none()
    }

    /// Filters a CIB by the user's ACLs. Returns the document itself if no ACLs apply, and `None` if the user may read
    /// nothing.
    pub fn visible<'d>(&self, document: &'d Document) -> Option<Cow<'d, Document>> {
        match &self.limits {
            None => Some(Cow::Borrowed(document)),
            Some(limits) => limits.visible(&document.unpacked()).map(Cow::Owned),
        }
    }

    /// Whether the user's ACLs allow changing the CIB from `old` to `new`. A denial is logged.
    pub fn permit(&self, old: &Document, new: &Document) -> bool {
        let Some(limits) = &self.limits else { return true };
        limits
            .check(&old.unpacked(), &new.unpacked())
            .inspect_err(|refusal| {
                log::info!("cib: denied a request of user {}: {refusal}", self.user)
            })
            .is_ok()
    }
}

/// When, where, by which program and by which user the configuration was changed.
pub(crate) struct Signature<'s> {
    pub time: &'s str,
    pub node: Option<&'s str>,
    pub client: Option<&'s str>,
    pub user: Option<&'s str>,
}

impl Signature<'_> {
    /// Records the time, node, client and user of a change in the CIB's root element, omitting attributes that its
    /// schema does not allow.
    pub fn write(&self, document: &mut Document) {
        let root = document.root_id();
        document.set_attribute(root, "cib-last-written", self.time);
        if claimed(document).is_ok_and(|schema| schema < Schema::V1_2) {
            return;
        }
        for (name, value) in [
            ("update-origin", self.node),
            ("update-client", self.client),
            ("update-user", self.user),
        ] {
            match value {
                Some(value) => document.set_attribute(root, name, value),
                None => {
                    document.remove_attribute(root, name);
                }
            }
        }
    }
}
