//! Sets of names and values: options, parameters, meta-attributes, node attributes and utilization.

use std::collections::BTreeSet;

use cib_text::secret::STORED_ELSEWHERE;
use indexmap::IndexMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::parts::OPTION_SET;
use super::read::Reader;
use super::record::{Forms, Record};
use super::time_span::{for_cib, is_duration_name};
use super::write::Writer;
use super::{Error, KeyPath, Rule, ScoreValue, Text, Value, ValueSource};
use crate::nvpair::BOOTSTRAP_OPTIONS;
use crate::{Element, ElementId};

/// Name/value pairs, written either as one table or as a list of sets that may have rules and scores.
#[derive(Clone, Default, PartialEq)]
pub struct Settings(pub Vec<Set>);

/// Only the names, because values may be passwords.
impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names = self.0.iter().flat_map(|set| {
            set.values.keys().chain(set.pairs.iter().filter_map(|pair| pair.name.as_ref()))
        });
        f.debug_set().entries(names).finish()
    }
}

record! {
    /// A set of name/value pairs with an optional id, rule and score.
    Set {
        values {
            /// Optional XML id of the set, needed only if something refers to it.
            id: String,
            /// Id of another set, which is used in place of this one.
            #[serde(rename = "ref")]
            reference: String = "id-ref",
            /// The set's precedence. If several sets define the same name, the highest score wins; on a tie, the last
            /// set wins.
            score: ScoreValue = "score",
            /// The set applies only while this rule is satisfied.
            rule: Rule,
        }
        maps {
            /// The names and values.
            values: Value,
        }
        lists {
            /// Further names and values, for those that need an id or a reference.
            pairs: Pair,
        }
    }
}

record! {
    /// A name/value pair (`nvpair`) with an optional id or reference.
    Pair {
        values {
            /// Optional XML id of the pair, needed only if something refers to it.
            id: String,
            /// Id of another pair, which is used in place of this one.
            #[serde(rename = "ref")]
            reference: String = "id-ref",
            /// The name.
            name: String = "name",
            /// The value.
            value: Value,
        }
    }
}

impl Set {
    fn is_plain(&self) -> bool {
        self.id.is_none() && self.has_only_values()
    }

    fn has_only_values(&self) -> bool {
        self.reference.is_none()
            && self.score.is_none()
            && self.rule.is_none()
            && self.pairs.is_empty()
    }
}

impl Settings {
    /// Whether there is no set.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Sets a value in the set that has no id, rule or score.
    pub fn insert(&mut self, name: impl Into<String>, value: impl Into<Value>) {
        self.replace(name.into(), value.into());
    }

    /// Like [`Settings::insert`], and returns the previous value.
    pub(super) fn replace(&mut self, name: String, value: Value) -> Option<Value> {
        if let Some(set) = self.0.iter_mut().find(|set| set.is_plain()) {
            return set.values.insert(name, value);
        }
        self.0.push(Set::default().values(name, value));
        None
    }

    /// Returns the name/value pairs if the settings can be written as one plain table.
    pub fn as_table(&self) -> Option<&IndexMap<String, Value>> {
        match self.0.as_slice() {
            [set] if set.is_plain() => Some(&set.values),
            _ => None,
        }
    }
}

impl Serialize for Settings {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self.as_table() {
            Some(values) => values.serialize(to),
            None => self.0.serialize(to),
        }
    }
}

impl Forms for Settings {
    const EXPECTED: &'static str = "a table of names and values, or a list of sets";

    fn list<'de, D: Deserializer<'de>>(list: D) -> Result<Settings, D::Error> {
        Vec::deserialize(list).map(Settings)
    }

    fn table<'de, D: Deserializer<'de>>(table: D) -> Result<Settings, D::Error> {
        IndexMap::deserialize(table).map(|values| Settings(vec![Set { values, ..Set::default() }]))
    }
}
deserialize_by_forms!(Settings);

