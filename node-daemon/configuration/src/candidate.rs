//! A new configuration for a running node, validated completely before any of it is applied.

use std::net::{TcpStream, ToSocketAddrs, UdpSocket};
use std::time::Duration;

use cluster_ipc::control::admin::Answer;
use cpg::driver::DriverConfiguration;
use cpg::security::Key;
#[cfg(feature = "arbiter")]
pub use quorum::device::net::Credentials;
use quorum::device::net::{NetSettings, TlsMode};
use quorum::options::{NodeVotes, Section, Settings};

use crate::staged::Staged;
use crate::{NodeSettings, SettingsError};

/// How long a new quorum device's server may take to accept a connection.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Keys that may differ between nodes, by their beginning.
const LOCAL_KEYS: [&str; 10] = [
    "totem.config_version",
    "totem.crypto_model",
    "totem.ip_",
    "totem.key",
    "totem.nodeid",
    "totem.threads",
    "quorum.device.heuristics.exec_",
    "quorum.device.net.force_ip_version",
    "quorum.device.net.tls_file",
    "quorum.votes",
];

/// Without the feature, [`NodeSettings::device`] refuses a quorum device, so there are no credentials.
#[cfg(not(feature = "arbiter"))]
#[derive(Debug, Clone, PartialEq)]
pub enum Credentials {}

#[cfg(not(feature = "arbiter"))]
#[expect(missing_docs, reason = "they are those of `quorum`")]
impl Credentials {
    pub fn of(_: &NetSettings) -> std::io::Result<Option<Credentials>> {
        Ok(None)
    }

    pub fn need_conversion(_: &NetSettings) -> bool {
        false
    }
}

/// The quorum device's settings with its certificate.
#[derive(Debug, Clone, PartialEq)]
pub struct Device {
    /// The `quorum.device` section.
    pub settings: NetSettings,
    /// `None` with `tls: off`.
    pub credentials: Option<Credentials>,
}

/// Whether a certificate that is in use is read again, which blocks for a second or more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Certificate {
    /// Read it.
    Reread,
    /// Keep it, unless the settings name another.
    Reuse,
}

/// A configuration with the files that it names.
#[derive(Debug, Clone)]
pub struct Loaded {
    /// `corosync.conf`.
    pub node: NodeSettings,
    /// The ring's key; `None` without encryption.
    pub key: Option<Key>,
    /// The quorum device.
    pub device: Option<Device>,
}

/// A configuration that the running node can apply completely.
#[derive(Debug)]
pub struct Candidate {
    /// The configuration.
    pub loaded: Loaded,
    /// Its `quorum` section.
    pub section: Section,
    /// The votes of its nodes.
    pub nodes: Vec<NodeVotes>,
    /// The keys whose value changes.
    pub changed: Vec<String>,
}

impl Loaded {
    /// Reads the key and the certificate.
    ///
    /// # Errors
    /// When no node could start with them.
    pub fn read(node: NodeSettings) -> Result<Loaded, SettingsError> {
        Loaded::reusing(node, None, None)
    }

    /// Like [`Loaded::read`], but leaves out a certificate that is in an NSS database.
    ///
    /// # Errors
    /// When no node could start with them.
    pub fn read_without_conversion(node: NodeSettings) -> Result<Loaded, SettingsError> {
        let slow = node.votes()?.1.filter(Credentials::need_conversion);
        let device = slow.map(|settings| Device { settings, credentials: None });
        Loaded::reusing(node, device.as_ref(), None)
    }

    fn reusing(
        node: NodeSettings,
        old: Option<&Device>,
        staged: Option<&Staged>,
    ) -> Result<Loaded, SettingsError> {
        let key = staged.map_or_else(|| node.key(), |staged| staged.key(&node))?;
        let device = node.votes()?.1.map(|settings| Device::read(&node, settings, old, staged));
        Ok(Loaded { key, device: device.transpose()?, node })
    }

    /// Validates the result of [`NodeSettings::reread`] or of a changed key. `votes` are the running settings.
    ///
    /// # Errors
    /// When no node could start with it, or only a restart could apply it.
    pub fn candidate(
        &self,
        read: (NodeSettings, Answer),
        votes: &Settings,
        certificate: Certificate,
    ) -> Result<Candidate, SettingsError> {
        self.validate(read, votes, certificate, None)
    }

