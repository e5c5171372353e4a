//! Run-time changes to single keys of the configuration map (cmap).
//!
//! A key that `corosync.conf` can contain is applied as in a reload, but only on this node and only until the next
//! reload. Any other key that the daemon does not write itself is user-defined: it is stored and displayed.

use std::collections::BTreeMap;

use cpg::configuration::reload as merge_keys;

use crate::settings::{NodeSettings, SettingsError};
pub use cluster_ipc::control::admin::KeyChange;
use cluster_ipc::control::admin::{Answer, Code};

/// Longest name of a key.
const MAX_NAME: usize = 255;
/// Bytes of the shortest name.
const MIN_NAME: usize = 3;
/// How many keys an administrator may have.
const MAX_KEYS: usize = 4096;
/// Sections of the file whose keys mean something while the node runs.
const CONFIGURATION: [&str; 3] = ["totem.", "quorum.", "logging."];

/// What nobody may write: the reference's list, and what is worked out from the ring or must be the same at
/// all nodes.
const READ_ONLY: [&str; 11] = [
    "config.reload_in_progress",
    "config.totemconfig_reload_in_progress",
    "internal_configuration.",
    "nodelist.",
    "runtime.config.",
    "runtime.members.",
    "runtime.services.",
    "runtime.votequorum.",
    "system.",
    "totem.config_version",
    "uidgid.config.",
];
/// The same in the section `totem`, whole names.
const READ_ONLY_TOTEM: [&str; 10] = [
    "clear_node_high_bit",
    "crypto_cipher",
    "crypto_hash",
    "crypto_model",
    "key",
    "keyfile",
    "netmtu",
    "nodeid",
    "secauth",
    "threads",
];

/// The action that a key change requires of the running node.
#[derive(Debug)]
pub enum Effect {
    /// The value was stored; no action is needed.
    Kept,
    /// The node must apply these new settings.
    Configuration(Box<NodeSettings>, Answer),
    /// Cancel `wait_for_all`.
    CancelWaiting,
    /// Force the ring into the gather state to form a new membership.
    ForceGather,
}

/// User-defined cmap keys: type and value by name.
#[derive(Debug, Default)]
pub struct OwnKeys(BTreeMap<String, (String, String)>);

impl OwnKeys {
    /// Iterates over the user-defined keys with their types and values.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &(String, String))> {
        self.0.iter()
    }

    /// Applies a key change, or returns the action that the caller must take for it.
    ///
    /// # Errors
    /// When the key is not writable or the value is invalid for it.
    pub fn change(&mut self, node: &NodeSettings, change: &KeyChange) -> Result<Effect, Answer> {
        let KeyChange { key, value } = change;
        check_name(key, value.is_some())?;
        if is_read_only(key) {
            return Err(Answer::refused(Code::Access, &format!("{key} is read-only")));
        }
        let text = value.as_ref().map(|(_, text)| text.as_str());
        match (key.as_str(), text) {
            ("quorum.cancel_wait_for_all", Some("1")) => return Ok(Effect::CancelWaiting),
            ("runtime.force_gather", Some("yes")) => return Ok(Effect::ForceGather),
            _ => {}
        }
        if CONFIGURATION.iter().any(|section| key.starts_with(section)) {
            if text.is_none() && node.map.get(key).is_none() {
                return Err(missing(key));
            }
            return node.with_key(key, text);
        }
        match value {
            None => self.0.remove(key).map(|_| Effect::Kept).ok_or_else(|| missing(key)),
            Some(_) if self.0.len() >= MAX_KEYS && !self.0.contains_key(key) => {
                let text = format!("the limit of {MAX_KEYS} cmap keys is reached");
                Err(Answer::refused(Code::NoMemory, &text))
            }
            Some(value) => {
                self.0.insert(key.clone(), value.clone());
                Ok(Effect::Kept)
            }
        }
    }
}

fn missing(key: &str) -> Answer {
    Answer::refused(Code::NotExist, &format!("cmap key {key} not found"))
}

/// The reference has one error for all names that cannot be. Such a key is not there, either.
fn check_name(key: &str, written: bool) -> Result<(), Answer> {
    let lengths = MIN_NAME..=MAX_NAME;
    let usual = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:".contains(&byte);
    let possible = lengths.contains(&key.len()) && key.bytes().all(usual);
    match (possible, written) {
        (true, _) => Ok(()),
        (false, false) if key.len() <= MAX_NAME => Err(missing(key)),
        (false, _) => {
            let text = format!(
                "invalid key name: use {MIN_NAME} to {MAX_NAME} letters, digits and any of the characters . _ - / :"
            );
            Err(Answer::refused(Code::NameTooLong, &text))
        }
    }
}

fn is_read_only(key: &str) -> bool {
    READ_ONLY.iter().any(|name| match name.ends_with('.') {
        true => key.starts_with(name),
        false => key == *name,
    }) || key.strip_prefix("totem.").is_some_and(|name| READ_ONLY_TOTEM.contains(&name))
}

impl NodeSettings {
    /// With another value of one key of `corosync.conf`, or without it.
    fn with_key(&self, key: &str, text: Option<&str>) -> Result<Effect, Answer> {
        let invalid = |error: &dyn std::fmt::Display| Answer::refused(Code::InvalidParam, error);
        let map = self.map.clone().with(key, text).map_err(|error| invalid(&error))?;
        let merged = merge_keys(&self.map, &map);
        if let Some(notice) = merged.notices.first() {
            return Err(Answer::refused(Code::Access, notice));
        }
        let resolved = || -> Result<NodeSettings, SettingsError> {
            let cluster = self.resolve_again(&merged.map)?;
            Ok(NodeSettings { cluster, map: merged.map.clone(), ..self.clone() })
        };
        let node = resolved().map_err(|error| invalid(&error))?;
        let answer = Answer { changed: merged.changed, ..Answer::default() };
        Ok(Effect::Configuration(Box::new(node), answer))
    }
}
