//! Gives the commands of `understudy-policy` the native client.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use cib_model::Document;
use cluster_admin::installed::InstalledAgents;
use cluster_client::store::votes_of_node;
use cluster_configuration::directories::local_state;
use cluster_infrastructure::Votes;
use cluster_ipc::Place;
use cluster_policy::catalog::Catalog;
use cluster_policy::target::Target;
use understudy_policy::cibadmin::Cibadmin;
use understudy_policy::host::{Connection, Failure, Host, Standalone};

use crate::source::{self, Source};

/// Whether [`Native::connect`] has found Pacemaker on this node.
static IS_PACEMAKER: AtomicBool = AtomicBool::new(false);

/// The host of `understudy`.
pub struct Native;

impl Host for Native {
    fn program(&self) -> &'static str {
        cluster_configuration::program::name()
    }

    fn has_daemon(&self) -> bool {
        true
    }

    fn cib_file(&self) -> Option<PathBuf> {
        source::file()
    }

    fn connect(&self, client: &str) -> Result<(Box<dyn Connection>, Document), Failure> {
        let native = Source::open(client).and_then(|mut source| Ok((source.whole()?, source)));
        let failure = match native {
            Ok((cib, source)) => return Ok((Box::new(source), cib)),
            Err(failure) => failure,
        };
        // Our imitations of Pacemaker's tools never fall back, so there is no loop if `cibadmin` is ours.
        if client == "crm_simulate"
            || source::file().is_some()
            || Place::from_environment() != Place::Namespace
        {
            return Err(failure);
        }
        let found =
            Cibadmin::connect().ok().filter(|(_, cib)| Target::of(cib).pacemaker().is_some());
        IS_PACEMAKER.store(found.is_some(), Relaxed);
        found.ok_or(failure)
    }

    fn groups_of(&self, user: &str) -> Vec<String> {
        cluster_ipc::server::groups_of(user)
    }

    fn agents(&self) -> Box<dyn Catalog> {
        Box::new(InstalledAgents::default())
    }

    fn votes(&self) -> Option<Votes> {
        votes_of_node(&local_state())
            .or_else(|| IS_PACEMAKER.load(Relaxed).then(|| Standalone.votes())?)
    }
}
