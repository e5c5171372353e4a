//! Which nodes are kept out because of their configuration, before they disturb a ring.
//!
//! Joins and probes carry [`RingConfiguration::digest`](crate::ring::RingConfiguration::digest), or 0 for "do not
//! compare". By default digests must be equal. As versions they follow corosync's `config_version`: only a node that
//! has not yet shared a ring is compared, so only such a node sends its version. If that is lower than the receiver's,
//! it is refused and gets the receiver's version in reply.

use crate::environment::Environment;
use crate::identity::{NodeId, RingId};
use crate::wire::{Packet, Probe};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Admission {
    /// Digests are versions.
    pub versions: bool,
    /// This node has been in a ring with another since it started.
    pub established: bool,
    /// The higher version that this node met before it was established. It joins nobody then.
    pub newer: Option<u64>,
    /// Nodes that are kept out, with their digests.
    pub refused: BTreeMap<NodeId, u64>,
}

impl Environment {
    /// The digest for joins and probes.
    pub(crate) fn announced_digest(&self) -> u64 {
        let exempt = self.admission.versions && self.admission.established;
        if exempt { 0 } else { self.configuration.digest }
    }

    /// Whether a node that announces `digest` is kept out.
    pub(crate) fn refuses(&mut self, node: NodeId, digest: u64) -> bool {
        let mine = self.configuration.digest;
        let admission = &mut self.admission;
        let differs = mine != 0 && digest != 0 && mine != digest;
        let is_newer = differs && admission.versions && digest > mine;
        if is_newer && !admission.established {
            admission.newer = admission.newer.max(Some(digest));
        }
        if admission.newer.is_some() {
            return true;
        }
        if !differs || is_newer {
            admission.refused.remove(&node);
            return false;
        }
        self.statistics.configuration_mismatch += 1;
        if admission.refused.insert(node, digest) != Some(digest) {
            log::error!(
                "Received config version ({digest}) is different than my config version ({mine})! \
                 Node {node} is not admitted"
            );
        }
        if admission.versions {
            self.send_version(node);
        }
        true
    }

    /// The receiver refuses this probe, so its ring does not matter.
    fn send_version(&mut self, to: NodeId) {
        let (me, incarnation) = (self.me, self.incarnation);
        let probe = Probe {
            originator: me,
            ring: RingId { sequence: self.adopted, representative: me, incarnation },
            members: vec![me],
            vouched: Vec::new(),
            configuration: self.configuration.digest,
        };
        self.unicast(to, Packet::Probe(probe));
    }

    /// Whether this node offers a merge to `node`.
    pub(crate) fn admits(&self, node: NodeId) -> bool {
        self.admission.newer.is_none() && !self.admission.refused.contains_key(&node)
    }
}
