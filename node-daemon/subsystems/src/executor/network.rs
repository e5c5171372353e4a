//! TLS connections to Pacemaker Remote nodes, authenticated with the cluster's pre-shared key.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::time::Duration;
use std::{io, thread};

use cluster_messages::Now;
use cluster_types::log;
use cluster_types::threads::inherit;
use lrm::remote::{ConnectionError, PresharedKey, RemoteExecutor, TlsError};
use mio::{Interest, Registry, Token};

use super::conversation::Conversation;
use super::links::{LinkEvent, LinkOrder, Links};

/// How often to look whether a name has been resolved.
const LOOK: Duration = Duration::from_millis(10);

/// An attempt to connect, or a connection.
struct Link {
    stage: Stage,
    /// Addresses not yet tried.
    addresses: VecDeque<SocketAddr>,
    conversation: Conversation,
    /// The attempt must have succeeded by then; nothing once it has.
    until: Option<Duration>,
    /// Why the last address failed.
    reason: String,
}

enum Stage {
    /// The name is being resolved.
    Seeking(Receiver<io::Result<Vec<SocketAddr>>>),
    Connected(Box<RemoteExecutor>),
}

/// This node's TLS connections to Pacemaker Remote nodes, opened and closed at the controller's request.
pub struct NetworkLinks {
    /// This node's, for the logs of the others.
    name: String,
    key: PathBuf,
    priorities: String,
    registry: Option<Registry>,
    next_token: usize,
    links: BTreeMap<String, Link>,
    events: VecDeque<(String, LinkEvent)>,
    now: Duration,
}

impl std::fmt::Debug for NetworkLinks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NetworkLinks").field("name", &self.name).finish_non_exhaustive()
    }
}

impl NetworkLinks {
    /// Creates the connection table of a node. The `key` file is reread for each connection. `priorities` is the GnuTLS
    /// priority string that selects the ciphers.
    pub fn new(name: &str, key: PathBuf, priorities: &str) -> NetworkLinks {
        NetworkLinks {
            name: name.to_owned(),
            key,
            priorities: priorities.to_owned(),
            registry: None,
            next_token: 0,
            links: BTreeMap::new(),
            events: VecDeque::new(),
            now: Duration::ZERO,
        }
    }

    fn open(&mut self, node: &str, server: String, port: u16, within: Duration) {
        let (sender, found) = channel();
        let mut addresses = VecDeque::new();
        if let Ok(address) = server.parse::<IpAddr>() {
            addresses.push_back(SocketAddr::new(address, port));
        } else {
            // A resolver may take its time; nobody here has any.
            #[expect(clippy::disallowed_methods, reason = "it runs on a thread")]
            let seek = move || {
                let found = (server.as_str(), port).to_socket_addrs().map(Iterator::collect);
                // Without a listener the attempt is over.
                let _ = sender.send(found);
            };
            if let Err(error) =
                thread::Builder::new().name("resolver".to_owned()).spawn(inherit(seek))
            {
                return self.fail(node, error.to_string(), false);
            }
        }
        let link = Link {
            stage: Stage::Seeking(found),
            addresses,
            conversation: Conversation::new(&self.name),
            until: Some(self.now + within),
            reason: String::new(),
        };
        self.links.insert(node.to_owned(), link);
        self.progress(node);
    }

    fn fail(&mut self, node: &str, reason: String, is_final: bool) {
        self.links.remove(node);
        self.events.push_back((node.to_owned(), LinkEvent::Failed { reason, is_final }));
    }

    fn read_key(&self) -> Result<Arc<PresharedKey>, String> {
        let key = PresharedKey::read(&self.key);
        let key = key.and_then(|key| key.with_priorities(&self.priorities));
        key.map(Arc::new).map_err(|error| error.to_string())
    }

    /// Tries the next address of a node.
    fn connect(&mut self, node: &str) {
        let key = match self.read_key() {
            Ok(key) => key,
            Err(error) => return self.fail(node, error, true),
        };
        let name = self.name.clone();
        let Some(link) = self.links.get_mut(node) else { return };
        let Some(address) = link.addresses.pop_front() else {
            let reason = std::mem::take(&mut link.reason);
            return self.fail(node, reason, false);
        };
        self.next_token += 1;
        let token = Token(self.next_token);
        let connected = RemoteExecutor::connect(address, &key).and_then(|mut executor| {
            if let Some(registry) = &self.registry {
                let both = Interest::READABLE | Interest::WRITABLE;
                registry.register(&mut executor, token, both)?;
            }
            Ok(executor)
        });
        match connected {
            Ok(executor) => {
                link.stage = Stage::Connected(Box::new(executor));
                link.conversation = Conversation::new(&name);
                self.progress(node);
            }
            Err(ConnectionError::Tls(error @ TlsError::NoLibrary(_))) => {
                self.fail(node, error.to_string(), true);
            }
            Err(error) => {
                link.reason = format!("{address}: {error}");
                self.connect(node);
            }
        }
    }

