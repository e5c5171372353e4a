//! The `acls` section as it is written. For deciding access see [`crate::acl`].

use super::reader::Reader;
use crate::document::Element;
use crate::elements::{self, Access};

/// Who may read and change what in the CIB (section `acls`).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AccessControl<'d> {
    /// Users of the operating system, each an `acl_target`.
    pub targets: Vec<Subject<'d>>,
    /// Groups of the operating system, each an `acl_group`.
    pub groups: Vec<Subject<'d>>,
    /// Lists of permissions (`acl_role`) that users and groups refer to by id.
    pub roles: Vec<PermissionRole<'d>>,
}

/// An `acl_target` or `acl_group`.
#[derive(Clone, Debug, PartialEq)]
pub struct Subject<'d> {
    /// The element that it was read from.
    pub element: Element<'d>,
    /// `id`; empty if the element has none. It names the user or group when `name` is absent.
    pub id: &'d str,
    /// The name of the user or group, if that is not the id.
    pub name: Option<&'d str>,
    /// The ids of its roles.
    pub roles: Vec<&'d str>,
}

/// A list of permissions under one id (`acl_role`).
#[derive(Clone, Debug, PartialEq)]
pub struct PermissionRole<'d> {
    /// The element that it was read from.
    pub element: Element<'d>,
    /// `id`, by which users and groups refer to the role.
    pub id: &'d str,
    /// Text for people.
    pub description: Option<&'d str>,
    /// What it permits.
    pub permissions: Vec<Permission<'d>>,
}

/// One permission of a role (`acl_permission`).
#[derive(Clone, Debug, PartialEq)]
pub struct Permission<'d> {
    /// The element that it was read from.
    pub element: Element<'d>,
    /// `id`; empty if the element has none.
    pub id: &'d str,
    /// What may be done.
    pub access: Access,
    /// The part of the CIB to which it applies.
    pub selector: Selector<'d>,
    /// Text for people.
    pub description: Option<&'d str>,
}

/// What a permission is about.
#[derive(Clone, Debug, PartialEq)]
pub enum Selector<'d> {
    /// What an XPath expression matches.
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
