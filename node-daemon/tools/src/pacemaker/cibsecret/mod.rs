//! The files with secret parameters. The node that runs an agent reads its own, so they must match on all nodes.

pub mod cli;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Duration;

use cib_text::digest::md5_hex;
use cluster_admin::calls::secrets::{List, Name, Store, get, names};
use cluster_admin::calls::{CallError, ask_when_free, secrets};
use cluster_cli::peers;
use cluster_cli::peers::Unreachable;
use cluster_cli::shell::quoted;
use cluster_client::ClientError;
use cluster_configuration::settings::secrets_of;
use cluster_types::files::FileError;

const TIMEOUT: Duration = Duration::from_secs(60);
/// Replaces the directory `$d` once the tar archive on standard input is complete.
const RECEIVE: &str = r#"set -e; umask 077; rm -rf "$d.new"; mkdir -p "$d.new"; tar -C "$d.new" -mxf -; rm -rf "$d.old"; [ ! -e "$d" ] || mv "$d" "$d.old"; mv "$d.new" "$d"; rm -rf "$d.old""#;

#[derive(Debug, Clone, Copy)]
pub struct Options<'o> {
    pub state: &'o Path,
    /// Leave the other nodes alone.
    pub local: bool,
    /// The remote shell, if not ssh.
    pub rsh: Option<&'o str>,
}

#[derive(Debug)]
pub enum Event {
    NotCopied { node: String, error: Unreachable },
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Secret(#[from] secrets::Error),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("failed to list the other nodes: {0}; nothing was changed")]
    Nodes(#[from] ClientError),
    /// The secrets of this node cannot all be read.
    #[error("{0}; nothing was copied, so the other nodes may have different secrets")]
    NothingCopied(Box<Error>),
    #[error("failed to copy secrets to these nodes: {}; run `cibsecret sync` here when they are reachable", nodes.join(" "))]
    NotCopied { nodes: Vec<String>, are_offline: bool },
}

/// Makes a change on this node, if one is given, and then gives the other nodes exactly the secrets of this one.
pub fn sync(
    options: &Options,
    change: Option<Store>,
    on_event: &mut dyn FnMut(Event),
) -> Result<(), Error> {
    let Options { state, local, rsh } = *options;
    let others = if local { Vec::new() } else { peers::list(state, "cibsecret")?.1 };
    change.map_or(Ok(()), |change| change.apply(state))?;
    if others.is_empty() {
        return Ok(());
    }
    let root = secrets_of(state);
    let read = || -> Result<_, Error> {
        // A missing directory is an error: a new node must not erase the secrets of all others.
        let names = names(&root).map_err(FileError::at(&root))?.into_iter();
        let values = names.map(|name| get(state, &name).map(|value| (name, value)));
        let values = values.collect::<Result<_, _>>()?;
        Ok((pack(&values).map_err(FileError::at(&root))?, values))
    };
    let (archive, values) = read().map_err(|error| Error::NothingCopied(error.into()))?;
    let receive = format!("d={}; {RECEIVE}", quoted(&root.to_string_lossy()));
    let (mut nodes, mut are_offline) = (Vec::new(), true);
    for node in others {
        if let Err(call) = copy(state, &node, &values)
            && let Err(shell) = peers::run(rsh, &node, &receive, &archive)
        {
            are_offline &= is_offline(state, &node);
            nodes.push(node.clone());
            on_event(Event::NotCopied { node, error: Unreachable { call, shell } });
        }
    }
    if nodes.is_empty() { Ok(()) } else { Err(Error::NotCopied { nodes, are_offline }) }
}

/// A secret call does not show that on an unencrypted ring.
fn is_offline(state: &Path, node: &str) -> bool {
    let answer = ask_when_free(state, node, &cluster_admin::calls::Version, TIMEOUT);
    matches!(answer, Err(CallError::NotAMember | CallError::UnknownNode))
}

fn copy(state: &Path, node: &str, values: &BTreeMap<Name, String>) -> Result<(), CallError> {
    let mut digests = BTreeMap::from_iter(ask_when_free(state, node, &List {}, TIMEOUT)?);
    let store = |name, value| ask_when_free(state, node, &Store { name, value }, TIMEOUT);
    for (name, value) in values {
        if digests.remove(name).flatten() != Some(md5_hex(value)) {
            store(name.clone(), Some(value.clone()))?;
        }
    }
    digests.into_keys().try_for_each(|name| store(name, None))
}

fn pack(values: &BTreeMap<Name, String>) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, value) in values {
        for (file, text) in name.files(value) {
            peers::append(&mut archive, &Path::new(&name.resource).join(file), text.as_bytes())?;
        }
    }
    archive.into_inner()
}
