//! Quorum and fencing for programs that pass no infrastructure: one vote per node, and the devices' host lists.

use crate::cluster::presumed;
use crate::fence_devices::{self, FenceDevice};
use crate::model::assumptions::Assumptions;
use crate::model::infrastructure::{Answer, Decision, Delay, FenceRequest, Model, Partition};
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The model of the assumed infrastructure, or else the estimate.
pub fn model(assumptions: &Assumptions, cib: &Document, now: DateTime) -> Arc<dyn Model> {
    match &assumptions.infrastructure {
        Some(infrastructure) => infrastructure.0.model(cib, now),
        None => Arc::new(Estimate::of(cib, now)),
    }
}

#[derive(Debug)]
struct Estimate {
    nodes: usize,
    /// The devices of each cluster node; `None` if all fencing succeeds.
    devices: Option<BTreeMap<String, Vec<FenceDevice>>>,
}

impl Estimate {
    fn of(cib: &Document, now: DateTime) -> Estimate {
        let has_watchdog = Settings::at(cib, now).options().flag(ClusterOption::HaveWatchdog);
        let names: Vec<&str> = presumed::members(cib).filter_map(presumed::name).collect();
        let mut devices = BTreeMap::new();
        fence_devices::of_nodes(cib, &names, now, |node, usable| {
            devices.insert(node.to_owned(), usable.devices);
        });
        Estimate { nodes: names.len(), devices: (!has_watchdog).then_some(devices) }
    }
}

impl Model for Estimate {
    fn quorum(&self, partition: &Partition<'_>) -> Answer {
        let (left, all) = (partition.members.len(), self.nodes);
        let decision = match 2 * left > all || (left, all) == (1, 2) {
            true => Decision::Yes,
            false => Decision::No(format!("{left} of {all} votes would remain")),
        };
        Answer {
            decision,
            assumed: vec!["quorum needs a majority of the nodes, or one of two".to_owned()],
        }
    }

    fn resets_without_quorum(&self, _: &str) -> bool {
        false
    }

    fn fence(&self, request: &FenceRequest<'_>) -> (Answer, Delay) {
        let FenceRequest { target, members, .. } = *request;
        let others = members.iter().filter(|node| *node != target || members.len() == 1);
        let lists_it = |device: &&FenceDevice| may_list(device, target);
        let decision = match &self.devices {
            Some(all)
                if others.filter_map(|node| all.get(node)).flatten().find(lists_it).is_none() =>
            {
                Decision::No(match all.values().flatten().find(lists_it) {
                    Some(device) => format!("no other node may use {}", device.id),
                    None => "no fence device has it among its hosts".to_owned(),
                })
            }
            _ => Decision::Yes,
        };
        let assumed = vec!["fencing succeeds unless the host lists rule it out".to_owned()];
        (Answer { decision, assumed }, Delay::default())
    }
}

fn may_list(device: &FenceDevice, node: &str) -> bool {
    let parameter = |wanted: &str| {
        device.parameters.iter().find(|(name, _)| name == wanted).map(|(_, value)| value)
    };
    let lists = ["pcmk_host_map", "pcmk_host_list"].into_iter().filter_map(parameter);
    let entries = lists.flat_map(|list| list.split([';', ',', ' ', '\t', '\n']));
    let mut hosts = entries.filter_map(|entry| entry.split([':', '=']).next()).peekable();
    parameter("pcmk_host_check").is_some_and(|check| check != "static-list")
        || hosts.peek().is_none()
        || hosts.any(|host| host.eq_ignore_ascii_case(node))
}
