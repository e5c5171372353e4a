//! Hypothetical events and configuration changes for what-if simulations.

use cib_model::document::ElementId;
use cib_model::{Document, Element};
use policy_engine::simulate::{Event, TicketChange};
use serde::{Deserialize, Serialize};

/// One hypothetical event or configuration change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Change {
    /// A node is lost.
    NodeFails {
        /// Name of the node.
        node: String,
    },
    /// A node comes back, or joins.
    NodeJoins {
        /// Name of the node.
        node: String,
    },
    /// A node is put in standby, or taken out of it.
    Standby {
        /// Name of the node.
        node: String,
        /// True to enter standby, false to leave it.
        on: bool,
    },
    /// The monitor of a resource finds it not running.
    ResourceFails {
        /// Id of the resource.
        resource: String,
        /// Name of the node on which it is active.
        node: String,
    },
    /// A ticket is granted to this site, or withdrawn.
    Ticket {
        /// The id of the ticket.
        ticket: String,
        /// True to grant the ticket to this site, false to revoke it.
        granted: bool,
    },
    /// A cluster option is set, or removed if there is no value.
    Option {
        /// The name of the cluster option, such as `stop-all-resources`.
        name: String,
        /// The new value of the option or meta attribute; `None` removes it.
        value: Option<String>,
    },
    /// A meta attribute of a resource is set, or removed.
    Meta {
        /// Id of the resource.
        resource: String,
        /// The name of the meta attribute, such as `target-role`.
        name: String,
        /// The new value of the option or meta attribute; `None` removes it.
        value: Option<String>,
    },
    /// An attribute of a constraint is set, or the constraint is removed if `set` is `None`.
    Constraint {
        /// The id of the constraint.
        id: String,
        /// The name and new value of the constraint attribute to set; `None` removes the constraint.
        set: Option<(String, String)>,
    },
}

/// Why a change cannot be made.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChangeError {
    /// The node, resource or constraint is not configured.
    #[error("no {kind} is called '{id}'")]
    Unknown {
        /// The kind of object: node, resource or constraint.
        kind: &'static str,
        /// The id or name that was not found in the configuration.
        id: String,
    },
    /// The name is not a valid XML name, or is reserved.
    #[error("'{0}' cannot be set: the name is invalid or reserved")]
    Name(String),
}

impl Change {
    /// Applies a configuration change to `cib`, or returns the simulation event if this is an event.
    ///
    /// # Errors
    /// When the named object is not configured.
    pub fn apply(&self, cib: &mut Document) -> Result<Option<Event>, ChangeError> {
        match self {
            Change::NodeFails { node } => {
                known_node(cib, node)?;
                Ok(Some(Event::NodeFails(node.clone())))
            }
            Change::NodeJoins { node } => {
                known_node(cib, node)?;
                Ok(Some(Event::NodeUp(node.clone())))
            }
            Change::ResourceFails { resource, node } => {
                known_node(cib, node)?;
                let interval = monitor_interval(cib, resource)?;
                Ok(Some(Event::Result(format!("{resource}_monitor_{interval}@{node}=7"))))
            }
            Change::Ticket { ticket, granted } => {
                let change = if *granted { TicketChange::Grant } else { TicketChange::Revoke };
                Ok(Some(Event::Ticket { ticket: ticket.clone(), change }))
            }
            Change::Standby { node, on } => {
                let owner = known_node(cib, node)?;
                forget_transient(cib, node, "standby");
                set_pair(
                    cib,
                    owner,
                    "instance_attributes",
                    "standby",
                    Some(if *on { "on" } else { "off" }),
                )?;
                Ok(None)
            }
            Change::Option { name, value } => {
                let section = section(cib, "crm_config");
                set_pair(cib, section, "cluster_property_set", name, value.as_deref())?;
                Ok(None)
            }
            Change::Meta { resource, name, value } => {
                let owner = known_resource(cib, resource)?.id();
                set_pair(cib, owner, "meta_attributes", name, value.as_deref())?;
                Ok(None)
            }
            Change::Constraint { id, set } => {
                let found =
                    cib.get_by_id(id).filter(|e| e.ancestors().any(|a| a.name() == "constraints"));
                let unknown = || ChangeError::Unknown { kind: "constraint", id: id.clone() };
                let element = found.ok_or_else(unknown)?.id();
                match set {
                    Some((name, value)) => {
                        if name == "id" || !cib_model::document::is_name(name) {
                            return Err(ChangeError::Name(name.clone()));
                        }
                        cib.set_attribute(element, name, value);
                    }
                    None => cib.remove(element),
                }
                Ok(None)
            }
        }
    }