    /// Lets a link go on as far as it can.
    fn progress(&mut self, node: &str) {
        let Some(link) = self.links.get_mut(node) else { return };
        let exchanged = match &mut link.stage {
            Stage::Seeking(_) if !link.addresses.is_empty() => return self.connect(node),
            Stage::Seeking(found) => match found.try_recv() {
                Ok(Ok(addresses)) if addresses.is_empty() => {
                    return self.fail(
                        node,
                        "the host name resolves to no address".to_owned(),
                        false,
                    );
                }
                Ok(Ok(addresses)) => {
                    link.addresses.extend(addresses);
                    return self.connect(node);
                }
                Ok(Err(error)) => return self.fail(node, error.to_string(), false),
                Err(TryRecvError::Disconnected) => {
                    return self.fail(node, "the name resolver thread exited".to_owned(), false);
                }
                Err(TryRecvError::Empty) => Ok(()),
            },
            Stage::Connected(executor) => exchange(executor, &mut link.conversation),
        };
        while let Some(event) = link.conversation.poll_event() {
            match event {
                LinkEvent::Opened { .. } => link.until = None,
                LinkEvent::Failed { reason, is_final } => {
                    return self.fail(node, reason, is_final);
                }
                _ => {}
            }
            self.events.push_back((node.to_owned(), event));
        }
        let is_open = link.until.is_none();
        match exchanged {
            Err(error) if is_open => {
                log::warn!("executor: lost the connection to remote node {node}: {error}");
                self.links.remove(node);
                self.events.push_back((node.to_owned(), LinkEvent::Lost));
            }
            Err(error) => {
                link.reason = error.to_string();
                self.connect(node);
            }
            Ok(()) if link.until.is_some_and(|until| until <= self.now) => {
                self.fail(node, "connection timed out".to_owned(), false);
            }
            Ok(()) => {}
        }
    }
}

/// Sends what is to be sent, and takes what has come.
fn exchange(
    executor: &mut RemoteExecutor,
    conversation: &mut Conversation,
) -> Result<(), ConnectionError> {
    loop {
        while let Some((message, about)) = conversation.poll_message() {
            let number = executor.send(message)?;
            conversation.sent(number, about);
        }
        match executor.receive()? {
            Some(Ok(message)) => conversation.received(message),
            Some(Err(error)) => {
                log::warn!("executor: ignoring an invalid message from a remote executor: {error}")
            }
            None => return Ok(()),
        }
    }
}

impl Links for NetworkLinks {
    fn register(&mut self, registry: &Registry, first: usize) -> io::Result<()> {
        self.registry = Some(registry.try_clone()?);
        self.next_token = first;
        Ok(())
    }

    fn order(&mut self, now: Now, node: &str, order: LinkOrder) {
        self.now = now.elapsed;
        match order {
            LinkOrder::Open { server, port, within } => {
                self.links.remove(node);
                self.open(node, server, port, within);
            }
            LinkOrder::Close => drop(self.links.remove(node)),
            order => {
                let Some(link) = self.links.get_mut(node) else { return };
                link.conversation.order(order);
                self.progress(node);
            }
        }
    }

    fn check_watchdog(&mut self, now: Now, node: &str, timeout: &str) {
        self.now = now.elapsed;
        let Some(link) = self.links.get_mut(node) else { return };
        link.conversation.check_watchdog(timeout);
        self.progress(node);
    }

    fn poll_event(&mut self) -> Option<(String, LinkEvent)> {
        self.events.pop_front()
    }

    fn turn(&mut self, now: Now) {
        self.now = now.elapsed;
        for node in self.links.keys().cloned().collect::<Vec<_>>() {
            self.progress(&node);
        }
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let seeks = |link: &Link| matches!(link.stage, Stage::Seeking(_));
        let look = self.links.values().any(seeks).then_some(self.now + LOOK);
        self.links.values().filter_map(|link| link.until).chain(look).min()
    }
}
