//! Deliberate bugs for mutation testing, which show that the simulation would detect them. Without the `planted-faults`
//! feature they are compiled out.

/// A deliberate bug for mutation testing.
#[doc(alias = "Mutation")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// A fence request that nobody answered in time counts as success.
    TimeoutsAreSuccess,
    /// A topology level counts as successful as soon as one of its devices succeeds.
    OneDeviceIsEnough,
    /// Any reply is accepted as the result of the current fence request, even a reply to an earlier request.
    AnyReplyCounts,
    /// Operations left pending by an earlier fencer process count as successful.
    LeftoversAreDone,
    /// Watchdog self-fencing is assumed complete after half the timeout.
    WatchdogHalfTime,
    /// A duplicate request runs the agent again.
    DoubledRequestsRun,
    /// When a node coordinates its own fencing, the executing node broadcasts every successful device action as the
    /// final result, even if more devices must still run.
    AnySuccessCompletes,
}

#[cfg(feature = "planted-faults")]
mod planting {
    use super::Fault;
    use std::cell::Cell;

    thread_local! {
        static PLANTED: Cell<Option<Fault>> = const { Cell::new(None) };
    }

    impl Fault {
        /// Every fault, for tests that try them all.
        pub const ALL: [Self; 7] = [
            Self::TimeoutsAreSuccess,
            Self::OneDeviceIsEnough,
            Self::AnyReplyCounts,
            Self::LeftoversAreDone,
            Self::WatchdogHalfTime,
            Self::DoubledRequestsRun,
            Self::AnySuccessCompletes,
        ];

        /// Enables a fault for this thread, or disables it with `None`.
        pub fn plant(fault: Option<Self>) {
            PLANTED.set(fault);
        }
    }

    pub(crate) fn planted(fault: Fault) -> bool {
        PLANTED.get() == Some(fault)
    }
}

#[cfg(feature = "planted-faults")]
pub(crate) use planting::planted;

#[cfg(not(feature = "planted-faults"))]
pub(crate) const fn planted(_: Fault) -> bool {
    false
}
