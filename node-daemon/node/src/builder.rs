//! The settings with which a program starts its node.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cluster_configuration::edit::Device;
use fencing::name::AgentName;
use lrm::agent::AgentSpec;

use crate::policy::Wanted;
use crate::settings::{Peer, Ring, Settings};
use crate::wiring::Agents;
use crate::{Error, Failure, FenceDevice, Node, Resource, Run, lifecycle};

/// The settings of a node that has not started yet; see [`Node::builder`].
///
/// A node needs either [`peers`](Builder::peers) and a [`key`](Builder::key), or the files of
/// [`configuration`](Builder::configuration). [`start`](Builder::start) checks all settings.
#[must_use]
pub struct Builder {
    pub(crate) settings: Settings,
    policy: Option<Vec<u8>>,
    policy_version: Option<u32>,
    pub(crate) agents: Agents,
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Settings { name, state, ring, .. } = &self.settings;
        let mut builder = f.debug_struct("Builder");
        builder.field("name", name).field("directory", state).field("peers", &ring.peers);
        builder.finish_non_exhaustive()
    }
}

impl Builder {
    pub(crate) fn new(name: &str, state: PathBuf) -> Builder {
        let settings = Settings {
            name: name.to_owned(),
            state,
            ring: Ring::default(),
            files: None,
            sockets: None,
            ocf_root: "/usr/lib/ocf".into(),
            fence_agents: fencing::process::AGENT_DIRECTORY.into(),
        };
        Builder { settings, policy: None, policy_version: None, agents: Agents::default() }
    }

