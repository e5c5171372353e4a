//! Turns a builder's settings into those of a node. Settings from code become a `corosync.conf` and a key file in the
//! state directory, which the subsystems and the CLI tools then read as usual.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_configuration::edit::{Device, Document, Edit, EditError};
use cluster_configuration::findings::with_next_step;
use cluster_configuration::sbd::Sbd;
use cluster_configuration::settings::{LogSettings, Places};
use cluster_configuration::{DEFAULT_PORT, NodeSettings};
use cluster_types::files::AtomicFile;

use crate::Error;

const CLUSTER_NAME: &str = "understudy";
/// In bytes.
const MIN_KEY: usize = 128;
const FILE: &str = "corosync.conf";
const KEY_FILE: &str = "authkey";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Peer {
    pub id: u32,
    pub name: String,
    pub host: String,
    pub port: u16,
}

impl Peer {
    /// An invalid port stays part of the host, which is then refused.
    pub fn new(id: u32, name: String, address: &str) -> Peer {
        let split =
            address.rsplit_once(':').filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
        let split =
            split.and_then(|(host, port)| Some((host, port.parse::<NonZeroU16>().ok()?.get())));
        let (host, port) = split.unwrap_or((address, DEFAULT_PORT));
        Peer { id, name, host: host.trim_matches(['[', ']']).to_owned(), port }
    }
}

/// The settings of the ring that a program gives in code.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct Ring {
    pub peers: Vec<Peer>,
    pub key: Option<Vec<u8>>,
    pub token: Option<Duration>,
    pub arbiter: Option<Device>,
    /// Further keys of `corosync.conf`.
    pub keys: Vec<(String, String)>,
}

pub(crate) struct Settings {
    pub name: String,
    pub state: PathBuf,
    pub ring: Ring,
    /// The directory with the files of `init` or `join`.
    pub files: Option<PathBuf>,
    pub sockets: Option<PathBuf>,
    pub ocf_root: PathBuf,
    pub fence_agents: PathBuf,
}

impl Settings {
    /// The caller must hold the state directory, because this writes to it.
    pub fn load(&self) -> Result<NodeSettings, Error> {
        let absolute = |path: &PathBuf| std::path::absolute(path).map_err(Error::settings);
        let state = absolute(&self.state)?;
        let config = match &self.files {
            None => self.ring.write(&self.name, &state)?,
            Some(directory) if self.ring == Ring::default() => absolute(directory)?,
            Some(_) => {
                let text = "`configuration` excludes peers, a key, an arbiter and other settings of the ring";
                return Err(Error::settings(text));
            }
        };
        let mut places = Places {
            config,
            name: Some(self.name.clone()),
            state,
            ocf_root: absolute(&self.ocf_root)?,
            fence_agents: absolute(&self.fence_agents)?,
            ipc_directory: self.sockets.as_ref().map(absolute).transpose()?,
            schema: "pacemaker-3.9".to_owned(),
            watchdog: None,
            log: LogSettings::default(),
        };
        let read = |places: &Places| {
            NodeSettings::read_when_ready(places)
                .map_err(|error| Error::Settings(with_next_step(&error)))
        };
        let mut node = read(&places)?;
        let mut addresses = node.cluster().nodes.iter().flat_map(|node| node.addresses.values());
        if places.ipc_directory.is_none()
            && addresses.all(|address| address.is_loopback() || address.is_unspecified())
        {
            places.ipc_directory = Some(places.state.clone());
            node = read(&places)?;
        }
        if let Some(directory) = &places.ipc_directory {
            fs::create_dir_all(directory).map_err(|error| at(directory, error))?;
        }
        // The program may have no logger that would show a warning.
        if self.files.is_none() && !node.cluster().warnings.is_empty() {
            return Err(Error::Settings(node.cluster().warnings.join("; ")));
        }
        if Sbd::in_use(&node.ipc).is_some() {
            return Err(Error::settings(
                "sbd is in use on this host, and only node-daemon works with it",
            ));
        }
        Ok(node)
    }
}

fn at(path: &Path, error: std::io::Error) -> Error {
    Error::Failed(format!("{}: {error}", path.display()))
}

