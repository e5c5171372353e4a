//! The actions that keep a cluster from being idle.

use std::collections::BTreeSet;

use cib_model::records::{Record, StartupWait};
use cib_model::settings::{ClusterOption, Settings};
use cib_model::{DateTime, Document, Element};
use policy_engine::transition::ActionKind;
use policy_engine::unmanaged::awaits_probes;
use policy_engine::{Options, plan};

/// How many pending actions an error message names.
const NAMED: usize = 5;

/// Something that keeps the cluster from being idle.
#[derive(Debug)]
pub enum Pending {
    /// The cluster has no DC that has completed its join, so the status is incomplete.
    Election,
    /// The DC has yet to probe what has become managed.
    Probes,
    /// An action of the next transition.
    Scheduled { id: u32, key: String, node: Option<String> },
    /// A resource operation that is still running, and that the scheduler therefore does not schedule again.
    InFlight { key: String, node: String },
}

impl Pending {
    /// The primitive and the action. The key of an operation is `RESOURCE_ACTION_INTERVAL`.
    fn operation(&self) -> Option<(&str, &str)> {
        let (Pending::Scheduled { key, .. } | Pending::InFlight { key, .. }) = self else {
            return None;
        };
        let (rest, interval) = key.rsplit_once('_')?;
        let (resource, action) = match rest.rsplit_once('_')? {
            (resource, "monitor") if interval == "0" => (resource, "probe"),
            (resource, "to" | "from") => (resource.strip_suffix("_migrate")?, "migrate"),
            other => other,
        };
        Some((cib_text::without_number(resource), action))
    }

    pub fn primitive(&self) -> Option<&str> {
        Some(self.operation()?.0)
    }

    /// Such as `start`, `monitor` or `probe`.
    pub fn action(&self) -> Option<&str> {
        Some(self.operation()?.1)
    }

    pub fn node(&self) -> Option<&str> {
        match self {
            Pending::Election | Pending::Probes => None,
            Pending::Scheduled { node, .. } => node.as_deref(),
            Pending::InFlight { node, .. } => Some(node),
        }
    }
}

/// The actions that the scheduler calculates from a CIB of the current schema, without those that can never run.
pub fn scheduled(cib: &Document, now: DateTime) -> Vec<Pending> {
    let planned = plan(cib, now, &Options::live());
    let mut steps = Vec::from_iter(planned.transition.synapses());
    // While all resources are stopped, the DC fences no node that it has not seen.
    if Settings::at(cib, now).options().flag(ClusterOption::StopAllResources) {
        for wait in StartupWait::read(cib) {
            steps.retain(|step| {
                step.action.head.node.as_deref().is_none_or(|(name, _)| *name != wait.node)
            });
        }
    }
    // As in Pacemaker, an action may wait for one that is blocked, and so is not in the transition.
    loop {
        let (present, count) =
            (BTreeSet::from_iter(steps.iter().map(|it| it.action.head.id)), steps.len());
        steps.retain(|step| step.inputs.iter().all(|input| present.contains(&input.id)));
        if steps.len() == count {
            break;
        }
    }
    steps
        .into_iter()
        .map(|step| &step.action.head)
        .filter(|action| action.kind != ActionKind::Pseudo && action.operation != "notify")
        .map(|action| Pending::Scheduled {
            id: action.id,
            key: action.operation_key.to_string(),
            node: action.node.as_deref().map(|(name, _)| name.clone()),
        })
        .chain(awaits_probes(cib, now).then_some(Pending::Probes))
        .collect()
}

/// The resource operations that the CIB shows as pending on cluster members.
pub fn in_flight(cib: &Document) -> impl Iterator<Item = Pending> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    let members = states.filter(|state| !matches!(state.attribute("in_ccm"), Some("0" | "false")));
    let entries = members.flat_map(|state| state.descendants().map(move |entry| (state, entry)));
    entries
        .filter(|(_, entry)| entry.attribute("op-status") == Some("-1"))
        .filter_map(|(state, entry)| entry.attribute("operation_key").zip(state.attribute("uname")))
        // A start whose wait was cancelled has no key.
        .filter(|(key, _)| !key.is_empty())
        .map(|(key, node)| Pending::InFlight { key: key.to_owned(), node: node.to_owned() })
}

/// Describes the first few items that keep the cluster from being idle, for a timeout message.
pub fn summary(pending: &[Pending]) -> String {
    let named = pending.iter().take(NAMED).map(|pending| match pending {
        Pending::Election => "the election of a DC".to_owned(),
        Pending::Probes => "the probes at the end of maintenance".to_owned(),
        Pending::Scheduled { key, node: None, .. } => key.clone(),
        Pending::Scheduled { key, node: Some(node), .. } | Pending::InFlight { key, node } => {
            format!("{key} on {node}")
        }
    });
    let more = (pending.len() > NAMED).then(|| format!("{} more", pending.len() - NAMED));
    named.chain(more).collect::<Vec<_>>().join(", ")
}
