//! Collects a user's permissions from the `acls` section.

use std::collections::BTreeMap;

use cluster_types::log;

use crate::date::DateTime;
use crate::document::{Document, Element};
use crate::elements::{Access, AclPermission, AclRole, AclSubject};
use crate::settings::{ClusterOption, Settings};
use crate::xpath::XPath;

/// The user for whom access is decided.
#[derive(Copy, Clone, Debug)]
pub struct User<'u> {
    /// The name of the user.
    pub name: &'u str,
    /// The names of the operating system's groups the user belongs to.
    pub groups: &'u [&'u str],
}

/// A user's ACL permissions, in configuration order.
#[derive(Clone, Debug, Default)]
pub struct Permissions {
    pub(super) rules: Vec<(Access, XPath)>,
}

/// Whether a user bypasses ACLs: root, the cluster's service account, and requests without a user.
pub fn is_exempt(user: &str) -> bool {
    matches!(user, "" | "root" | "hacluster")
}

/// The user of a request from a remote node, for the CIB manager. No Unix user has a colon in its name.
pub fn remote_user(user: &str, node: &str) -> String {
    format!("{user}:{node}")
}

/// Resolves a [`remote_user`]. An ACL for the node's name confines its root, and its users that have no ACL of their own.
pub(crate) fn effective_user(document: &Document, name: String) -> String {
    let Some((user, node)) = name.split_once(':') else { return name };
    let acls = document.root().child("configuration").and_then(|all| all.child("acls"));
    let has_acl = |name| {
        let mut targets = acls.into_iter().flat_map(|acls| acls.children_named("acl_target"));
        targets.any(|target| AclSubject(target).name().text().or(target.xml_id()) == Some(name))
    };
    if has_acl(node) && (is_exempt(user) || !has_acl(user)) { node } else { user }.to_owned()
}

/// Whether a CIB has access control switched on (cluster option `enable-acl`).
pub fn is_enabled(document: &Document, now: DateTime) -> bool {
    Settings::at(document, now).options().flag(ClusterOption::EnableAcl)
}

impl Permissions {
    /// Collects a user's permissions. The result is empty unless the CIB has exactly one `acls` section and that
    /// section has entries for the user.
    pub fn of(document: &Document, user: &User<'_>) -> Permissions {
        let mut sections = document
            .root()
            .children_named("configuration")
            .flat_map(|configuration| configuration.children_named("acls"));
        let mut permissions = Permissions::default();
        let (Some(acls), None) = (sections.next(), sections.next()) else { return permissions };
        let mut roles: BTreeMap<&str, Element<'_>> = BTreeMap::new();
        for role in acls.children_named("acl_role") {
            roles.entry(role.xml_id().unwrap_or_default()).or_insert(role);
        }
        for subject in acls.children() {
            let name = AclSubject(subject).name().text().or(subject.xml_id()).unwrap_or_default();
            let applies = match subject.name() {
                "acl_target" => name == user.name,
                "acl_group" => user.groups.contains(&name),
                _ => false,
            };
            if applies {
                permissions.add_subject(&roles, subject);
            }
        }
        permissions
    }

    /// Whether the user has no permissions, in which case all access is denied.
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    fn add_subject(&mut self, roles: &BTreeMap<&str, Element<'_>>, subject: Element<'_>) {
        for child in subject.children() {
            match child.name() {
                "role" => {
                    if let Some(role) = roles.get(child.xml_id().unwrap_or_default()) {
                        for permission in AclRole(*role).permissions() {
                            self.add(permission);
                        }
                    }
                }
                "acl_permission" => {
                    log::warn!(
                        "line {}: acl_permission should be inside an acl_role",
                        child.line()
                    );
                    self.add(AclPermission(child));
                }
                _ => {}
            }
        }
    }

    /// Adds what one permission says; what is no permission is left out.
    fn add(&mut self, permission: AclPermission<'_>) {
        let line = permission.line();
        let access = permission.kind().get();
        let (Some(access), Some(selector)) = (access, selector(permission)) else {
            log::warn!("line {line}: ignoring ACL permission without a valid kind or selector");
            return;
        };
        match XPath::parse(&selector) {
            Ok(selector) => self.rules.push((access, selector)),
            Err(error) => {
                log::warn!(
                    "line {line}: ignoring ACL permission with invalid XPath {selector:?}: {error}"
                );
            }
        }
    }
}

/// The expression for what a permission is about.
fn selector(permission: AclPermission<'_>) -> Option<String> {
    if let Some(xpath) = permission.xpath().text() {
        return Some(xpath.to_owned());
    }
    let reference = permission.reference().text();
    let attribute = permission.attribute().text();
    let name = permission.object_type().text();
    if reference.is_none() && attribute.is_none() && name.is_none() {
        return None;
    }
    let condition = match (reference, attribute) {
        (Some(id), Some(attribute)) => format!("[@id='{id}' and @{attribute}]"),
        (Some(id), None) => format!("[@id='{id}']"),
        (None, Some(attribute)) => format!("[@{attribute}]"),
        (None, None) => String::new(),
    };
    Some(format!("//{}{condition}", name.unwrap_or("*")))
}
