//! Detects whether unfencing devices or their parameters have changed since a node was last unfenced.

use super::history::digest;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use cib_model::settings::MetaAttribute;

/// Digests of all devices that unfence a node, each as `ID:AGENT:DIGEST,`.
#[derive(Debug, Clone, Default)]
pub(crate) struct DeviceDigests {
    pub all: String,
    /// The device digests computed without private (secret) parameters.
    pub secure: String,
    /// The fence devices whose current digests differ from those recorded in the node's attributes.
    pub changed: Vec<ResourceId>,
}

impl DeviceDigests {
    /// Computes the digests of the devices that unfence a node; `None` if the cluster does not use unfencing.
    pub fn of<'d>(
        at: &impl Situation<'d>,
        node: NodeId,
        notes: &mut Notes,
    ) -> Option<DeviceDigests> {
        if !at.cluster().unfencing {
            return None;
        }
        let has = |name: &str, digest: &str| {
            at.node(node).attributes.get(name).map(|stored| stored.contains(digest))
        };
        let mut out = DeviceDigests::default();
        for device in at.order().iter().flat_map(|top| at.leaves(*top)).rev() {
            let r = at.resource(device);
            if !r.flags.fence_device
                || !(r.requires.unfencing || r.meta(MetaAttribute::Provides) == Some("unfencing"))
            {
                continue;
            }
            let digests = digest::unfencing(at, device, node, notes);
            let [all, secure] = [digests.all, digests.secure]
                .map(|digest| format!("{}:{}:{digest}", r.id, r.agent));
            if has("#digests-all", &all) == Some(false)
                && has("#digests-secure", &secure) != Some(true)
            {
                out.changed.push(device);
            }
            out.all.extend([&all, ","]);
            out.secure.extend([&secure, ","]);
        }
        Some(out)
    }
}
