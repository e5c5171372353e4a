//! The CIB a tool works on: a file, or the cluster's.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};

use cib_model::model::CibVersion;
use cib_model::operation::{CallOptions, Context, Operation, OperationError, Request, process};
use cib_model::{Document, schema, validate};
use cluster_client::cib::{Cib, CibError, with_schema};
use cluster_client::edit::Edit;
use cluster_client::{ClientError, Place};
use cluster_files::AtomicFile;
use cluster_ipc::parts::MessageError;
use cluster_ipc::server::groups_of;

pub use cluster_client::cib::Call;
pub use cluster_client::now;
pub use cluster_operations::input::{LARGEST, cause, read};

use super::exit;

/// Names a file to be used instead of the cluster's CIB.
const FILE_VARIABLE: &str = "CIB_file";
/// Names a copy of the CIB, made by `crm_shadow`, to be used instead; it comes first.
const SHADOW_VARIABLE: &str = "CIB_shadow";
/// Names the user on whose behalf files are read and changed, as far as their access control lets it.
pub(crate) const USER_VARIABLE: &str = "CIB_user";
/// Name a cluster that Pacemaker's tools reach over TCP.
const REMOTE_VARIABLES: [&str; 2] = ["CIB_server", "CIB_port"];
/// Names the directory of such copies.
const SHADOW_DIRECTORY_VARIABLE: &str = "CIB_shadow_dir";
/// Where root and the cluster's user have them otherwise, as the classic tools do.
const SHADOW_DIRECTORY: &str = "/var/lib/pacemaker/cib";

/// An error in accessing the CIB, or a request that it rejected.
#[derive(Debug)]
pub struct Failure {
    /// Negative code of the CIB manager.
    pub code: i32,
    /// The XML returned with the error.
    pub output: Option<Box<Document>>,
}

impl Failure {
    fn of(code: i32) -> Failure {
        Failure { code, output: None }
    }

    /// The error message, as Pacemaker's tools print it.
    pub fn text(&self) -> &'static str {
        exit::text_of_cib(self.code)
    }

    /// The tool's exit code for this error.
    pub fn exit(&self) -> u8 {
        exit::of_cib(self.code)
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        log::debug!("{error}");
        Failure::of(match error {
            ClientError::Timeout(_) => -62,
            ClientError::Message(MessageError::TooLong { .. }) => -90,
            _ => -107,
        })
    }
}

impl From<CibError> for Failure {
    fn from(error: CibError) -> Failure {
        match error {
            CibError::Connection(error) => error.into(),
            CibError::Refused { code, output, .. } => Failure { code, output },
            CibError::Senseless => Failure::of(-71),
        }
    }
}

/// See the [module](self).
pub enum Source {
    /// A file that `CIB_file` or `CIB_shadow` names.
    File(FileCib),
    /// The live CIB, through this node's CIB manager.
    Live(Box<Cib>),
}

/// A CIB that is read from a file, changed in memory and then saved.
pub struct FileCib {
    path: PathBuf,
    document: Document,
    changed: bool,
    user: Option<String>,
}

/// The file to use instead of the cluster's CIB, if one is named: a shadow copy, or any other.
pub fn file() -> Option<PathBuf> {
    shadow().map(|name| shadow_file(&name)).or_else(plain_file)
}

/// The file that stands for the cluster, whatever copy is worked on.
fn plain_file() -> Option<PathBuf> {
    variable(FILE_VARIABLE).map(PathBuf::from)
}

fn variable(name: &str) -> Option<std::ffi::OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

/// The name of the shadow copy that is worked on.
pub fn shadow() -> Option<String> {
    variable(SHADOW_VARIABLE).map(|name| name.to_string_lossy().into_owned())
}

/// Where a shadow copy is.
pub fn shadow_file(name: &str) -> PathBuf {
    let directory = variable(SHADOW_DIRECTORY_VARIABLE).map(PathBuf::from).unwrap_or_else(|| {
        let user = nix::unistd::User::from_uid(nix::unistd::geteuid()).ok().flatten();
        match user {
            Some(user) if user.uid.is_root() || user.name == "hacluster" => SHADOW_DIRECTORY.into(),
            Some(user) => user.dir.join(".cib"),
            None => std::env::temp_dir(),
        }
    });
    directory.join(format!("shadow.{name}"))
}

/// On whose behalf files are read and changed, if it matters.
fn user() -> Option<String> {
    variable(USER_VARIABLE).map(|name| name.to_string_lossy().into_owned())
}

/// Filters a CIB file by the ACLs of the user on whose behalf it is read.
///
/// # Errors
/// When the user may read none of it.
pub fn visible(document: Document) -> Result<Document, Failure> {
    match user() {
        None => Ok(document),
        user => {
            let file = FileCib { path: PathBuf::new(), document, changed: false, user };
            Source::File(file).legible()
        }
    }
}

/// Prints the CIB manager's reason, which a [`Failure`] does not carry.
fn explained(error: CibError) -> Failure {
    if let CibError::Refused { reason: Some(reason), .. } = &error {
        eprintln!("{reason}");
    }
    error.into()
}

/// Refuses to use the local cluster when the environment names another: the user means that one.
///
/// # Errors
/// With the exit status, after printing why.
pub fn require_local(program: &str) -> Result<(), u8> {
    let Some(name) = REMOTE_VARIABLES.into_iter().find(|name| variable(name).is_some()) else {
        return Ok(());
    };
    eprintln!(
        "{program}: {name} is set, but remote administration is not supported; \
         run the tool on a node of that cluster, or unset {name} to use the local one"
    );
    Err(exit::DISCONNECTED)
}

