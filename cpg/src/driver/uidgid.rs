//! Reads the users and groups that may connect as IPC clients from the files in `uidgid.d`, and resolves their names to
//! ids.

use super::LoadError;
use super::load::parse_file;
use crate::configuration::{ConfigurationError, ConfigurationMap};
use nix::unistd::{Group, User};
use std::io;
use std::path::{Path, PathBuf};

const PREFIX: &str = "uidgid.config.";

/// Completes the map of the file at `path`: afterwards all `uidgid.config.` keys end in a number.
pub(super) fn complete(map: &mut ConfigurationMap, path: &Path) -> Result<(), LoadError> {
    let mut allowed = numbered(map)?;
    for path in files_in(&path.with_file_name("uidgid.d"))? {
        let more = parse_file(&path)?;
        if let Some((key, _)) = more.iter().find(|(key, _)| !key.starts_with(PREFIX)) {
            let text = "uidgid: Can't add subsection different than uidgid".to_owned();
            return Err(refused(&more, key, text));
        }
        allowed.extend(numbered(&more)?.into_iter().map(|(key, _)| (key, 0)));
    }
    map.replace_flags(PREFIX, allowed);
    Ok(())
}

/// The regular files of a directory that need not exist.
fn files_in(directory: &Path) -> Result<Vec<PathBuf>, LoadError> {
    let entries = match std::fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(source) => return Err(LoadError::Read { path: directory.to_owned(), source }),
    };
    let paths = entries.flatten().map(|entry| entry.path());
    let mut files: Vec<PathBuf> = paths.filter(|path| path.is_file()).collect();
    files.sort_unstable();
    Ok(files)
}

/// The map's `uidgid.config.` keys with numbers for names, and their lines.
fn numbered(map: &ConfigurationMap) -> Result<Vec<(String, usize)>, LoadError> {
    let numbered = |(kind, name): (&str, &str)| {
        let key = format!("{PREFIX}{kind}.{name}");
        let (what, id) = match (kind, name.parse().ok()) {
            (_, Some(id)) => ("", Some(id)),
            ("uid", None) => ("user", User::from_name(name).ok().flatten().map(|u| u.uid.as_raw())),
            (_, None) => ("group", Group::from_name(name).ok().flatten().map(|g| g.gid.as_raw())),
        };
        let unknown = || refused(map, &key, format!("uidgid: the {what} '{name}' is not found"));
        let id: u32 = id.ok_or_else(unknown)?;
        Ok((format!("{PREFIX}{kind}.{id}"), map.line(&key).unwrap_or(0)))
    };
    map.under(PREFIX).filter_map(|(rest, _)| rest.split_once('.')).map(numbered).collect()
}

fn refused(map: &ConfigurationMap, key: &str, text: String) -> LoadError {
    let source = Box::new(ConfigurationError::Refused(text));
    ConfigurationError::Placed { place: map.place(key), source }.into()
}
