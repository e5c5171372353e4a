//! Decides where a setting has to change in order to take effect.

use super::hold::Holder;
use super::options::present_name;
use super::writes::{append, new_set};
use super::{ATTRIBUTES, META, OPTIONS, Settings, Values, is_resource};
use crate::document::References;
use crate::operation::Request;
use crate::scalar::parse_boolean;
use crate::settings::MetaAttribute;
use crate::{DateTime, Document, Element, ElementId};

/// The settings that an edit concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scope<'n> {
    /// The cluster options.
    Cluster,
    /// The permanent attributes of the node with this name. Transient ones belong to the attribute manager.
    Node(&'n str),
    /// The meta attributes of the resource with this id, and of all its parts. The child of a clone stands for the clone.
    Resource(&'n str),
}

/// Why an edit has failed. The editor is then as it was before the call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EditError {
    /// The CIB lacks the node, the resource or the section.
    #[error("{0} is not configured")]
    Unknown(String),
    /// The name is empty or reserved, or the cluster option does not accept the value.
    #[error("{0:?} cannot be set to this value")]
    Invalid(String),
    /// Another setting would stay in force.
    #[error("{by} overrides {name} of {subject}")]
    #[non_exhaustive]
    Overridden {
        /// The name of the setting.
        name: String,
        /// The node, the resource, or `the cluster`.
        subject: String,
        /// A description of the set that has precedence, or of the command that owns it.
        by: String,
    },
    /// The value comes from a resource that contains this one, and has to change there.
    #[error("{name} is inherited from {from}")]
    #[non_exhaustive]
    Inherited {
        /// The name of the setting.
        name: String,
        /// The id of the group, clone or bundle.
        from: String,
    },
}

/// Edits a copy of a CIB, and collects the requests that make the same change in a cluster.
///
/// It never changes a set under a rule, such as a maintenance window, or one that a running command owns.
#[derive(Debug, Clone)]
pub struct Editor {
    pub(super) cib: Document,
    now: Option<DateTime>,
    pub(super) requests: Vec<Request>,
}

impl Scope<'_> {
    pub(super) fn kind(self) -> &'static str {
        match self {
            Scope::Cluster => OPTIONS,
            Scope::Node(_) => ATTRIBUTES,
            Scope::Resource(_) => META,
        }
    }
}

impl Editor {
    /// An editor that evaluates rules at this time.
    pub fn at(cib: &Document, now: DateTime) -> Editor {
        Editor { now: Some(now), ..Editor::unconditional(cib) }
    }

    /// An editor that takes all rules to be inactive.
    pub fn unconditional(cib: &Document) -> Editor {
        Editor { cib: cib.clone(), now: None, requests: Vec::new() }
    }

