//! A node's settings: `corosync.conf` and the paths given on the command line.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_ipc::Place;
use cluster_messages::{NodeId, NodeName};
use cpg::configuration::{
    ClusterConfiguration, ConfigurationError, ConfigurationMap, ConfiguredNode, IpVersion,
    LocalHost, Logging, Names, WrittenAddress,
};
use cpg::driver::{
    DriverConfiguration, LoadError, SystemNames, local_host, read_configuration, read_key,
};
use cpg::security::Key;
use quorum::device::net::NetSettings;
use quorum::options::{Entry, NodeVotes, OptionError, Section, Settings};

use crate::known_keys;

/// Bytes of each socket buffer asked of the kernel.
const SOCKET_BUFFER: usize = 1 << 20;

/// An error in loading a node's settings.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// The file cannot be read.
    #[error("{path}: {source}")]
    Read {
        /// Path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file is wrong.
    #[error(transparent)]
    Configuration(#[from] ConfigurationError),
    /// The `quorum` section is invalid.
    #[error("{place}: {error}")]
    Quorum {
        /// The file, and the line if known.
        place: String,
        /// The error message.
        error: String,
    },
    /// There is no usable key.
    #[error(transparent)]
    Key(#[from] LoadError),
    /// A reload contains a change that requires a restart.
    #[error("{0}")]
    Reload(String),
}

/// Settings of the host's watchdog device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchdogSettings {
    /// Path of its device.
    pub device: PathBuf,
    /// Time from the last keepalive to the reset of the host, in whole seconds.
    pub timeout: Duration,
}

/// Logging options of a node, which also apply to its agents.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogSettings {
    /// The requested syslog facility.
    pub facility: Option<String>,
    /// Absolute path of the log file.
    pub file: Option<PathBuf>,
    /// Whether debug messages are logged, if specified.
    pub debug: Option<bool>,
}

/// A node's paths and other command-line settings.
#[derive(Debug, Clone)]
pub struct Places {
    /// Directory of `corosync.conf`, or such a file itself.
    pub config: PathBuf,
    /// The node's name, if it differs from the host name.
    pub name: Option<String>,
    /// Directory for the node's persistent state.
    pub state: PathBuf,
    /// Root of OCF agents.
    pub ocf_root: PathBuf,
    /// Directory of fence agents.
    pub fence_agents: PathBuf,
    /// Directory for the IPC sockets of local clients; `None` uses abstract sockets.
    pub ipc_directory: Option<PathBuf>,
    /// Schema version of a newly created CIB.
    pub schema: String,
    /// The watchdog device to use, if any.
    pub watchdog: Option<WatchdogSettings>,
    /// Logging options from the command line.
    pub log: LogSettings,
}

/// A node's settings, loaded from `corosync.conf` and the command line before it starts.
#[derive(Debug, Clone)]
pub struct NodeSettings {
    /// Id in the node list.
    pub id: NodeId,
    /// Name in the node list.
    pub name: String,
    /// Directory for the node's persistent state.
    pub state: PathBuf,
    /// Root of OCF agents.
    pub ocf_root: PathBuf,
    /// Directory of fence agents.
    pub fence_agents: PathBuf,
    /// Schema version of a newly created CIB.
    pub schema: String,
    /// Location of the IPC sockets for local clients.
    pub ipc: Place,
    /// The watchdog device to use, if any.
    pub watchdog: Option<WatchdogSettings>,
    /// Environment variables for every agent.
    pub environment: Vec<(String, Option<OsString>)>,
    pub(crate) path: PathBuf,
    pub(crate) given_name: Option<String>,
    pub(crate) cluster: ClusterConfiguration,
    pub(crate) map: ConfigurationMap,
}

/// Process scheduling options from the `system` section of `corosync.conf`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scheduling<'c> {
    /// `sched_rr` is not `no`.
    pub real_time: bool,
    /// `priority`, which applies only with `sched_rr: no`.
    pub priority: Option<&'c str>,
}

impl Scheduling<'_> {
    /// The requested nice value; `None` if `priority` is unset or invalid.
    pub fn nice(self) -> Option<i32> {
        match self.priority? {
            "max" => Some(-20),
            "min" => Some(19),
            number => number.parse().ok().filter(|nice| (-20..=19).contains(nice)),
        }
    }
}

/// The system's names without reverse look-ups, each of which can block for seconds while DNS is down. An entry whose
/// address is this host's is found without them. A host name may be absent, since messaging goes on looking for it.
struct StartNames;