    /// Lists the nodes of the cluster, this one included, each with its name and UDP address. An address is a host
    /// name or an IP address, with a port unless that is 5405. All nodes have the same port, so nodes on one host need
    /// the addresses 127.0.0.1, 127.0.0.2 and so on.
    ///
    /// Only this node's own host name must resolve at the start. That of a peer is looked up whenever the peer is
    /// unreachable, and the peer may return from a new address.
    ///
    /// The nodes get the ids 1, 2, 3 and so on, so give all of them the same list in the same order. Two nodes fail
    /// over if they can fence each other, and both must be up for the cluster to start. For [tasks](Builder::task) they
    /// need an [arbiter](Builder::arbiter).
    ///
    /// The list is fixed: a later start with other peers or another key is refused. [The crate's page](crate#change-the-nodes)
    /// shows how to change them.
    pub fn peers(self, peers: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Builder {
        peers.into_iter().fold(self, |builder, (name, address)| {
            let highest = builder.settings.ring.peers.iter().map(|peer| peer.id).max();
            builder.peer(highest.unwrap_or(0).saturating_add(1), name, address)
        })
    }

    /// Adds a node with this id to the [peers](Builder::peers). A node keeps its id for life, so use this once one has
    /// been removed from the list.
    pub fn peer(mut self, id: u32, name: impl ToString, address: impl ToString) -> Builder {
        self.settings.ring.peers.push(Peer::new(id, name.to_string(), &address.to_string()));
        self
    }

    /// Sets the secret that authenticates and encrypts the cluster's traffic: at least 128 random bytes, the same on
    /// all nodes. The node stores it in its directory.
    pub fn key(mut self, key: impl AsRef<[u8]>) -> Builder {
        self.settings.ring.key = Some(key.as_ref().to_vec());
        self
    }

    /// Sets the token timeout, after which a silent node counts as lost. The default is 2 s, and each node beyond the
    /// second adds 50 ms. A host that can pause for longer needs more, or it gets fenced. It is also the length of the
    /// [tasks'](Builder::task) lease.
    pub fn token_timeout(mut self, timeout: Duration) -> Builder {
        self.settings.ring.token = Some(timeout);
        self
    }

    /// Uses the arbiter on this host, whose vote decides between the halves of a split cluster. `credentials` is a PEM
    /// file with the cluster's certificate, its key and the arbiter's authority, which only its owner may read.
    /// Without [the feature](crate#features) `arbiter`, [`start`](Builder::start) refuses it.
    pub fn arbiter(mut self, host: &str, credentials: impl Into<PathBuf>) -> Builder {
        let (host, tls_file) = (host.to_owned(), Some(credentials.into()));
        self.settings.ring.arbiter = Some(Device { host, port: None, algorithm: None, tls_file });
        self
    }

    /// Sets any key of `corosync.conf`, such as `totem.cluster_name` (by default `understudy`),
    /// `quorum.device.net.port`, or `nodelist.node.0.ring1_addr` for a second link of the first peer.
    pub fn setting(mut self, key: &str, value: impl ToString) -> Builder {
        self.settings.ring.keys.push((key.to_owned(), value.to_string()));
        self
    }

    /// Takes the peers, the key and all other settings of the ring from the `corosync.conf` in this directory, such as
    /// the one that `understudy init` or `join` has written to `/etc/corosync`. The CLI tools can then add and remove
    /// nodes. The file's section `logging` does not apply to the program's logger.
    pub fn configuration(mut self, directory: impl Into<PathBuf>) -> Builder {
        self.settings.files = Some(directory.into());
        self
    }

    /// Sets the policy of a new cluster: its resources, fence devices and constraints, as the TOML of
    /// `understudy apply` or as the XML of a CIB.
    ///
    /// It must pass the checks of [`Node::apply`].
    ///
    /// **A start never changes a cluster that has a configuration.** So nodes of two versions of your program can run
    /// side by side, and an administrator's changes stay. Once it has quorum, the node reports
    /// [`Event::PolicyInEffect`](crate::Event::PolicyInEffect) or
    /// [`Event::PolicyNotApplied`](crate::Event::PolicyNotApplied). Call [`Node::apply`] to change the cluster, or
    /// give the policy a [version](Builder::policy_version).
    pub fn policy(mut self, policy: impl AsRef<[u8]>) -> Builder {
        self.policy = Some(policy.as_ref().to_vec());
        self
    }

    /// Gives the [policy](Builder::policy) a version number. A higher version than the cluster's is
    /// [applied](Node::apply) once all configured nodes are online with it, and
    /// [`Event::PolicyInEffect`](crate::Event::PolicyInEffect) follows.
    ///
    /// If the configuration was changed in any other way since the last version took effect, it stays, and the node
    /// reports [`Event::PolicyNotApplied`](crate::Event::PolicyNotApplied); call [`Node::apply`] to overwrite it. The same
    /// holds if the cluster has no version yet, and another configuration. Standby, maintenance, a stop and a move are
    /// no such changes. A lower version changes nothing.
    pub fn policy_version(mut self, version: u32) -> Builder {
        self.policy_version = Some(version);
        self
    }

    /// Registers the agent `ocf:rust-task:NAME`: a future that runs on one node at a time, and needs no fence device.
    /// [`Node::run`] polls it. Each start calls a clone of `task`.
    ///
    /// The task calls [`Run::ready`] once it serves, and returns after [`Run::stopping`]. To return before that, or to
    /// panic, is a failure. **If it has not returned when its stop timeout or its lease ends, the node ends the
    /// process** with status 70. See [the crate's page](crate#tasks).
    pub fn task<F>(
        mut self,
        name: &str,
        task: impl FnOnce(Run) -> F + Clone + Send + 'static,
    ) -> Builder
    where
        F: Future<Output = Result<(), Failure>> + Send + 'static,
    {
        self.agents.tasks.register(name, task);
        self
    }

    /// Registers the resource agent `ocf:rust:NAME`. `new` is called once for each resource that uses the agent, at
    /// the resource's first operation on this node. A resource does not run on a node that lacks its agent.
    pub fn resource<R: Resource>(
        mut self,
        name: &str,
        new: impl Fn() -> R + Send + 'static,
    ) -> Builder {
        self.agents.resources.register(name, new);
        self
    }

    /// Registers the fence agent `stonith:NAME`. It takes the place of an installed agent of that name.
    pub fn fence_device(mut self, name: &str, device: impl FenceDevice) -> Builder {
        self.agents.fence_devices.insert(name.to_owned(), Arc::new(device));
        self
    }

    /// Sets the root of OCF agents; by default `/usr/lib/ocf`.
    pub fn ocf_root(mut self, directory: impl Into<PathBuf>) -> Builder {
        self.settings.ocf_root = directory.into();
        self
    }

    /// Sets the directory of fence agents; by default `/usr/sbin`.
    pub fn fence_agents(mut self, directory: impl Into<PathBuf>) -> Builder {
        self.settings.fence_agents = directory.into();
        self
    }

    /// Puts the sockets for clients into this directory, so that several nodes can share a host. The CLI tools find
    /// them by `UNDERSTUDY_IPC_DIRECTORY`. Such a node does not use the host's watchdog.
    ///
    /// By default, a node has the host's one set of cluster sockets. If all peers have loopback addresses, as in a
    /// test, the default is the node's own directory.
    pub fn socket_directory(mut self, directory: impl Into<PathBuf>) -> Builder {
        self.settings.sockets = Some(directory.into());
        self
    }

    /// Starts the node on threads of its own. It returns once the node answers [clients](Node::client), and does not
    /// wait for the other nodes. While DNS is down it waits up to a minute for its own address.
    ///
    /// # Errors
    /// When a setting or the policy is invalid, or the directory, the port or the host's sockets are in use. Also if
    /// the process ignores SIGCHLD, since the node could then not learn how an agent has ended.
    pub fn start(self) -> Result<Node, Error> {
        let policy = self.checked_policy()?;
        if ignores_children() {
            return Err(Error::settings(
                "the process ignores SIGCHLD; restore the default action before the node starts",
            ));
        }
        cluster_ipc::server::keep_descriptor_limit();
        lifecycle::start(self.settings, self.agents, policy)
    }

    /// Also checks the names of the agents.
    pub(crate) fn checked_policy(&self) -> Result<Option<Wanted>, Error> {
        let policy = self.policy.as_deref().map(crate::policy::parse).transpose()?;
        if policy.is_none() && self.policy_version.is_some() {
            return Err(Error::settings("a policy version needs a policy"));
        }
        for name in self.agents.resources.names().chain(self.agents.tasks.names()) {
            AgentSpec::new("ocf", Some(cib_text::rust::RESOURCE), name).map_err(Error::settings)?;
        }
        for name in self.agents.fence_devices.keys() {
            let agent = AgentName::new(name).map_err(Error::settings)?;
            if agent.is_watchdog() || agent.is_plugin() {
                return Err(Error::Settings(format!("the fence agent's name {name} is reserved")));
            }
        }
        Ok(policy.map(|policy| Wanted { policy, version: self.policy_version }))
    }
}

fn ignores_children() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status
        .lines()
        .find_map(|line| u128::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (signal_hook::consts::SIGCHLD - 1) & 1 == 1)
}