    /// Validates staged files as if they were in place.
    ///
    /// # Errors
    /// As [`Loaded::candidate`], and when the configuration has changed since they were staged.
    pub fn staged_candidate(
        &self,
        staged: &Staged,
        votes: &Settings,
    ) -> Result<Candidate, SettingsError> {
        self.validate(staged.read(&self.node)?, votes, Certificate::Reread, Some(staged))
    }

    /// Checks that the files have no changes that concern other nodes, which a staged change would apply unasked.
    ///
    /// # Errors
    /// When they have.
    pub fn check_in_effect(&self) -> Result<(), SettingsError> {
        let mut changed = self.node.reread()?.1.changed;
        changed.retain(|key| ["totem.", "nodelist.", "quorum."].iter().any(|s| key.starts_with(s)));
        let fingerprint = |key: Option<&Key>| key.map(Key::fingerprint);
        if fingerprint(self.node.key()?.as_ref()) != fingerprint(self.key.as_ref()) {
            changed.push("the key".to_owned());
        }
        match changed.is_empty() {
            true => Ok(()),
            false => Err(SettingsError::Reload(format!(
                "its files have changes that are not in effect ({}); reload or undo them first",
                changed.join(", ")
            ))),
        }
    }

    fn validate(
        &self,
        (node, answer): (NodeSettings, Answer),
        votes: &Settings,
        certificate: Certificate,
        staged: Option<&Staged>,
    ) -> Result<Candidate, SettingsError> {
        let (section, nodes) = node.quorum_section()?;
        let mut fixed = answer.notices;
        let keys = fixed_quorum_keys(&self.node, &node, votes)?;
        fixed.extend(keys.map(|key| format!("quorum.{key} cannot be changed at run-time")));
        if !node.node_names().iter().any(|own| own.id == node.id && own.name == node.name) {
            fixed.push("this node's name cannot be changed at run-time".to_owned());
        }
        if !fixed.is_empty() {
            let text = format!("{}; undo that, or restart the nodes", fixed.join("; "));
            return Err(SettingsError::Reload(text));
        }
        check_new_addresses(&self.node, &node)?;
        crate::node_list::check(&node)?;
        let old_device = self.device.as_ref().filter(|_| certificate == Certificate::Reuse);
        let loaded = Loaded::reusing(node, old_device, staged)?;
        if let (Some(old), Some(new)) = (&self.key, &loaded.key)
            && old.id() == new.id()
            && old.fingerprint() != new.fingerprint()
        {
            let text =
                "the new key has the same id as the old one, as 1 in 255 has; generate another";
            return Err(SettingsError::Reload(text.to_owned()));
        }
        Ok(Candidate { loaded, section, nodes, changed: answer.changed })
    }

    /// A warning if this configuration names another quorum device server than `old`, and it is unreachable.
    #[expect(clippy::disallowed_methods, reason = "a reload calls it on a thread")]
    pub fn probe_new_server(&self, old: &Loaded) -> Option<String> {
        let server = |loaded: &Loaded| {
            let settings = &loaded.device.as_ref()?.settings;
            Some((settings.host.clone(), settings.port))
        };
        let (host, port) = server(self).filter(|new| Some(new) != server(old).as_ref())?;
        let mut addresses = (host.as_str(), port).to_socket_addrs().into_iter().flatten().take(4);
        let is_reachable =
            addresses.any(|at| TcpStream::connect_timeout(&at, PROBE_TIMEOUT).is_ok());
        (!is_reachable).then(|| {
            format!(
                "cannot connect to the arbiter at {host}:{port}; its votes are missing until then"
            )
        })
    }

    /// A digest of the keys of a section that must be the same on all nodes.
    pub fn section_digest(&self, section: &str) -> u32 {
        let is_local = |key: &str| {
            LOCAL_KEYS.iter().any(|local| key.starts_with(local)) || key.ends_with(".bindnetaddr")
        };
        let shared = self.node.map().iter().filter(|(key, _)| !is_local(key));
        let entries = shared.filter(|(key, _)| key.split('.').next() == Some(section));
        digest(entries.map(|(key, value)| format!("{key}={value}")))
    }

