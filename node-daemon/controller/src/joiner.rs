//! A node's side of the join protocol: it accepts the DC's offer, reports its CIB version, and once admitted reports
//! its operation history.

use cib_model::CibVersion;
use cluster_messages::tenure::TenureRequest;
use cluster_messages::{
    CibOperation, ControllerPeer, Ending, ExecutorRequest, JoinGeneration, NodeId, QuorateVersion,
    SharedDocument, SubsystemId,
};
use cluster_types::log;

use crate::attributes;
use crate::context::{Call, Context};

/// The offer of a DC to let this node in.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Offer {
    pub dc: NodeId,
    pub round: u32,
    /// Whether the DC accepts a digest instead of the joining node's full operation history.
    pub takes_summary: bool,
}

/// A node that is being let in. The DC joins itself in the same way.
#[derive(Debug, Default)]
pub(crate) struct Joiner {
    /// The DC that has let this node in and in which round, until it is told what runs here.
    let_in: Option<(NodeId, u32)>,
    /// Whether the CIB may already have this node's complete operation history, so that sending a digest of it may
    /// suffice.
    pub summarises: bool,
}

impl Joiner {
    /// Accepts a join offer, and treats its sender as the DC.
    pub fn accept(&mut self, cx: &mut Context, Offer { dc, round, takes_summary }: Offer) {
        self.summarises =
            takes_summary && dc != cx.me && cx.confirmed.is_some_and(|last| last != (dc, round));
        (cx.dc, self.let_in) = (Some(dc), None);
        cx.cib(CibOperation::Generation, Some(Call::Generation { dc, round }));
    }

    /// Handles the DC's acceptance or rejection of the join request.
    pub fn join_result(&mut self, cx: &mut Context, from: NodeId, round: u32, accepted: bool) {
        if cx.dc != Some(from) {
            return;
        }
        if !accepted {
            log::error!(
                "controller: the DC {} rejected this node's join; its log has the reason; shutting down",
                cx.peers.name(from)
            );
            return cx.out.end(Ending::Fatal);
        }
        cx.ask_tenures(TenureRequest::Open);
        if !self.summarises {
            tell_feature_set(cx);
        }
        // What the last DC has ordered may be on its way to the executor.
        self.let_in = Some((from, round));
        cx.out.here(SubsystemId::Executor, ExecutorRequest::Echo(round));
    }

    /// Handles the executor's confirmation that it has accepted all operations requested before this join round.
    /// Returns the DC, if it is waiting for this node's join confirmation.
    pub fn echoed(&mut self, cx: &Context, round: u32) -> Option<NodeId> {
        let (dc, _) = self.let_in.take_if(|(_, of)| *of == round)?;
        cx.dc.filter(|followed| *followed == dc)
    }
}

pub fn tell_feature_set(cx: &mut Context) {
    let (name, understood) = (cx.name.clone(), cx.understood.clone());
    attributes::set(cx, &name, "#feature-set", &understood);
}

pub fn send_join_request(cx: &mut Context, dc: NodeId, round: u32, root: &SharedDocument) {
    if cx.dc != Some(dc) {
        return;
    }
    let generation = JoinGeneration {
        quorate_version: QuorateVersion::read(root.root()),
        version: CibVersion::of(root.root(), -1).fields(),
        schema: root.root().attribute("validate-with").map(str::to_owned),
    };
    let request =
        ControllerPeer::JoinRequest { round, feature_set: cx.feature_set.clone(), generation };
    cx.tell_node(dc, request);
}

/// Whether a node with feature set `theirs` may join a DC with `dcs`: it must know every feature
/// that the DC uses.
pub(super) fn compatible(dcs: &str, theirs: &str) -> bool {
    let parts = |text: &str| {
        let mut numbers = text.split('.').map(|part| part.parse::<u32>().ok());
        Some((numbers.next()??, numbers.next()??))
    };
    match (parts(dcs), parts(theirs)) {
        (Some((major, minor)), Some((own_major, own_minor))) => {
            major == own_major && minor <= own_minor
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::compatible;

    #[test]
    fn newer_nodes_may_join_older_clusters_and_not_the_other_way() {
        assert!(compatible("3.20.5", "3.20.1"));
        assert!(compatible("3.19.0", "3.20.0"));
        assert!(!compatible("3.20.5", "3.19.9"));
        assert!(!compatible("3.20.5", "4.20.5"));
        assert!(!compatible("3.20.5", "junk"));
    }
}
