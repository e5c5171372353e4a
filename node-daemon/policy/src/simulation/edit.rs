//! The everyday changes of an administrator.

use std::sync::Arc;

use cib_model::settings::{EditError, Editor, Scope, Settings};
use cib_model::{DateTime, Document};
use policy_engine::forecast::Event;
use policy_engine::lint::{Code, NoAgents, lint};
use policy_engine::status::Status;

use crate::Error;

/// A change to the configuration, for [`Simulation::edit`](crate::Simulation::edit).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit(Kind);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    Option { name: String, value: String },
    Attribute { node: String, name: String, value: String },
    Meta { resource: String, name: String, value: String },
    Ban { resource: String, node: String },
}

impl Edit {
    /// Stops a resource and all its members.
    pub fn disable(resource: &str) -> Edit {
        Edit::meta(resource, "target-role", "Stopped")
    }

    /// Lets a resource and all its members run.
    pub fn enable(resource: &str) -> Edit {
        Edit::meta(resource, "target-role", "Started")
    }

    /// Keeps a resource off a node.
    pub fn ban(resource: &str, node: &str) -> Edit {
        Edit(Kind::Ban { resource: resource.to_owned(), node: node.to_owned() })
    }

    /// Moves all resources off a node, which keeps its vote.
    pub fn standby(node: &str) -> Edit {
        Edit::attribute(node, "standby", "on")
    }

    /// Ends the standby of a node.
    pub fn unstandby(node: &str) -> Edit {
        Edit::attribute(node, "standby", "off")
    }

    /// Sets a cluster option, such as `maintenance-mode`.
    pub fn option(name: &str, value: &str) -> Edit {
        Edit(Kind::Option { name: name.to_owned(), value: value.to_owned() })
    }

    /// Sets a permanent node attribute, and deletes a transient one of that name.
    pub fn attribute(node: &str, name: &str, value: &str) -> Edit {
        Edit(Kind::Attribute {
            node: node.to_owned(),
            name: name.to_owned(),
            value: value.to_owned(),
        })
    }

    /// Sets a meta attribute of a resource, such as `resource-stickiness`.
    pub fn meta(resource: &str, name: &str, value: &str) -> Edit {
        Edit(Kind::Meta {
            resource: resource.to_owned(),
            name: name.to_owned(),
            value: value.to_owned(),
        })
    }
}

pub(super) fn events(
    cib: &Document,
    now: DateTime,
    edits: impl IntoIterator<Item = Edit>,
) -> Result<Vec<Event>, Error> {
    let (mut editor, mut events, mut bans) = (Editor::at(cib, now), Vec::new(), Vec::new());
    for Edit(kind) in edits {
        match kind {
            Kind::Option { name, value } => editor.set(Scope::Cluster, &name, &value)?,
            Kind::Meta { resource, name, value } => {
                editor.set(Scope::Resource(&resource), &name, &value)?
            }
            Kind::Attribute { node, name, value } => {
                editor.set(Scope::Node(&node), &name, &value)?;
                events.push(Event::Attribute { node, name, value: None });
            }
            Kind::Ban { resource, node } => bans.push((resource, node)),
        }
    }
    let has_settings = !editor.requests().is_empty();
    let mut edited = editor.into_cib();
    if has_settings {
        let [old, new] = [cib, &edited].map(|cib| ignored_settings(cib, now));
        if let Some(message) = new.into_iter().find(|message| !old.contains(message)) {
            return Err(Error::Ineffective(message));
        }
    }
    if !bans.is_empty() {
        let (status, settings) = (Status::of_current(cib, now), Settings::at(cib, now));
        for (resource, node) in bans {
            status.node(&node).ok_or_else(|| EditError::Unknown(format!("node {node}")))?;
            let unknown = || EditError::Unknown(format!("resource {resource}"));
            let named = settings.resource(&resource).ok_or_else(unknown)?;
            // A constraint on a cloned primitive would affect only one instance.
            let whole = named
                .ancestors()
                .find(|outer| matches!(outer.name(), "clone" | "bundle"))
                .unwrap_or(named);
            add_ban(&mut edited, whole.xml_id().ok_or_else(unknown)?, &node).ok_or_else(unknown)?;
        }
    }
    events.push(Event::Configuration(Arc::new(edited)));
    Ok(events)
}

fn ignored_settings(cib: &Document, now: DateTime) -> Vec<String> {
    let mut findings = lint(cib, now, &Default::default(), &NoAgents);
    findings.retain(|finding| {
        matches!(
            finding.code,
            Code::UnknownOption | Code::UnknownMetaAttribute | Code::InvalidValue
        )
    });
    findings.into_iter().map(|finding| finding.message).collect()
}

fn add_ban(cib: &mut Document, resource: &str, node: &str) -> Option<()> {
    let id = format!("cli-ban-{resource}-on-{node}");
    let section = cib.root().child("configuration")?.child("constraints")?;
    let (former, section) = (
        section.children().find(|ban| ban.xml_id() == Some(&id)).map(|ban| ban.id()),
        section.id(),
    );
    former.into_iter().for_each(|ban| cib.remove(ban));
    let ban = cib.append_element(section, "rsc_location");
    for (name, value) in [("id", &*id), ("rsc", resource), ("node", node), ("score", "-INFINITY")] {
        cib.set_attribute(ban, name, value);
    }
    Some(())
}
