//! The last known state of each node's watchdog. It outlives reboots, because knowing nothing proves no reset.

use std::collections::BTreeMap;

use cluster_mailbox::{NodeId, WatchdogReport, WatchdogState, decode, encode};

const HEADER: &[u8] = b"understudy watchdog reports 1\n";

/// Stores the reports on this node's disk.
pub trait ReportStore: Send {
    /// Replaces the content, without waiting for the disk.
    fn store(&mut self, content: Vec<u8>);

    /// Waits for a bounded time, and returns whether the last content is durable.
    fn flush(&mut self) -> bool;
}

#[derive(Default)]
pub(super) struct Reports {
    known: BTreeMap<NodeId, WatchdogReport>,
    store: Option<Box<dyn ReportStore>>,
}

/// A node that has shut down may have given its vote to a later ring. Only a final report rules that out.
fn precedence(report: &WatchdogReport) -> (u64, u8) {
    let rank = match report.state {
        Some(WatchdogState::Armed(_)) if !report.is_final => 0,
        None => 1,
        Some(WatchdogState::Armed(_)) => 2,
        Some(_) => 3,
    };
    (report.ring, rank)
}

pub(super) fn report(ring: u64, state: Option<WatchdogState>) -> WatchdogReport {
    WatchdogReport { ring, state, is_final: false }
}

pub(super) fn is_armed(state: Option<WatchdogState>) -> bool {
    matches!(state, Some(WatchdogState::Armed(_)))
}

impl Reports {
    pub fn restore(stored: &[u8], store: Box<dyn ReportStore>) -> Reports {
        let known = stored.strip_prefix(HEADER).and_then(|content| decode(content).ok());
        if known.is_none() && !stored.is_empty() {
            log::warn!(
                "fencer: failed to read the stored watchdog reports; a node that stays absent needs a fence device"
            );
        }
        Reports { known: known.unwrap_or_default(), store: Some(store) }
    }

    pub fn get(&self, node: NodeId) -> Option<WatchdogReport> {
        self.known.get(&node).copied()
    }

    pub fn iter(&self) -> impl Iterator<Item = (NodeId, WatchdogReport)> {
        self.known.iter().map(|(node, report)| (*node, *report))
    }

    pub fn set(&mut self, node: NodeId, report: WatchdogReport) {
        if self.known.insert(node, report) != Some(report)
            && let Some(store) = &mut self.store
        {
            store.store([HEADER, &encode(&self.known).unwrap_or_default()].concat());
        }
    }

    /// Takes what another node knew, if that is later.
    pub fn merge(&mut self, node: NodeId, report: WatchdogReport) {
        if self.get(node).is_none_or(|known| precedence(&known) < precedence(&report)) {
            self.set(node, report);
        }
    }

    pub fn flush(&mut self) -> bool {
        self.store.as_mut().is_none_or(|store| store.flush())
    }
}
