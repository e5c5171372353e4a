//! Nodes, the fencing topology, alerts and access control.

use super::error::suggestion;
use super::read::Reader;
use super::record::Record;
use super::write::{Writer, exactly_one};
use super::{Access, Configuration, Error, KeyPath, NodeType, ScoreValue, Text, ValueSource};
use crate::{Element, ElementId};

record! {
    /// The settings of a node.
    Node {
        values {
            /// The node's `nodeid` in `corosync.conf`. Needed only to add a node that the cluster does not know yet.
            id: Text = "id",
            /// The node's name, if it differs from the key of this table.
            name: String = "uname",
            /// The node type; `member` by default.
            #[serde(rename = "type")]
            kind: NodeType = "type",
            /// A score that every resource gets on this node.
            score: ScoreValue = "score",
            /// A comment that is stored in the CIB.
            description: String = "description",
        }
        settings {
            /// Permanent node attributes.
            attributes = "instance_attributes",
            /// The node's capacity, for utilization-based placement.
            utilization = "utilization",
        }
    }
}

record! {
    /// A fencing topology level for the nodes selected by `target`, `target-pattern` or `target-attribute`.
    FencingLevel {
        values {
            /// Optional XML id of the level, needed only if something refers to it.
            id: String,
            /// The name of the node that the level applies to.
            target: String = "target",
            /// A regular expression for the names of nodes.
            target_pattern: String = "target-pattern",
            /// Selects the nodes on which this node attribute equals `target-value`.
            target_attribute: String = "target-attribute",
            /// The value of `target-attribute`.
            target_value: Text = "target-value",
            /// The level number. Levels are tried in ascending order, from 1 to 9.
            index: i64 = "index",
        }
        lists {
            /// The fence devices, which must all succeed.
            devices: String,
        }
    }
}

record! {
    /// An alert agent, which is run on cluster events.
    Alert {
        values {
            /// The path of the alert agent's executable.
            path: String = "path",
            /// A comment that is stored in the CIB.
            description: String = "description",
            /// The events to report; by default all but attribute changes.
            select: AlertFilter,
        }
        settings {
            /// Environment variables passed to the alert agent.
            params = "instance_attributes",
            /// Meta-attributes.
            meta = "meta_attributes",
        }
        lists {
            /// The recipients. The alert agent runs once for each.
            recipients: Recipient,
        }
    }
}

record! {
    /// The events that an alert reports.
    AlertFilter {
        values {
            /// Report nodes joining and leaving.
            nodes: bool,
            /// Report fencing events.
            fencing: bool,
            /// Report the results of resource operations.
            resources: bool,
            /// Changes of these node attributes, or of all if the list is empty.
            attributes: Vec<String>,
        }
    }
}

record! {
    /// A recipient of an alert.
    Recipient {
        values {
            /// Optional XML id of the recipient, needed only if something refers to it.
            id: String,
            /// The address, in the form that the alert agent takes.
            value: String = "value",
            /// The environment variable or file with a secret address, in place of `value`. Requires `id`.
            value_from: ValueSource,
            /// A comment that is stored in the CIB.
            description: String = "description",
        }
        settings {
            /// Environment variables for this recipient.
            params = "instance_attributes",
            /// Meta-attributes for this recipient.
            meta = "meta_attributes",
        }
    }
}

record! {
    /// Access control lists.
    Acl {
        maps {
            /// Roles by id.
            role: AclRole,
            /// Users by id.
            user: AclSubject,
            /// Groups by id.
            group: AclSubject,
        }
    }
}

record! {
    /// A named list of permissions.
    AclRole {
        values {
            /// A comment that is stored in the CIB.
            description: String = "description",
        }
        lists {
            /// The permissions.
            permissions: Permission,
        }
    }
}

record! {
    /// An ACL permission for the elements selected by `xpath`, `reference` or `object-type`.
    Permission {
        values {
            /// Optional XML id of the permission, needed only if something refers to it.
            id: String,
            /// The access level: `read`, `write` or `deny`.
            kind: Access = "kind",
            /// Selects the elements that match this XPath expression.
            xpath: String = "xpath",
            /// Selects the element with this id.
            reference: String = "reference",
            /// Selects the elements with this tag name, such as `primitive`.
            object_type: String = "object-type",
            /// With `object-type`, an attribute that the elements must have.
            attribute: String = "attribute",
            /// A comment that is stored in the CIB.
            description: String = "description",
        }
    }
}

record! {
    /// A user or a group of the operating system.
    AclSubject {
        values {
            /// The user or group name, if it differs from the id.
            name: String = "name",
        }
        lists {
            /// The ids of the ACL roles assigned to the user or group.
            roles: String,
        }
    }
}