impl Names for StartNames {
    fn resolve(&self, name: &str, version: IpVersion) -> Option<IpAddr> {
        let absent = WrittenAddress::parse(name).name().map(|_| IpAddr::from([0; 4]));
        SystemNames.resolve(name, version).or(absent)
    }

    fn reverse(&self, _: IpAddr) -> Option<String> {
        None
    }
}

/// The result of [`NodeSettings::resolved_names`]. Only a name that a reload has added is looked up.
struct ResolvedNames<'t>(&'t str);

impl Names for ResolvedNames<'_> {
    fn resolve(&self, name: &str, version: IpVersion) -> Option<IpAddr> {
        let mut known = self.0.split(' ').filter_map(|pair| pair.split_once('='));
        let address = known.find(|(known, _)| *known == name).and_then(|(_, ip)| ip.parse().ok());
        address.or_else(|| SystemNames.resolve(name, version))
    }

    fn reverse(&self, _: IpAddr) -> Option<String> {
        None
    }
}

fn pairs<'n>(nodes: impl Iterator<Item = &'n cpg::configuration::ConfiguredNode>) -> String {
    let pairs = nodes.flat_map(|node| {
        node.addresses
            .iter()
            .filter_map(|(link, address)| Some(format!("{}={address}", node.host_name(*link)?)))
    });
    Vec::from_iter(pairs).join(" ")
}

/// Like [`parse`], but without `uidgid`, whose users and groups would be looked up.
fn parse_alone(path: &Path) -> Result<ConfigurationMap, SettingsError> {
    cpg::driver::parse_file(path).map_err(settings_error)
}

fn settings_error(error: LoadError) -> SettingsError {
    match error {
        LoadError::Read { path, source } => SettingsError::Read { path, source },
        LoadError::Configuration(error) => error.into(),
        other => other.into(),
    }
}

/// The name of this machine.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Reads the file into keys.
///
/// # Errors
/// When it cannot be read, or is malformed.
pub fn parse(path: &Path) -> Result<ConfigurationMap, SettingsError> {
    read_configuration(path).map_err(settings_error)
}

/// Checks the keys and makes of them what ring and links need. This node is found in the node list by the name that it
/// was given, or else by the host's name and addresses.
fn resolve_with(
    map: &ConfigurationMap,
    name: Option<&str>,
    names: &dyn Names,
) -> Result<ClusterConfiguration, SettingsError> {
    let named = |name: &str| LocalHost { name: name.to_owned(), addresses: Vec::new() };
    let host = name.map_or_else(local_host, named);
    let mut cluster = ClusterConfiguration::resolve(map, &host, names)?;
    cluster.warnings.extend(known_keys::warnings(map));
    if map.text("quorum.provider").is_none() {
        let warning = "quorum.provider is missing: votequorum is used anyway";
        cluster.warnings.push(warning.to_owned());
    }
    Ok(cluster)
}

/// The `quorum` section of a file.
pub(crate) fn quorum_section(map: &ConfigurationMap) -> Result<Section, OptionError> {
    let entries: Vec<(&str, String, u32)> = map
        .iter()
        .filter_map(|(key, value)| {
            let own = key.strip_prefix("quorum.")?;
            let text = map.text(key).map(str::to_owned);
            let line = map.line(key).and_then(|line| u32::try_from(line).ok());
            let text = text.or_else(|| value.number().map(|number| number.to_string()))?;
            Some((own, text, line.unwrap_or(0)))
        })
        .collect();
    Section::parse(entries.iter().map(|(key, value, line)| Entry { key, value, line: *line }))
}

impl NodeSettings {
    /// Reads `corosync.conf`.
    ///
    /// # Errors
    /// When it cannot be read or used.
    pub fn read(places: &Places) -> Result<NodeSettings, SettingsError> {
        NodeSettings::read_with(places, parse, &StartNames)
    }

    /// Reads `corosync.conf` without a lookup of users, or of the names in `known`. The result is not for messaging.
    ///
    /// # Errors
    /// When it cannot be read or used.
    pub fn read_resolved(places: &Places, known: &str) -> Result<NodeSettings, SettingsError> {
        NodeSettings::read_with(places, parse_alone, &ResolvedNames(known))
    }

    /// The host names in the node list, as in `anna=192.0.2.1 bert=192.0.2.2`.
    pub fn resolved_names(&self) -> String {
        pairs(self.cluster.nodes.iter())
    }

