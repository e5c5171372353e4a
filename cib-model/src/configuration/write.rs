//! Converts a configuration to a CIB.

use std::collections::{BTreeMap, BTreeSet};

use cib_text::secret::{MISSING, has_placeholder, mask_value};

use super::error::suggestion;
use super::ownership::{Key, Owners, entries};
use super::parts::{OPTION_SET, is_resource};
use super::read::modernised;
use super::record::Record;
use super::rename::rename;
use super::resource::outermost;
use super::run_time::RunTimeState;
use super::secrets::setting_name;
use super::sets::main_option_set;
use super::{Configuration, Error, KeyPath, OnConflict, ValueSource, conflicts, ids};
use crate::nvpair::BOOTSTRAP_OPTIONS;
use crate::schema::{Schema, SchemaSet, claimed};
use crate::validate::{Finding, Problem, conforming, validate};
use crate::{Document, Element, ElementId};

/// Callback that resolves a secret. Returns `Ok(None)` if the source does not exist, and an error if the source cannot
/// be read.
pub type SecretLookup<'l> = &'l dyn Fn(&ValueSource) -> Result<Option<String>, String>;

/// A secret whose file or environment variable does not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnresolvedSecret {
    /// The key path of the value that refers to the secret.
    pub path: KeyPath,
    /// The missing file or environment variable.
    pub source: ValueSource,
    /// Whether the current CIB's value was used. Otherwise the new CIB has a placeholder, and must not be applied.
    pub is_kept: bool,
}

/// The result of [`Configuration::render`]: the new CIB, and details of the conversion.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Rendered {
    /// The new CIB, with the version and status section of the current CIB.
    pub cib: Document,
    /// The run-time state that was preserved, such as `standby=on of anna`.
    pub kept: Vec<String>,
    /// Secrets whose file or environment variable does not exist.
    pub unresolved: Vec<UnresolvedSecret>,
    /// The keys with a placeholder for a secret, such as `****`, that the current CIB does not have there.
    pub placeholders: Vec<KeyPath>,
    /// The names of the values, and the ids of the recipients, that were given as secrets.
    pub secret_names: BTreeSet<String>,
    /// Notes on renames, and on settings that were dropped with a resource or in the upgrade of the current CIB's schema.
    pub notes: Vec<String>,
    /// The key paths at which one builder call has replaced the value of another.
    pub replaced: BTreeSet<String>,
    /// The values of agents that the configuration contradicts, such as `attribute master-db of anna`.
    pub conflicts: Vec<String>,
    /// The new ids of renamed resources, by their old ones.
    pub renames: BTreeMap<String, String>,
    paths: BTreeMap<String, KeyPath>,
    /// The preserved values of agents, and those that `keep` selects.
    agent_state: BTreeSet<Key>,
    owners: Owners,
}

impl Rendered {
    /// The new CIB with the record of what the configuration has set, even if the current CIB has no such record.
    pub fn recorded(&self) -> Document {
        let mut cib = self.cib.clone();
        self.owners.write(&mut cib, true);
        cib
    }

    /// The configuration of a CIB without the agents' state that this result preserves.
    pub fn without_agent_state(&self, cib: &Document) -> Document {
        let mut cib = super::trial::without_status(cib);
        conflicts::remove(&mut cib, &self.agent_state);
        cib
    }

    /// The key path at which the configuration defines the element with this id, or the node with this name.
    pub fn path_of(&self, id: &str) -> Option<&KeyPath> {
        self.paths.get(id)
    }
}

impl Configuration {
    /// A new CIB with this configuration and an empty status. Secrets are placeholders.
    ///
    /// # Errors
    /// When the configuration is invalid.
    pub fn to_cib(&self) -> Result<Document, Error> {
        Ok(self.render(None, &|_| Ok(None))?.cib)
    }

    /// Builds the CIB that results from applying this configuration to `current`, or to an empty cluster.
    ///
    /// Nodes that the configuration does not list and run-time state that it does not set are preserved; everything
    /// else is replaced. The schema is upgraded only if the configuration needs a newer one.
    ///
    /// # Errors
    /// Fails if the configuration or `current` is invalid, if they disagree about a node, or if a secret cannot be
    /// read.
    pub fn render(
        &self,
        current: Option<&Document>,
        secrets: SecretLookup<'_>,
    ) -> Result<Rendered, Error> {
        self.render_with(current, secrets, OnConflict::Overwrite)
    }

