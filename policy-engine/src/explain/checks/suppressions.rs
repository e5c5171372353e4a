//! Findings that an administrator has accepted.

use super::{Code, Finding, UnknownCode};
use crate::model::nearest::{did_you_mean, nearest};
use cib_model::{Document, Element, configuration};
use std::collections::BTreeSet;
use std::str::FromStr;

/// Accepts the findings with one code and subject. It is parsed from `CODE:SUBJECT`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Suppression {
    /// The kind of finding.
    pub code: Code,
    /// The resource, node or setting that it is about.
    pub subject: String,
}

impl Suppression {
    /// # Errors
    /// If the code is unknown, or that of a run-time finding.
    pub fn new(code: &str, subject: &str) -> Result<Suppression, String> {
        let code: Code = code.parse().map_err(|error: UnknownCode| error.to_string())?;
        if code.is_run_time() {
            return Err(format!(
                "{code} cannot be suppressed: it reports the state of the cluster, not its configuration"
            ));
        }
        Ok(Suppression { code, subject: subject.to_owned() })
    }

    /// The valid suppressions in a CIB. The others are findings themselves.
    pub fn stored(cib: &Document) -> Vec<Suppression> {
        let section = cib.root().child("configuration").and_then(|it| it.child("crm_config"));
        let pairs = section.into_iter().flat_map(Element::descendants);
        let keys = pairs.filter_map(configuration::Suppression::stored_in);
        keys.filter_map(|(code, subject)| Suppression::new(code, subject).ok()).collect()
    }

    pub(crate) fn subjects(cib: &Document, code: Code) -> BTreeSet<String> {
        let matching = Suppression::stored(cib).into_iter().filter(|entry| entry.code == code);
        matching.map(|entry| entry.subject).collect()
    }

    /// Whether it is about forecasts, where no finding shows if it is used.
    pub fn is_for_forecasts(&self) -> bool {
        matches!(self.code, Code::ServiceDown | Code::Unconfirmed)
    }

    /// Why a suppression for forecasts can have no effect in this CIB.
    pub fn mistake(&self, cib: &Document) -> Option<String> {
        let Suppression { code, subject } = self;
        let resources = cib.root().child("configuration").and_then(|it| it.child("resources"));
        let is_resource = |element: &Element<'_>| {
            matches!(element.name(), "primitive" | "group" | "clone" | "master" | "bundle")
        };
        let all = resources.into_iter().flat_map(Element::descendants).filter(is_resource);
        let general: &[&str] =
            if *code == Code::Unconfirmed { &["fencing", "maintenance"] } else { &[] };
        let known = Vec::from_iter(all.filter_map(Element::xml_id).chain(general.iter().copied()));
        (!known.contains(&subject.as_str())).then(|| {
            let hint = did_you_mean(nearest(subject, known));
            format!("the suppression of {code} names {subject}, which is not a resource{hint}")
        })
    }

    /// Adds it to the copy of a CIB that a forecast reads.
    pub fn add_to(&self, cib: &mut Document) {
        let section = cib.root().child("configuration").and_then(|it| it.child("crm_config"));
        let Some(section) = section.map(Element::id) else { return };
        let set_id = format!("understudy-unstored-{}", cib.id_bound());
        let set = cib.append_element(section, "cluster_property_set");
        cib.set_attribute(set, "id", &set_id);
        let name = format!("{}:{}:{}", configuration::Suppression::OPTION, self.code, self.subject);
        let pair = cib.append_element(set, "nvpair");
        for (key, value) in [("id", &*format!("{set_id}-entry")), ("name", &name), ("value", "")] {
            cib.set_attribute(pair, key, value);
        }
    }

    /// Whether it suppresses this finding.
    pub fn covers(&self, finding: &Finding) -> bool {
        match (finding.code, self.code, &*self.subject) {
            // The subject that `status` shows.
            (Code::FencingDisabled, Code::FencingDisabled, "fencing") => true,
            // The code and subject in policy files for earlier releases.
            (Code::NoFencing, Code::Scheduler, "cluster") => true,
            _ => (finding.code, &finding.subject) == (self.code, &self.subject),
        }
    }

    /// Splits findings into the open ones and those that `cib` or `further` suppresses.
    pub fn split(
        findings: Vec<Finding>,
        cib: &Document,
        further: &[Suppression],
    ) -> (Vec<Finding>, Vec<Finding>) {
        let stored = Suppression::stored(cib);
        findings
            .into_iter()
            .partition(|finding| !stored.iter().chain(further).any(|it| it.covers(finding)))
    }
}

impl FromStr for Suppression {
    type Err = String;

    fn from_str(text: &str) -> Result<Suppression, String> {
        let (code, subject) = text.split_once(':').ok_or("write CODE:SUBJECT")?;
        Suppression::new(code, subject)
    }
}
