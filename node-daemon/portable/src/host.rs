//! What differs between `understudy` and `understudy-policy`.

use std::path::PathBuf;
use std::time::Duration;

use cib_model::Document;
use cluster_infrastructure::Votes;
use cluster_policy::Store;
use cluster_policy::catalog::Catalog;

use crate::agents::CrmResource;
use crate::cib_file::{self, FileCib, REMOTE_VARIABLES, USER_VARIABLE};
use crate::cibadmin::Cibadmin;
use crate::{exit, tool};

/// A binary's access to the host that it runs on, and to that host's cluster.
pub trait Host: Sync {
    /// The binary's name in messages.
    fn program(&self) -> &'static str;

    /// Whether messages may suggest all commands of `understudy`.
    fn has_daemon(&self) -> bool;

    /// The file that the environment names instead of the cluster's CIB.
    fn cib_file(&self) -> Option<PathBuf>;

    /// Opens that file, or else the cluster's CIB under the name `client`, and reads it.
    fn connect(&self, client: &str) -> Result<(Box<dyn Connection>, Document), Failure>;

    /// A user's groups, for ACLs; none for an unknown user.
    fn groups_of(&self, user: &str) -> Vec<String>;

    /// The installed agents.
    fn agents(&self) -> Box<dyn Catalog>;

    /// The votes of this host's cluster.
    fn votes(&self) -> Option<Votes>;
}

/// An open CIB.
pub trait Connection: Store {
    /// Persists the changes to a file. A cluster has them already.
    fn save(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// The host of `understudy-policy`.
pub struct Standalone;

impl Host for Standalone {
    fn program(&self) -> &'static str {
        env!("CARGO_PKG_NAME")
    }

    fn has_daemon(&self) -> bool {
        false
    }

    fn cib_file(&self) -> Option<PathBuf> {
        cib_file::plain_file()
    }

    fn connect(&self, _: &str) -> Result<(Box<dyn Connection>, Document), Failure> {
        if cib_file::shadow().is_some() {
            return Err(Failure::because(
                "CIB_shadow is not supported; unset it, and set CIB_file to the path that `crm_shadow --file` prints",
            ));
        }
        let Some(path) = self.cib_file() else {
            let mut unsupported = REMOTE_VARIABLES.into_iter().chain([USER_VARIABLE]);
            return match unsupported.find(|name| cib_file::variable(name).is_some()) {
                Some(name) => Err(Failure::because(format!(
                    "{name} is not supported for a running cluster; unset it, or name a file"
                ))),
                None => Cibadmin::connect(),
            };
        };
        let named = |failure: Failure| {
            let cause = match path.metadata() {
                Err(error) => cluster_policy::input::cause(&error),
                Ok(_) if failure.exit() == exit::CONFIGURATION => "not a valid CIB".to_owned(),
                Ok(_) => failure.text().to_owned(),
            };
            Failure::because(format!("CIB_file={}: {cause}", path.display()))
        };
        let mut file = FileCib::open(&Standalone, path.clone()).map_err(named)?;
        let cib = file.whole().map_err(named)?;
        Ok((Box::new(file), cib))
    }

    fn groups_of(&self, user: &str) -> Vec<String> {
        let output = tool::run("id", &["-Gn", "--", user], &[], Duration::from_secs(30));
        let names = output.and_then(tool::Output::success).unwrap_or_else(|error| {
            eprintln!("note: the ACLs of groups are not applied: {error}");
            Vec::new()
        });
        String::from_utf8_lossy(&names).split_whitespace().map(str::to_owned).collect()
    }

    fn agents(&self) -> Box<dyn Catalog> {
        Box::new(CrmResource::default())
    }

    fn votes(&self) -> Option<Votes> {
        cluster_policy::input::votes::of_file("/etc/corosync/corosync.conf".as_ref()).ok()
    }
}

/// An error in accessing the CIB, or a request that it rejected.
#[derive(Debug)]
pub struct Failure {
    /// Negative code of the CIB manager.
    pub code: i32,
    /// The XML returned with the error.
    pub output: Option<Box<Document>>,
    /// A more precise message than the code has.
    pub reason: Option<String>,
}

impl Failure {
    pub fn of(code: i32) -> Failure {
        Failure { code, output: None, reason: None }
    }

    /// A failure to connect.
    pub(crate) fn because(reason: impl ToString) -> Failure {
        Failure { reason: Some(reason.to_string()), ..Failure::of(-107) }
    }

    /// The message for a failed query.
    pub(crate) fn advice(&self) -> String {
        let general = || format!("{}; is the cluster running on this node?", self.text());
        self.reason.clone().unwrap_or_else(general)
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
