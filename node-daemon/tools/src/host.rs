//! Gives the commands of `understudy-policy` the native client.

use std::net::IpAddr;
use std::path::PathBuf;

use cib_model::Document;
use cluster_configuration::directories::local_state;
use cluster_infrastructure::Votes;
use cluster_operations::installed::InstalledAgents;
use cluster_operations::{drill, status, votes};
use cluster_policy::Plan;
use policy_engine::lint::Agents;
use understudy_policy::host::{Connection, Failure, Host};

use crate::source::{self, Source};

/// The host of `understudy`.
pub struct Native;

impl Host for Native {
    fn program(&self) -> &'static str {
        cluster_configuration::program::name()
    }

    fn cib_file(&self) -> Option<PathBuf> {
        source::file()
    }

    fn connect(&self, client: &str) -> Result<(Box<dyn Connection>, Document), Failure> {
        let mut source = Source::open(client)?;
        let cib = source.whole()?;
        Ok((Box::new(source), cib))
    }

    fn groups_of(&self, user: &str) -> Vec<String> {
        cluster_ipc::server::groups_of(user)
    }

    fn agents(&self) -> Box<dyn Agents> {
        Box::new(InstalledAgents::default())
    }

    fn votes(&self) -> Option<Votes> {
        votes::of_node(&local_state())
    }

    fn ring_addresses(&self) -> Vec<IpAddr> {
        status::local_ring_addresses()
    }

    fn check_installed(&self, plan: &mut Plan) {
        plan.check_installed(|questions| drill::installed(&local_state(), questions));
    }
}
