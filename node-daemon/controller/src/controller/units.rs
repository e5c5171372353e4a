//! Tells the executor which systemd units the cluster manages, so that systemd starts none without a claim.

use std::collections::BTreeMap;

use cib_model::Document;
use cluster_messages::ToExecutor;
use lrm::systemd::{Access, ManagedUnits, UnitName};
use policy_engine::units::{Subject, Use, units_by_node};

use super::Controller;

/// For this node, and by remote node.
pub(super) type Units = (ManagedUnits, BTreeMap<String, ManagedUnits>);

impl Controller {
    pub(super) fn configure_units(&mut self, configuration: &Document) {
        let by_node = units_by_node(configuration, self.cx.date(), &self.cx.name);
        let mut remote = BTreeMap::from_iter(by_node.into_iter().map(|(node, uses)| {
            let mut units = ManagedUnits::default();
            for Use { subject, is_exclusive, is_managed, .. } in uses {
                let access = match (is_exclusive, is_managed) {
                    (true, true) => Access::Claim,
                    (true, false) => Access::ByHand,
                    (false, _) => Access::Free,
                };
                match subject {
                    Subject::Agent(kind) => units.add(&kind, access),
                    Subject::Mount(directory) => {
                        units.add(UnitName::for_mount(&directory).as_str(), access)
                    }
                }
            }
            (node, units)
        }));
        let here = remote.remove(&self.cx.name).unwrap_or_default();
        let units = Some((here.clone(), remote.clone()));
        if self.units != units {
            self.units = units;
            self.cx.out.send(ToExecutor::Units { here, remote });
        }
    }
}
