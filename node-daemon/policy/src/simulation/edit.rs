//! The everyday changes of an administrator.

use std::sync::Arc;

use cib_model::document::is_name;
use cib_model::scalar::is_true;
use cib_model::settings::{EditError, Editor, MetaAttribute, Scope, Settings};
use cib_model::validate::{conforms, validate};
use cib_model::{DateTime, Document, schema};
use policy_engine::forecast::Event;
use policy_engine::lint::{Code, NoAgents, lint};
use policy_engine::status::Status;

use crate::Error;

/// A change to the configuration, for [`Simulation::edit`](crate::Simulation::edit).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit(Kind);

/// A value of `None` removes the setting.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    Option {
        name: String,
        value: Option<String>,
    },
    Attribute {
        node: String,
        name: String,
        value: String,
    },
    Meta {
        resource: String,
        name: String,
        value: Option<String>,
    },
    /// A ban, or else a move.
    Location {
        resource: String,
        node: String,
        is_ban: bool,
    },
    /// Without an attribute, it removes the constraint.
    Constraint {
        id: String,
        attribute: Option<(String, String)>,
    },
}

impl Edit {
    /// Stops a resource and all its members.
    pub fn disable(resource: &str) -> Edit {
        Edit::meta(resource, MetaAttribute::TargetRole.name(), "Stopped")
    }

    /// Lets a resource and all its members run.
    pub fn enable(resource: &str) -> Edit {
        Edit::meta(resource, MetaAttribute::TargetRole.name(), "Started")
    }

    /// Keeps a resource off a node.
    pub fn ban(resource: &str, node: &str) -> Edit {
        Edit(Kind::Location { resource: resource.to_owned(), node: node.to_owned(), is_ban: true })
    }

    /// Moves a resource, or the promoted role of a clone, to a node. The constraint stays, as with `crm_resource --move`.
    pub fn move_to(resource: &str, node: &str) -> Edit {
        Edit(Kind::Location { resource: resource.to_owned(), node: node.to_owned(), is_ban: false })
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
        Edit(Kind::Option { name: name.to_owned(), value: Some(value.to_owned()) })
    }

    /// Removes a cluster option.
    pub fn unset_option(name: &str) -> Edit {
        Edit(Kind::Option { name: name.to_owned(), value: None })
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
            value: Some(value.to_owned()),
        })
    }

    /// Removes a meta attribute of a resource.
    pub fn unset_meta(resource: &str, name: &str) -> Edit {
        Edit(Kind::Meta { resource: resource.to_owned(), name: name.to_owned(), value: None })
    }

    /// Sets an XML attribute of a constraint, or of a rule or set in one, such as `score`.
    pub fn constraint(id: &str, name: &str, value: &str) -> Edit {
        Edit(Kind::Constraint {
            id: id.to_owned(),
            attribute: Some((name.to_owned(), value.to_owned())),
        })
    }

    /// Removes a constraint, or a rule or set from one.
    pub fn remove_constraint(id: &str) -> Edit {
        Edit(Kind::Constraint { id: id.to_owned(), attribute: None })
    }

    /// Makes the change in a CIB, under the rules that are active at `now`, or under none. Unless it changes an
    /// existing constraint, it returns the arguments of the commands that do the same to the configuration of a cluster.
    ///
    /// # Errors
    /// If it names something that is not configured, has an invalid name or value, or is overridden.
    pub fn apply(
        &self,
        cib: &mut Document,
        now: Option<DateTime>,
    ) -> Result<Vec<Vec<String>>, EditError> {
        let (scope, name, value) = match &self.0 {
            Kind::Option { name, value } => (Scope::Cluster, name, value.as_deref()),
            Kind::Attribute { node, name, value } => (Scope::Node(node), name, Some(&**value)),
            Kind::Meta { resource, name, value } => {
                (Scope::Resource(resource), name, value.as_deref())
            }
            Kind::Location { resource, node, is_ban } => {
                return locate(cib, resource, node, *is_ban).map(|it| vec![it]);
            }
            Kind::Constraint { id, attribute } => {
                return edit_constraint(cib, id, attribute.as_ref()).map(|()| Vec::new());
            }
        };
        let mut editor = now.map_or_else(|| Editor::unconditional(cib), |now| Editor::at(cib, now));
        match value {
            Some(value) => editor.set(scope, name, value)?,
            None => editor.unset(scope, name)?,
        }
        let mut commands = editor.command_lines();
        if let Scope::Node(node) = scope
            && editor.forget_transient(node, name)
        {
            let words = [
                "crm_attribute",
                "--node",
                node,
                "--name",
                name,
                "--lifetime",
                "reboot",
                "--delete",
            ];
            commands.push(words.map(str::to_owned).into());
        }
        *cib = editor.into_cib();
        Ok(commands)
    }
}