    /// Renders the configuration. `on_conflict` decides about values that an agent has set in `current`.
    pub fn render_with(
        &self,
        current: Option<&Document>,
        secrets: SecretLookup<'_>,
        on_conflict: OnConflict,
    ) -> Result<Rendered, Error> {
        self.render_for(current, secrets, on_conflict, None, &|_| {})
    }

    /// For older software: the schema is above `newest` only if the configuration needs that, and `translate` respells
    /// the configuration's own settings before they get their ids.
    pub fn render_for(
        &self,
        current: Option<&Document>,
        secrets: SecretLookup<'_>,
        on_conflict: OnConflict,
        newest: Option<Schema>,
        translate: &dyn Fn(&mut Document),
    ) -> Result<Rendered, Error> {
        let (mut base, mut notes) = match current {
            Some(cib) => modernised(cib)?,
            None => (empty(), Vec::new()),
        };
        let mut owners = Owners::of(&base);
        let mut state = RunTimeState { further: &self.keep, agents: owners.agent_state(&base) };
        let renames = self.renames_in(&base)?;
        for (old, new) in &renames {
            rename(&mut base, old, new, &mut state, &mut owners);
            notes.push(format!("{old} is renamed to {new}, and keeps its run-time state"));
        }
        let mut writer = Writer::new(&base);
        writer.configuration(self, &base)?;
        translate(&mut writer.cib);
        let counterparts = ids::adopt(&mut writer.cib, &base, &state);
        let names =
            writer.secrets.iter().filter_map(|(pair, _)| setting_name(writer.cib.element(*pair)));
        let secret_names = names.map(str::to_owned).collect();
        let unresolved = writer.resolve_secrets(secrets, &counterparts)?;
        let placeholders = writer.resolve_placeholders(&counterparts);
        let conflicts = conflicts::find(&base, &writer.cib, &owners, &state.agents);
        if on_conflict == OnConflict::Keep {
            writer.omit(&conflicts);
        } else {
            state.agents = &state.agents - &conflicts;
        }
        let mut applied = &writer.keys() - &state.agents;
        // An agent's constraint that comes back with its resource is still the agent's.
        applied.retain(|key| !owners.reserves(key) || conflicts.contains(key));
        // On an empty cluster, the file may be a backup. It must not take over what `init` and agents had set.
        if current.is_some()
            && !owners.is_recorded()
            && base.elements().all(|element| element.name() != "primitive")
        {
            super::initial::mark(&mut writer.cib);
            if on_conflict == OnConflict::Keep {
                applied = &applied - &owners.agent_state(&writer.cib);
            }
        }
        let stated = writer.cib.clone();
        let mut kept = state.carry_over(&base, &mut writer.cib);
        let is_listed = |node| self.nodes.iter().chain(self.node.keys()).any(|name| name == node);
        kept.extend(super::run_time::of_nodes(&base, |node| !is_listed(node)));
        ids::generate(&mut writer.cib);
        kept.extend(super::run_time::keep_inherited(&base, &stated, &mut writer.cib));
        let dropped = entries(&base).filter(|(key, it)| {
            it.name() != "nvpair"
                && state.agents.contains(key)
                && it.xml_id().is_some_and(|id| writer.cib.get_by_id(id).is_none())
        });
        notes.extend(
            dropped.map(|(key, _)| format!("an agent's {key} is removed with its resource")),
        );
        let (is_recorded, owners) =
            (owners.is_recorded(), owners.after(&writer.cib, &applied, &state.agents));
        owners.write(&mut writer.cib, is_recorded);
        let listed = entries(&base).filter(|(key, it)| {
            state.includes(*it) && !RunTimeState::default().includes(*it) && !applied.contains(key)
        });
        let agent_state = &state.agents | &listed.map(|(key, _)| key).collect();
        let claim = current.and_then(|cib| claimed(cib).ok());
        let schema = match self.validate {
            Some(false) => Schema::None,
            _ => writer.choose_schema(claim.into_iter().chain(newest).min())?,
        };
        let Writer { mut cib, origins, replaced, .. } = writer;
        cib.set_attribute(cib.root_id(), "validate-with", schema.name());
        let mut paths = BTreeMap::new();
        for (element, origin) in origins {
            let element = cib.element(element);
            if let Some(id) =
                element.attribute("uname").or(element.xml_id()).filter(|_| !is_reference(element))
            {
                paths.insert(id.to_owned(), origin.path);
            }
        }
        match current.and_then(|cib| cib.root().child("status")) {
            Some(status) => cib.copy_subtree(cib.root_id(), status),
            None => cib.append_element(cib.root_id(), "status"),
        };
        let conflicts = conflicts.iter().map(Key::to_string).collect();
        Ok(Rendered {
            cib,
            kept,
            unresolved,
            placeholders,
            secret_names,
            notes,
            replaced,
            conflicts,
            renames,
            paths,
            agent_state,
            owners,
        })
    }
}

