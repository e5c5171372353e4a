//! The member's side of a join: adds the new node without a vote, and removes it again if it does not come up.

use std::fs;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_admin::calls::Here;
use cluster_admin::calls::ring_files::Change;
use cluster_admin::files::at;
use cluster_client::control::Control;
use cluster_configuration::edit::{Document, Edit, EditError};
use cluster_configuration::settings::secrets_of;
use cluster_configuration::{NodeSettings, SettingsError};
use cluster_ipc::control::release::RELEASE;
use cpg::configuration::Crypto;
use quorum::device::net::{TLS_FILE, TlsMode};

use super::messages::{Admitted, Application, Content, Offer, PROMPT, Place, Started, Welcome};
use crate::commands::ring;
use crate::commands::ring::Ring;
use crate::join_channel::{Bytes, Scope, Session};
use crate::setup::{FileError, InvalidName, host, wait_for};

/// How long a new node may take to enter the ring, besides [`TOKEN_TIMEOUTS`].
const RING_TIMEOUT: Duration = Duration::from_secs(15);
/// Links are probed, and rings are formed, in proportion to the token timeout.
const TOKEN_TIMEOUTS: u32 = 5;
/// For the new node to start messaging, and again to take its vote. Other hosts wait meanwhile.
const STEP_TIMEOUT: Duration = Duration::from_secs(120);
/// The largest file that is sent, in bytes.
const MAX_FILE: u64 = 1 << 20;
/// Levels of directories that are sent.
const MAX_DEPTH: usize = 3;

