//! How `corosync.conf` differs from the settings of the running node.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cpg::configuration::{ConfigurationMap, reload};

use crate::settings::{SettingsError, parse};

/// The sections that a running node reports as its file had them.
const SECTIONS: [&str; 5] = ["totem.", "quorum.", "nodelist.node.", "logging.", "system."];
/// A running node does not report it.
const SECRET: &str = "totem.key";

/// The keys whose values in the file are not those `in_effect`: first those that a reload applies, then those that
/// need a restart.
///
/// # Errors
/// If the file cannot be read or parsed.
pub fn differences(
    file: &Path,
    in_effect: &BTreeMap<&str, &str>,
) -> Result<(Vec<String>, Vec<String>), SettingsError> {
    Ok(compare(&parse(file)?, in_effect))
}

/// As [`differences`], for the settings of a file.
pub fn compare(
    file: &ConfigurationMap,
    in_effect: &BTreeMap<&str, &str>,
) -> (Vec<String>, Vec<String>) {
    let mut keys: BTreeSet<&str> =
        file.iter().map(|(key, _)| key).chain(in_effect.keys().copied()).collect();
    keys.retain(|key| {
        *key != SECRET
            && !is_derived(file, key)
            && SECTIONS.iter().any(|section| key.starts_with(section))
            && file.get(key).map(ToString::to_string).as_deref() != in_effect.get(key).copied()
    });
    let old = keys.iter().fold(file.clone(), |map, key| {
        map.clone().with(key, in_effect.get(key).copied()).unwrap_or(map)
    });
    let reloaded = reload(&old, file).changed;
    keys.into_iter().map(str::to_owned).partition(|key| reloaded.contains(key))
}

/// A node without a `nodeid` gets one from its address.
fn is_derived(file: &ConfigurationMap, key: &str) -> bool {
    file.get(key).is_none() && key.strip_suffix("nodeid").is_some_and(|node| file.has_prefix(node))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_needs_a_reload_or_a_restart() {
        let in_effect = BTreeMap::from([
            ("totem.cluster_name", "shop"),
            ("totem.token", "3000"),
            ("nodelist.node.0.ring0_addr", "10.0.0.1"),
            ("nodelist.node.0.nodeid", "167772161"),
            ("nodelist.local_node_pos", "0"),
            ("runtime.config.totem.token", "3650"),
        ]);
        let none: &[&str] = &[];
        for (totem, reload, restart) in [
            ("cluster_name: shop\ntoken: 3000\nkey: secret", none, none),
            ("# a comment\ntoken:   3000\r\ncluster_name: shop", none, none),
            ("cluster_name: shop\ntoken: 5000", &["totem.token"], none),
            ("cluster_name: shop\njoin: 60", &["totem.join", "totem.token"], none),
            ("cluster_name: till\ntoken: 3000", none, &["totem.cluster_name"]),
        ] {
            let text = format!(
                "totem {{\n{totem}\n}}\nnodelist {{\nnode {{\nring0_addr: 10.0.0.1\n}}\n}}\n"
            );
            let file = ConfigurationMap::parse("corosync.conf", text.as_bytes()).unwrap();
            let found = compare(&file, &in_effect);
            assert!(found.0 == reload && found.1 == restart, "{totem}: {found:?}");
        }
    }
}