fn empty() -> Document {
    let mut cib = Document::new("cib");
    for name in ["admin_epoch", "epoch", "num_updates"] {
        cib.set_attribute(cib.root_id(), name, "0");
    }
    cib
}

fn is_reference(element: Element<'_>) -> bool {
    matches!(element.name(), "resource_ref" | "obj_ref" | "role")
}

/// Fails unless exactly one of the keys is given.
pub(super) fn exactly_one(keys: &[(&str, bool)], path: &KeyPath) -> Result<(), Error> {
    let mut given = keys.iter().filter(|(_, is_given)| *is_given).map(|(key, _)| key);
    match (given.next(), given.next()) {
        (Some(_), None) => Ok(()),
        (Some(first), Some(second)) => {
            Err(path.error(format!("`{first}` cannot be combined with `{second}`")))
        }
        (None, _) => {
            let keys: Vec<String> = keys.iter().map(|(key, _)| format!("`{key}`")).collect();
            Err(path.error(format!("one of {} is required", keys.join(", "))))
        }
    }
}

/// The table from which an element was made.
struct Origin {
    path: KeyPath,
    keys: &'static [(&'static str, &'static str)],
}

pub(super) struct Writer {
    pub(super) cib: Document,
    /// Pairs and recipients that have no value yet.
    pub(super) secrets: Vec<(ElementId, ValueSource)>,
    origins: BTreeMap<ElementId, Origin>,
    replaced: BTreeSet<String>,
}

impl Writer {
    fn new(base: &Document) -> Writer {
        let mut cib = Document::new("cib");
        for (name, value) in base.root().attributes() {
            cib.set_attribute(cib.root_id(), name, value);
        }
        Writer { cib, secrets: Vec::new(), origins: BTreeMap::new(), replaced: BTreeSet::new() }
    }

    /// The settings and constraints that come from the configuration.
    fn keys(&self) -> BTreeSet<Key> {
        self.origins.keys().filter_map(|element| Key::of(self.cib.element(*element))).collect()
    }

    fn omit(&mut self, keys: &BTreeSet<Key>) {
        conflicts::remove(&mut self.cib, keys);
        let left = BTreeSet::from_iter(self.cib.root().descendants().map(Element::id));
        self.origins.retain(|element, _| left.contains(element));
    }

    /// Needed only for a table that is not passed to [`Writer::record`].
    pub(super) fn note_replaced(&mut self, record: &impl Record, path: &KeyPath) {
        self.replaced.extend(record.replaced().paths(path).map(|path| path.to_string()));
    }

    pub(super) fn element(
        &mut self,
        parent: ElementId,
        tag: &str,
        id: Option<&str>,
        path: &KeyPath,
    ) -> Result<ElementId, Error> {
        let element = self.cib.append_element(parent, tag);
        self.origins.insert(element, Origin { path: path.clone(), keys: &[] });
        id.map_or(Ok(()), |id| self.attribute(element, "id", id, path))?;
        Ok(element)
    }

    /// An element with the attributes and settings of a table.
    pub(super) fn record<R: Record>(
        &mut self,
        parent: ElementId,
        tag: &str,
        id: Option<&str>,
        record: &R,
        path: &KeyPath,
    ) -> Result<ElementId, Error> {
        let element = self.element(parent, tag, id, path)?;
        self.origins.insert(element, Origin { path: path.clone(), keys: R::KEYS });
        self.note_replaced(record, path);
        for ((name, field), text) in R::KEYS.iter().zip(record.attributes()) {
            if let Some(text) = text.map_err(|message| path.field(field).error(message))? {
                self.attribute(element, name, &text, path)?;
            }
        }
        for (field, tag, settings) in record.settings() {
            self.settings(element, tag, settings, &path.field(field))?;
        }
        Ok(element)
    }

    pub(super) fn attribute(
        &mut self,
        element: ElementId,
        name: &str,
        text: &str,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let is_illegal = |c: char| {
            c < ' ' && !matches!(c, '\t' | '\n' | '\r') || matches!(c, '\u{fffe}' | '\u{ffff}')
        };
        if text.contains(is_illegal) {
            return Err(path.error("the CIB cannot store control characters"));
        }
        self.cib.set_attribute(element, name, text);
        Ok(())
    }

