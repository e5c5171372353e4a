//! Holds back new resources while a removed one may be active. No I/O.
//!
//! A renamed resource is a removed one and a new one, and the scheduler does not order the two. The ledger cannot record
//! which resources are new, so every node follows that in memory. After a restart, all without a claim count as new.

use std::collections::BTreeSet;

use cib_model::settings::{ClusterOption, Settings};
use cib_model::{Document, Element};

use crate::ledger::Ledger;
use crate::{attributes, configuration, now};

#[derive(Default)]
pub(crate) struct Removals {
    /// The epoch that `configured` was read at.
    epoch: Option<u64>,
    configured: BTreeSet<String>,
    /// The primitives that were configured when no removed one was active, or have been active since.
    established: BTreeSet<String>,
    /// A node, and the removed resource that may be active on it.
    awaited: Option<(u32, String)>,
}

/// The instances of a unique clone are named `ID:NUMBER`.
pub(crate) fn primitive(resource: &str) -> &str {
    resource.split(':').next().unwrap_or_default()
}

fn has_history(cib: &Document, node: u32, resource: &str) -> bool {
    attributes::histories(cib, node).any(|history| history.xml_id() == Some(resource))
}

impl Removals {
    pub fn update(&mut self, ledger: &Ledger) {
        if self.epoch.replace(ledger.epoch) != Some(ledger.epoch) {
            let primitives = ledger.cib.elements().filter(|it| it.name() == "primitive");
            self.configured = primitives.filter_map(Element::xml_id).map(str::to_owned).collect();
        }
        let claims =
            || ledger.names.keys().flat_map(|node| ledger.claims_of(*node).map(|id| (*node, id)));
        let awaited = claims().find(|(node, id)| self.is_awaited(ledger, *node, id));
        let awaited = awaited.map(|(node, id)| (node, id.to_owned()));
        if awaited.is_some() {
            self.established.extend(claims().map(|(_, id)| primitive(id).to_owned()));
        } else if self.established != self.configured {
            self.established.clone_from(&self.configured);
        }
        if let Some((node, id)) = awaited.as_ref().filter(|_| awaited != self.awaited)
            && !self.configured.is_subset(&self.established)
        {
            log::warn!(
                "failover: new resources wait until the removed resource {id} has stopped on node {node}; \
                 if it does not, configure it again and clean it up"
            );
        }
        self.awaited = awaited;
    }

    fn is_awaited(&self, ledger: &Ledger, node: u32, id: &str) -> bool {
        !self.configured.contains(primitive(id))
            // An old claim that the scheduler knows nothing of would never end.
            && (self.established.contains(primitive(id)) || has_history(&ledger.cib, node, id))
            && (ledger.up().any(|up| up == node) || configuration::has_fencing(&ledger.cib))
            && Settings::at(&ledger.cib, now()).options().flag(ClusterOption::StopRemovedResources)
    }

    /// Whether the resource must not be probed or started yet.
    pub fn holds_back(&self, resource: &str) -> bool {
        self.awaited.is_some() && !self.established.contains(primitive(resource))
    }
}