/// Its text is sent to the new node.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("node {0} has no quorum")]
    NoQuorum(String),
    #[error("give one --address for each link, or none; the member has {0:?}")]
    AddressCount(Vec<IpAddr>),
    #[error(
        "{new} is {}, but the member has {} on that link ({own}); choose another with --address",
        kind(new),
        kind(own)
    )]
    AddressKind { new: IpAddr, own: IpAddr },
    #[error(
        "the cluster already has a node {0}. Choose another name with --node; or, if this host \
         replaces that node, use the token from `understudy node replace {0}`"
    )]
    NameTaken(String),
    #[error("the token is for the new host of node {0}; use --node {0}")]
    OtherNode(String),
    #[error("node {0} is running, so it cannot be replaced")]
    Running(String),
    #[error("node {node} did not enter the ring; check that it and all members reach each other on UDP port {}", ports.join(" or "))]
    Unreachable { node: String, ports: Vec<String> },
    #[error("{0}. The cluster has removed the node again.")]
    Withdrawn(Box<Error>),
    #[error(
        "{cause}. The cluster may still list the node, without a vote: {removal}. Repeat the join, or \
         run `understudy ring remove-node {node}` on a member."
    )]
    StillListed { node: String, cause: Box<Error>, removal: Box<ring::Error> },
    #[error("{} on the member exceeds {MAX_FILE} bytes", .0.display())]
    TooLarge(PathBuf),
    #[error("on the member: {0}")]
    Settings(#[from] SettingsError),
    #[error(transparent)]
    Name(#[from] InvalidName),
    #[error(transparent)]
    Edit(#[from] EditError),
    #[error(transparent)]
    Ring(#[from] ring::Error),
    #[error(transparent)]
    Channel(#[from] crate::join_channel::Error),
    #[error(transparent)]
    File(#[from] FileError),
}

/// Returns a line for the log.
pub(crate) fn admit(session: &mut Session<'_>, here: &Here) -> Result<String, Error> {
    let settings = cluster_admin::calls::ring_files::settings(here)?;
    let links: Vec<IpAddr> = settings.cluster().local_node().addresses.values().copied().collect();
    let stored = cluster_admin::preflight::stored_cib(&settings);
    let watchdog = stored.as_ref().and_then(cib_model::configuration::watchdog::Setting::read);
    session.channel.send(&Welcome {
        release: RELEASE.to_owned(),
        links: links.clone(),
        watchdog,
    })?;
    let application: Application = session.channel.receive(PROMPT)?;
    let name = host::name(&application.name)?;
    check_addresses(&application.addresses, &links)?;

    if let Scope::Replacement(node) = session.scope.clone() {
        return match node == name {
            true => replace(session, here, &settings, &application),
            false => Err(Error::OtherNode(node)),
        };
    }

    let mut configuration = read(&here.configuration)?;
    let current = Document::parse(&configuration.bytes.0)?;
    let members = members(here)?;
    let staged = addition(&current, &application, &members)?.map(|change| {
        let staged = ring::stage(&here.state, &change)?;
        staged.check().map(|_| staged)
    });
    let staged = staged.transpose()?;
    if let Some(staged) = &staged {
        configuration.bytes = Bytes(staged.configuration().into());
    }
    let document = Document::parse(&configuration.bytes.0)?;
    document.edited(&Edit::GiveVote(name.clone()))?;
    let offer = offer(here, &settings, configuration)?;
    session.spend()?;
    session.channel.send(&offer)?;
    let Started {} = session.channel.receive(STEP_TIMEOUT)?;

    let warnings = match staged.map(|staged| staged.commit()) {
        None => Vec::new(),
        Some(Ok(applied)) => applied.warnings,
        Some(Err(error)) if error.is_in_doubt() => {
            return Err(withdraw(here, &name, error.into()));
        }
        Some(Err(error)) => return Err(error.into()),
    };
    let new = document.nodes().into_iter().filter(|node| node.name == name).map(|node| node.id);
    let wanted: Vec<u32> = members.into_iter().chain(new).collect();
    if !await_ring(&here.state, |members| wanted.iter().all(|id| members.contains(id))) {
        return Err(withdraw(here, &name, unreachable(&name, &settings)));
    }
    session.channel.send(&Admitted { warnings })?;
    // Ends when the node has its vote and closes the connection.
    let _ = session.channel.receive::<()>(STEP_TIMEOUT);
    Ok(format!("node {name} was added to the ring"))
}

/// The node keeps its entry and its vote. Its addresses change first, which is harmless while it is offline.
fn replace(
    session: &mut Session<'_>,
    here: &Here,
    settings: &NodeSettings,
    Application { name, addresses }: &Application,
) -> Result<String, Error> {
    let mut wanted = members(here)?;
    let mut ring = Ring::open(&here.state).map_err(ring::Error::from)?;
    let node = ring.node(name).map_err(ring::Error::from)?;
    if ring.is_member(node.id) {
        return Err(Error::Running(node.name));
    }
    wanted.push(node.id);
    ring.skipped.push(node.id);
    let addresses = node.addresses.into_keys().zip(addresses.iter().map(IpAddr::to_string));
    let staged =
        ring.stage(&Edit::SetAddresses(node.id.to_string(), addresses.collect()).into())?;
    let bytes = Bytes(staged.check()?.configuration.into());
    let offer = offer(here, settings, Content { bytes, ..read(&here.configuration)? })?;
    session.spend()?;
    let warnings = staged.commit()?.warnings;
    session.channel.send(&offer)?;
    let Started {} = session.channel.receive(STEP_TIMEOUT)?;
    if !await_ring(&here.state, |members| wanted.iter().all(|id| members.contains(id))) {
        return Err(unreachable(name, settings));
    }
    session.channel.send(&Admitted { warnings })?;
    Ok(format!("node {name} has a new host"))
}

/// Waits as long as a node may take to enter the ring, until the ids of the members satisfy the condition.
pub(super) fn await_ring(state: &Path, is_complete: impl Fn(&[u32]) -> bool) -> bool {
    let map = Control::at(state).status().map(|report| report.map).unwrap_or_default();
    let token = map.iter().find(|(key, ..)| key == "runtime.config.totem.token");
    let token = Duration::from_millis(token.and_then(|(.., ms)| ms.parse().ok()).unwrap_or(0));
    let complete =
        || Control::at(state).status().ok()?.ring.filter(|ring| is_complete(&ring.members));
    wait_for(RING_TIMEOUT + token * TOKEN_TIMEOUTS, complete).is_some()
}

fn members(here: &Here) -> Result<Vec<u32>, Error> {
    let quorate = || Control::at(&here.state).status().ok().filter(|report| report.quorate)?.ring;
    let ring = wait_for(Duration::from_secs(5), quorate);
    ring.map(|ring| ring.members).ok_or(Error::NoQuorum(here.node.clone()))
}

fn kind(ip: &IpAddr) -> &'static str {
    match ip {
        _ if ip.is_loopback() && ip.is_ipv4() => "an IPv4 loopback address",
        _ if ip.is_loopback() => "an IPv6 loopback address",
        IpAddr::V4(_) => "an IPv4 address",
        IpAddr::V6(_) => "an IPv6 address",
    }
}

fn check_addresses(addresses: &[IpAddr], links: &[IpAddr]) -> Result<(), Error> {
    if addresses.len() != links.len() {
        return Err(Error::AddressCount(links.to_vec()));
    }
    match addresses.iter().zip(links).find(|(new, own)| kind(new) != kind(own)) {
        Some((&new, &own)) => Err(Error::AddressKind { new, own }),
        None => Ok(()),
    }
}

/// The change that lists the node; `None` if an interrupted join has left its entry.
fn addition(
    current: &Document,
    Application { name, addresses }: &Application,
    members: &[u32],
) -> Result<Option<Change>, Error> {
    let addresses: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
    match current.nodes().into_iter().find(|node| node.name.eq_ignore_ascii_case(name)) {
        None => Ok(Some(Edit::AddNonVoter { name: name.clone(), addresses }.into())),
        Some(node)
            if node.name == *name
                && node.votes == 0
                && node.addresses.values().eq(&addresses)
                && !members.contains(&node.id) =>
        {
            Ok(None)
        }
        Some(node) => Err(Error::NameTaken(node.name)),
    }
}

fn unreachable(name: &str, settings: &NodeSettings) -> Error {
    let cluster = settings.cluster();
    let ends = cluster.addresses(cluster.local_node());
    let ports: Vec<String> = ends.iter().map(|end| end.address.port().to_string()).collect();
    Error::Unreachable { node: name.to_owned(), ports }
}

/// Removes the node's entry again.
fn withdraw(here: &Here, name: &str, cause: Error) -> Error {
    match ring::apply(&here.state, &Edit::RemoveNodes(vec![name.to_owned()]).into()) {
        Ok(_) => Error::Withdrawn(cause.into()),
        Err(error) => {
            Error::StillListed { node: name.to_owned(), cause: cause.into(), removal: error.into() }
        }
    }
}

/// Collects every file that a node needs besides the CIB, which it receives over the ring.
fn offer(here: &Here, settings: &NodeSettings, configuration: Content) -> Result<Offer, Error> {
    let directory = here.configuration.parent().unwrap_or(Path::new("/")).to_owned();
    let mut named = Vec::new();
    if let Crypto::On { key_file, inline_key: None, .. } = &settings.cluster().crypto {
        named.push(("totem.keyfile", key_file.clone()));
    }
    let device = settings.votes()?.1;
    if let Some(device) = device.filter(|device| device.tls != TlsMode::Off) {
        // As when it is read: the default is the NSS database beside the file, and else the file.
        let database = device.tls_file.with_file_name("nssdb");
        let is_default = device.tls_file == Path::new(TLS_FILE);
        let database = (is_default && database.exists()).then_some(database);
        let paths = [device.tls_file].into_iter().chain(database);
        named.extend(paths.map(|path| ("quorum.device.net.tls_file", path)));
    }

    let relative = |path: &Path| path.strip_prefix(&directory).unwrap_or(path).to_owned();
    let mut files = Vec::new();
    for root in named.iter().map(|(_, path)| path).chain([&directory.join("uidgid.d")]) {
        files.extend(
            tree(root, MAX_DEPTH)?.into_iter().map(|path| (Place::Path(relative(&path)), path)),
        );
    }
    let secrets = secrets_of(&here.state);
    for path in tree(&secrets, MAX_DEPTH)? {
        files.push((Place::Secret(path.strip_prefix(&secrets).unwrap_or(&path).to_owned()), path));
    }
    files.extend(tree(&host::remote_key(), 0)?.into_iter().map(|path| (Place::RemoteKey, path)));

    let files = files.into_iter().map(|(place, path)| Ok((place, read(&path)?)));
    let paths = named.iter().map(|(key, path)| ((*key).to_owned(), relative(path)));
    let relative_paths = paths.filter(|(_, path)| path.is_relative()).collect();
    Ok(Offer {
        configuration,
        files: files.collect::<Result<_, Error>>()?,
        relative_paths,
        directory,
    })
}

/// The regular files at or below a path, which need not exist.
fn tree(path: &Path, depth: usize) -> Result<Vec<PathBuf>, Error> {
    if !path.is_dir() || depth == 0 {
        return Ok(path.is_file().then(|| path.to_owned()).into_iter().collect());
    }
    let mut files = Vec::new();
    for entry in path.read_dir().map_err(at(path))? {
        files.extend(tree(&entry.map_err(at(path))?.path(), depth - 1)?);
    }
    Ok(files)
}

/// A group may have another meaning on the new host, so a file is either public or its owner's alone.
fn read(path: &Path) -> Result<Content, Error> {
    let metadata = path.metadata().map_err(at(path))?;
    if metadata.len() > MAX_FILE {
        return Err(Error::TooLarge(path.to_owned()));
    }
    let mode = metadata.permissions().mode();
    let mode = if mode & 0o004 != 0 { 0o644 } else { mode & 0o600 };
    Ok(Content { bytes: Bytes(fs::read(path).map_err(at(path))?), mode })
}