    pub(super) fn references(
        &mut self,
        parent: ElementId,
        tag: &str,
        ids: &[String],
        path: &KeyPath,
    ) -> Result<(), Error> {
        ids.iter().enumerate().try_for_each(|(index, id)| {
            self.element(parent, tag, Some(id), &path.index(index)).map(drop)
        })
    }

    fn configuration(&mut self, of: &Configuration, base: &Document) -> Result<(), Error> {
        let root = KeyPath::default();
        let old = |tag| base.root().child("configuration")?.child(tag);
        let configuration = self.cib.append_element(self.cib.root_id(), "configuration");
        let [options, nodes, resources, constraints] =
            ["crm_config", "nodes", "resources", "constraints"]
                .map(|tag| self.cib.append_element(configuration, tag));
        self.settings(options, OPTION_SET, &of.options, &root.key("options"))?;
        let main_id = old("crm_config").and_then(main_option_set).and_then(Element::xml_id);
        let main_id = main_id.unwrap_or(BOOTSTRAP_OPTIONS);
        if let (Some(_), Some(set)) =
            (of.options.as_table(), self.cib.element(options).child(OPTION_SET))
        {
            self.cib.set_attribute(set.id(), "id", main_id);
        }
        self.nodes(nodes, of, old("nodes"))?;
        of.template.iter().try_for_each(|(id, template)| self.template(resources, id, template))?;
        outermost(&of.resource)?
            .into_iter()
            .try_for_each(|id| self.resource(resources, id, &of.resource))?;
        self.constraints(constraints, of)?;
        self.optional_sections(configuration, of)?;
        self.note_replaced(of, &root);
        if let Some(assumptions) = &of.assume {
            self.note_replaced(assumptions, &root.key("assume"));
        }
        for (index, expectation) in of.expect.iter().enumerate() {
            let path = root.key("expect").index(index);
            self.note_replaced(expectation, &path);
            expectation.check(&path)?;
        }
        of.suppress.iter().enumerate().try_for_each(|(index, entry)| {
            self.suppression(options, main_id, entry, &root.key("suppress").index(index))
        })
    }

    fn optional_sections(
        &mut self,
        configuration: ElementId,
        of: &Configuration,
    ) -> Result<(), Error> {
        let root = KeyPath::default();
        let sections =
            ["rsc_defaults", "op_defaults", "fencing-topology", "tags", "alerts", "acls"]
                .map(|tag| self.cib.append_element(configuration, tag));
        let [resource_defaults, op_defaults, topology, tags, alerts, acls] = sections;
        self.settings(
            resource_defaults,
            "meta_attributes",
            &of.resource_defaults,
            &root.key("resource-defaults"),
        )?;
        self.settings(op_defaults, "meta_attributes", &of.op_defaults, &root.key("op-defaults"))?;
        for (index, level) in of.fencing_level.iter().enumerate() {
            self.fencing_level(topology, level, &root.key("fencing-level").index(index))?;
        }
        for (id, members) in &of.tags {
            let path = root.key("tags").key(id);
            let tag = self.element(tags, "tag", Some(id), &path)?;
            self.references(tag, "obj_ref", members, &path)?;
        }
        for (id, alert) in &of.alert {
            self.alert(alerts, id, alert, &root.key("alert").key(id))?;
        }
        if let Some(acl) = &of.acl {
            self.acl(acls, acl, &root.key("acl"))?;
        }
        for section in sections {
            if self.cib.element(section).is_empty() {
                self.cib.remove(section);
            }
        }
        Ok(())
    }

    fn resolve_secrets(
        &mut self,
        lookup: SecretLookup<'_>,
        counterparts: &BTreeMap<ElementId, Element<'_>>,
    ) -> Result<Vec<UnresolvedSecret>, Error> {
        let mut unresolved = Vec::new();
        for (pair, source) in std::mem::take(&mut self.secrets) {
            let path = self.origins[&pair].path.clone();
            let found = lookup(&source).map_err(|message| path.error(message))?;
            let current = counterparts.get(&pair).and_then(|old| old.attribute("value"));
            self.attribute(pair, "value", found.as_deref().or(current).unwrap_or(MISSING), &path)?;
            if found.is_none() {
                unresolved.push(UnresolvedSecret {
                    path,
                    source,
                    is_kept: current.is_some_and(|it| it != MISSING),
                });
            }
        }
        Ok(unresolved)
    }