/// The set of cluster options that the DC and the CLI tools write to.
pub(super) fn main_option_set(crm_config: Element<'_>) -> Option<Element<'_>> {
    let mut sets = crm_config.children_named(OPTION_SET);
    sets.find(|set| set.xml_id() == Some(BOOTSTRAP_OPTIONS)).or_else(|| {
        crm_config.children_named(OPTION_SET).find(|set| !super::ownership::is_record(*set))
    })
}

/// Whether the cluster reads a value as a duration. The parameters of agents have a syntax of their own.
fn holds_duration(set_tag: &str, name: &str) -> bool {
    matches!(set_tag, OPTION_SET | "meta_attributes") && is_duration_name(name)
}

impl Reader<'_> {
    pub(super) fn settings(&mut self, owner: Element<'_>, tag: &str) -> Result<Settings, Error> {
        let mut sets = Vec::new();
        for element in owner.children_named(tag) {
            let set = self.set(element)?;
            let is_empty = set.values.is_empty() && set.pairs.is_empty() && set.reference.is_none();
            if !is_empty || element.descendants().any(|part| self.id(part).is_some()) {
                sets.push((element, set));
            }
        }
        // Agents find their own sets of cluster options by id.
        let needs_id = |element: Element<'_>| {
            self.id(element).is_some()
                || tag == OPTION_SET && main_option_set(owner) != Some(element)
        };
        let mut names = BTreeSet::new();
        let can_merge = sets.iter().all(|(element, set)| {
            set.has_only_values()
                && !needs_id(*element)
                && set.values.keys().all(|name| names.insert(name))
        });
        if can_merge && !sets.is_empty() {
            let values = sets.into_iter().flat_map(|(_, set)| set.values).collect();
            return Ok(Settings(vec![Set { values, ..Set::default() }]));
        }
        let with_id = |(element, set): (Element<'_>, Set)| {
            let id = element.xml_id().filter(|_| tag == OPTION_SET || needs_id(element));
            Set { id: id.map(str::to_owned), ..set }
        };
        Ok(Settings(sets.into_iter().map(with_id).collect()))
    }

    fn set(&mut self, element: Element<'_>) -> Result<Set, Error> {
        let mut set = Set::read(self, element)?;
        set.rule = element.child("rule").map(|rule| self.rule(rule)).transpose()?;
        let mut pairs = Vec::new();
        for pair in element.children_named("nvpair") {
            if !self.omits(pair) {
                let value =
                    pair.attribute("value").map(|text| self.value(element.name(), pair, text));
                pairs.push(Pair { id: self.id(pair), value, ..Pair::read(self, pair)? });
            }
        }
        let fits_table = pairs.iter().all(|pair| match pair {
            Pair { id: None, reference: None, name: Some(name), value: Some(value), .. } => {
                set.values.entry(name.clone()).or_insert_with(|| value.clone()) == value
            }
            _ => false,
        });
        Ok(if fits_table { set } else { Set { values: IndexMap::new(), pairs, ..set } })
    }

    fn value(&mut self, set_tag: &str, pair: Element<'_>, text: &str) -> Value {
        let name = pair.attribute("name").unwrap_or_default();
        if text == STORED_ELSEWHERE {
            ValueSource::Cibsecret(true).into()
        } else if let Some(variable) = self.secret_variable(pair) {
            ValueSource::Env(variable).into()
        } else if holds_duration(set_tag, name)
            && for_cib(text).is_some_and(|converted| converted != text)
        {
            ValueSource::Verbatim(text.to_owned()).into()
        } else {
            text.into()
        }
    }
}

impl Writer {
    pub(super) fn settings(
        &mut self,
        owner: ElementId,
        tag: &str,
        settings: &Settings,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let is_short = settings.as_table().is_some();
        for (index, set) in settings.0.iter().enumerate() {
            let path = if is_short { path.clone() } else { path.index(index) };
            let element = self.record(owner, tag, set.id.as_deref(), set, &path)?;
            if let Some(rule) = &set.rule {
                self.rule(element, rule, &path.key("rule"))?;
            }
            let values_path = if is_short { path.clone() } else { path.key("values") };
            for (name, value) in &set.values {
                let pair = Pair::default().name(name).value(value.clone());
                self.pair(element, tag, &pair, &values_path.key(name))?;
            }
            for (index, pair) in set.pairs.iter().enumerate() {
                self.pair(element, tag, pair, &path.key("pairs").index(index))?;
            }
        }
        Ok(())
    }

    fn pair(
        &mut self,
        set: ElementId,
        set_tag: &str,
        pair: &Pair,
        path: &KeyPath,
    ) -> Result<(), Error> {
        let element = self.record(set, "nvpair", pair.id.as_deref(), pair, path)?;
        let is_duration = pair.name.as_ref().is_some_and(|name| holds_duration(set_tag, name));
        let text = match &pair.value {
            None => return Ok(()),
            Some(Value::Text(Text(text))) => {
                for_cib(text).filter(|_| is_duration).unwrap_or_else(|| text.clone())
            }
            Some(Value::Source(ValueSource::Verbatim(text))) => text.clone(),
            Some(Value::Source(ValueSource::Cibsecret(true))) => STORED_ELSEWHERE.to_owned(),
            Some(Value::Source(ValueSource::Cibsecret(false))) => {
                return Err(path.error("`cibsecret` can only be true"));
            }
            Some(Value::Source(source)) => {
                self.secrets.push((element, source.clone()));
                return Ok(());
            }
        };
        self.attribute(element, "value", &text, path)
    }
}