fn live(program: &str) -> Result<Source, Failure> {
    require_local(program).map_err(|_| Failure::of(-107))?;
    Ok(Source::Live(Box::new(Cib::connect(&Place::from_environment(), program)?)))
}

impl Source {
    /// The CIB the environment names.
    ///
    /// # Errors
    /// When the file is no usable CIB, or no daemon answers.
    pub fn open(program: &str) -> Result<Source, Failure> {
        Source::open_named(None, program)
    }

    /// The file that `--xml-file` names, or else the CIB that the environment names.
    ///
    /// # Errors
    /// As for [`Source::open`].
    pub fn open_named(named: Option<&str>, program: &str) -> Result<Source, Failure> {
        match named.map(PathBuf::from).or_else(file) {
            Some(path) => FileCib::open(path).map(Source::File),
            None => live(program),
        }
    }

    /// The CIB of the cluster, or the file that stands for it, even where a shadow copy is worked on.
    ///
    /// # Errors
    /// As for [`Source::open`].
    pub fn open_original(program: &str) -> Result<Source, Failure> {
        match plain_file() {
            Some(path) => FileCib::open(path).map(Source::File),
            None => live(program),
        }
    }

    /// Whether this is the live CIB.
    pub fn is_live(&self) -> bool {
        matches!(self, Source::Live(_))
    }

    /// Makes requests on a user's behalf.
    pub fn act_for(&mut self, name: Option<&str>) {
        match self {
            Source::Live(live) => live.act_for(name),
            Source::File(file) if name.is_some() => file.user = name.map(str::to_owned),
            Source::File(_) => {}
        }
    }

    /// Performs a CIB operation and returns its output.
    ///
    /// # Errors
    /// When the CIB manager returns an error.
    pub fn call(
        &mut self,
        operation: Operation,
        call: &Call<'_>,
    ) -> Result<Option<Document>, Failure> {
        match self {
            Source::File(file) => file.call(operation, call),
            Source::Live(live) => live.call(operation, call).map_err(explained),
        }
    }

    /// Applies edits; to a cluster, in one transaction.
    ///
    /// # Errors
    /// As the CIB manager says.
    pub fn apply(&mut self, edits: &[Edit]) -> Result<(), Failure> {
        match self {
            Source::File(file) => {
                edits.iter().try_for_each(|edit| file.call(edit.operation, &edit.call()).map(drop))
            }
            Source::Live(live) => live.apply(edits).map_err(explained),
        }
    }

    /// The whole CIB, filtered by the user's ACLs.
    ///
    /// # Errors
    /// When the CIB manager returns an error.
    pub fn whole(&mut self) -> Result<Document, Failure> {
        match self {
            Source::File(file) if file.user.is_none() => Ok(file.document.clone()),
            _ => self.call(Operation::Query, &Call::default())?.ok_or_else(|| Failure::of(-71)),
        }
    }

    /// The whole CIB, for a tool that interprets it. If ACLs hide the schema version, the CIB is marked as not
    /// validated.
    ///
    /// # Errors
    /// When the CIB manager returns an error.
    pub fn legible(&mut self) -> Result<Document, Failure> {
        self.whole().map(with_schema)
    }

    /// Saves a file that was changed.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn close(self) -> std::io::Result<()> {
        match self {
            Source::File(file) if file.changed => file.save(),
            _ => Ok(()),
        }
    }
}

impl FileCib {
    fn open(path: PathBuf) -> Result<FileCib, Failure> {
        let text = read(&path).map_err(|error| {
            log::debug!("{}: {error}", path.display());
            Failure::of(-6)
        })?;
        let mut document = Document::parse_bytes(&text).map_err(|_| Failure::of(-203))?;
        let schema = schema::claimed(&document).map_err(|_| Failure::of(-203))?;
        if document.root().name() == "cib" && document.root().child("status").is_none() {
            let root = document.root_id();
            document.append_element(root, "status");
        }
        if !validate::conforms(&document, schema) {
            return Err(Failure::of(-203));
        }
        Ok(FileCib { path, document, changed: false, user: user() })
    }

    fn call(&mut self, operation: Operation, call: &Call<'_>) -> Result<Option<Document>, Failure> {
        let request = Request {
            section: call.section.map(str::to_owned),
            options: CallOptions(call.options | CallOptions::NO_MTIME.0),
            data: call.data.clone(),
            user: self.user.clone(),
            ..Request::new(operation)
        };
        let groups = self.user.as_deref().map(groups_of).unwrap_or_default();
        let groups: Vec<&str> = groups.iter().map(String::as_str).collect();
        let context = Context { now: now(), groups: &groups, ..Context::default() };
        let outcome = process(&self.document, &request, &context);
        match outcome.document {
            Some(document) => self.document = document,
            None if outcome.result.is_ok() && operation == Operation::Replace => {
                self.count(&call.data)
            }
            None => {}
        }
        match outcome.result {
            Ok(()) => {
                self.changed |= operation.modifies();
                Ok(outcome.output)
            }
            Err(error) => Err(Failure {
                code: OperationError::code(error),
                output: outcome.output.map(Box::new),
            }),
        }
    }

    /// What was replaced by the same has a new version nevertheless, as from the classic tools: an object
    /// of the configuration a new epoch, a whole section another number of updates.
    fn count(&mut self, data: &Option<Document>) {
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

    /// Replaces the file as a whole, so that nobody finds half of it.
    fn save(self) -> std::io::Result<()> {
        let text = self.document.to_xml();
        let bytes = if is_compressed(&self.path) {
            let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::best());
            encoder.write_all(text.as_bytes())?;
            encoder.finish()?
        } else {
            text.into_bytes()
        };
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

fn is_compressed(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "bz2")
}