    /// Checks the keys of a running node. Messaging follows the names of its peers, so they keep their addresses.
    pub(crate) fn resolve_again(
        &self,
        map: &ConfigurationMap,
    ) -> Result<ClusterConfiguration, SettingsError> {
        let peers = pairs(self.cluster.nodes.iter().filter(|node| self.id != node.id.into()));
        resolve_with(map, self.given_name.as_deref(), &ResolvedNames(&peers))
    }

    fn read_with(
        places: &Places,
        parse: fn(&Path) -> Result<ConfigurationMap, SettingsError>,
        names: &dyn Names,
    ) -> Result<NodeSettings, SettingsError> {
        let given = &places.config;
        let is_file = given.metadata().is_ok_and(|found| !found.is_dir())
            || given.extension().is_some_and(|kind| kind == "conf");
        let path = if is_file { given.clone() } else { given.join("corosync.conf") };
        let map = parse(&path)?;
        let cluster = resolve_with(&map, places.name.as_deref(), names)?;
        let local = cluster.local_node();
        Ok(NodeSettings {
            id: local.id.into(),
            name: name_of(local).unwrap_or_else(host_name),
            state: places.state.clone(),
            ocf_root: places.ocf_root.clone(),
            fence_agents: places.fence_agents.clone(),
            schema: places.schema.clone(),
            ipc: places.ipc_directory.clone().map_or(Place::Namespace, Place::Directory),
            watchdog: places.watchdog.clone(),
            environment: crate::agent_environment::of_node(places, &cluster.logging),
            path,
            given_name: places.name.clone(),
            cluster,
            map,
        })
    }

    /// Ids and names of all configured nodes. Another node without a name goes by its id.
    pub fn node_names(&self) -> Vec<NodeName> {
        let named = |node: &ConfiguredNode| {
            let own = || (node.id == self.cluster.local_node().id).then(|| self.name.clone());
            let name = name_of(node).or_else(own);
            NodeName { id: node.id.into(), name: name.unwrap_or_else(|| node.id.to_string()) }
        };
        self.cluster.nodes.iter().map(named).collect()
    }

    /// This node's name if the nodelist does not name it, and the ids of all unnamed nodes.
    pub fn nameless(&self) -> (Option<String>, BTreeSet<NodeId>) {
        let nodes = self.cluster.nodes.iter().filter(|node| name_of(node).is_none());
        let nodes: BTreeSet<NodeId> = nodes.map(|node| node.id.into()).collect();
        (nodes.contains(&self.id).then(|| self.name.clone()), nodes)
    }

    /// The path of `corosync.conf`.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The cluster's configuration.
    pub fn cluster(&self) -> &ClusterConfiguration {
        &self.cluster
    }

    /// The configuration map (cmap): the keys of the file and the values derived from them.
    pub fn map(&self) -> &ConfigurationMap {
        &self.map
    }

    /// Whether the ring thread uses real-time scheduling: true unless `system.sched_rr` is `no`.
    pub fn ring_goes_first(&self) -> bool {
        self.map.text("system.sched_rr") != Some("no")
    }

