//! Reading the configuration again while the node runs.
//!
//! This reads the file and checks its links; [`candidate`](crate::candidate) validates the rest.

use cluster_ipc::control::admin::Answer;
use cpg::configuration::{ClusterConfiguration, ConfigurationMap, Crypto, reload as merge_keys};
use cpg::endpoint::Endpoint;

use crate::settings::{NodeSettings, SettingsError, parse};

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
        let (new, answer) = self.merged_with_any_address(file)?;
        let own = self.cluster.local_node();
        if !own.addresses.keys().any(|link| stays(&self.cluster, &new.cluster, own.id, *link)) {
            let text =
                format!("node {}: all its addresses would change. {DELETE_AND_RECREATE}", own.id);
            return Err(SettingsError::Reload(text));
        }
        Ok((new, answer))
    }

    /// For a staged change, which may replace the only address of a node that has no connection.
    pub(crate) fn merged_with_any_address(
        &self,
        file: &ConfigurationMap,
    ) -> Result<(NodeSettings, Answer), SettingsError> {
        let merged = merge_keys(&self.map, file);
        let mut notices = merged.notices;
        let cluster = self.resolve_again(&merged.map)?;
        check_id(&self.cluster, &cluster)?;
        let map = keep_protection(&self.map, merged.map, &self.cluster, &cluster, &mut notices);
        let cluster = self.resolve_again(&map)?;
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

fn check_id(old: &ClusterConfiguration, new: &ClusterConfiguration) -> Result<(), SettingsError> {
    let (me, mine) = (old.local_node(), new.local_node());
    if me.id != mine.id {
        let text = format!("this node's nodeid cannot be changed to {} at run-time", mine.id);
        return Err(SettingsError::Reload(text));
    }
    Ok(())
}

const DELETE_AND_RECREATE: &str = "To reconfigure an interface it must be deleted and recreated. A \
    working interface needs to be available to corosync at all times. `understudy node set-address NAME ADDRESS` \
    changes an address; undo the edit first";

/// Whether a node keeps its address on a link.
fn stays(
    old: &ClusterConfiguration,
    new: &ClusterConfiguration,
    id: cpg::NodeId,
    link: u8,
) -> bool {
    let [before, after] =
        [old, new].map(|it| it.nodes.iter().find(|node| node.id == id)?.addresses.get(&link));
    before.is_some() && before == after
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
    for (id, links) in endpoint.link_states() {
        let listed = new.nodes.iter().any(|node| node.id == id);
        let connected = || links.iter().filter(|link| link.connected).map(|link| link.link);
        let is_unchanged =
            |link| [id, old.local_node().id].iter().all(|end| stays(old, new, *end, link));
        if listed && connected().next().is_some() && !connected().any(is_unchanged) {
            let over: Vec<u8> = connected().collect();
            return Err(SettingsError::Reload(format!(
                "node {id} is reachable only over link {over:?}, which this reload would change. \
                 {DELETE_AND_RECREATE}"
            )));
        }
    }
    Ok(())
}
