//! The files with a node's secret parameters.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use agent_process::secrets::{self, MAX_SECRET, SecretError};
use cib_text::digest::md5_hex;
use cluster_configuration::settings::secrets_of;
use cluster_types::files::{AtomicFile, FileError};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde::{Deserialize, Serialize};

use super::{Call, Here};
use crate::files::is_file_name;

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
}

/// The end of the name of the file with a secret's digest.
const SIGN: &str = ".sign";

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
    pub fn files(&self, value: &str) -> [(String, String); 2] {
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

fn entries(directory: &Path) -> io::Result<Vec<String>> {
    fs::read_dir(directory)?.map(|it| Ok(it?.file_name().to_string_lossy().into_owned())).collect()
}

pub fn names(root: &Path) -> io::Result<Vec<Name>> {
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
    pub fn apply(&self, state: &Path) -> Result<(), Error> {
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