pub(super) fn events(
    cib: &Document,
    now: DateTime,
    edits: impl IntoIterator<Item = Edit>,
) -> Result<Vec<Event>, Error> {
    let (mut edited, mut events, mut has_settings) = (cib.clone(), Vec::new(), false);
    let (mut has_constraints, mut status) = (false, None);
    for edit in edits {
        has_settings |= !edit.apply(&mut edited, Some(now))?.is_empty();
        match edit.0 {
            Kind::Attribute { node, name, .. } => {
                events.push(Event::Attribute { node, name, value: None })
            }
            // A guest node is not among the configured nodes.
            Kind::Location { node, .. } => {
                let status = status.get_or_insert_with(|| Status::of_current(cib, now));
                status.node(&node).ok_or_else(|| EditError::Unknown(format!("node {node}")))?;
            }
            Kind::Constraint { .. } => has_constraints = true,
            Kind::Option { .. } | Kind::Meta { .. } => {}
        }
    }
    if has_settings {
        let [old, new] = [cib, &edited].map(|cib| ignored_settings(cib, now));
        if let Some(message) = new.into_iter().find(|message| !old.contains(message)) {
            return Err(Error::Ineffective(message));
        }
    }
    if has_constraints
        && let Ok(claimed) = schema::claimed(&edited)
        && conforms(cib, claimed)
        && let Some(violation) = validate(&edited, claimed).first()
    {
        return Err(Error::Ineffective(format!("a cluster would refuse this: {violation}")));
    }
    events.push(Event::Configuration(Arc::new(edited)));
    Ok(events)
}

/// Adds the constraint of `crm_resource --ban` or `--move`, and returns that command.
fn locate(
    cib: &mut Document,
    resource: &str,
    node: &str,
    is_ban: bool,
) -> Result<Vec<String>, EditError> {
    let unknown = || EditError::Unknown(format!("resource {resource}"));
    let settings = Settings::unconditional(cib);
    let named = settings.resource(resource).ok_or_else(unknown)?;
    // A constraint on a cloned primitive would affect only one instance.
    let whole =
        named.ancestors().find(|outer| matches!(outer.name(), "clone" | "bundle")).unwrap_or(named);
    let resource = whole.xml_id().ok_or_else(unknown)?.to_owned();
    let is_promoted =
        !is_ban && is_true(settings.meta(&resource).get(MetaAttribute::Promotable.name()));
    let (ban, preference) =
        (format!("cli-ban-{resource}-on-{node}"), format!("cli-prefer-{resource}"));
    let section = cib
        .root()
        .child("configuration")
        .and_then(|it| it.child("constraints"))
        .ok_or_else(unknown)?;
    let is_replaced = |id: &str| id == ban || id == preference && !is_ban;
    let former = section.children().filter(|it| it.xml_id().is_some_and(is_replaced));
    let (former, section) = (Vec::from_iter(former.map(|it| it.id())), section.id());
    former.into_iter().for_each(|constraint| cib.remove(constraint));
    let (id, score, verb) =
        if is_ban { (&ban, "-INFINITY", "--ban") } else { (&preference, "INFINITY", "--move") };
    let constraint = cib.append_element(section, "rsc_location");
    let attributes = [("id", &**id), ("rsc", &resource), ("node", node), ("score", score)];
    for (name, value) in attributes.into_iter().chain(is_promoted.then_some(("role", "Promoted"))) {
        cib.set_attribute(constraint, name, value);
    }
    let words = ["crm_resource", verb, "--resource", &resource, "--node", node];
    Ok(words.into_iter().chain(is_promoted.then_some("--promoted")).map(str::to_owned).collect())
}

fn edit_constraint(
    cib: &mut Document,
    id: &str,
    attribute: Option<&(String, String)>,
) -> Result<(), EditError> {
    let found =
        cib.get_by_id(id).filter(|it| it.ancestors().any(|outer| outer.name() == "constraints"));
    let element = found.ok_or_else(|| EditError::Unknown(format!("constraint {id}")))?.id();
    match attribute {
        Some((name, _)) if name == "id" || !is_name(name) => {
            return Err(EditError::Invalid(name.clone()));
        }
        Some((name, value)) => cib.set_attribute(element, name, value),
        None => cib.remove(element),
    }
    Ok(())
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
