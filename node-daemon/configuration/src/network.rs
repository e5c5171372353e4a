//! The node and its host's network: names and addresses that come late, and the settings of the running ring.

use std::fs;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use cluster_types::log;
use cpg::configuration::ConfigurationError;
use cpg::configuration::WrittenAddress;
use cpg::driver::{SystemNames, local_host};
use cpg::endpoint::Endpoint;

use crate::advice::mistake;
use crate::settings::Places;
use crate::{NodeSettings, SettingsError};

/// Less than the 90 s that systemd allows a start.
const BOOT_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const PROMOTE_SECONDARIES: &str = "/proc/sys/net/ipv4/conf/all/promote_secondaries";

impl NodeSettings {
    /// As [`NodeSettings::read`], but waits up to a minute for what a booting host may lack: name resolution, and the
    /// address by which it finds itself in the node list.
    ///
    /// # Errors
    /// When the file cannot be read or used.
    pub fn read_when_ready(places: &Places) -> Result<NodeSettings, SettingsError> {
        let deadline = Instant::now() + BOOT_TIMEOUT;
        let is_service = std::env::var_os("NOTIFY_SOCKET").is_some();
        let mut logged = String::new();
        loop {
            match NodeSettings::read(places) {
                Err(error) if Instant::now() < deadline && may_pass(&error, places, is_service) => {
                    if logged != error.to_string() {
                        logged = error.to_string();
                        let seconds = BOOT_TIMEOUT.as_secs();
                        log::warn!("{logged}; waiting up to {seconds} s for the network");
                    }
                    std::thread::sleep(RETRY_INTERVAL);
                }
                result => return result,
            }
        }
    }

    /// Prepares the host for the removal of an IPv4 address that `new` no longer uses. By default, Linux deletes the
    /// other addresses of a subnet with its first one, including the new address and floating ones.
    ///
    /// # Errors
    /// With advice, if the setting is off and cannot be changed.
    pub fn protect_addresses(&self, new: &NodeSettings) -> Result<(), String> {
        let own = |node: &NodeSettings| {
            let entries = node.cluster().nodes.iter().filter(|it| node.id == it.id.into());
            Vec::from_iter(entries.flat_map(|it| it.addresses.values().copied()))
        };
        let is_dropped = |it: &IpAddr| it.is_ipv4() && !it.is_loopback() && !own(new).contains(it);
        let Some(old) = own(self).into_iter().find(is_dropped) else { return Ok(()) };
        if fs::read(PROMOTE_SECONDARIES).is_ok_and(|value| value.starts_with(b"1")) {
            return Ok(());
        }
        fs::write(PROMOTE_SECONDARIES, "1").map_err(|error| {
            format!(
                "failed to set net.ipv4.conf.all.promote_secondaries to 1: {error}. Set it before you remove {old}, \
                 or the other addresses of its subnet are removed too"
            )
        })
    }

    /// Applies the settings that [`NodeSettings::driver`] has no place for; after the start and after each reload.
    pub fn configure_endpoint(&self, endpoint: &mut Endpoint) {
        let given = ["totem.netmtu", "totem.knet_mtu"].map(|key| self.map.number(key));
        let mtu = given.into_iter().flatten().filter(|mtu| *mtu != 0).min();
        endpoint.limit_mtu(mtu.and_then(|mtu| usize::try_from(mtu).ok()));
        endpoint.compare_digests_as_versions();
        endpoint.set_movable(self.named_links().map(|(node, link, _)| (node, link)));
    }

    /// The links of other nodes that are written as host names, with these.
    pub fn named_links(&self) -> impl Iterator<Item = (cpg::NodeId, u8, &str)> {
        let peers = self.cluster().nodes.iter().filter(|node| self.id != node.id.into());
        peers.flat_map(|node| {
            node.written.keys().filter_map(|link| Some((node.id, *link, node.host_name(*link)?)))
        })
    }

    /// Records the address at which a peer has been found. Returns whether it is a new one.
    pub fn set_address(&mut self, node: cpg::NodeId, link: u8, address: IpAddr) -> bool {
        let entry = self.cluster.nodes.iter_mut().find(|it| it.id == node);
        entry.is_some_and(|entry| entry.addresses.insert(link, address) != Some(address))
    }
}

/// Whether time may cure the error. A service gets no second try, so it waits even where a typo is the likelier cause.
fn may_pass(error: &SettingsError, places: &Places, is_service: bool) -> bool {
    if let Some(ConfigurationError::Unresolved(written)) = mistake(error) {
        let name = WrittenAddress::parse(written).name();
        return name.is_some_and(|name| is_service || SystemNames.fails_temporarily(name));
    }
    let is_offline = || {
        local_host().addresses.iter().all(|address| match address {
            IpAddr::V6(v6) if v6.is_unicast_link_local() => true,
            _ => address.is_loopback(),
        })
    };
    mistake(error) == Some(&ConfigurationError::Unlisted)
        && places.name.is_none()
        && (is_service || is_offline())
}
