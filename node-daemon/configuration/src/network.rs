//! The node and its host's network: names and addresses that come late, and the settings of the running ring.

use std::time::{Duration, Instant};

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

    /// Applies the settings that [`NodeSettings::driver`] has no place for; after the start and after each reload.
    pub fn configure_endpoint(&self, endpoint: &mut Endpoint) {
        let given = ["totem.netmtu", "totem.knet_mtu"].map(|key| self.map.number(key));
        let mtu = given.into_iter().flatten().filter(|mtu| *mtu != 0).min();
        endpoint.limit_mtu(mtu.and_then(|mtu| usize::try_from(mtu).ok()));
        endpoint.compare_digests_as_versions();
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
            std::net::IpAddr::V6(v6) if v6.is_unicast_link_local() => true,
            _ => address.is_loopback(),
        })
    };
    mistake(error) == Some(&ConfigurationError::Unlisted)
        && places.name.is_none()
        && (is_service || is_offline())
}