    /// The shell command that makes this change in a running cluster; `None` for events such as failures.
    pub fn command(&self, after: &Document) -> Option<String> {
        let words: Vec<&str> = match self {
            Change::Standby { node, on } => {
                let value = if *on { "on" } else { "off" };
                vec!["crm_attribute", "--node", node, "--name", "standby", "--update", value]
            }
            Change::Option { name, value: Some(value) } => {
                vec!["crm_attribute", "--type", "crm_config", "--name", name, "--update", value]
            }
            Change::Option { name, value: None } => {
                vec!["crm_attribute", "--type", "crm_config", "--name", name, "--delete"]
            }
            Change::Meta { resource, name, value: Some(value) } => {
                let set = ["--set-parameter", name, "--parameter-value", value];
                ["crm_resource", "--resource", resource, "--meta"].into_iter().chain(set).collect()
            }
            Change::Meta { resource, name, value: None } => {
                vec!["crm_resource", "--resource", resource, "--meta", "--delete-parameter", name]
            }
            Change::Ticket { ticket, granted } => {
                let order = if *granted { "--grant" } else { "--revoke" };
                vec!["crm_ticket", "--ticket", ticket, order, "--force"]
            }
            Change::Constraint { id, set: Some(_) } => {
                let element = after.get_by_id(id)?.to_xml_compact();
                return Some(command(&[
                    "cibadmin",
                    "--modify",
                    "--scope",
                    "constraints",
                    "--xml-text",
                    &element,
                ]));
            }
            Change::Constraint { id, set: None } => {
                let path = format!("//constraints/*[@id='{id}']");
                return Some(command(&["cibadmin", "--delete", "--xpath", &path]));
            }
            Change::NodeFails { .. } | Change::NodeJoins { .. } | Change::ResourceFails { .. } => {
                return None;
            }
        };
        Some(command(&words))
    }
}

/// Quotes and joins arguments into one shell command line.
pub fn command(words: &[&str]) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:/@%+=,".contains(c);
    let quoted = words.iter().map(|word| {
        if !word.is_empty() && word.chars().all(is_plain) {
            (*word).to_owned()
        } else {
            format!("'{}'", word.replace('\'', r"'\''"))
        }
    });
    quoted.collect::<Vec<_>>().join(" ")
}

fn section(cib: &mut Document, name: &str) -> ElementId {
    let root = cib.root_id();
    let configuration = child(cib, root, "configuration");
    child(cib, configuration, name)
}

/// The first child of this name, made if there is none.
fn child(cib: &mut Document, parent: ElementId, name: &str) -> ElementId {
    match cib.element(parent).child(name).map(|child| child.id()) {
        Some(child) => child,
        None => cib.append_element(parent, name),
    }
}

fn known_node(cib: &Document, name: &str) -> Result<ElementId, ChangeError> {
    let nodes = cib.root().child("configuration").and_then(|c| c.child("nodes"));
    let mut nodes = nodes.into_iter().flat_map(|nodes| nodes.children_named("node"));
    let found = nodes.find(|node| node.attribute("uname") == Some(name));
    let unknown = || ChangeError::Unknown { kind: "node", id: name.to_owned() };
    found.map(Element::id).ok_or_else(unknown)
}

