//! The `quorum.device` settings of `corosync.conf` (corosync-qdevice(8)).

use std::path::PathBuf;
use std::time::Duration;

use crate::id::NodeId;
use crate::options::{NodeVotes, Section, Settings, TieBreaker};

use super::heuristics::{CheckKeys, Checks};

/// The default of `net.tls_file`: the NSS database `nssdb` beside this path, or else this PEM file.
pub const TLS_FILE: &str = "/etc/corosync/qdevice/net/qdevice-net-node.pem";
/// Port of the arbiter daemon.
pub const PORT: u16 = 5403;
/// The arbiter's default bounds of the heartbeat interval.
pub(super) const HEARTBEAT: (Duration, Duration) =
    (Duration::from_secs(1), Duration::from_secs(120));
const CONNECT_TIMEOUT: std::ops::RangeInclusive<u64> = 1000..=120_000;
const TIMEOUT: Duration = Duration::from_secs(10);
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);

/// The algorithm with which qnetd chooses the partition that gets the quorum device's votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NetAlgorithm {
    /// `ffsplit`: one partition with at least half of the nodes gets the quorum device's single vote.
    FiftyFifty,
    /// `lms` (last man standing): the partition that qnetd ranks highest gets the quorum device's votes, even if it is
    /// a single node.
    LastManStanding,
}

impl NetAlgorithm {
    pub(super) fn number(self) -> u16 {
        match self {
            NetAlgorithm::FiftyFifty => 1,
            NetAlgorithm::LastManStanding => 3,
        }
    }

    pub(super) fn numbered(number: u16) -> Option<NetAlgorithm> {
        [NetAlgorithm::FiftyFifty, NetAlgorithm::LastManStanding]
            .into_iter()
            .find(|algorithm| algorithm.number() == number)
    }
}

/// The IP version used to connect to the qnetd host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum IpVersion {
    /// IPv6 first, then IPv4.
    Any,
    /// Only IPv4.
    V4,
    /// Only IPv6.
    V6,
}

/// Whether the connection is encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TlsMode {
    /// The connection is never encrypted.
    Off,
    /// Use TLS if the arbiter offers it. A man in the middle can downgrade the connection.
    On,
    /// Refuse to connect without TLS.
    Required,
}

/// The settings of the qnetd client (`quorum.device` in corosync.conf).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NetSettings {
    /// The id of the local node.
    pub me: NodeId,
    /// `totem.cluster_name`, by which the arbiter tells clusters apart.
    pub cluster: String,
    /// The ids of all configured nodes.
    pub nodes: Vec<NodeId>,
    /// Name or address of the arbiter.
    pub host: String,
    /// The TCP port of the arbiter, 5403 by default.
    pub port: u16,
    /// The IP version to use for the arbiter's address.
    pub ip_version: IpVersion,
    /// The algorithm with which the arbiter chooses the partition that gets the quorum device's votes.
    pub algorithm: NetAlgorithm,
    /// The rule that decides which of two equal partitions gets the quorum device's votes.
    pub tie_breaker: TieBreaker,
    /// Whether a tie goes to the partition that currently has the quorum device's votes.
    pub keep_active: bool,
    /// The maximum time between two polls of the device (`device.timeout`).
    pub timeout: Duration,
    /// Longest time from the attempt to connect until the arbiter has accepted this node.
    pub connect_timeout: Duration,
    /// Whether the connection is encrypted.
    pub tls: TlsMode,
    /// The PEM file or NSS database with the cluster's certificate and key and the CA certificate.
    pub tls_file: PathBuf,
    /// The heuristics, if configured.
    pub checks: Option<Checks>,
    /// Unrecognised configuration keys.
    pub unknown: Vec<String>,
}

