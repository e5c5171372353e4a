//! Keeps resources off a new node that nothing could fence. Its loss would block their recovery.

use cib_model::Document;
use cib_model::configuration::watchdog;
use cib_model::operation::Operation;
use cib_model::settings::{ClusterOption, Settings};
use cluster_admin::calls::{Call, Here};
use cluster_client::Place;
use cluster_client::cib::{Cib, CibError};
use cluster_client::edit::Edit;
use serde::{Deserialize, Serialize};

/// To a member, before the new node's resource manager starts. The answer is whether that node is put in standby.
#[derive(Serialize, Deserialize)]
pub(crate) struct StandbyIfUnfenceable {
    pub id: u32,
    pub name: String,
}

impl Call for StandbyIfUnfenceable {
    const NAME: &'static str = "join-standby";
    type Answer = bool;
    type Error = CibError;

    fn answer(self, _: &Here) -> Result<bool, CibError> {
        let mut client = Cib::connect(&Place::from_environment(), "join")?;
        if !is_unfenceable(&client.query()?, &self.name) {
            return Ok(false);
        }
        let (id, mut data) = (self.id.to_string(), Document::new("nodes"));
        let mut parent = data.root_id();
        let elements: [(_, &[(_, &str)]); 3] = [
            ("node", &[("id", &id), ("uname", &self.name)]),
            ("instance_attributes", &[("id", &format!("nodes-{id}"))]),
            (
                "nvpair",
                &[("id", &format!("nodes-{id}-standby")), ("name", "standby"), ("value", "on")],
            ),
        ];
        for (name, attributes) in elements {
            parent = data.append_element(parent, name);
            attributes.iter().for_each(|(key, value)| data.set_attribute(parent, key, value));
        }
        client.apply(&[Edit::new(Operation::Modify, "nodes", data)]).map(|()| true)
    }
}

/// A cluster without any device starts nothing, and gets its devices after its nodes.
fn is_unfenceable(cib: &Document, name: &str) -> bool {
    let now = cluster_client::now();
    let mut nodes = policy_engine::forecast::infrastructure::cluster_nodes(cib)
        .filter_map(|it| it.attribute("uname"));
    Settings::at(cib, now).options().flag(ClusterOption::FencingEnabled)
        && cib
            .elements()
            .any(|it| it.name() == "primitive" && it.attribute("class") == Some("stonith"))
        && !watchdog::is_on(cib)
        && !nodes.any(|node| {
            node != name && cluster_infrastructure::fence_config::has_device(cib, node, name, now)
        })
}
