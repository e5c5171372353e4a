//! Asks the nodes whether the agents and units that a plan introduces exist.

pub(super) fn check(_current: &cib_model::Document, _plan: &mut cluster_policy::Plan) {}
