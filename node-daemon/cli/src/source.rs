//! The CIB a tool works on: a file, or the cluster's.

use std::path::PathBuf;

use cib_model::Document;
use cib_model::operation::{CallOptions, Operation, Request};
use cluster_client::cib::{Cib, CibError, with_schema};
use cluster_client::edit::Edit;
use cluster_client::{ClientError, Place};
use cluster_ipc::parts::MessageError;
use cluster_policy::installed::{Answers, Questions};
use cluster_policy::{Ring, Store, StoreError};
use understudy_policy::cib_file::{FileCib, REMOTE_VARIABLES, plain_file, variable};
use understudy_policy::exit;
use understudy_policy::host::Connection;

pub use cluster_client::cib::Call;
pub use cluster_client::now;
pub use cluster_policy::input::{cause, read};
pub use understudy_policy::cib_file::{USER_VARIABLE, shadow, write};
pub use understudy_policy::host::Failure;

use super::host::Native;

/// Names the directory of `crm_shadow`'s copies.
const SHADOW_DIRECTORY_VARIABLE: &str = "CIB_shadow_dir";
/// Where root and the cluster's user have them otherwise, as the classic tools do.
const SHADOW_DIRECTORY: &str = "/var/lib/pacemaker/cib";

fn disconnected(error: ClientError) -> Failure {
    log::debug!("{error}");
    Failure::of(match error {
        ClientError::Timeout(_) => -62,
        ClientError::Message(MessageError::TooLong { .. }) => -90,
        _ => -107,
    })
}

/// See the [module](self).
pub enum Source {
    /// A file that `CIB_file` or `CIB_shadow` names.
    File(FileCib<'static>),
    /// The live CIB, through this node's CIB manager.
    Live(Box<Cib>),
}

/// The file to use instead of the cluster's CIB, if one is named: a shadow copy, or any other.
pub fn file() -> Option<PathBuf> {
    shadow().map(|name| shadow_file(&name)).or_else(plain_file)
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

/// Prints the CIB manager's reason, which the messages of Pacemaker's tools leave out.
fn explained(error: CibError) -> Failure {
    match error {
        CibError::Connection(error) => disconnected(error),
        CibError::Refused { code, reason, output } => {
            reason.inspect(|reason| eprintln!("{reason}"));
            Failure { output, ..Failure::of(code) }
        }
        CibError::Senseless => Failure::of(-71),
    }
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
    Ok(Source::Live(Box::new(
        Cib::connect(&Place::from_environment(), program).map_err(explained)?,
    )))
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
            Some(path) => FileCib::open(&Native, path).map(Source::File),
            None => live(program),
        }
    }

    /// The CIB of the cluster, or the file that stands for it, even where a shadow copy is worked on.
    ///
    /// # Errors
    /// As for [`Source::open`].
    pub fn open_original(program: &str) -> Result<Source, Failure> {
        match plain_file() {
            Some(path) => FileCib::open(&Native, path).map(Source::File),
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
            Source::File(file) => file.call(Request {
                section: call.section.map(str::to_owned),
                options: CallOptions(call.options),
                data: call.data.clone(),
                ..Request::new(operation)
            }),
            Source::Live(live) => live.call(operation, call).map_err(explained),
        }
    }

    /// Applies edits; to a cluster, in one transaction.
    ///
    /// # Errors
    /// As the CIB manager says.
    pub fn apply(&mut self, edits: &[Edit]) -> Result<(), Failure> {
        match self {
            Source::File(_) => {
                edits.iter().try_for_each(|edit| self.call(edit.operation, &edit.call()).map(drop))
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
            Source::File(file) => file.whole(),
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
    pub fn close(mut self) -> std::io::Result<()> {
        self.save()
    }
}

impl Connection for Source {
    fn save(&mut self) -> std::io::Result<()> {
        match self {
            Source::File(file) => file.save(),
            Source::Live(_) => Ok(()),
        }
    }
}

impl Store for Source {
    fn is_live(&self) -> bool {
        Source::is_live(self)
    }

    fn clean_up(&mut self, resource: &str, node: Option<&str>) -> Result<(), String> {
        match self {
            Source::Live(cib) => cib.clean_up(resource, node),
            Source::File(file) => file.clean_up(resource, node),
        }
    }

    fn objection_to_managing(
        &self,
        after: &Document,
        timeout: std::time::Duration,
    ) -> Option<String> {
        if let Source::Live(cib) = self { cib.objection_to_managing(after, timeout) } else { None }
    }

    fn ring(&self) -> Option<Ring> {
        if let Source::Live(cib) = self { cib.ring() } else { None }
    }

    fn installed(&self, questions: Questions<'_>) -> Option<Answers> {
        if let Source::Live(cib) = self { cib.installed(questions) } else { None }
    }

    fn author(&self) -> (Option<String>, Option<String>) {
        let user = nix::unistd::User::from_uid(nix::unistd::geteuid()).ok().flatten();
        let node = self.is_live().then(|| crate::local_node::name("apply").ok()).flatten();
        (user.map(|user| user.name), node)
    }

    fn query(&mut self) -> Result<Document, StoreError> {
        match self {
            Source::Live(cib) => Store::query(&mut **cib),
            Source::File(file) => file.query(),
        }
    }

    fn patch(&mut self, patch: Document) -> Result<(), StoreError> {
        match self {
            Source::Live(cib) => Store::patch(&mut **cib, patch),
            Source::File(file) => file.patch(patch),
        }
    }
}
