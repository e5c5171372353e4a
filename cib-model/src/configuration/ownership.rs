//! Who has set what in a configuration, so that applying a file leaves the state of agents alone.
//!
//! Two sets of cluster options hold the record. `APPLIED` lists digests of the node attributes, utilization and custom
//! properties that a file has set; any other such value may come from a handler that the cluster does not run.
//! `AGENTS` names the further settings and constraints that a node has seen an agent write. A CIB without the first
//! set is judged by the names that common agents use.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cluster_types::log;

use super::parts::OPTION_SET;
use super::run_time::{RunTimeState, matches};
use super::{Secrets, records};
use crate::digest::md5_hex;
use crate::{Document, Element};

const APPLIED: &str = "understudy-applied";
pub(super) const AGENTS: &str = "understudy-agents";
/// Entries of [`AGENTS`]. They outlast a deletion, so that a file cannot undo it.
const MAX_AGENT_ENTRIES: usize = 4096;

const AGENTS_NAMES: [&str; 13] = [
    "master-*",
    "*_REPL_INFO",
    "*-data-status",
    "*-master-baseline",
    "*-xlog-loc",
    "hana_*",
    "lpa_*",
    "rmq-node-attr-*",
    "*-last-committed",
    "*-safe-to-bootstrap",
    "azure-events*",
    "host_memory",
    "hv_memory",
];
const AGENTS_CONSTRAINTS: &str = "drbd-fence-by-handler-*";

/// The cluster options of all releases.
const OPTIONS: [&str; 35] = [
    "batch-limit",
    "cancel-removed-actions",
    "cluster-delay",
    "cluster-infrastructure",
    "cluster-ipc-limit",
    "cluster-name",
    "cluster-recheck-interval",
    "concurrent-fencing",
    "crmd-*",
    "dc-deadtime",
    "dc-version",
    "election-timeout",
    "enable-acl",
    "enable-startup-probes",
    "fenc*-*",
    "have-watchdog",
    "join-*-timeout",
    "load-threshold",
    "maintenance-mode",
    "migration-limit",
    "no-quorum-policy",
    "node-*-*",
    "pe-*-series-max",
    "placement-strategy",
    "priority-fencing-delay",
    "remove-after-stop",
    "shutdown-*",
    "start-failure-is-fatal",
    "startup-fencing",
    "stonith-*",
    "stop-*-actions",
    "stop-*-resources",
    "symmetric-cluster",
    "transition-delay",
    "understudy-*",
];

/// Whether the cluster reads a property of this name.
pub fn is_cluster_option(name: &str) -> bool {
    OPTIONS.iter().any(|pattern| matches(pattern, name))
}

/// Whether agents keep their state in this setting, by the CIB's record or by the names that common agents use.
pub fn is_agent_state(pair: Element<'_>) -> bool {
    let name = pair.attribute("name").unwrap_or_default();
    // Among a resource's settings, `master-maxx` is a mistake and no promotion score.
    let is_of_resource =
        pair.ancestors().any(|it| matches!(it.name(), "resources" | "rsc_defaults"));
    AGENTS_NAMES
        .iter()
        .any(|pattern| matches(pattern, name) && !(is_of_resource && *pattern == "master-*"))
        || Key::of(pair).is_some_and(|key| Owners::of(pair.document()).reserves(&key))
}

/// Identifies a setting or a constraint, whatever set it is in. The text is part of the record's format.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key(String);

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Key {
    /// `None` also for a setting under a rule, which is always policy.
    pub(super) fn of(element: Element<'_>) -> Option<Key> {
        let set = element.parent()?;
        if set.name() == "constraints" {
            return Some(Key(format!("constraint {}", element.xml_id()?)));
        }
        if element.name() != "nvpair" || set.child("rule").is_some() {
            return None;
        }
        let (name, owner) = (element.attribute("name")?, set.parent()?);
        let kind = match (owner.name(), set.name()) {
            (_, OPTION_SET) => return Some(Key(format!("property {name}"))),
            (_, "utilization") => "utilization",
            (_, "meta_attributes") => "meta-attribute",
            ("node", _) => "attribute",
            _ => "parameter",
        };
        let owner = owner.attribute("uname").or(owner.xml_id()).unwrap_or(owner.name());
        Some(Key(format!("{kind} {name} of {owner}")))
    }
}

