//! Hypothetical events and configuration changes for what-if simulations.

use cib_model::settings::{EditError, Editor, Scope, Settings};
use cib_model::{DateTime, Document, Element};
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
    /// The value would not be in force.
    #[error(transparent)]
    Edit(EditError),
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
            Change::Standby { .. } | Change::Option { .. } | Change::Meta { .. } => {
                self.edit(cib, None).map(|_| None)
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

    /// Makes the change if it is to a setting, and returns the commands with exactly that effect. Without a time, no rule
    /// is active.
    pub(crate) fn edit(
        &self,
        cib: &mut Document,
        now: Option<DateTime>,
    ) -> Result<Option<Vec<String>>, ChangeError> {
        let (scope, owner, name, value) = match self {
            Change::Standby { node, on } => (
                Scope::Node(node),
                Some(known_node(cib, node)?),
                "standby",
                Some(if *on { "on" } else { "off" }),
            ),
            Change::Option { name, value } => {
                let section =
                    cib.root().descendants().find(|element| element.name() == "crm_config");
                (Scope::Cluster, section, &**name, value.as_deref())
            }
            Change::Meta { resource, name, value } => (
                Scope::Resource(resource),
                Some(known_resource(cib, resource)?),
                &**name,
                value.as_deref(),
            ),
            _ => return Ok(None),
        };
        if name.is_empty() || name.chars().any(char::is_control) {
            return Err(ChangeError::Name(name.to_owned()));
        }
        let mut editor = now.map_or_else(|| Editor::unconditional(cib), |now| Editor::at(cib, now));
        let result = match value {
            Some(value) => editor.set(scope, name, value),
            None => editor.unset(scope, name),
        };
        result.map_err(ChangeError::Edit)?;
        let lines = editor.command_lines();
        let mut commands =
            match lines.len() <= 1 && owner.is_some_and(|owner| is_plain(owner, name)) {
                true => Vec::from_iter(self.command(cib)),
                false => lines
                    .iter()
                    .map(|line| command(&Vec::from_iter(line.iter().map(String::as_str))))
                    .collect(),
            };
        if let Scope::Node(node) = scope
            && editor.forget_transient(node, name)
        {
            commands.push(command(&[
                "crm_attribute",
                "--node",
                node,
                "--name",
                name,
                "--lifetime",
                "reboot",
                "--delete",
            ]));
        }
        *cib = editor.into_cib();
        Ok(Some(commands))
    }

    /// The usual shell command for this change in a running cluster; `None` for events such as failures.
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

/// Whether `crm_attribute` and `crm_resource` change the same pair as the editor. They know nothing of rules, references,
/// precedence and former names.
fn is_plain(owner: Element<'_>, name: &str) -> bool {
    let canonical = |name| cib_model::settings::options::present_name(name).unwrap_or(name);
    let whole =
        owner.ancestors().find(|outer| matches!(outer.name(), "clone" | "master")).unwrap_or(owner);
    let mut pairs = whole
        .descendants()
        .filter(|pair| pair.attribute("name").map(canonical) == Some(canonical(name)));
    let is_direct = |pair: Element<'_>| {
        pair.attribute("name") == Some(name)
            && pair.parent().and_then(Element::parent) == Some(owner)
            && whole == owner
    };
    let is_shared =
        |id| owner.document().elements().any(|other| other.attribute("id-ref") == Some(id));
    pairs.next().is_none_or(is_direct)
        && pairs.next().is_none()
        && whole
            .descendants()
            .all(|part| part.name() != "rule" && part.attribute("id-ref").is_none())
        && !whole.children().filter_map(Element::xml_id).any(is_shared)
}

fn known_node<'d>(cib: &'d Document, name: &str) -> Result<Element<'d>, ChangeError> {
    let nodes = cib.root().child("configuration").and_then(|c| c.child("nodes"));
    let mut nodes = nodes.into_iter().flat_map(|nodes| nodes.children_named("node"));
    let found = nodes.find(|node| node.attribute("uname") == Some(name));
    let unknown = || ChangeError::Unknown { kind: "node", id: name.to_owned() };
    found.ok_or_else(unknown)
}

/// A resource by its id, with or without the number of an instance.
fn known_resource<'d>(cib: &'d Document, id: &str) -> Result<Element<'d>, ChangeError> {
    let unknown = || ChangeError::Unknown { kind: "resource", id: id.to_owned() };
    Settings::unconditional(cib).resource(id).ok_or_else(unknown)
}

/// In ms; 0 if it has no recurring monitor.
fn monitor_interval(cib: &Document, resource: &str) -> Result<u128, ChangeError> {
    known_resource(cib, resource)?;
    let mut operations = Settings::unconditional(cib).operations(resource).into_iter();
    let monitor = operations.find(|(name, interval)| *name == "monitor" && !interval.is_zero());
    Ok(monitor.map_or(0, |(_, interval)| interval.as_millis()))
}

#[test]
fn a_change_reaches_overriding_members_and_its_commands_name_each_pair() {
    let text = "<cib><configuration><resources><group id='shop'><primitive id='web'><meta_attributes id='m'>\
        <nvpair id='role' name='target-role' value='Started'/></meta_attributes></primitive></group></resources></configuration></cib>";
    for (resource, programs) in
        [("shop", &["cibadmin", "cibadmin"][..]), ("web", &["crm_resource"])]
    {
        let mut cib = Document::parse(text).unwrap();
        let stop = Change::Meta {
            resource: resource.into(),
            name: "target-role".into(),
            value: Some("Stopped".into()),
        };
        let commands = stop.edit(&mut cib, None).unwrap().unwrap();
        assert_eq!(Settings::unconditional(&cib).meta("web").get("target-role"), Some("Stopped"));
        assert_eq!(
            Vec::from_iter(commands.iter().filter_map(|line| line.split(' ').next())),
            programs
        );
    }
}