    /// How the loops of the subsystems are to be scheduled.
    pub fn scheduling(&self) -> Scheduling<'_> {
        Scheduling { real_time: self.ring_goes_first(), priority: self.map.text("system.priority") }
    }

    /// The `quorum` section and the nodes that vote.
    ///
    /// # Errors
    /// When a value is not of its key's type.
    pub fn quorum_section(&self) -> Result<(Section, Vec<NodeVotes>), SettingsError> {
        let section = quorum_section(&self.map).map_err(|error| self.wrong(None, &error))?;
        let voter = |node: &ConfiguredNode| NodeVotes {
            id: NodeId::from(node.id).into(),
            votes: node.quorum_votes.unwrap_or(1),
        };
        Ok((section, self.cluster.nodes.iter().map(voter).collect()))
    }

    fn wrong(&self, key: Option<&str>, error: &dyn std::fmt::Display) -> SettingsError {
        let place = match key {
            Some(key) => self.map.place(&format!("quorum.device.{key}")),
            None => self.map.file().to_owned(),
        };
        SettingsError::Quorum { place, error: error.to_string() }
    }

    /// How long a node may be silent by the file as it is now, which a reload may have changed. If the file is unusable,
    /// that of these settings.
    pub fn tolerance_now(&self) -> std::time::Duration {
        let file = std::fs::read(self.path()).ok();
        let timing = file.and_then(|file| crate::edit::Document::parse(&file).ok()?.timing().ok());
        timing.unwrap_or(self.cluster().timing).tolerance()
    }

    /// The `logging` section as it is in the file now.
    ///
    /// # Errors
    /// When the file cannot be read or the section is wrong.
    pub fn logging_now(&self) -> Result<Logging, SettingsError> {
        Ok(Logging::read(&parse_alone(&self.path)?).map_err(ConfigurationError::from)?)
    }

    /// The settings of the quorum service, and of the quorum device if one is configured.
    ///
    /// # Errors
    /// When the `quorum` section is wrong.
    pub fn votes(&self) -> Result<(Settings, Option<NetSettings>), SettingsError> {
        let (section, nodes) = self.quorum_section()?;
        let (settings, _) = Settings::start(self.id.into(), &section, &nodes)
            .map_err(|error| self.wrong(None, &error))?;
        let device = self.device(&section, &nodes, &settings)?;
        Ok((settings, device))
    }

    /// The quorum device, if the given quorum settings include one.
    ///
    /// # Errors
    /// When the device's configuration is invalid, or the feature `arbiter` is off.
    pub fn device(
        &self,
        section: &Section,
        nodes: &[NodeVotes],
        settings: &Settings,
    ) -> Result<Option<NetSettings>, SettingsError> {
        let cluster = self.cluster.cluster_name.as_deref();
        let device = NetSettings::read(section, settings, nodes, cluster)
            .map_err(|error| self.wrong(error.key(), &error))?;
        if device.is_some() && cfg!(not(feature = "arbiter")) {
            let cause =
                "an arbiter needs the feature `arbiter` of cluster-node, which this program lacks";
            return Err(self.wrong(Some("model"), &cause));
        }
        Ok(device)
    }

    /// The settings for the ring, its links and sockets. The ring's state is persisted in `state_directory`.
    ///
    /// # Errors
    /// When there is no usable key.
    pub fn driver(&self, state_directory: PathBuf) -> Result<DriverConfiguration, SettingsError> {
        let configuration = DriverConfiguration::from_cluster(&self.cluster)?;
        Ok(DriverConfiguration { state_directory, socket_buffer: SOCKET_BUFFER, ..configuration })
    }

    /// Rereads the cluster's encryption key; `None` when encryption is off.
    ///
    /// # Errors
    /// When the key is unreadable or invalid.
    pub fn key(&self) -> Result<Option<Key>, SettingsError> {
        Ok(read_key(&self.cluster)?)
    }
}

/// The name of a node as the configuration has it: the one it was given, or the host name that it is reached by.
fn name_of(node: &ConfiguredNode) -> Option<String> {
    let host = node.written.get(&0).and_then(|written| WrittenAddress::parse(written).name());
    node.name.as_deref().or(host).map(str::to_owned)
}

/// The default state directory.
pub fn default_state() -> &'static Path {
    Path::new(cluster_ipc::endpoint::DEFAULT_STATE)
}

/// The directory of secret resource parameters. With the default state directory this is Pacemaker's location, so a
/// host keeps its secrets when it migrates between the two stacks.
pub fn secrets_of(state: &Path) -> PathBuf {
    match state == default_state() {
        true => cib_text::pacemaker::SECRETS_DIRECTORY.into(),
        false => state.join("secrets"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As Pacemaker names them, so that an existing CIB fits.
    #[test]
    fn nodes_without_a_name_have_their_host_name() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("corosync.conf");
        let node = |id: u32, rest: &str| format!("node {{\n nodeid: {id}\n {rest}\n}}\n");
        let nodes = [
            node(1, "ring0_addr: 127.0.0.1"),
            node(2, "ring0_addr: localhost"),
            node(3, "ring0_addr: 192.0.2.3"),
            node(4, "ring0_addr: 192.0.2.4\n name: dora"),
        ];
        let text = format!(
            "totem {{\n version: 2\n crypto_cipher: none\n}}\nnodelist {{\n{}}}\n",
            nodes.concat()
        );
        std::fs::write(&path, text).unwrap();
        let settings = NodeSettings::read(&Places {
            config: path,
            name: Some("127.0.0.1".to_owned()),
            state: PathBuf::new(),
            ocf_root: PathBuf::new(),
            fence_agents: PathBuf::new(),
            ipc_directory: None,
            schema: String::new(),
            watchdog: None,
            log: LogSettings::default(),
        })
        .unwrap();
        let names: Vec<String> = settings.node_names().into_iter().map(|node| node.name).collect();
        let host = host_name();
        assert_eq!(names, [host.as_str(), "localhost", "3", "dora"]);
        let nameless = [1, 3].into_iter().filter_map(NodeId::new).collect();
        assert_eq!(settings.nameless(), (Some(host), nameless));
    }
}
