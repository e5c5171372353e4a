//! The calls by which a change reaches the files of each node.

use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use cluster_client::control::{self, Control, Order};
use cluster_configuration::edit::{Device, Document, Edit, EditError};
use cluster_configuration::settings::{LogSettings, Places};
use cluster_configuration::staged::{self, Staged};
use cluster_configuration::{NodeSettings, SettingsError};
use cluster_types::files::FileError;
use cpg::configuration::Crypto;
use cpg::security::Key;
use serde::{Deserialize, Serialize};

use super::sealing;
use crate::calls::{Call, Here};
use crate::files::{at, unless_missing};

/// What to change on every node. It may hold secrets, so it has no `Debug`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Change {
    pub edit: Edit,
    /// New content of the key file. It travels only as [`Stage::sealed_key`].
    #[serde(skip)]
    pub key: Option<Vec<u8>>,
    /// Private files to write, relative to the directory of `corosync.conf`.
    pub files: Vec<(PathBuf, Vec<u8>)>,
}

impl From<Edit> for Change {
    fn from(edit: Edit) -> Change {
        Change { edit, key: None, files: Vec::new() }
    }
}

/// A failure on the addressed node.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{} is not below the directory of corosync.conf", .0.display())]
    OutsideDirectory(PathBuf),
    #[error("its key is in totem.key; move it to a key file first")]
    InlineKey,
    #[error("its corosync.conf turns encryption off")]
    NotEncrypted,
    #[error(transparent)]
    Settings(#[from] SettingsError),
    #[error(transparent)]
    Edit(#[from] EditError),
    #[error(transparent)]
    Control(#[from] control::Error),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

fn read(here: &Here) -> Result<(Vec<u8>, Document), Error> {
    let path = &here.configuration;
    let content = fs::read(path).map_err(at(path))?;
    let document = Document::parse(&content)?;
    Ok((content, document))
}

/// The node's configuration as its file has it now.
pub fn settings(here: &Here) -> Result<NodeSettings, SettingsError> {
    let read = |name| {
        NodeSettings::read(&Places {
            config: here.configuration.clone(),
            name,
            state: here.state.clone(),
            ocf_root: here.ocf_root.clone(),
            fence_agents: here.fence_agents.clone(),
            ipc_directory: None,
            schema: String::new(),
            watchdog: None,
            log: LogSettings::default(),
        })
    };
    // The node list may not have the node's name.
    read(Some(here.node.clone())).or_else(|_| read(None))
}

/// Answers with the node's `corosync.conf`.
#[derive(Clone, Serialize, Deserialize)]
pub struct Read;

impl Call for Read {
    const NAME: &'static str = "ring-read";
    type Answer = String;
    type Error = Error;

    fn answer(self, here: &Here) -> Result<String, Error> {
        Ok(read(here)?.1.text())
    }
}

/// Answers with the id of the node's key, and with `None` if encryption is off. Only for the local node.
#[derive(Clone, Serialize, Deserialize)]
pub struct KeyId;

impl Call for KeyId {
    const NAME: &'static str = "ring-key-id";
    type Answer = Option<u8>;
    type Error = Error;

    fn answer(self, here: &Here) -> Result<Option<u8>, Error> {
        Ok(settings(here)?.key()?.as_ref().map(Key::id))
    }
}

/// Stages a change, and answers with the new `corosync.conf`.
#[derive(Serialize, Deserialize)]
pub struct Stage {
    pub id: u64,
    pub version: u64,
    pub change: Change,
    /// The change's key, encrypted for the addressed node.
    pub sealed_key: Option<Vec<u8>>,
}

impl Call for Stage {
    const NAME: &'static str = "ring-stage";
    type Answer = String;
    type Error = Error;

    fn answer(self, here: &Here) -> Result<String, Error> {
        let Change { mut edit, mut files, .. } = self.change;
        let configuration = std::path::absolute(&here.configuration)?;
        let directory = configuration.parent().unwrap_or(Path::new("/"));
        for (path, _) in &mut files {
            if !path.components().all(|part| matches!(part, Component::Normal(_))) {
                return Err(Error::OutsideDirectory(path.clone()));
            }
            *path = directory.join(&*path);
        }
        if let Edit::SetDevice(Device { tls_file: Some(path), .. }) = &mut edit {
            *path = directory.join(&*path);
        }
        if let Some(sealed) = self.sealed_key {
            let key = sealing::open(&sealed, here)?;
            files.push((key_file(here)?, key));
        }
        let (base, old) = read(here)?;
        let version = self.version.to_string();
        let new = old.edited(&edit)?.with_key("totem.config_version", Some(&version))?;
        Staged::create(&configuration, self.id, (&base, &new), &files)?;
        Ok(new.text())
    }
}

fn key_file(here: &Here) -> Result<PathBuf, Error> {
    match &settings(here)?.cluster().crypto {
        Crypto::On { key_file, inline_key: None, .. } => Ok(key_file.clone()),
        Crypto::On { .. } => Err(Error::InlineKey),
        Crypto::Off => Err(Error::NotEncrypted),
    }
}

/// Removes staged files, unless the node has voted for them and awaits the decision.
#[derive(Clone, Serialize, Deserialize)]
pub struct Discard {
    pub id: u64,
}

impl Call for Discard {
    const NAME: &'static str = "ring-discard";
    type Answer = ();
    type Error = Error;

    fn answer(self, here: &Here) -> Result<(), Error> {
        let staged = Staged::open(&here.configuration, self.id).ok();
        staged.filter(|it| !it.has_vote()).map_or(Ok(()), |it| Ok(it.discard()?))
    }
}

/// Keeps the node from starting again, deletes its certificate for the arbiter, and begins its clean shutdown.
#[derive(Serialize, Deserialize)]
pub struct Retire;

impl Call for Retire {
    const NAME: &'static str = "ring-retire";
    type Answer = ();
    type Error = Error;

    fn answer(self, here: &Here) -> Result<(), Error> {
        staged::retire(&here.configuration)?;
        let credentials = here.configuration.with_file_name(crate::calls::arbiter::CREDENTIALS);
        unless_missing(fs::remove_file(&credentials)).map_err(at(&credentials))?;
        Control::at(&here.state).order(&Order::ShutDown)?;
        Ok(())
    }
}
