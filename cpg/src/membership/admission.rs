//! Rejects nodes whose configuration does not match, before they can disrupt a running ring.
//!
//! Join messages and ring announcements carry [`RingConfiguration::digest`](crate::ring::RingConfiguration::digest), or
//! 0 to skip the comparison. By default the digests must be equal. They can instead be treated like corosync's
//! `config_version`: then only a node that has not been in a ring with another node since startup sends its version. If
//! that version is lower than the receiver's, the sender is rejected and is told the receiver's version.

use cluster_types::log;

use crate::environment::Environment;
use crate::identity::{NodeId, RingId};
use crate::wire::{Packet, Probe};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(crate) struct Admission {
    /// Whether configuration digests are compared like corosync's `config_version` instead of for equality.
    pub versions: bool,
    /// This node has been in a ring with another since it started.
    pub established: bool,
    /// A higher `config_version` that this node saw before first forming a ring with another node. While it is set,
    /// this node joins no other node.
    pub newer: Option<u64>,
    /// The nodes rejected because of a configuration mismatch, each with its configuration digest.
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
