//! Converts a CIB to a configuration.

use std::collections::BTreeSet;

use cib_text::secret::{MASK, mask_value};

use super::ownership::Owners;
use super::parts::{OPTION_SET, is_resource};
use super::record::Attribute;
use super::run_time::{self, RunTimeState};
use super::secrets::{Secrets, setting_name};
use super::sections::ids_of_children;
use super::{Configuration, Error, Suppression, stage, trial};
use crate::schema::{Schema, SchemaSet, claimed, upgrade, upgrade_to};
use crate::settings::ClusterOption;
use crate::validate::{Problem, conforming, validate};
use crate::{Document, Element};

/// Options for [`Configuration::export`]. By default nothing is omitted or hidden.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct ExportOptions {
    /// Replace secrets with references to environment variables: [passwords](super::is_secret_name), values that contain
    /// one, parameters that the operation history lists as private, and webhook URLs. A password in a key that takes no
    /// reference is masked.
    pub hide_secrets: bool,
    /// Omit run-time state: standby, maintenance, target roles, moves, bans, and all that agents have written.
    pub omit_run_time_state: bool,
}

/// A configuration that was read from a CIB.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Export {
    /// The configuration.
    pub configuration: Configuration,
    /// Notes on settings that were dropped or changed while upgrading an old schema. The scheduler performs the same
    /// upgrade. The omitted state of agents is named here, too.
    pub notes: Vec<String>,
}

impl Configuration {
    /// Extracts the configuration from a CIB. Omits unreferenced ids, comments, and options that the cluster maintains
    /// itself, such as `dc-version`.
    ///
    /// # Errors
    /// Fails if the CIB is invalid.
    pub fn from_cib(cib: &Document) -> Result<Configuration, Error> {
        Ok(Configuration::export(cib, ExportOptions::default())?.configuration)
    }

    /// As [`Configuration::from_cib`], with options.
    ///
    /// # Errors
    /// When the CIB is invalid.
    pub fn export(cib: &Document, options: ExportOptions) -> Result<Export, Error> {
        Configuration::export_with(cib, options, &Secrets::of(cib))
    }

    /// Exports a CIB, and takes from `secrets` which further parameters are secret.
    pub fn export_with(
        cib: &Document,
        options: ExportOptions,
        secrets: &Secrets,
    ) -> Result<Export, Error> {
        let (mut cib, mut notes) = modernised(cib)?;
        if options.hide_secrets {
            notes.extend(mask_attributes(&mut cib));
        }
        let mut reader = Reader::new(&cib, options, secrets);
        let mut configuration = reader.configuration(&cib)?;
        let omitted = reader.state.iter().flat_map(|state| &state.agents);
        notes.extend(omitted.map(|key| format!("{key} is left out as run-time state")));
        if super::watchdog::is_on(&cib) {
            configuration.assume.get_or_insert_default().watchdog_fencing = Some(true);
        }
        configuration.validate = (claimed(&cib) == Ok(Schema::None)).then_some(false);
        Ok(Export { configuration, notes })
    }
}

/// Masks the secrets that cannot become references, and returns a note for each.
fn mask_attributes(cib: &mut Document) -> Vec<String> {
    let mut notes = Vec::new();
    for element in cib.clone().root().descendants() {
        for (name, value) in Secrets::default().attributes(element) {
            if name != "value" || setting_name(element).is_none() {
                cib.set_attribute(element.id(), name, &mask_value("", value));
                let id = element.ancestors().find_map(Element::xml_id).unwrap_or_default();
                notes.push(format!("a secret in `{name}` of {id} is masked as {MASK}; restore it if you change that value"));
            }
        }
    }
    notes
}

/// The configuration in a schema from 3.0 on. It is upgraded no further than necessary, because 4.0 drops resources
/// that Pacemaker 2 still runs.
pub(super) fn modernised(cib: &Document) -> Result<(Document, Vec<String>), Error> {
    // Unlike `without_status`, a clone has the line numbers for errors.
    let configuration = cib.root().child("configuration").map(Element::id);
    let others =
        cib.root().child_nodes().map(|node| node.id()).filter(|id| Some(*id) != configuration);
    let mut cib = cib.clone();
    others.for_each(|id| cib.remove(id));
    trial::remove(&mut cib);
    stage::remove(&mut cib);
    let failed = |error: crate::schema::UpgradeError| Error::new(error.to_string());
    let claim = claimed(&cib).map_err(failed)?;
    let mut notes = Vec::new();
    if claim == Schema::None {
        let is_unknown = |problem: &Problem| {
            matches!(
                problem,
                Problem::UnknownElement { .. }
                    | Problem::UnknownAttribute { .. }
                    | Problem::SecondElement { .. }
                    | Problem::WrongRoot
            )
        };
        let findings = validate(&cib, Schema::NEWEST);
        return match findings.iter().find(|finding| is_unknown(&finding.problem)) {
            Some(finding) => Err(Error::new(format!("the CIB is invalid: {finding}"))),
            None => Ok((cib, notes)),
        };
    }
    if claim < Schema::V3_0 {
        notes = upgrade_to(&mut cib, Schema::V3_10, true).map_err(failed)?.report.notes;
    }
    if conforming(&cib).and(SchemaSet::between(claim.max(Schema::V3_0), Schema::NEWEST)).is_empty()
    {
        let findings = validate(&cib, claim);
        let cause = findings
            .first()
            .map_or("its schema cannot be upgraded".to_owned(), ToString::to_string);
        return Err(Error::new(format!("the CIB is invalid: {cause}")));
    }
    let has_no_form = |element: Element<'_>| match element.name() {
        "master" | "lifetime" => true,
        "rsc_location" => element.children_named("rule").count() > 1,
        _ => false,
    };
    if cib.elements().any(has_no_form) {
        notes.extend(upgrade(&mut cib).map_err(failed)?.notes);
    }
    Ok((cib, notes))
}