/// The settings and constraints of a CIB.
pub(super) fn entries(cib: &Document) -> impl Iterator<Item = (Key, Element<'_>)> {
    let all = cib.root().child("configuration").into_iter().flat_map(Element::descendants);
    all.filter_map(|element| Some((Key::of(element)?, element)))
}

/// The value of a setting, or all of a constraint but its inner ids and its rules' defaults.
pub(super) fn content<'d>(element: Element<'d>) -> BTreeSet<(&'d str, &'d str)> {
    let all = element.descendants().flat_map(Element::attributes);
    all.filter(|pair| !matches!(pair, ("id", _) | ("boolean-op", "and"))).collect()
}

pub(super) fn short_digest(text: &str) -> String {
    md5_hex(text.as_bytes())[..12].to_owned()
}

/// A password stays out of it, because ACLs that hide the password may not hide the record.
pub(super) fn digest(key: &Key, pair: Element<'_>) -> String {
    let is_public = !Secrets::default().is_in(pair);
    let value = pair.attribute("value").filter(|_| is_public).unwrap_or_default();
    short_digest(&format!("{key}={value}"))
}

/// Whether this is a setting whose name is the writer's choice.
fn is_free_form(element: Element<'_>) -> bool {
    element.parent().is_some_and(|set| match set.name() {
        OPTION_SET => !element.attribute("name").is_some_and(is_cluster_option),
        "utilization" => true,
        _ => set.parent().is_some_and(|owner| owner.name() == "node"),
    }) && !RunTimeState::default().includes(element)
}

pub(super) fn is_record(set: Element<'_>) -> bool {
    matches!(set.xml_id(), Some(APPLIED | AGENTS | super::watchdog::ID | super::policy_version::ID))
}

/// The record of a CIB.
#[derive(Debug, Clone, Default)]
pub(super) struct Owners {
    applied: Option<BTreeSet<String>>,
    agents: BTreeSet<Key>,
    /// The ids of resources by their former ones, so that an earlier file undoes a rename.
    pub(super) renamed: BTreeMap<String, String>,
    /// Digests of the values that a rename has copied.
    pub(super) copies: BTreeSet<String>,
}

impl Owners {
    pub(super) fn of(cib: &Document) -> Owners {
        let words = |name| {
            let text = records::value(records::find(cib, APPLIED)?, name)?;
            Some(BTreeSet::from_iter(text.split_whitespace().map(str::to_owned)))
        };
        let ids = |it: &String| it.split_once('=').map(|(old, new)| (old.into(), new.into()));
        let pairs = records::find(cib, AGENTS).into_iter().flat_map(Element::children);
        Owners {
            applied: words("1"),
            renamed: words("renamed").iter().flatten().filter_map(ids).collect(),
            copies: words("copies").unwrap_or_default(),
            agents: pairs
                .filter_map(|pair| Some(Key(pair.attribute("value")?.to_owned())))
                .collect(),
        }
    }

    pub(super) fn is_recorded(&self) -> bool {
        self.applied.is_some()
    }

    /// Whether the key is an agent's, even if the CIB lacks it.
    pub(super) fn reserves(&self, key: &Key) -> bool {
        self.agents.contains(key)
            || key.0.strip_prefix("constraint ").is_some_and(|id| matches(AGENTS_CONSTRAINTS, id))
    }

    pub(super) fn has_applied(&self, key: &Key, pair: Element<'_>) -> bool {
        self.applied.as_ref().is_some_and(|all| all.contains(&digest(key, pair)))
    }

