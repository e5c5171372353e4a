//! Reading the configuration again while the node runs.
//!
//! This reads the file and checks its links; [`candidate`](crate::candidate) validates the rest.

use std::collections::BTreeSet;

use cpg::configuration::{
    ClusterConfiguration, ConfigurationMap, ConfiguredNode, Crypto, reload as merge_keys,
};
use cpg::endpoint::Endpoint;

use crate::orders::Answer;
use crate::settings::{NodeSettings, SettingsError, parse, resolve};

impl NodeSettings {
    /// Rereads the file. Settings that cannot change at run time keep their values and are reported in the answer.
    ///
    /// # Errors
    /// When the file is unreadable or invalid, or contains a change that requires a restart.
    pub fn reread(&self) -> Result<(NodeSettings, Answer), SettingsError> {
        self.merged(&parse(&self.path)?)
    }

    pub(crate) fn merged(
        &self,
        file: &ConfigurationMap,
    ) -> Result<(NodeSettings, Answer), SettingsError> {
        let merged = merge_keys(&self.map, file);
        let mut notices = merged.notices;
        let cluster = resolve(&merged.map, self.given_name.as_deref())?;
        check_links(&self.cluster, &cluster)?;
        let map = keep_protection(&self.map, merged.map, &self.cluster, &cluster, &mut notices);
        let cluster = resolve(&map, self.given_name.as_deref())?;
        let answer = Answer { changed: merged.changed, notices, ..Answer::default() };
        Ok((NodeSettings { cluster, map, ..self.clone() }, answer))
    }
}

/// Whether datagrams are encrypted at all is decided at the start.
fn keep_protection(
    old_map: &ConfigurationMap,
    new_map: ConfigurationMap,
    old: &ClusterConfiguration,
    new: &ClusterConfiguration,
    notices: &mut Vec<String>,
) -> ConfigurationMap {
    if (old.crypto == Crypto::Off) == (new.crypto == Crypto::Off) {
        return new_map;
    }
    notices.push("encryption cannot be switched on or off at run-time".to_owned());
    new_map.with_values_of(old_map, &["totem.secauth", "totem.crypto_cipher", "totem.crypto_hash"])
}

/// Nodes find each other over what stays while other links come, go and move; at every node the same ones
/// have to stay.
fn check_links(
    old: &ClusterConfiguration,
    new: &ClusterConfiguration,
) -> Result<(), SettingsError> {
    let (me, mine) = (old.local_node(), new.local_node());
    if me.id != mine.id {
        let text = format!("this node's nodeid cannot be changed to {} at run-time", mine.id);
        return Err(SettingsError::Reload(text));
    }
    let moved = both(old, new).find(|(before, now)| before.addresses != now.addresses);
    match moved {
        Some((node, _)) if staying(old, new).is_empty() => Err(SettingsError::Reload(format!(
            "node {}: {DELETE_AND_RECREATE}; at least one link must keep its addresses on all nodes",
            node.id
        ))),
        _ => Ok(()),
    }
}

const DELETE_AND_RECREATE: &str = "To reconfigure an interface it must be deleted and recreated. A \
    working interface needs to be available to corosync at all times";

/// Nodes that are in both lists.
fn both<'a>(
    old: &'a ClusterConfiguration,
    new: &'a ClusterConfiguration,
) -> impl Iterator<Item = (&'a ConfiguredNode, &'a ConfiguredNode)> {
    new.nodes.iter().filter_map(|now| {
        old.nodes.iter().find(|known| known.id == now.id).map(|before| (before, now))
    })
}

/// Links that are the same before and after at all nodes that are there before and after.
fn staying(old: &ClusterConfiguration, new: &ClusterConfiguration) -> BTreeSet<u8> {
    let links = new.local_node().addresses.keys().copied();
    let same = |link: &u8| {
        both(old, new).all(|(before, now)| {
            let address = now.addresses.get(link);
            address.is_some() && before.addresses.get(link) == address
        })
    };
    links.filter(same).collect()
}

/// Checks that every connected node remains reachable over a link that the reload leaves unchanged.
///
/// # Errors
/// When a node would become unreachable.
pub fn check_reach(
    endpoint: &Endpoint,
    old: &ClusterConfiguration,
    new: &ClusterConfiguration,
) -> Result<(), SettingsError> {
    let staying = staying(old, new);
    for (id, links) in endpoint.link_states() {
        let listed = new.nodes.iter().any(|node| node.id == id);
        let connected = || links.iter().filter(|link| link.connected).map(|link| link.link);
        if listed && connected().next().is_some() && !connected().any(|l| staying.contains(&l)) {
            let over: Vec<u8> = connected().collect();
            return Err(SettingsError::Reload(format!(
                "node {id} is reachable only over link {over:?}, which this reload would change. \
                 {DELETE_AND_RECREATE}"
            )));
        }
    }
    Ok(())
}
