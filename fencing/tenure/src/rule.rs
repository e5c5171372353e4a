//! The named safety rules that keep a resource from running on two nodes. With the `mutations` feature, a test can
//! disable one rule on its own thread.

/// A safety rule that keeps a resource from running on two nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rule {
    /// No resource may start while a node that may be running resources is outside the partition and unfenced.
    Barrier,
    /// A node whose state is unknown is assumed to be running resources.
    UnknownIsOpen,
    /// A resource is never granted to more nodes than the request's limit.
    Exclusion,
    /// No request to run a resource is granted without quorum.
    Quorum,
    /// A node relies on newly gained quorum only after a message that it sent while quorate has reached all members,
    /// which proves that they were still alive.
    ConfirmQuorum,
    /// A replica counts as [up to date](crate::Replica::is_current) only after it has been in a quorate partition.
    CurrentNeedsQuorum,
    /// A broadcast message counts as agreed only if all members are known to have received it.
    Stable,
    /// A fencing result applies only to the [tenure](crate::State) that the target was in when fencing was requested,
    /// not to a later one.
    FenceByTenure,
    /// After a membership change, members exchange their records of absent nodes and remote nodes.
    Merge,
    /// After a process restart, a node again claims the resources that it had saved as possibly running.
    Restore,
    /// At each membership change, a replica that is not [up to date](crate::Replica::is_current) resets stopped and
    /// fenced nodes to the unknown state.
    ForgetInNewView,
    /// When its partition gains quorum, a replica that is not [up to date](crate::Replica::is_current) resets stopped
    /// and fenced absent nodes to the unknown state.
    ForgetWithQuorum,
    /// When absent nodes are reset to the unknown state, results of fencing operations already in flight no longer mark
    /// them as fenced.
    ForgetTickets,
    /// A replica stops counting as [up to date](crate::Replica::is_current) when its own node stops cleanly or is
    /// fenced.
    CloseEndsCurrent,
    /// A replica stops counting as [up to date](crate::Replica::is_current) if the membership changes while its
    /// [close](crate::Replica::close) message is still in flight.
    PendingCloseEndsCurrent,
    /// The result of an operation that began before the last membership change does not mark a resource on a remote
    /// node as stopped.
    RemoteResultsInView,
    /// A stop or probe result does not release a [claim](crate::Claim) that was granted after the stop or probe began.
    ReleaseInOrder,
    /// The target node of a live migration counts as running the resource for as long as the migration may be in
    /// flight.
    KeepInbound,
    /// A live migration begins only after the target node has saved its [claim](crate::Claim) on the resource.
    TargetAccepts,
    /// When the target node accepts a live migration, the resource is granted to the source and the target again.
    GrantOnAccept,
    /// A failed probe releases no claim.
    FailureProvesNothing,
    /// Purging a configured node closes its tenure only if the node is known to run nothing.
    PurgeKeepsClaims,
    /// A tenure that ended before quorum stays ended only if the node cannot have run since without one of the members.
    DepartureNeedsWitness,
    /// A tenure that ended before quorum stays ended only if no member has forgotten a view since.
    WitnessesRemember,
    /// Without quorum, resources start only on nodes that the quorate partition has to fence.
    FrozenNeedsCurrent,
    /// Without quorum, a remote node gets only the claims that it had with quorum.
    FrozenRemoteClaims,
    /// Without quorum, nothing is started through a new connection to a remote node, or moved away from that node.
    FrozenConnections,
}

#[cfg(feature = "mutations")]
thread_local! {
    static REMOVED: std::cell::Cell<Option<Rule>> = const { std::cell::Cell::new(None) };
}

impl Rule {
    /// All rules.
    pub const ALL: [Rule; 27] = [
        Rule::Barrier,
        Rule::UnknownIsOpen,
        Rule::Exclusion,
        Rule::Quorum,
        Rule::ConfirmQuorum,
        Rule::CurrentNeedsQuorum,
        Rule::Stable,
        Rule::FenceByTenure,
        Rule::Merge,
        Rule::Restore,
        Rule::ForgetInNewView,
        Rule::ForgetWithQuorum,
        Rule::ForgetTickets,
        Rule::CloseEndsCurrent,
        Rule::PendingCloseEndsCurrent,
        Rule::RemoteResultsInView,
        Rule::ReleaseInOrder,
        Rule::KeepInbound,
        Rule::TargetAccepts,
        Rule::GrantOnAccept,
        Rule::FailureProvesNothing,
        Rule::PurgeKeepsClaims,
        Rule::DepartureNeedsWitness,
        Rule::WitnessesRemember,
        Rule::FrozenNeedsCurrent,
        Rule::FrozenRemoteClaims,
        Rule::FrozenConnections,
    ];

    /// Disables one safety rule on the calling thread; `None` enables all rules again.
    #[cfg(feature = "mutations")]
    pub fn remove(rule: Option<Rule>) {
        REMOVED.set(rule);
    }

    #[cfg(feature = "mutations")]
    pub(crate) fn applies(self) -> bool {
        REMOVED.get() != Some(self)
    }

    #[cfg(not(feature = "mutations"))]
    pub(crate) const fn applies(self) -> bool {
        true
    }
}