    /// A digest of the node list, whatever its order.
    pub fn nodes_digest(&self) -> u32 {
        digest(self.node.cluster().nodes.iter().map(|node| {
            let (name, votes) =
                (node.name.as_deref().unwrap_or(""), node.quorum_votes.unwrap_or(1));
            let links = node.written.iter().map(|(link, address)| format!(" {link}={address}"));
            format!("{} {name} {votes}{}", node.id, links.collect::<String>())
        }))
    }
}

impl Device {
    /// Whether its certificate has yet to be converted.
    pub fn lacks_key(&self) -> bool {
        self.credentials.is_none() && self.settings.tls != TlsMode::Off
    }

    fn read(
        node: &NodeSettings,
        settings: NetSettings,
        old: Option<&Device>,
        staged: Option<&Staged>,
    ) -> Result<Device, SettingsError> {
        let source = |of: &NetSettings| (of.tls == TlsMode::Off, of.tls_file.clone());
        let credentials = match old.filter(|old| source(&old.settings) == source(&settings)) {
            Some(old) => old.credentials.clone(),
            None => {
                let file = &settings.tls_file;
                let tls_file = staged.map_or_else(|| file.clone(), |staged| staged.source(file));
                node.credentials(&NetSettings { tls_file, ..settings.clone() })?
            }
        };
        Ok(Device { settings, credentials })
    }
}

impl NodeSettings {
    /// The quorum device's certificate and key; `None` with `tls: off`.
    #[allow(
        clippy::disallowed_methods,
        reason = "for an NSS database, only commands and the threads of a reload call it"
    )]
    pub fn credentials(&self, device: &NetSettings) -> Result<Option<Credentials>, SettingsError> {
        let place = self.map.file().to_owned();
        Credentials::of(device)
            .map_err(|error| SettingsError::Quorum { place, error: error.to_string() })
    }
}

fn digest(lines: impl Iterator<Item = String>) -> u32 {
    let mut lines: Vec<String> = lines.collect();
    lines.sort_unstable();
    crc32fast::hash(lines.join("\n").as_bytes())
}

/// The options in which a reloaded node would differ from one that starts with the new file.
fn fixed_quorum_keys(
    old: &NodeSettings,
    new: &NodeSettings,
    running: &Settings,
) -> Result<impl Iterator<Item = &'static str> + use<>, SettingsError> {
    let (section, nodes) = new.quorum_section()?;
    let (started, reloaded) = (new.votes()?.0, running.reload(&section, &nodes, false).0);
    // The running value may be off because a member has several votes.
    let last_man = old.votes()?.0.last_man_standing;
    let keys = [
        ("wait_for_all", started.wait_for_all != reloaded.wait_for_all),
        ("last_man_standing or its window", started.last_man_standing != last_man),
        ("auto_tie_breaker or its node", started.tie_breaker != reloaded.tie_breaker),
        ("allow_downscale", started.allow_downscale != reloaded.allow_downscale),
        (
            "expected_votes_tracking",
            started.expected_votes_tracking != reloaded.expected_votes_tracking,
        ),
    ];
    Ok(keys.into_iter().filter_map(|(key, differs)| differs.then_some(key)))
}

/// Each new address of this node must be one at which it can listen.
fn check_new_addresses(old: &NodeSettings, new: &NodeSettings) -> Result<(), SettingsError> {
    let bound = DriverConfiguration::binds_of(old.cluster());
    for bind in DriverConfiguration::binds_of(new.cluster()) {
        // The scope of a link-local address changes when its interface is recreated.
        let (ip, port) = (bind.address.ip(), bind.address.port());
        if !bound.iter().any(|own| own.address.ip() == ip && own.address.port() == port)
            && let Err(error) = UdpSocket::bind(bind.address)
        {
            let text = format!("link {}: cannot listen on {}: {error}", bind.link, bind.address);
            return Err(SettingsError::Reload(text));
        }
    }
    Ok(())
}
