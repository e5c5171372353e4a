//! Hypothetical events and configuration changes for what-if simulations.

use cib_model::settings::{EditError, Settings};
use cib_model::{DateTime, Document, Element};
use cluster_policy::Edit;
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
    /// A resource, or the promoted role of a clone, is moved to a node.
    Move {
        /// Id of the resource.
        resource: String,
        /// Name of the node.
        node: String,
    },
    /// A resource is banned from a node.
    Ban {
        /// Id of the resource.
        resource: String,
        /// Name of the node.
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
        self.check_names(cib)?;
        match self {
            Change::NodeFails { node } => Ok(Some(Event::NodeFails(node.clone()))),
            Change::NodeJoins { node } => Ok(Some(Event::NodeUp(node.clone()))),
            Change::ResourceFails { resource, node } => {
                let unknown = || ChangeError::Unknown { kind: "resource", id: resource.clone() };
                // The time does not decide which monitor an instance has.
                let event = Event::resource_fails(cib, DateTime::from_epoch(0, 0), resource, node);
                event.map(Some).ok_or_else(unknown)
            }
            Change::Ticket { ticket, granted } => {
                let change = if *granted { TicketChange::Grant } else { TicketChange::Revoke };
                Ok(Some(Event::Ticket { ticket: ticket.clone(), change }))
            }
            _ => self.edit(cib, None).map(|_| None),
        }
    }

    /// Fails if it names a node, resource or ticket that is not configured.
    pub(crate) fn check_names(&self, cib: &Document) -> Result<(), ChangeError> {
        match self {
            Change::NodeFails { node } | Change::NodeJoins { node } => {
                known_node(cib, node).map(drop)
            }
            Change::ResourceFails { resource, node }
            | Change::Move { resource, node }
            | Change::Ban { resource, node } => {
                known_node(cib, node).and(known_resource(cib, resource)).map(drop)
            }
            Change::Ticket { ticket, .. } => {
                let names = |it: Element<'_>| {
                    it.attribute(if it.name() == "ticket_state" { "id" } else { "ticket" })
                        == Some(ticket)
                };
                cib.elements()
                    .any(names)
                    .then_some(())
                    .ok_or_else(|| ChangeError::Unknown { kind: "ticket", id: ticket.clone() })
            }
            _ => Ok(()),
        }
    }

    /// The event of a simulation; `None` for a change of the configuration.
    pub(crate) fn event(&self) -> Option<cluster_policy::Event> {
        use cluster_policy::Event;
        Some(match self.clone() {
            Change::NodeFails { node } => Event::NodeFails(node),
            Change::NodeJoins { node } => Event::NodeJoins(node),
            Change::ResourceFails { resource, node } => Event::ResourceFails { resource, node },
            Change::Ticket { ticket, granted } => {
                let change = if granted { TicketChange::Grant } else { TicketChange::Revoke };
                Event::Ticket { ticket, change }
            }
            _ => return None,
        })
    }

    /// Makes the change if it is to the configuration, and returns the commands with exactly that effect. Without a time,
    /// no rule is active.
    pub(crate) fn edit(
        &self,
        cib: &mut Document,
        now: Option<DateTime>,
    ) -> Result<Option<Vec<String>>, ChangeError> {
        let (edit, owner, name) = match self {
            Change::Standby { node, on } => {
                let edit = if *on { Edit::standby(node) } else { Edit::unstandby(node) };
                (edit, Some(known_node(cib, node)?), "standby")
            }
            Change::Option { name, value } => {
                let section =
                    cib.root().descendants().find(|element| element.name() == "crm_config");
                let set = |value: &String| Edit::option(name, value);
                (value.as_ref().map_or(Edit::unset_option(name), set), section, &**name)
            }
            Change::Meta { resource, name, value } => {
                let set = |value: &String| Edit::meta(resource, name, value);
                let edit = value.as_ref().map_or(Edit::unset_meta(resource, name), set);
                (edit, Some(known_resource(cib, resource)?), &**name)
            }
            Change::Move { resource, node } => {
                (self.check_names(cib).map(|()| Edit::move_to(resource, node))?, None, "move")
            }
            Change::Ban { resource, node } => {
                (self.check_names(cib).map(|()| Edit::ban(resource, node))?, None, "ban")
            }
            Change::Constraint { id, set } => {
                let edit = |(name, value): &(String, String)| Edit::constraint(id, name, value);
                let edit = set.as_ref().map_or(Edit::remove_constraint(id), edit);
                edit.apply(cib, now).map_err(|error| match error {
                    EditError::Invalid(name) => ChangeError::Name(name),
                    _ => ChangeError::Unknown { kind: "constraint", id: id.clone() },
                })?;
                return Ok(Some(Vec::from_iter(self.command(cib))));
            }
            _ => return Ok(None),
        };
        if name.is_empty() || name.chars().any(char::is_control) {
            return Err(ChangeError::Name(name.to_owned()));
        }
        let has_short_form = owner.is_some_and(|owner| is_plain(owner, name));
        let lines = edit.apply(cib, now).map_err(ChangeError::Edit)?;
        if lines.is_empty()
            && matches!(self, Change::Option { value: None, .. } | Change::Meta { value: None, .. })
        {
            return Err(ChangeError::Unknown { kind: "setting there", id: name.to_owned() });
        }
        let is_transient = |line: &&Vec<String>| line[0] == "crm_attribute";
        let quoted = |line: &Vec<String>| command(&Vec::from_iter(line.iter().map(String::as_str)));
        let (transient, permanent): (Vec<_>, Vec<_>) = lines.iter().partition(is_transient);
        let mut commands = match has_short_form && permanent.len() <= 1 {
            true => Vec::from_iter(self.command(cib)),
            false => permanent.into_iter().map(quoted).collect(),
        };
        commands.extend(transient.into_iter().map(quoted));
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
            Change::Move { resource, node } => {
                vec!["crm_resource", "--move", "--resource", resource, "--node", node]
            }
            Change::Ban { resource, node } => {
                vec!["crm_resource", "--ban", "--resource", resource, "--node", node]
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

/// A remote node has only a state, unless it has permanent attributes.
fn known_node<'d>(cib: &'d Document, name: &str) -> Result<Element<'d>, ChangeError> {
    let sections = [
        cib.root().child("configuration").and_then(|it| it.child("nodes")),
        cib.root().child("status"),
    ];
    let mut nodes = sections.into_iter().flatten().flat_map(Element::children);
    let found = nodes.find(|node| node.attribute("uname") == Some(name));
    let unknown = || ChangeError::Unknown { kind: "node", id: name.to_owned() };
    found.ok_or_else(unknown)
}

/// A resource by its id, with or without the number of an instance.
fn known_resource<'d>(cib: &'d Document, id: &str) -> Result<Element<'d>, ChangeError> {
    let unknown = || ChangeError::Unknown { kind: "resource", id: id.to_owned() };
    Settings::unconditional(cib).resource(id).ok_or_else(unknown)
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
