//! A file that stands for the cluster's CIB, and the environment variables that select it.

use std::ffi::OsString;
use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};

use cib_model::acl::with_schema;
use cib_model::operation::{CallOptions, Context, Operation, OperationError, Request, process};
use cib_model::{CibVersion, Document, schema, validate};
use cluster_policy::input::{Compression, read};
use cluster_policy::time::now;
use cluster_policy::{Store, StoreError};
use cluster_types::files::AtomicFile;

use crate::host::{Connection, Failure, Host};

/// Names the user whose ACLs apply.
pub const USER_VARIABLE: &str = "CIB_user";
/// Name a cluster that Pacemaker's tools reach over TCP.
pub const REMOTE_VARIABLES: [&str; 2] = ["CIB_server", "CIB_port"];

/// An environment variable, unless it is empty.
pub fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// The file to use instead of the cluster's CIB, unless there is a [`shadow`].
pub fn plain_file() -> Option<PathBuf> {
    variable("CIB_file").map(PathBuf::from)
}

/// The name of the active copy of `crm_shadow`.
pub fn shadow() -> Option<String> {
    variable("CIB_shadow").map(|name| name.to_string_lossy().into_owned())
}

fn user() -> Option<String> {
    variable(USER_VARIABLE).map(|name| name.to_string_lossy().into_owned())
}

/// Filters a CIB by the ACLs of `CIB_user`.
///
/// # Errors
/// When the user may read none of it.
pub fn visible(host: &dyn Host, document: Document) -> Result<Document, Failure> {
    match user() {
        None => Ok(document),
        Some(_) => FileCib::new(host, PathBuf::new(), document).whole().map(with_schema),
    }
}

/// A CIB that is read from a file, changed in memory and then saved.
pub struct FileCib<'h> {
    host: &'h dyn Host,
    path: PathBuf,
    document: Document,
    changed: bool,
    /// The user whose ACLs apply.
    pub user: Option<String>,
}

impl<'h> FileCib<'h> {
    fn new(host: &'h dyn Host, path: PathBuf, document: Document) -> Self {
        FileCib { host, path, document, changed: false, user: user() }
    }

    pub fn open(host: &'h dyn Host, path: PathBuf) -> Result<Self, Failure> {
        let text = read(&path).map_err(|error| {
            match error.kind() {
                std::io::ErrorKind::FileTooLarge => eprintln!("{}: {error}", path.display()),
                _ => log::debug!("{}: {error}", path.display()),
            }
            Failure::of(-6)
        })?;
        let mut document = cluster_policy::input::cib::parse(text).map_err(|error| {
            if error.is_limit() {
                eprintln!("{}: {error}", path.display());
            }
            Failure::of(-203)
        })?;
        let schema = schema::claimed(&document).map_err(|_| Failure::of(-203))?;
        if document.root().name() == "cib" && document.root().child("status").is_none() {
            let root = document.root_id();
            document.append_element(root, "status");
        }
        if !validate::conforms(&document, schema) {
            return Err(Failure::of(-203));
        }
        Ok(FileCib::new(host, path, document))
    }

    /// The whole CIB, filtered by the user's ACLs.
    pub fn whole(&mut self) -> Result<Document, Failure> {
        match self.user {
            None => Ok(self.document.clone()),
            Some(_) => self.call(Request::new(Operation::Query))?.ok_or_else(|| Failure::of(-71)),
        }
    }

    /// Performs a request as the user, and returns its output.
    pub fn call(&mut self, mut request: Request) -> Result<Option<Document>, Failure> {
        request.options.0 |= CallOptions::NO_MTIME.0;
        request.user.clone_from(&self.user);
        let operation = request.operation;
        let groups = self.user.as_deref().map(|user| self.host.groups_of(user)).unwrap_or_default();
        let groups: Vec<&str> = groups.iter().map(String::as_str).collect();
        let context = Context { now: now(), groups: &groups, ..Context::default() };
        let outcome = process(&self.document, &request, &context);
        match outcome.document {
            Some(document) => self.document = document,
            None if outcome.result.is_ok() && operation == Operation::Replace => {
                self.raise_version(&request.data)
            }
            None => {}
        }
        match outcome.result {
            Ok(()) => {
                self.changed |= operation.modifies();
                Ok(outcome.output)
            }
            Err(error) => Err(Failure {
                output: outcome.output.map(Box::new),
                ..Failure::of(OperationError::code(error))
            }),
        }
    }

    /// As with Pacemaker's tools, an identical replacement still gets a new version: `epoch` for an object of the
    /// configuration, `num_updates` for a whole section.
    fn raise_version(&mut self, data: &Option<Document>) {
        let Some(name) = data.as_ref().map(|data| data.root().name()) else { return };
        let version = CibVersion::of(self.document.root(), 0);
        let root = self.document.root_id();
        let changes = match name {
            "cib" => return,
            "configuration" | "status" => [("num_updates", version.num_updates + 1)].to_vec(),
            _ => [("epoch", version.epoch + 1), ("num_updates", 0)].to_vec(),
        };
        for (name, value) in changes {
            self.document.set_attribute(root, name, &value.to_string());
        }
    }
}

impl Store for FileCib<'_> {
    fn query(&mut self) -> Result<Document, StoreError> {
        self.whole().map_err(refusal)
    }

    fn patch(&mut self, patch: Document) -> Result<(), StoreError> {
        let request = Request { data: Some(patch), ..Request::new(Operation::ApplyPatch) };
        self.call(request).map(drop).map_err(refusal)
    }
}

fn refusal(failure: Failure) -> StoreError {
    StoreError::Refused {
        code: failure.code,
        reason: Some(failure.text().to_owned()),
        output: None,
    }
}

impl Connection for FileCib<'_> {
    fn save(&mut self) -> std::io::Result<()> {
        if !self.changed {
            return Ok(());
        }
        let bytes = compressed_like(&self.path, self.document.to_xml())?;
        // Programs such as `pcs -f` keep the file open and read it again: it must stay the same one.
        let mut file = OpenOptions::new().write(true).open(&self.path)?;
        file.write_all(&bytes)?;
        if file.metadata()?.is_file() {
            file.set_len(bytes.len() as u64)?;
            file.sync_all()?;
        }
        Ok(())
    }
}

/// Replaces a file atomically, preserving its owner and permissions. A new file is accessible to its owner only.
///
/// # Errors
/// When the file cannot be written or renamed.
pub fn write(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    // A pipe or device is written to, and a link stays a link.
    match std::fs::metadata(path) {
        Ok(old) if !old.is_file() => std::fs::write(path, bytes),
        Ok(old) => AtomicFile::new(&path.canonicalize()?).like(&old).write(bytes),
        Err(_) => AtomicFile::new(path).write(bytes),
    }
}

/// New content for a file, in that file's format. As with Pacemaker's tools, the name `*.bz2` also selects bzip2.
pub(crate) fn compressed_like(path: &Path, text: String) -> std::io::Result<Vec<u8>> {
    match Compression::of_file(path)? {
        None if path.extension().is_none_or(|extension| extension != "bz2") => Ok(text.into()),
        None | Some(Compression::Bzip2) => {
            let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::best());
            encoder.write_all(text.as_bytes())?;
            encoder.finish()
        }
        Some(_) => Err(std::io::Error::other(
            "only plain and bzip2 files are changed in place; decompress it first",
        )),
    }
}
