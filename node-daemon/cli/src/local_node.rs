//! Connects to the local node, and resolves node names and ids through it.

pub use cluster_admin::host_name;
use cluster_client::controller::Controller;
use cluster_client::{ClientError, Cluster, Place};

/// The node for which an agent acts, as its environment says.
pub fn of_agent() -> Option<String> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let host =
        variable("OCF_RESKEY_CRM_meta_container_attribute_target").as_deref() == Some("host");
    let physical = variable("OCF_RESKEY_CRM_meta_physical_host").filter(|_| host);
    physical.or_else(|| variable("OCF_RESKEY_CRM_meta_on_node"))
}

/// The cluster of this node, under the name of a tool.
pub fn cluster(program: &str) -> Cluster {
    Cluster::local().with_name(program)
}

/// A connection to the controller of this node.
///
/// # Errors
/// When it does not answer.
pub fn controller(program: &str) -> Result<Controller, ClientError> {
    Controller::connect(&Place::from_environment(), program)
}

/// The name of the local node: as the agent's environment says, or the controller.
///
/// # Errors
/// When the controller does not answer.
pub fn name(program: &str) -> Result<String, ClientError> {
    if let Some(node) = of_agent() {
        return Ok(node);
    }
    Ok(controller(program)?.name_of(None)?.unwrap_or_else(host_name))
}

/// The name of the node with this id in the cluster, if there is one.
///
/// # Errors
/// When the controller does not answer.
pub fn name_of_id(program: &str, id: &str) -> Result<Option<String>, ClientError> {
    controller(program)?.name_of(Some(id))
}