/// The nodes with their ids and addresses, and the port.
fn membership(file: &Document) -> impl PartialEq {
    let nodes = file.nodes().into_iter().map(|node| (node.id, (node.name, node.addresses)));
    (BTreeMap::from_iter(nodes), file.map().number("totem.interface.0.mcastport"))
}

impl Ring {
    /// Returns the path of `corosync.conf`.
    fn write(&self, name: &str, state: &Path) -> Result<PathBuf, Error> {
        let (path, key_file) = (state.join(FILE), state.join(KEY_FILE));
        if !self.peers.iter().any(|peer| peer.name == name) {
            return Err(Error::Settings(format!("the peers must include this node, {name:?}")));
        }
        if self.peers.iter().any(|peer| peer.port != self.peers[0].port) {
            let text = "all peers need the same port; on one host, give them 127.0.0.1, 127.0.0.2 and so on";
            return Err(Error::settings(text));
        }
        if BTreeSet::from_iter(self.peers.iter().map(|peer| &peer.host)).len() < self.peers.len() {
            return Err(Error::settings("two peers have the same address"));
        }
        let key = self.key.as_ref().ok_or(Error::settings("the cluster's key is missing"))?;
        if key.len() < MIN_KEY {
            return Err(Error::Settings(format!(
                "the key has {} bytes, and needs at least {MIN_KEY}",
                key.len()
            )));
        }
        let token = self.token.map(|token| u32::try_from(token.as_millis())).transpose();
        let token = token.map_err(|_| Error::settings("the token timeout is too long"))?;
        let document = self.document(token, &key_file).map_err(Error::settings)?;
        let has_run = state.join("ring").exists();
        if let Some(stored) = fs::read(&path).ok().and_then(|bytes| Document::parse(&bytes).ok())
            && has_run
            && (membership(&stored) != membership(&document)
                || fs::read(&key_file).is_ok_and(|old| old != *key))
        {
            return Err(Error::Settings(format!(
                "the peers or the key differ from those of the last start, and nodes that disagree on them split the cluster. \
                 To change them, stop all nodes and delete {} on each",
                path.display()
            )));
        }
        let text = document.text();
        for (path, content) in [(&key_file, &key[..]), (&path, text.as_bytes())] {
            // A node with unchanged settings starts on a full disk.
            if !fs::read(path).is_ok_and(|stored| stored == content) {
                AtomicFile::new(path)
                    .mode(0o600)
                    .write(content)
                    .map_err(|error| at(path, error))?;
            }
        }
        Ok(path)
    }

    fn document(&self, token: Option<u32>, key_file: &Path) -> Result<Document, EditError> {
        let Peer { name, host, port, .. } = &self.peers[0];
        let first = std::slice::from_ref(host);
        let mut document = Document::for_one_node(CLUSTER_NAME, name, first, Some(key_file))?;
        for Peer { name, host, .. } in &self.peers[1..] {
            let (name, addresses) = (name.clone(), vec![host.clone()]);
            document = document.edited(&Edit::AddNode { name, addresses })?;
        }
        for (position, peer) in self.peers.iter().enumerate() {
            let key = format!("nodelist.node.{position}.nodeid");
            document = document.with_key(&key, Some(&peer.id.to_string()))?;
        }
        if let Some(arbiter) = &self.arbiter {
            document = document.edited(&Edit::SetDevice(arbiter.clone()))?;
        }
        document = document.with_key("totem.interface.0.mcastport", Some(&port.to_string()))?;
        document = document.with_initial_timing(None)?;
        if let Some(token) = token {
            document = document.edited(&Edit::SetToken(token))?;
        }
        // A starting node with a lower version than its peers would exit.
        document = document.with_key("totem.config_version", None)?;
        self.keys
            .iter()
            .try_fold(document, |document, (key, value)| document.with_key(key, Some(value)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_may_have_a_port() {
        for (address, host, port) in [
            ("anna", "anna", 5405),
            ("anna:7400", "anna", 7400),
            ("anna:0", "anna:0", 5405),
            ("2001:db8::7", "2001:db8::7", 5405),
            ("[2001:db8::7]:7400", "2001:db8::7", 7400),
        ] {
            let peer = Peer::new(1, String::new(), address);
            assert_eq!((&*peer.host, peer.port), (host, port));
        }
    }
}