/// An error in the `quorum.device` configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NetError {
    /// `quorum.device.model` names an unknown model.
    #[error("quorum.device.model: '{0}' is not accepted, expected 'net'")]
    Model(String),
    /// The name or address of the arbiter is not configured.
    #[error(
        "quorum.device.net.host is missing, expected name or address of the corosync-qnetd host"
    )]
    NoHost,
    /// `totem.cluster_name` is missing; the arbiter identifies clusters by name.
    #[error("totem.cluster_name is missing; quorum.device.model 'net' needs it")]
    NoCluster,
    /// The nodelist is missing; the arbiter needs the list of all nodes.
    #[error("nodelist is missing; quorum.device.model 'net' needs it")]
    NoNodes,
    /// Never returned. Heuristics with no commands or too many commands are now disabled instead of causing this error.
    #[error("quorum.device.heuristics: expected 1 to 32 exec_NAME keys (found: {0})")]
    CheckCommands(usize),
    /// A configuration key has an invalid value.
    #[error("quorum.device.{key}: '{value}' is not accepted, expected {accepted}")]
    Value {
        /// Key below `quorum.device`.
        key: &'static str,
        /// The value, cut after 64 characters.
        value: String,
        /// A description of the valid values.
        accepted: &'static str,
    },
    /// `ffsplit` requires one vote for the device and one vote per node. A node that is joining may have none.
    #[error(
        "quorum.device.net.algorithm: ffsplit needs quorum.device.votes: 1 and one vote per node"
    )]
    FiftyFiftyVotes,
    /// `lms` requires this number of device votes; with fewer, the last node would not be quorate.
    #[error("quorum.device.net.algorithm: lms needs quorum.device.votes: {0}, or none given")]
    LastManVotes(u32),
}

impl NetError {
    /// The offending key below `quorum.device`, if the error concerns one.
    #[must_use]
    pub fn key(&self) -> Option<&'static str> {
        match self {
            NetError::Model(_) => Some("model"),
            NetError::Value { key, .. } => Some(key),
            NetError::FiftyFiftyVotes | NetError::LastManVotes(_) => Some("net.algorithm"),
            _ => None,
        }
    }

    pub(super) fn value(key: &'static str, value: &str, accepted: &'static str) -> NetError {
        NetError::Value { key, value: value.chars().take(64).collect(), accepted }
    }
}

impl NetSettings {
    /// The default settings for an arbiter on the given host: port 5403, `ffsplit`, ties go to the lowest node id, no
    /// TLS and no heuristics. `timeout` is `device.timeout`; the heartbeat interval and the connect timeout are derived
    /// from it.
    #[must_use]
    pub fn new(
        me: NodeId,
        cluster: &str,
        nodes: Vec<NodeId>,
        host: &str,
        timeout: Duration,
    ) -> NetSettings {
        NetSettings {
            me,
            cluster: cluster.to_owned(),
            nodes,
            host: host.to_owned(),
            port: PORT,
            ip_version: IpVersion::Any,
            algorithm: NetAlgorithm::FiftyFifty,
            tie_breaker: TieBreaker::Lowest,
            keep_active: true,
            timeout,
            connect_timeout: timeout.mul_f64(0.8).max(Duration::from_secs(1)),
            tls: TlsMode::Off,
            tls_file: PathBuf::from(TLS_FILE),
            checks: None,
            unknown: Vec::new(),
        }
    }

    /// Reads the `device` keys of the `quorum` section; `None` if no quorum device is configured.
    ///
    /// # Errors
    /// Returns the first invalid or missing setting.
    pub fn read(
        section: &Section,
        settings: &Settings,
        nodes: &[NodeVotes],
        cluster: Option<&str>,
    ) -> Result<Option<NetSettings>, NetError> {
        let (Some(model), Some(device)) = (&section.device_model, &settings.device) else {
            return Ok(None);
        };
        if model != "net" {
            return Err(NetError::Model(model.chars().take(64).collect()));
        }
        let timeout = section.device_timeout.unwrap_or(TIMEOUT);
        let cluster = cluster.filter(|name| !name.is_empty()).ok_or(NetError::NoCluster)?;
        let ids = nodes.iter().map(|node| node.id).collect();
        let mut new = NetSettings::new(settings.me, cluster, ids, "", timeout);
        new.tls = TlsMode::On;
        let mut checks = CheckKeys::default();
        for (key, value) in &section.device_extra {
            match key.strip_prefix("heuristics.") {
                Some(rest) if checks.set(rest, value) => {}
                _ => new.set(key, value)?,
            }
        }
        if new.host.is_empty() {
            return Err(NetError::NoHost);
        }
        let sync_timeout = section.device_sync_timeout.unwrap_or(SYNC_TIMEOUT);
        new.checks = checks.read(timeout, sync_timeout)?;
        new.check_votes(device.votes, nodes)?;
        Ok(Some(new))
    }