/// A resource by its id, with or without the number of an instance.
fn known_resource<'d>(cib: &'d Document, id: &str) -> Result<Element<'d>, ChangeError> {
    let is_resource = |e: &Element<'_>| {
        ["primitive", "group", "clone", "master", "bundle"].contains(&e.name())
            && e.ancestors().any(|a| a.name() == "resources")
    };
    let by_id = |id: &str| cib.get_by_id(id).filter(is_resource);
    let unknown = || ChangeError::Unknown { kind: "resource", id: id.to_owned() };
    by_id(id).or_else(|| by_id(id.rsplit_once(':')?.0)).ok_or_else(unknown)
}

/// In ms; 0 if it has no recurring monitor.
fn monitor_interval(cib: &Document, resource: &str) -> Result<u64, ChangeError> {
    let resource = known_resource(cib, resource)?;
    let operations = resource.child("operations").into_iter().flat_map(|o| o.children_named("op"));
    let monitors = operations.filter(|op| op.attribute("name") == Some("monitor"));
    let interval = |op: Element<'_>| {
        cib_model::scalar::parse_interval_ms(op.attribute("interval")?).ok().filter(|ms| *ms > 0)
    };
    Ok(monitors.filter_map(interval).next().map_or(0, u64::from))
}

/// A transient attribute would hide the permanent one.
fn forget_transient(cib: &mut Document, node: &str, name: &str) {
    let status = cib.root().child("status");
    let state = status.and_then(|status| {
        status.children_named("node_state").find(|state| state.attribute("uname") == Some(node))
    });
    let pair = state.and_then(|state| state.child("transient_attributes")).and_then(|attributes| {
        attributes.descendants().find(|e| e.name() == "nvpair" && e.attribute("name") == Some(name))
    });
    if let Some(pair) = pair.map(Element::id) {
        cib.remove(pair);
    }
}

/// Sets or removes a pair in the blocks of this name.
fn set_pair(
    cib: &mut Document,
    owner: ElementId,
    block: &str,
    name: &str,
    value: Option<&str>,
) -> Result<(), ChangeError> {
    if name.is_empty() || name.chars().any(char::is_control) {
        return Err(ChangeError::Name(name.to_owned()));
    }
    let pair = {
        let blocks = cib.element(owner).children_named(block);
        let mut pairs = blocks.flat_map(|block| block.children_named("nvpair"));
        pairs.find(|pair| pair.attribute("name") == Some(name)).map(Element::id)
    };
    match (pair, value) {
        (Some(pair), Some(value)) => cib.set_attribute(pair, "value", value),
        (Some(pair), None) => cib.remove(pair),
        (None, None) => {}
        (None, Some(value)) => {
            // Ids of nodes are numbers, with which no other id may begin.
            let owner_id = match (cib.element(owner).name(), cib.element(owner).xml_id()) {
                ("node", Some(id)) => format!("nodes-{id}"),
                (_, id) => id.unwrap_or("cib-bootstrap").to_owned(),
            };
            let block = match cib.element(owner).child(block).map(|block| block.id()) {
                Some(block) => block,
                None => {
                    let made = cib.append_element(owner, block);
                    let id = unused(cib, &format!("{owner_id}-{block}"));
                    cib.set_attribute(made, "id", &id);
                    made
                }
            };
            let safe: String =
                name.chars().map(|c| if c.is_alphanumeric() { c } else { '-' }).collect();
            let id = unused(cib, &format!("{owner_id}-{safe}"));
            let pair = cib.append_element(block, "nvpair");
            for (attribute, value) in [("id", id.as_str()), ("name", name), ("value", value)] {
                cib.set_attribute(pair, attribute, value);
            }
        }
    }
    Ok(())
}

/// This id, or the first one with a number that nobody has.
fn unused(cib: &Document, id: &str) -> String {
    let numbered = (1..).map(|number| format!("{id}-{number}"));
    let mut ids = std::iter::once(id.to_owned()).chain(numbered);
    ids.find(|id| cib.get_by_id(id).is_none()).unwrap_or_default()
}
