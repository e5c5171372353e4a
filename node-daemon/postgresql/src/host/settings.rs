//! The administrator's configuration files, and the copy of their settings that replaces them while they have an error.

use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;

use cluster_types::files::AtomicFile;

use super::command::Run;
use super::runtime::Runtime;
use crate::error::{Context, Result, failed};
use crate::parameters::Parameters;

/// Includes either the administrator's files or [`LAST_VALID`].
const CHOICE: &str = "choice.conf";
const LAST_VALID: &str = "last-valid.conf";
/// The last `pg_hba.conf` without an error, and `MODIFIED PATH` of its original.
const VALID_HBA: &str = "last-valid-hba.conf";
const HBA_SOURCE: &str = "hba-source";
/// What PostgreSQL needs to copy logical slots to the replicas.
const SLOT_SYNC: &str = "slot-sync.conf";

/// A line of a configuration file.
pub fn assignment(name: &str, value: &str) -> String {
    format!("{name} = '{}'\n", value.replace('\\', "\\\\").replace('\'', "''").replace('\n', "\\n"))
}

fn include(path: &Path) -> String {
    assignment("include", &path.to_string_lossy())
}

#[derive(Clone, Copy)]
pub struct Settings<'p>(pub &'p Parameters);

impl<'p> Settings<'p> {
    fn runtime(self) -> Runtime<'p> {
        Runtime(&self.0.run)
    }

    /// Begins [`LAST_VALID`], which is of no use after the parameter `config` has changed.
    fn heading(self) -> String {
        format!("# {}", include(&self.0.config))
    }

    fn has_last_valid(self) -> bool {
        self.runtime().get(LAST_VALID).is_some_and(|text| text.starts_with(&self.heading()))
    }

    fn read(self, file: &Path, name: &str) -> Result<String> {
        let Parameters { config, pgdata, .. } = self.0;
        let mut command = self.0.tool("postgres");
        command.args(["-C", name, "-D"]).arg(config.parent().unwrap_or(config));
        command.arg(format!("--config_file={}", file.display()));
        command.arg(format!("--data_directory={}", pgdata.display()));
        // Its message may quote a line with a secret.
        command.text().map_err(|_| {
            failed(format!("PostgreSQL rejects {}; `postgres -C` shows why", config.display()))
        })
    }

    /// Fails if the administrator's files have an error.
    pub fn check(self) -> Result {
        self.read(&self.0.config, "port").map(drop)
    }

    /// A setting's value in the administrator's files, or in their last valid version.
    pub fn value(self, name: &str) -> Result<String> {
        self.read(&self.0.config, name).or_else(|error| match self.has_last_valid() {
            true => self.read(&self.0.run.join(LAST_VALID), name),
            false => Err(error),
        })
    }

    /// The lines with which the server's configuration begins.
    pub fn includes(self) -> String {
        [CHOICE, SLOT_SYNC].map(|name| include(&self.0.run.join(name))).concat()
    }

    /// Creates the files that those lines need.
    pub fn prepare(self) -> Result {
        if !self.runtime().has(SLOT_SYNC) {
            self.runtime().set(SLOT_SYNC, "")?;
        }
        if !self.runtime().has(CHOICE) {
            self.choose()?;
        }
        Ok(())
    }

    /// An error in any file would make PostgreSQL ignore the agent's changes too. Returns whether a reload is due.
    pub fn choose(self) -> Result<bool> {
        let file = match self.has_last_valid() && self.check().is_err() {
            true => &self.0.run.join(LAST_VALID),
            false => &self.0.config,
        };
        self.replace(CHOICE, &include(file))
    }

    pub fn uses_last_valid(self) -> bool {
        self.runtime().get(CHOICE) == Some(include(&self.0.run.join(LAST_VALID)))
    }

    /// Keeps the settings that a server has found in the administrator's files, unless those have an error.
    pub fn keep(self, settings: &[(String, String)]) -> Result {
        let mut text = self.heading();
        text.extend(settings.iter().map(|(name, value)| assignment(name, value)));
        if self.runtime().get(LAST_VALID).as_ref() == Some(&text) {
            return Ok(());
        }
        self.check()?;
        self.write_private(LAST_VALID, text.as_bytes())
    }

    /// Keeps a `pg_hba.conf` in which the server has found no error.
    pub fn keep_hba(self, path: &Path) -> Result {
        let path = path.canonicalize().context(format!("cannot find {}", path.display()))?;
        let file = path.metadata().context(format!("cannot read {}", path.display()))?;
        let source = format!("{}.{} {}", file.mtime(), file.mtime_nsec(), path.display());
        if self.runtime().get(HBA_SOURCE).as_ref() != Some(&source) {
            let rules = self.0.as_user("cat").arg(path).text()?;
            self.write_private(VALID_HBA, rules.as_bytes())?;
            self.runtime().set(HBA_SOURCE, &source)?;
        }
        Ok(())
    }

    /// Runs a start with the last valid `pg_hba.conf`; `None` if there is none. The file that `start` gets then becomes
    /// a link to the administrator's, which the server loads once it is corrected.
    pub fn with_valid_hba(self, start: impl FnOnce(&Path) -> Result) -> Option<Result> {
        let source = self.runtime().get(HBA_SOURCE)?;
        let (original, link) = (source.split_once(' ')?.1, self.0.run.join("hba.conf"));
        let point_to = |target: &Path| {
            AtomicFile::new(&link)
                .no_sync()
                .create_with(|path| symlink(target, path))
                .context(format!("cannot write {}", link.display()))
        };
        let result = point_to(&self.0.run.join(VALID_HBA)).and_then(|()| start(&link));
        Some(point_to(Path::new(original)).and(result))
    }

    /// The file can have passwords, so only the server's user may read it.
    fn write_private(self, name: &str, content: &[u8]) -> Result {
        let path = self.0.run.join(name);
        fs::metadata(self.0.pgdata.join("PG_VERSION"))
            .and_then(|owner| {
                AtomicFile::new(&path).like(&owner).mode(0o600).no_sync().write(content)
            })
            .context(format!("cannot write {}", path.display()))
    }

    /// Returns whether a reload is due.
    pub fn set_slot_sync(self, settings: &[(&str, &str)]) -> Result<bool> {
        let lines = settings.iter().map(|(name, value)| assignment(name, value));
        self.replace(SLOT_SYNC, &String::from_iter(lines))
    }

    fn replace(self, name: &str, text: &str) -> Result<bool> {
        if self.runtime().get(name).unwrap_or_default() == text {
            return Ok(false);
        }
        self.runtime().set(name, text).map(|()| true)
    }
}