    /// The settings after the edits so far.
    pub fn settings(&self) -> Settings<'_> {
        Settings { references: References::new(&self.cib), now: self.now }
    }

    /// The requests for the edits so far, which belong in one transaction.
    pub fn requests(&self) -> &[Request] {
        &self.requests
    }

    /// The edited CIB.
    pub fn into_cib(self) -> Document {
        self.cib
    }

    /// Sets a value. It is written even if a rule, a default or a running command gives the same one now.
    ///
    /// # Errors
    /// When the value would not be in force.
    pub fn set(&mut self, scope: Scope<'_>, name: &str, value: &str) -> Result<(), EditError> {
        if name.is_empty() || name.chars().any(char::is_control) {
            return Err(EditError::Invalid(name.to_owned()));
        }
        self.all_or_nothing(|editor| {
            let owner = editor.owner(scope)?;
            for part in editor.parts(owner) {
                let own = editor.own_pairs(scope, part, name);
                own.iter().for_each(|pair| editor.update(*pair, value));
                let is_in_force = editor.is_in_force(scope, part, name, value);
                if !is_in_force || part == owner && own.is_empty() {
                    editor.create(scope, part, name, value)?;
                }
            }
            Ok(())
        })
    }

    /// Removes a value, so that rules, inherited values and defaults decide.
    ///
    /// # Errors
    /// When the scope is not configured.
    pub fn unset(&mut self, scope: Scope<'_>, name: &str) -> Result<(), EditError> {
        for part in self.existing_parts(scope)? {
            self.own_pairs(scope, part, name).into_iter().for_each(|pair| self.delete(pair));
        }
        Ok(())
    }

    /// Puts the built-in `default` in force, as at the end of a stop, standby or maintenance. Other values are removed, so
    /// that rules keep their effect. The default is written only to override a template, a shared set or `rsc_defaults`.
    ///
    /// # Errors
    /// When a rule, a running command or an enclosing resource would keep another value in force.
    pub fn reset(&mut self, scope: Scope<'_>, name: &str, default: &str) -> Result<(), EditError> {
        let differs =
            |pair: &Element<'_>| !is_same(pair.attribute("value").unwrap_or(default), default);
        self.all_or_nothing(|editor| {
            for part in editor.existing_parts(scope)? {
                if editor.values(scope, part).source(name).filter(differs).is_none() {
                    continue;
                }
                let mut own = editor.own_pairs(scope, part, name);
                own.retain(|pair| differs(&editor.cib.element(*pair)));
                own.into_iter().for_each(|pair| editor.delete(pair));
                let source = editor.values(scope, part).source(name).filter(differs);
                let Some(set) = source.and_then(Element::parent) else { continue };
                let mut outer = editor.cib.element(part).ancestors().skip(1).filter(is_resource);
                if !is_editable(&set) {
                    return Err(editor.obstacle(scope, part, name, default));
                } else if let Some(whole) = outer.find(|whole| set.parent() == Some(*whole)) {
                    // An override would also exempt this part from the next stop or maintenance of the whole.
                    return Err(EditError::Inherited { name: name.to_owned(), from: label(whole) });
                }
                editor.create(scope, part, name, default)?;
            }
            Ok(())
        })
    }

    /// The value that an administrator has set on the scope itself, whether or not it is in force.
    pub fn own_value(&self, scope: Scope<'_>, name: &str) -> Option<&str> {
        let owner = self.find_owner(scope)?.id();
        let own = self.own_pairs(scope, owner, name);
        let mut ranked = self.values(scope, owner).pairs.into_iter();
        ranked.find(|pair| own.contains(&pair.id()))?.attribute("value")
    }

    /// Removes a transient attribute from the copy, and returns whether it was there. In a cluster, only the attribute
    /// manager can do that, so there is no request.
    pub fn forget_transient(&mut self, node: &str, name: &str) -> bool {
        let source = self.settings().node(node).source(name);
        let transient =
            source.filter(|pair| pair.ancestors().any(|above| above.name() == "status"));
        transient.map(Element::id).inspect(|pair| self.cib.remove(*pair)).is_some()
    }

    fn all_or_nothing(
        &mut self,
        edit: impl FnOnce(&mut Editor) -> Result<(), EditError>,
    ) -> Result<(), EditError> {
        let before = self.clone();
        edit(self).inspect_err(|_| *self = before)
    }

    /// Adds a pair to the set that other tools edit, or else to a new one, which precedes all sets without a score.
    fn create(
        &mut self,
        scope: Scope<'_>,
        owner: ElementId,
        name: &str,
        value: &str,
    ) -> Result<(), EditError> {
        let add_to = |editor: &mut Editor, set_id: &str| {
            let values = editor.values(scope, owner);
            // A former name would lose against the current one, whatever their sets.
            let spelling = values.configured(name).map_or(name, |(spelling, _)| spelling);
            let (mut set, id) =
                (new_set(scope.kind(), set_id), editor.unused_id(&format!("{set_id}-{spelling}")));
            let root = set.root_id();
            append(&mut set, root, "nvpair", &[("id", &id), ("name", spelling), ("value", value)]);
            editor.add_set(owner, &set);
            match editor.is_in_force(scope, owner, name, value) {
                true => Ok(()),
                false => Err(editor.obstacle(scope, owner, name, value)),
            }
        };
        match self.main_set(scope, owner, name) {
            Some(id) if self.all_or_nothing(|editor| add_to(editor, &id)).is_ok() => Ok(()),
            _ => add_to(self, &self.new_set_id(owner)),
        }
    }

    /// The id of a set that can take a new pair without effects on other owners.
    fn main_set(&self, scope: Scope<'_>, owner: ElementId, name: &str) -> Option<String> {
        let usual = self.usual_set_id(owner);
        let sets = self.cib.element(owner).children_named(scope.kind()).filter(is_editable);
        let free =
            sets.filter(|set| set.children().all(|pair| pair.attribute("name") != Some(name)));
        let ids = free.filter_map(Element::xml_id).filter(|id| {
            (scope != Scope::Cluster || *id == usual)
                && self.cib.elements().all(|other| other.attribute("id-ref") != Some(id))
        });
        ids.min_by_key(|id| *id != usual).map(str::to_owned)
    }

    fn obstacle(&self, scope: Scope<'_>, part: ElementId, name: &str, wanted: &str) -> EditError {
        let source = self.values(scope, part).source(name);
        let other = source.filter(|pair| pair.attribute("value") != Some(wanted));
        let Some(set) = other.and_then(Element::parent) else {
            return EditError::Invalid(name.to_owned());
        };
        let by = match (Holder::of(set), set.child("rule")) {
            (Some(holder), _) => holder.description().to_owned(),
            (None, Some(_)) => format!("the rule of the set {}", label(set)),
            (None, None) => format!("the set {}", label(set)),
        };
        EditError::Overridden { name: name.to_owned(), subject: label(self.cib.element(part)), by }
    }

    fn find_owner(&self, scope: Scope<'_>) -> Option<Element<'_>> {
        match scope {
            Scope::Cluster => self.settings().section("crm_config"),
            Scope::Node(name) => self.settings().node_entry(name),
            Scope::Resource(id) => {
                let resource = self.settings().resource(id)?;
                resource
                    .parent()
                    .filter(|parent| matches!(parent.name(), "clone" | "master"))
                    .or(Some(resource))
            }
        }
    }

    /// Creates the entry of a remote or guest node if it is missing.
    pub(super) fn owner(&mut self, scope: Scope<'_>) -> Result<ElementId, EditError> {
        let nodes = self.settings().section("nodes").map(Element::id);
        match (self.find_owner(scope), scope, nodes) {
            (Some(owner), ..) => Ok(owner.id()),
            (None, Scope::Node(name), Some(nodes)) if self.is_remote(name) => {
                Ok(self.add_remote_node(nodes, name))
            }
            (None, Scope::Node(name), _) => Err(EditError::Unknown(format!("node {name}"))),
            (None, Scope::Resource(id), _) => Err(EditError::Unknown(format!("resource {id}"))),
            (None, Scope::Cluster, _) => Err(EditError::Unknown("crm_config".to_owned())),
        }
    }

    fn is_remote(&self, node: &str) -> bool {
        let settings = self.settings();
        let bundle = node.rsplit_once('-').and_then(|(id, _)| settings.resource(id));
        settings.agent(node).is_some_and(|agent| agent.agent == "remote")
            || bundle.is_some_and(|resource| resource.name() == "bundle")
            || settings
                .resources()
                .any(|guest| settings.meta_of(guest).text(MetaAttribute::RemoteNode) == Some(node))
    }

    /// The owner and the resources in it, from the outside in.
    fn parts(&self, owner: ElementId) -> Vec<ElementId> {
        let inner = self.cib.element(owner).descendants().skip(1).filter(is_resource);
        [owner].into_iter().chain(inner.map(Element::id)).collect()
    }

    fn existing_parts(&mut self, scope: Scope<'_>) -> Result<Vec<ElementId>, EditError> {
        match (self.find_owner(scope), scope) {
            (None, Scope::Node(name)) if self.is_remote(name) => Ok(Vec::new()),
            _ => self.owner(scope).map(|owner| self.parts(owner)),
        }
    }

    fn values(&self, scope: Scope<'_>, part: ElementId) -> Values<'_> {
        match scope {
            Scope::Cluster => self.settings().options(),
            Scope::Node(name) => self.settings().permanent(name),
            Scope::Resource(_) => self.settings().meta_of(self.cib.element(part)),
        }
    }

    fn is_in_force(&self, scope: Scope<'_>, part: ElementId, name: &str, value: &str) -> bool {
        self.values(scope, part).get(name).is_some_and(|found| is_same(found, value))
    }

    fn own_pairs(&self, scope: Scope<'_>, part: ElementId, name: &str) -> Vec<ElementId> {
        let canonical =
            |name| present_name(name).filter(|_| scope == Scope::Cluster).unwrap_or(name);
        let sets = self.cib.element(part).children_named(scope.kind()).filter(is_editable);
        let named = sets.flat_map(Element::children).filter(|pair| {
            pair.xml_id().is_some()
                && pair.attribute("name").map(canonical) == Some(canonical(name))
        });
        named.map(Element::id).collect()
    }
}

fn is_editable(set: &Element<'_>) -> bool {
    set.child("rule").is_none() && Holder::of(*set).is_none()
}

fn is_same(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
        || parse_boolean(one).is_some_and(|flag| parse_boolean(other) == Some(flag))
}

fn label(element: Element<'_>) -> String {
    element.attribute("uname").or(element.xml_id()).unwrap_or("the cluster").to_owned()
}