    /// Restores the secrets that an export can only mask, and returns the keys that have any other new placeholder.
    fn resolve_placeholders(
        &mut self,
        counterparts: &BTreeMap<ElementId, Element<'_>>,
    ) -> Vec<KeyPath> {
        let (mut restored, mut left) = (Vec::new(), Vec::new());
        for (id, Origin { path, keys }) in &self.origins {
            let element = self.cib.element(*id);
            for (name, value) in element.attributes().filter(|(_, value)| has_placeholder(value)) {
                let takes_reference = name == "value" && setting_name(element).is_some();
                match counterparts.get(id).and_then(|old| old.attribute(name)) {
                    Some(old) if old == value => {}
                    Some(old) if !takes_reference && mask_value("", old) == value => {
                        restored.push((*id, name.to_owned(), old))
                    }
                    _ => {
                        let key = keys.iter().find(|(attribute, _)| *attribute == name);
                        left.push(key.map_or_else(|| path.clone(), |(_, field)| path.field(field)));
                    }
                }
            }
        }
        for (id, name, value) in restored {
            self.cib.set_attribute(id, &name, value);
        }
        left
    }

    /// The oldest schema from `current` on to which the CIB conforms; without a current one, the newest.
    fn choose_schema(&mut self, current: Option<Schema>) -> Result<Schema, Error> {
        let current = current.filter(|schema| *schema != Schema::None);
        if current.is_some_and(|schema| schema < Schema::V3_9) {
            self.score_all_rules();
        }
        let allowed = SchemaSet::between(current.unwrap_or(Schema::V3_0), Schema::NEWEST);
        let fitting = conforming(&self.cib).and(allowed);
        let chosen = if current.is_some() { fitting.iter().next() } else { fitting.iter().last() };
        chosen.ok_or_else(|| {
            // What the last schema of series 3 rejects is wrong in every schema.
            let mut schemas = [Schema::V3_10, Schema::NEWEST]
                .into_iter()
                .filter(|schema| allowed.contains(*schema));
            let finding = schemas.find_map(|schema| validate(&self.cib, schema).into_iter().next());
            finding.map_or_else(
                || Error::new("the configuration conforms to no schema"),
                |finding| self.explain(&finding),
            )
        })
    }

    /// Before schema 3.9 every rule needs a score, even where it means nothing.
    fn score_all_rules(&mut self) {
        let lacks_score = |rule: &Element<'_>| {
            rule.name() == "rule"
                && ["id-ref", "score", "score-attribute"]
                    .iter()
                    .all(|name| rule.attribute(name).is_none())
        };
        for rule in self.cib.elements().filter(lacks_score).map(Element::id).collect::<Vec<_>>() {
            self.cib.set_attribute(rule, "score", "0");
        }
    }

    /// A violation of the CIB's schema in the terms of the configuration.
    fn explain(&self, finding: &Finding) -> Error {
        let element = self.cib.element(finding.element);
        let Some(Origin { path, keys }) = self.origins.get(&finding.element) else {
            let id = element.xml_id().unwrap_or_default();
            return Error::new(format!(
                "<{} id={id:?}> of the current CIB: {}",
                element.name(),
                finding.problem
            ));
        };
        let key = |attribute: &str| {
            let field = keys
                .iter()
                .find(|(name, _)| *name == attribute)
                .map_or(attribute, |(_, field)| field);
            field.replace('_', "-")
        };
        match &finding.problem {
            Problem::WrongValue { attribute, value, accepted } => {
                let hint = suggestion(value, accepted.split(", "));
                path.key(&key(attribute))
                    .error(format!("{value:?} is not valid: expected {accepted}{hint}"))
            }
            Problem::UnknownAttribute { attribute, accepted } => {
                let hint = suggestion(
                    attribute,
                    accepted.iter().copied().filter(|name| name != attribute),
                );
                path.key(&key(attribute)).error(format!("this key is not allowed here{hint}"))
            }
            Problem::MissingAttribute { attribute } => {
                path.error(format!("`{}` is required", key(attribute)))
            }
            Problem::DuplicateId { id, .. } => path.error(format!("the id `{id}` is used twice")),
            Problem::DanglingReference { attribute, target } => {
                let is_candidate = |other: &Element<'_>| match (attribute.as_str(), element.name())
                {
                    ("id-ref", tag) => other.name() == tag,
                    ("reference", _) => true,
                    (_, "role") => other.name() == "acl_role",
                    _ => is_resource(*other) || matches!(other.name(), "template" | "tag"),
                };
                let hint = suggestion(
                    target,
                    self.cib.elements().filter(is_candidate).filter_map(Element::xml_id),
                );
                let path =
                    if is_reference(element) { path.clone() } else { path.key(&key(attribute)) };
                path.error(format!("`{target}` is not defined{hint}"))
            }
            problem => path.error(problem.to_string()),
        }
    }
}
