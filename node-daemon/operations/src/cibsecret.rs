//! The files with secret parameters. The node that runs an agent reads its own, so they must match on all nodes.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::Duration;

use agent_process::secrets::{self, MAX_SECRET, SecretError};
use cib_text::digest::md5_hex;
use cluster_client::ClientError;
use cluster_configuration::settings::secrets_of;
use cluster_policy::input::FileError;
use cluster_types::files::AtomicFile;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde::{Deserialize, Serialize};

use crate::calls::{Call, CallError, Here};
use crate::peers::{self, Unreachable, ask, is_file_name};
use crate::shell::quoted;

const TIMEOUT: Duration = Duration::from_secs(60);
/// The end of the name of the file with a secret's digest.
const SIGN: &str = ".sign";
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
    #[error("invalid resource or parameter name")]
    InvalidName,
    #[error("a secret cannot end in white space, or be longer than {MAX_SECRET} bytes")]
    InvalidValue,
    #[error("{} of {} does not match its digest; set it again", .0.parameter, .0.resource)]
    Damaged(Name),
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

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Name {
    pub resource: String,
    pub parameter: String,
}

impl Name {
    pub fn is_valid(&self) -> bool {
        is_file_name(&self.resource) && is_file_name(&self.parameter)
    }

    /// The names and contents of its files, in the resource's directory.
    fn files(&self, value: &str) -> [(String, String); 2] {
        [
            (self.parameter.clone(), value.to_owned()),
            (self.parameter.clone() + SIGN, md5_hex(value)),
        ]
    }
}

/// The value on this node, if it matches its digest.
pub fn get(state: &Path, name: &Name) -> Result<String, Error> {
    secrets::read(&secrets_of(state), &name.resource, &name.parameter).map_err(
        |error| match error {
            SecretError::Read { path, error } => FileError { path, error }.into(),
            SecretError::TooLong { path } => {
                FileError::at(&path)(ErrorKind::FileTooLarge.into()).into()
            }
            SecretError::Checksum => Error::Damaged(name.clone()),
            SecretError::Name => Error::InvalidName,
        },
    )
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
    let answer = ask(state, node, &crate::calls::Version, TIMEOUT);
    matches!(answer, Err(CallError::NotAMember | CallError::UnknownNode))
}

fn copy(state: &Path, node: &str, values: &BTreeMap<Name, String>) -> Result<(), CallError> {
    let mut digests = BTreeMap::from_iter(ask(state, node, &List {}, TIMEOUT)?);
    let store = |name, value| ask(state, node, &Store { name, value }, TIMEOUT);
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

fn entries(directory: &Path) -> io::Result<Vec<String>> {
    fs::read_dir(directory)?.map(|it| Ok(it?.file_name().to_string_lossy().into_owned())).collect()
}

fn names(root: &Path) -> io::Result<Vec<Name>> {
    let mut names = Vec::new();
    for resource in entries(root)?.into_iter().filter(|name| root.join(name).is_dir()) {
        let name =
            |parameter: &str| Name { resource: resource.clone(), parameter: parameter.into() };
        let files = entries(&root.join(&resource))?;
        names.extend(
            files.iter().filter_map(|it| it.strip_suffix(SIGN)).map(name).filter(Name::is_valid),
        );
    }
    Ok(names)
}

fn or_default_if_missing<T: Default>(result: io::Result<T>) -> io::Result<T> {
    result.or_else(|it| if it.kind() == ErrorKind::NotFound { Ok(T::default()) } else { Err(it) })
}

/// Lists the secrets of a node with their digests. A damaged one has none.
#[derive(Serialize, Deserialize)]
pub struct List {}

impl Call for List {
    const NAME: &'static str = "secret-list";
    const SECRET: bool = true;
    type Answer = Vec<(Name, Option<String>)>;
    type Error = FileError;

    fn answer(self, here: &Here) -> Result<Self::Answer, FileError> {
        let root = secrets_of(&here.state);
        let names = or_default_if_missing(names(&root)).map_err(FileError::at(&root))?;
        Ok(names.iter().map(|it| (it.clone(), get(&here.state, it).ok().map(md5_hex))).collect())
    }
}

/// Sets or deletes a secret on one node.
#[derive(Serialize, Deserialize)]
pub struct Store {
    pub name: Name,
    pub value: Option<String>,
}

impl Call for Store {
    const NAME: &'static str = "secret-store";
    const SECRET: bool = true;
    type Answer = ();
    type Error = Error;

    fn answer(self, here: &Here) -> Result<(), Error> {
        self.apply(&here.state)
    }
}

impl Store {
    fn apply(&self, state: &Path) -> Result<(), Error> {
        let directory = secrets_of(state).join(&self.name.resource);
        let result = match &self.value {
            _ if !self.name.is_valid() => return Err(Error::InvalidName),
            Some(value) if value.len() as u64 > MAX_SECRET || value.trim_end() != value => {
                return Err(Error::InvalidValue);
            }
            Some(value) => replace(&directory, &self.name.files(value)),
            None => self.name.files("").iter().map(|(file, _)| directory.join(file)).try_for_each(
                |path| {
                    or_default_if_missing(
                        fs::remove_file(&path)
                            .and_then(|()| cluster_types::files::sync_parent(&path)),
                    )
                },
            ),
        };
        Ok(result.map_err(FileError::at(&directory))?)
    }
}

/// Replaces files together, because an agent fails while a value does not match its digest.
fn replace(directory: &Path, files: &[(String, String)]) -> io::Result<()> {
    let create = |path: &Path| DirBuilder::new().recursive(true).mode(0o700).create(path);
    create(directory)?;
    let (root, new) = (File::open(directory.with_file_name(""))?, directory.with_file_name(".new"));
    root.lock()?;
    or_default_if_missing(fs::remove_dir_all(&new))?;
    create(&new)?;
    entries(directory)?
        .iter()
        .try_for_each(|it| fs::hard_link(directory.join(it), new.join(it)))?;
    files
        .iter()
        .try_for_each(|(it, text)| AtomicFile::new(&new.join(it)).write(text.as_bytes()))?;
    // Not every file system can exchange directories.
    if renameat_with(CWD, &new, CWD, directory, RenameFlags::EXCHANGE).is_err() {
        files.iter().try_for_each(|(it, _)| fs::rename(new.join(it), directory.join(it)))?;
        File::open(directory)?.sync_all()?;
    }
    root.sync_all()?;
    fs::remove_dir_all(new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_name_or_value_writes_nothing() {
        let state = tempfile::tempdir().unwrap();
        for (resource, parameter, value) in
            [("..", "p", "v"), ("r", "../../p", "v"), ("r", "p", "v ")]
        {
            let name = Name { resource: resource.into(), parameter: parameter.into() };
            assert!(Store { name, value: Some(value.into()) }.apply(state.path()).is_err());
        }
        assert_eq!(entries(state.path()).unwrap(), [""; 0]);
    }
}