    /// Whether an element of the record's CIB is an agent's state.
    pub(super) fn is_agents(&self, key: &Key, element: Element<'_>) -> bool {
        let name = element.attribute("name").unwrap_or_default();
        self.reserves(key)
            || is_free_form(element)
                && match self.applied {
                    Some(_) => !self.has_applied(key, element),
                    None => AGENTS_NAMES.iter().any(|pattern| matches(pattern, name)),
                }
    }

    /// The keys of all agents' state in the record's CIB.
    pub(super) fn agent_state(&self, cib: &Document) -> BTreeSet<Key> {
        entries(cib).filter(|(key, it)| self.is_agents(key, *it)).map(|(key, _)| key).collect()
    }

    /// The record for `new`, in which the file owns `applied` and agents own `state`.
    pub(super) fn after(
        &self,
        new: &Document,
        applied: &BTreeSet<Key>,
        state: &BTreeSet<Key>,
    ) -> Owners {
        let (mut digests, mut agents) = (BTreeSet::new(), &self.agents - applied);
        for (key, element) in entries(new) {
            if !is_free_form(element) {
                agents.extend(state.get(&key).filter(|key| !self.reserves(key)).cloned());
            } else if applied.contains(&key) || self.has_applied(&key, element) {
                digests.insert(digest(&key, element));
            }
        }
        let ids = BTreeSet::from_iter(new.elements().filter_map(Element::xml_id));
        let mut renamed = self.renamed.clone();
        renamed.retain(|old, new| ids.contains(&**new) && !ids.contains(&**old));
        let kept = entries(new).filter(|(key, _)| state.contains(key));
        let copies = &self.copies & &kept.map(|(key, it)| digest(&key, it)).collect();
        Owners { applied: Some(digests), agents, renamed, copies }
    }

    pub(super) fn note_rename(&mut self, old: &str, new: &str) {
        self.renamed.values_mut().filter(|id| *id == old).for_each(|id| new.clone_into(id));
        self.renamed.insert(old.to_owned(), new.to_owned());
    }

    pub(super) fn write(&self, cib: &mut Document, with_applied: bool) {
        [APPLIED, AGENTS].iter().for_each(|id| records::remove(cib, id));
        if let Some(digests) = self.applied.as_ref().filter(|_| with_applied) {
            let renamed = self.renamed.iter().map(|(old, new)| format!("{old}={new}")).collect();
            let more = [("renamed", &renamed), ("copies", &self.copies)];
            let pairs =
                [("1", digests)].into_iter().chain(more.into_iter().filter(|it| !it.1.is_empty()));
            records::write(
                cib,
                APPLIED,
                pairs.map(|(name, words)| (name, Vec::from_iter(words.clone()).join(" "))),
            );
        }
        if !self.agents.is_empty() {
            records::write(cib, AGENTS, self.agents.iter().map(agent_entry));
        }
    }
}

/// One pair for each key, so that nodes can add entries at the same time.
fn agent_entry(key: &Key) -> (String, String) {
    (short_digest(&key.0), key.0.clone())
}

/// The set to merge into `crm_config` after an agent has changed the CIB; `None` if the record already covers that.
pub fn agents_entries(before: &Document, after: &Document) -> Option<Document> {
    let owners = Owners::of(after);
    let [old, new] = [before, after].map(|cib| BTreeMap::from_iter(entries(cib)));
    let written = new.iter().filter(|(key, it)| {
        old.get(key).map(|old| content(*old)) != Some(content(**it)) && !owners.is_agents(key, **it)
    });
    let deleted = old.iter().filter(|(key, _)| !new.contains_key(key) && !owners.reserves(key));
    let changed = written.chain(deleted).filter(|(_, it)| !RunTimeState::default().includes(**it));
    let mut keys = Vec::from_iter(changed.map(|(key, _)| key));
    let room = MAX_AGENT_ENTRIES.saturating_sub(owners.agents.len());
    if let Some(key) = keys.get(room) {
        log::warn!(
            "cib: the option set {AGENTS} is full, so `apply` may overwrite an agent's {key}"
        );
        keys.truncate(room);
    }
    (!keys.is_empty()).then(|| records::new(AGENTS, keys.into_iter().map(agent_entry)))
}