pub(super) fn ids_of_children(element: Element<'_>) -> Vec<String> {
    element.children().filter_map(Element::xml_id).map(str::to_owned).collect()
}

impl Reader<'_> {
    pub(super) fn nodes(
        &mut self,
        section: Element<'_>,
        into: &mut Configuration,
    ) -> Result<(), Error> {
        for (element, number) in section.children().zip(1..) {
            let mut node = Node::read(self, element)?;
            let name = node.name.clone().unwrap_or_default();
            node.kind.take_if(|kind| *kind == NodeType::Member);
            let usual_id = default_id(&node, &name, number);
            let is_unique = || {
                section.children().filter(|other| other.xml_id() == element.xml_id()).count() == 1
            };
            node.id.take_if(|id| id.0 == usual_id && is_unique());
            if into.node.contains_key(&name) {
                into.node.insert(format!("{name} ({number})"), node);
            } else {
                into.node.insert(name, Node { name: None, ..node });
            }
        }
        if into.node.values().all(|node| *node == Node::default()) {
            into.nodes = std::mem::take(&mut into.node).into_keys().collect();
        }
        Ok(())
    }

    pub(super) fn fencing_level(&mut self, element: Element<'_>) -> Result<FencingLevel, Error> {
        let level = FencingLevel { id: self.id(element), ..FencingLevel::read(self, element)? };
        Ok(level.devices(element.attribute("devices").unwrap_or_default().split(',')))
    }

    pub(super) fn alert(&mut self, element: Element<'_>) -> Result<Alert, Error> {
        let mut alert = Alert::read(self, element)?;
        alert.select = element.child("select").map(|select| AlertFilter {
            nodes: select.child("select_nodes").map(|_| true),
            fencing: select.child("select_fencing").map(|_| true),
            resources: select.child("select_resources").map(|_| true),
            attributes: select.child("select_attributes").map(|list| {
                list.children()
                    .filter_map(|item| item.attribute("name"))
                    .map(str::to_owned)
                    .collect()
            }),
            ..AlertFilter::default()
        });
        for child in element.children_named("recipient") {
            let mut recipient = Recipient { id: self.id(child), ..Recipient::read(self, child)? };
            if let Some(variable) = self.secret_variable(child) {
                recipient.id = child.xml_id().map(str::to_owned);
                (recipient.value, recipient.value_from) = (None, Some(ValueSource::Env(variable)));
            }
            alert.recipients.push(recipient);
        }
        Ok(alert)
    }

    pub(super) fn acl_entry(&mut self, element: Element<'_>, into: &mut Acl) -> Result<(), Error> {
        let id = element.xml_id().unwrap_or_default().to_owned();
        if element.name() == "acl_role" {
            let mut role = AclRole::read(self, element)?;
            for permission in element.children() {
                role.permissions.push(Permission {
                    id: self.id(permission),
                    ..Permission::read(self, permission)?
                });
            }
            into.role.insert(id, role);
        } else {
            let subjects =
                if element.name() == "acl_group" { &mut into.group } else { &mut into.user };
            let subject = AclSubject::read(self, element)?;
            subjects.entry(id).or_insert(subject).roles.extend(ids_of_children(element));
        }
        Ok(())
    }
}

fn default_id(node: &Node, name: &str, number: usize) -> String {
    if node.kind == Some(NodeType::Remote) { name.to_owned() } else { number.to_string() }
}