    /// Validates settings that were built in code rather than [read](NetSettings::read) from a configuration.
    /// [`NetDevice::new`](super::NetDevice::new) performs the same check.
    ///
    /// # Errors
    /// Returns the first setting that would make qnetd reject this node.
    pub fn check(&self) -> Result<(), NetError> {
        if self.host.is_empty() {
            return Err(NetError::NoHost);
        }
        if self.cluster.is_empty() {
            return Err(NetError::NoCluster);
        }
        if !self.nodes.contains(&self.me) {
            let accepted = "the id of a node in the nodelist";
            return Err(NetError::value("me", &self.me.to_string(), accepted));
        }
        if self.port == 0 {
            return Err(NetError::value("net.port", "0", "a port from 1 to 65535"));
        }
        for (key, time) in
            [("timeout", self.timeout), ("net.connect_timeout", self.connect_timeout)]
        {
            if time.is_zero() {
                return Err(NetError::value(key, "0", "a time above zero"));
            }
        }
        Ok(())
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), NetError> {
        let refuse = |key, accepted| NetError::value(key, value, accepted);
        match key {
            "net.host" => self.host = value.to_owned(),
            "net.port" => {
                let port = value.parse().ok().filter(|port| *port != 0);
                self.port = port.ok_or_else(|| refuse("net.port", "a port from 1 to 65535"))?;
            }
            "net.force_ip_version" => {
                self.ip_version = match value {
                    "0" => IpVersion::Any,
                    "4" => IpVersion::V4,
                    "6" => IpVersion::V6,
                    _ => return Err(refuse("net.force_ip_version", "0, 4 or 6")),
                };
            }
            "net.algorithm" => {
                self.algorithm = match value {
                    "ffsplit" => NetAlgorithm::FiftyFifty,
                    "lms" => NetAlgorithm::LastManStanding,
                    _ => return Err(refuse("net.algorithm", "ffsplit or lms")),
                };
            }
            "net.tie_breaker" => {
                let listed = |breaker: &TieBreaker| match breaker {
                    TieBreaker::List(ids) => ids.len() == 1,
                    _ => true,
                };
                let breaker = TieBreaker::parse(value).filter(listed);
                let accepted = "lowest, highest or the id of a node";
                self.tie_breaker = breaker.ok_or_else(|| refuse("net.tie_breaker", accepted))?;
            }
            "net.connect_timeout" => {
                let millis = value.parse().ok().filter(|millis| CONNECT_TIMEOUT.contains(millis));
                let accepted = "milliseconds from 1000 to 120000";
                let millis = millis.ok_or_else(|| refuse("net.connect_timeout", accepted))?;
                self.connect_timeout = Duration::from_millis(millis);
            }
            "net.keep_active_partition_tie_breaker" => {
                let refused = || refuse("net.keep_active_partition_tie_breaker", "on or off");
                self.keep_active = switch(value).ok_or_else(refused)?;
            }
            "net.tls" => {
                self.tls = match switch(value) {
                    Some(false) => TlsMode::Off,
                    Some(true) => TlsMode::On,
                    None if value.eq_ignore_ascii_case("required") => TlsMode::Required,
                    None => return Err(refuse("net.tls", "on, off or required")),
                };
            }
            "net.tls_file" => self.tls_file = PathBuf::from(value),
            key => self.unknown.push(key.to_owned()),
        }
        Ok(())
    }

    fn check_votes(&self, device: u32, nodes: &[NodeVotes]) -> Result<(), NetError> {
        if nodes.is_empty() {
            return Err(NetError::NoNodes);
        }
        let all: u32 = nodes.iter().map(|node| node.votes).fold(0, u32::saturating_add);
        match self.algorithm {
            NetAlgorithm::FiftyFifty => {
                let even = device == 1 && nodes.iter().all(|node| node.votes <= 1);
                even.then_some(()).ok_or(NetError::FiftyFiftyVotes)
            }
            NetAlgorithm::LastManStanding => {
                let wanted = all.saturating_sub(1);
                (device == wanted).then_some(()).ok_or(NetError::LastManVotes(wanted))
            }
        }
    }

    /// The heartbeat interval: how long the arbiter's vote stays valid after the last contact. It is 0.8 × `timeout`,
    /// limited to 1 s to 120 s. The arbiter waits 1.5 times as long before it declares this node dead.
    #[must_use]
    pub fn heartbeat(&self) -> Duration {
        self.timeout.mul_f64(0.8).clamp(HEARTBEAT.0, HEARTBEAT.1)
    }

