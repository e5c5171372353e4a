//! Asks the nodes whether the agents and units that a plan introduces exist.

pub(super) fn check(_current: &cib_model::Document, plan: &mut cluster_policy::Plan) {
    plan.check_installed(|questions| crate::drill::installed(&super::state_directory(), questions));
}