pub(super) struct Reader<'d> {
    /// `None` unless they are hidden.
    secrets: Option<&'d Secrets>,
    /// Ids that something refers to.
    referenced: BTreeSet<&'d str>,
    variables: BTreeSet<String>,
    /// `None` unless it is omitted.
    state: Option<RunTimeState<'static>>,
}

impl<'d> Reader<'d> {
    fn new(cib: &'d Document, options: ExportOptions, secrets: &'d Secrets) -> Reader<'d> {
        let mut referenced = BTreeSet::new();
        for element in cib.elements() {
            referenced.extend(
                ["id-ref", "reference"].into_iter().filter_map(|name| element.attribute(name)),
            );
            referenced.extend(element.xml_id().filter(|_| element.name() == "obj_ref"));
            referenced.extend(
                element.attribute("xpath").into_iter().flat_map(|xpath| xpath.split(['\'', '"'])),
            );
        }
        let state = options
            .omit_run_time_state
            .then(|| RunTimeState { further: &[], agents: Owners::of(cib).agent_state(cib) });
        let secrets = options.hide_secrets.then_some(secrets);
        Reader { secrets, referenced, variables: BTreeSet::new(), state }
    }

    /// The element's id, if something refers to it.
    pub(super) fn id(&self, element: Element<'_>) -> Option<String> {
        element.xml_id().filter(|id| self.referenced.contains(id)).map(str::to_owned)
    }

    pub(super) fn attribute<T: Attribute>(
        &self,
        element: Element<'_>,
        name: &str,
    ) -> Result<Option<T>, Error> {
        let invalid = |text| {
            Error::new(format!(
                "the CIB is invalid: {}<{}> has {name}={text:?}",
                crate::document::line_prefix(element.line()),
                element.name()
            ))
        };
        element.attribute(name).map(|text| T::read(text).ok_or_else(|| invalid(text))).transpose()
    }

    /// Whether to leave out a pair or a constraint.
    pub(super) fn omits(&self, element: Element<'_>) -> bool {
        // The cluster writes its name, but a file needs it to be refused on other clusters.
        let is_state = self.state.as_ref().is_some_and(|state| state.includes(element))
            && element.attribute("name") != Some(ClusterOption::ClusterName.name());
        (is_state || run_time::is_bookkeeping(element) || Suppression::stored_in(element).is_some())
            && self.id(element).is_none()
    }

    /// The environment variable that stands for the value of a pair or recipient, if that is to be hidden.
    pub(super) fn secret_variable(&mut self, pair: Element<'_>) -> Option<String> {
        self.secrets?.attributes(pair).find(|(name, _)| *name == "value")?;
        let (owner, name) = match pair.attribute("name") {
            Some(name) => (pair.parent()?.parent()?, name),
            None => (pair.parent()?, pair.name()),
        };
        let owner = owner.attribute("uname").or(owner.xml_id()).unwrap_or("cluster");
        let stem = format!("{owner}_{name}")
            .replace(|c: char| !c.is_ascii_alphanumeric(), "_")
            .to_uppercase();
        let numbered = (2..).map(|number| format!("{stem}_{number}"));
        std::iter::once(stem.clone())
            .chain(numbered)
            .find(|variable| self.variables.insert(variable.clone()))
    }

    fn configuration(&mut self, cib: &Document) -> Result<Configuration, Error> {
        let mut result = Configuration::default();
        let id = |element: Element<'_>| element.xml_id().unwrap_or_default().to_owned();
        for section in cib.root().children().flat_map(Element::children) {
            match section.name() {
                "crm_config" => {
                    result.options = self.settings(section, OPTION_SET)?;
                    let omitted = section.descendants().filter(|pair| self.omits(*pair));
                    result.suppress = omitted.filter_map(Suppression::of_pair).collect();
                }
                "rsc_defaults" => {
                    result.resource_defaults = self.settings(section, "meta_attributes")?
                }
                "op_defaults" => result.op_defaults = self.settings(section, "meta_attributes")?,
                "nodes" => self.nodes(section, &mut result)?,
                "resources" => self.resources(section, &mut result)?,
                _ => {}
            }
            for element in section.children() {
                match section.name() {
                    "constraints" if !self.omits(element) => {
                        self.constraint(element, &mut result)?
                    }
                    "fencing-topology" => result.fencing_level.push(self.fencing_level(element)?),
                    "tags" => drop(result.tags.insert(id(element), ids_of_children(element))),
                    "alerts" => drop(result.alert.insert(id(element), self.alert(element)?)),
                    "acls" => self.acl_entry(element, result.acl.get_or_insert_default())?,
                    _ => {}
                }
            }
        }
        Ok(result)
    }

    fn resources(&mut self, section: Element<'_>, into: &mut Configuration) -> Result<(), Error> {
        for element in section.descendants() {
            let table = match element.name() {
                "template" => &mut into.template,
                _ if is_resource(element) => &mut into.resource,
                _ => continue,
            };
            let id = element.xml_id().unwrap_or_default();
            if table.insert(id.to_owned(), self.resource(element)?).is_some() {
                return Err(Error::new(format!(
                    "the CIB is invalid: two resources have the id `{id}`"
                )));
            }
        }
        Ok(())
    }
}
