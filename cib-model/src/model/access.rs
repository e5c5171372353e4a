//! The `acls` section as it is written. For deciding access see [`crate::acl`].

use super::reader::Reader;
use crate::document::Element;
use crate::elements::{self, Access};

/// The `acls` section: who may read and write which parts of the CIB.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AccessControl<'d> {
    /// Users of the operating system, each an `acl_target`.
    pub targets: Vec<Subject<'d>>,
    /// Groups of the operating system, each an `acl_group`.
    pub groups: Vec<Subject<'d>>,
    /// Lists of permissions (`acl_role`) that users and groups refer to by id.
    pub roles: Vec<PermissionRole<'d>>,
}

/// An ACL user (`acl_target`) or group (`acl_group`).
#[derive(Clone, Debug, PartialEq)]
pub struct Subject<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`; empty if the element has none. It names the user or group when `name` is absent.
    pub id: &'d str,
    /// The name of the user or group, if that is not the id.
    pub name: Option<&'d str>,
    /// The ids of the ACL roles assigned to the user or group.
    pub roles: Vec<&'d str>,
}

/// A list of permissions under one id (`acl_role`).
#[derive(Clone, Debug, PartialEq)]
pub struct PermissionRole<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// `id`, by which users and groups refer to the role.
    pub id: &'d str,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
    /// The role's permissions.
    pub permissions: Vec<Permission<'d>>,
}

/// One permission of a role (`acl_permission`).
#[derive(Clone, Debug, PartialEq)]
pub struct Permission<'d> {
    /// The source XML element.
    pub element: Element<'d>,
    /// The `id` attribute; empty if the element has none.
    pub id: &'d str,
    /// The access level: read, write or deny.
    pub access: Access,
    /// The part of the CIB that the permission applies to.
    pub selector: Selector<'d>,
    /// Free-form description for administrators.
    pub description: Option<&'d str>,
}

/// Selects the CIB elements that an ACL permission applies to.
#[derive(Clone, Debug, PartialEq)]
pub enum Selector<'d> {
    /// The elements that match this XPath expression.
    XPath(&'d str),
    /// The element with this id.
    Reference(&'d str),
    /// Elements of this name, with this attribute if one is given.
    ObjectType {
        /// The name of the elements, such as `primitive`.
        name: &'d str,
        /// An attribute that the elements must have; absent means that all of them match.
        attribute: Option<&'d str>,
    },
}

impl<'d> Subject<'d> {
    /// The name of the user or group.
    pub fn name(&self) -> &'d str {
        self.name.unwrap_or(self.id)
    }

    fn read(reader: &mut Reader, element: Element<'d>) -> Subject<'d> {
        let xml = elements::AclSubject(element);
        Subject {
            element,
            id: reader.id(element),
            name: xml.name().text(),
            roles: xml.roles().map(|r| reader.id(*r)).collect(),
        }
    }
}

impl<'d> AccessControl<'d> {
    pub(super) fn read(reader: &mut Reader, section: Element<'d>) -> AccessControl<'d> {
        let mut acls = AccessControl::default();
        for element in section.children() {
            match element.name() {
                "acl_target" => acls.targets.push(Subject::read(reader, element)),
                "acl_group" => acls.groups.push(Subject::read(reader, element)),
                "acl_role" => acls.roles.push(PermissionRole::read(reader, element)),
                _ => reader.unknown(element, "acl_target, acl_group and acl_role"),
            }
        }
        acls
    }
}

impl<'d> PermissionRole<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> PermissionRole<'d> {
        let xml = elements::AclRole(element);
        PermissionRole {
            element,
            id: reader.id(element),
            description: xml.description().text(),
            permissions: xml
                .permissions()
                .filter_map(|permission| Permission::read(reader, *permission))
                .collect(),
        }
    }
}

impl<'d> Permission<'d> {
    fn read(reader: &mut Reader, element: Element<'d>) -> Option<Permission<'d>> {
        let xml = elements::AclPermission(element);
        let id = reader.id(element);
        reader.required(xml.kind());
        let access = reader.value(xml.kind())?;
        let named = [xml.xpath().text(), xml.reference().text(), xml.object_type().text()];
        let selector = match named {
            [Some(xpath), None, None] => Selector::XPath(xpath),
            [None, Some(reference), None] => Selector::Reference(reference),
            [None, None, Some(name)] => {
                Selector::ObjectType { name, attribute: xml.attribute().text() }
            }
            _ => {
                reader.form(element, "exactly one of xpath, reference and object-type");
                return None;
            }
        };
        Some(Permission { element, id, access, selector, description: xml.description().text() })
    }
}