impl Writer {
    /// The nodes of `current` keep their ids and their order, and stay even if the configuration does not name them.
    pub(super) fn nodes(
        &mut self,
        section: ElementId,
        of: &Configuration,
        current: Option<Element<'_>>,
    ) -> Result<(), Error> {
        let root = KeyPath::default();
        let mut named = Vec::new();
        let mut keys = indexmap::IndexMap::new();
        for (index, name) in of.nodes.iter().enumerate() {
            if keys.insert(name, root.key("nodes").index(index)).is_some() {
                return Err(root
                    .key("nodes")
                    .index(index)
                    .error(format!("node `{name}` is listed twice")));
            }
        }
        keys.extend(of.node.keys().map(|key| (key, root.key("node").key(key))));
        for (key, path) in keys {
            let mut node = of.node.get(key).cloned().unwrap_or_default();
            node.name.get_or_insert_with(|| key.clone());
            named.push((node, path));
        }
        let known: Vec<Element<'_>> = current.into_iter().flat_map(Element::children).collect();
        for element in &known {
            let Some(index) = named
                .iter()
                .position(|(node, _)| node.name.as_deref() == element.attribute("uname"))
            else {
                self.cib.copy_subtree(section, *element);
                continue;
            };
            let (node, path) = named.remove(index);
            let id = element.xml_id().unwrap_or_default();
            if node.id.as_ref().is_some_and(|given| given.0 != id) {
                return Err(path.key("id").error(format!("this node has id {id} in the cluster")));
            }
            let kind =
                node.kind.clone().or(element.attribute("type").map(|kind| kind.to_owned().into()));
            self.record(section, "node", None, &Node { kind, ..node }.id(id), &path)?;
        }
        let mut ids: std::collections::BTreeSet<String> =
            known.iter().filter_map(|node| node.xml_id()).map(str::to_owned).collect();
        for ((node, path), number) in named.into_iter().zip(1..) {
            let name = node.name.clone().unwrap_or_default();
            // The cluster would fence a member that never appears.
            if node.id.is_none() && node.kind != Some(NodeType::Remote) && !known.is_empty() {
                let hint =
                    suggestion(&name, known.iter().filter_map(|node| node.attribute("uname")));
                return Err(path.error(format!(
                    "the cluster has no node `{name}` (remove it from the file, or give a new node an `id`){hint}"
                )));
            }
            let id = node.id.clone().map_or_else(|| default_id(&node, &name, number), |id| id.0);
            if !ids.insert(id.clone()) && node.id.is_none() {
                return Err(path.error(format!("another node has id {id}; give this one an `id`")));
            }
            self.record(section, "node", None, &node.id(id), &path)?;
        }
        Ok(())
    }

    pub(super) fn fencing_level(
        &mut self,
        section: ElementId,
        level: &FencingLevel,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let targets = [
            ("target", level.target.is_some()),
            ("target-pattern", level.target_pattern.is_some()),
            ("target-attribute", level.target_attribute.is_some()),
        ];
        exactly_one(&targets, path)?;
        let element = self.record(section, "fencing-level", level.id.as_deref(), level, path)?;
        self.attribute(element, "devices", &level.devices.join(","), &path.key("devices"))
    }

    pub(super) fn alert(
        &mut self,
        section: ElementId,
        id: &str,
        alert: &Alert,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let element = self.record(section, "alert", Some(id), alert, path)?;
        if let Some(filter) = &alert.select {
            self.note_replaced(filter, &path.key("select"));
            let select = self.cib.append_element(element, "select");
            let kinds = [
                ("select_nodes", filter.nodes),
                ("select_fencing", filter.fencing),
                ("select_resources", filter.resources),
            ];
            for (tag, _) in kinds.into_iter().filter(|(_, is_selected)| *is_selected == Some(true))
            {
                self.cib.append_element(select, tag);
            }
            if let Some(names) = &filter.attributes {
                let list = self.cib.append_element(select, "select_attributes");
                for name in names {
                    let item = self.cib.append_element(list, "attribute");
                    self.attribute(item, "name", name, &path.key("select"))?;
                }
            }
        }
        for (index, recipient) in alert.recipients.iter().enumerate() {
            let path = path.key("recipients").index(index);
            let child =
                self.record(element, "recipient", recipient.id.as_deref(), recipient, &path)?;
            let Some(source) = &recipient.value_from else { continue };
            exactly_one(&[("value", recipient.value.is_some()), ("value-from", true)], &path)?;
            // By its position alone, a recipient could keep the address of another.
            if recipient.id.is_none()
                || !matches!(source, ValueSource::Env(_) | ValueSource::File(_))
            {
                return Err(path.error("`value-from` takes `env` or `file`, and requires `id`"));
            }
            self.secrets.push((child, source.clone()));
        }
        Ok(())
    }

    pub(super) fn acl(
        &mut self,
        section: ElementId,
        acl: &Acl,
        path: &KeyPath,
    ) -> Result<(), Error> {
        self.note_replaced(acl, path);
        for (id, role) in &acl.role {
            let path = path.key("role").key(id);
            let element = self.record(section, "acl_role", Some(id), role, &path)?;
            for (index, permission) in role.permissions.iter().enumerate() {
                let path = path.key("permissions").index(index);
                self.record(
                    element,
                    "acl_permission",
                    permission.id.as_deref(),
                    permission,
                    &path,
                )?;
            }
        }
        for (key, tag, subjects) in
            [("user", "acl_target", &acl.user), ("group", "acl_group", &acl.group)]
        {
            for (id, subject) in subjects {
                let path = path.key(key).key(id);
                let element = self.record(section, tag, Some(id), subject, &path)?;
                self.references(element, "role", &subject.roles, &path.key("roles"))?;
            }
        }
        Ok(())
    }
}
