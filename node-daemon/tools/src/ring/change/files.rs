//! The calls by which a change reaches the files of each node.

use std::fmt::Display;
use std::fs;
use std::path::{Component, Path, PathBuf};

use cluster_configuration::edit::{Device, Document, Edit};
use cluster_configuration::orders::{Order, give};
use cluster_configuration::settings::{LogSettings, Places};
use cluster_configuration::staged::{self, Staged};
use cluster_configuration::{NodeSettings, SettingsError};
use cpg::configuration::Crypto;
use cpg::security::Key;
use serde::{Deserialize, Serialize};

use super::Change;
use crate::calls::{Call, Here};

fn text(error: impl Display) -> String {
    error.to_string()
}

fn read(here: &Here) -> Result<(Vec<u8>, Document), String> {
    let path = &here.configuration;
    let content = fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let document = Document::parse(&content).map_err(text)?;
    Ok((content, document))
}

fn settings(here: &Here) -> Result<NodeSettings, SettingsError> {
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
#[derive(Serialize, Deserialize)]
pub(crate) struct Read;

impl Call for Read {
    const NAME: &'static str = "ring-read";
    type Answer = String;
    type Error = String;

    fn answer(self, here: &Here) -> Result<String, String> {
        Ok(read(here)?.1.text())
    }
}

/// Answers with the id of this key or else of the node's, and with `None` if encryption is off. Only for the local node.
#[derive(Serialize, Deserialize)]
pub(crate) struct KeyId(pub Option<Vec<u8>>);

impl Call for KeyId {
    const NAME: &'static str = "ring-key-id";
    type Answer = Option<u8>;
    type Error = String;

    fn answer(self, here: &Here) -> Result<Option<u8>, String> {
        let node = settings(here).map_err(text)?;
        match (&node.cluster().crypto, self.0) {
            (Crypto::On { cipher, .. }, Some(key)) => {
                Ok(Some(Key::new(&key, *cipher).map_err(text)?.id()))
            }
            _ => Ok(node.key().map_err(text)?.as_ref().map(Key::id)),
        }
    }
}

/// Stages a change, and answers with the new `corosync.conf`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Stage {
    pub id: u64,
    pub version: u64,
    pub change: Change,
}

impl Call for Stage {
    const NAME: &'static str = "ring-stage";
    type Answer = String;
    type Error = String;

    fn answer(self, here: &Here) -> Result<String, String> {
        let Change { mut edit, key, mut files } = self.change;
        let configuration = std::path::absolute(&here.configuration).map_err(text)?;
        let directory = configuration.parent().unwrap_or(Path::new("/"));
        for (path, _) in &mut files {
            if !path.components().all(|part| matches!(part, Component::Normal(_))) {
                return Err(format!("{} is not below {}", path.display(), directory.display()));
            }
            *path = directory.join(&*path);
        }
        if let Edit::SetDevice(Device { tls_file: Some(path), .. }) = &mut edit {
            *path = directory.join(&*path);
        }
        if let Some(key) = key {
            files.push((key_file(here)?, key));
        }
        let (base, old) = read(here)?;
        let version = self.version.to_string();
        let new =
            old.edited(&edit).and_then(|new| new.with_key("totem.config_version", Some(&version)));
        let new = new.map_err(text)?;
        Staged::create(&configuration, self.id, (&base, &new), &files).map_err(text)?;
        Ok(new.text())
    }
}

fn key_file(here: &Here) -> Result<PathBuf, String> {
    match &settings(here).map_err(text)?.cluster().crypto {
        Crypto::On { key_file, inline_key: None, .. } => Ok(key_file.clone()),
        Crypto::On { .. } => Err("its key is in totem.key; move it to a key file first".to_owned()),
        Crypto::Off => Err("its corosync.conf turns encryption off".to_owned()),
    }
}

/// Removes staged files, unless the node has voted for them and awaits the decision.
#[derive(Serialize, Deserialize)]
pub(crate) struct Discard {
    pub id: u64,
}

impl Call for Discard {
    const NAME: &'static str = "ring-discard";
    type Answer = ();
    type Error = String;

    fn answer(self, here: &Here) -> Result<(), String> {
        let staged = Staged::open(&here.configuration, self.id).ok();
        staged.filter(|it| !it.has_vote()).map_or(Ok(()), |it| it.discard().map_err(text))
    }
}

/// Keeps the node from starting again, and begins its clean shutdown.
#[derive(Serialize, Deserialize)]
pub(crate) struct Retire;

impl Call for Retire {
    const NAME: &'static str = "ring-retire";
    type Answer = ();
    type Error = String;

    fn answer(self, here: &Here) -> Result<(), String> {
        staged::retire(&here.configuration).map_err(text)?;
        give(&here.state, &Order::ShutDown).map(drop).map_err(text)
    }
}