    /// How often the arbiter's vote is reported to the quorum service: half of `timeout`.
    #[must_use]
    pub fn interval(&self) -> Duration {
        self.timeout / 2
    }
}

/// A boolean as corosync-qdevice reads it.
pub(super) fn switch(value: &str) -> Option<bool> {
    match value.to_ascii_lowercase().as_str() {
        "on" | "yes" | "1" => Some(true),
        "off" | "no" | "0" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Entry;

    fn read(entries: &[(&str, &str)], nodes: u32) -> Result<NetSettings, NetError> {
        let entries = entries.iter().map(|(key, value)| Entry { key, value, line: 1 });
        let model = Entry { key: "device.model", value: "net", line: 1 };
        let section = Section::parse([model].into_iter().chain(entries)).unwrap();
        let id = |n| NodeId::new(n).unwrap();
        let nodes: Vec<_> = (1..=nodes).map(|n| NodeVotes { id: id(n), votes: 1 }).collect();
        let (settings, _) = Settings::start(id(1), &section, &nodes).unwrap();
        NetSettings::read(&section, &settings, &nodes, Some("lab"))
            .map(|settings| settings.expect("a device is configured"))
    }

    const BASE: [(&str, &str); 2] = [("device.net.host", "arbiter"), ("device.net.tls", "off")];

    #[test]
    fn defaults_are_those_of_the_manual_page() {
        let settings = read(&BASE, 2).unwrap();
        assert_eq!((settings.host.as_str(), settings.port), ("arbiter", 5403));
        assert_eq!(settings.algorithm, NetAlgorithm::FiftyFifty);
        assert_eq!((settings.tie_breaker, settings.keep_active), (TieBreaker::Lowest, true));
        assert_eq!(settings.connect_timeout, Duration::from_secs(8));
        assert_eq!((settings.tls, settings.checks), (TlsMode::Off, None));
        assert_eq!(read(&BASE[..1], 2).unwrap().tls, TlsMode::On);
        assert_eq!(settings.tls_file, PathBuf::from(TLS_FILE));
        assert_eq!(read(&BASE, 2).unwrap().heartbeat(), Duration::from_secs(8));
        assert_eq!(read(&BASE, 2).unwrap().interval(), Duration::from_secs(5));
    }

    #[test]
    fn what_cannot_work_is_refused_with_what_would_be_right() {
        for (entries, nodes, expected) in [
            (&[("device.net.tls", "off")][..], 2, "host is missing"),
            (&[BASE[0], ("device.net.tls", "true")], 2, "on, off or required"),
            (&[BASE[0], BASE[1], ("device.net.algorithm", "test")], 2, "ffsplit or lms"),
            (&[BASE[0], BASE[1], ("device.net.tie_breaker", "1 2")], 2, "id of a node"),
            (&[BASE[0], BASE[1], ("device.net.port", "0")], 2, "1 to 65535"),
            (&[BASE[0], BASE[1], ("device.net.connect_timeout", "5")], 2, "1000 to 120000"),
            (&BASE, 4, "needs quorum.device.votes: 1"),
            (
                &[BASE[0], BASE[1], ("device.net.algorithm", "lms"), ("device.votes", "1")],
                4,
                "needs quorum.device.votes: 3",
            ),
        ] {
            let error = read(entries, nodes).unwrap_err().to_string();
            assert!(error.contains(expected), "{entries:?}: {error}");
        }
    }

    #[test]
    fn values_are_accepted_in_the_spellings_of_corosync_qdevice() {
        let with = |key, value| read(&[BASE[0], (key, value)], 2).unwrap();
        for (value, mode) in
            [("yes", TlsMode::On), ("0", TlsMode::Off), ("REQUIRED", TlsMode::Required)]
        {
            assert_eq!(with("device.net.tls", value).tls, mode);
        }
        assert!(!with("device.net.keep_active_partition_tie_breaker", "No").keep_active);
        let unlisted = TieBreaker::List(vec![NodeId::new(7).unwrap()]);
        assert_eq!(with("device.net.tie_breaker", "7").tie_breaker, unlisted);
    }

    #[test]
    fn a_key_that_means_nothing_is_named() {
        let settings =
            read(&[BASE[0], ("device.net.hots", "x"), ("device.heuristics.mod", "x")], 2);
        assert_eq!(settings.unwrap().unknown, ["net.hots", "heuristics.mod"]);
    }
}
