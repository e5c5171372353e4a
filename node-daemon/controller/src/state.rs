//! The states of a controller.

use std::fmt;

/// The state of a controller. The names are those that tools and logs show.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// Waiting for the membership, the process group and the configuration.
    Starting,
    /// Waiting to be admitted by a DC.
    Pending,
    /// Joined, while another node is the DC.
    NotDc,
    /// A DC is being elected.
    Election,
    /// This node is the DC and is collecting join requests.
    Integration,
    /// This node is the DC and is waiting for admitted nodes to confirm their join.
    FinalizeJoin,
    /// This node is the DC and is waiting for the scheduler.
    PolicyEngine,
    /// This node is the DC and is executing a transition.
    TransitionEngine,
    /// This node is the DC and is idle.
    Idle,
    /// The controller is shutting down.
    Stopping,
    /// The controller has left the cluster, and the process may exit.
    Terminate,
}

impl State {
    /// The name tools and logs show.
    pub const fn name(self) -> &'static str {
        match self {
            State::Starting => "S_STARTING",
            State::Pending => "S_PENDING",
            State::NotDc => "S_NOT_DC",
            State::Election => "S_ELECTION",
            State::Integration => "S_INTEGRATION",
            State::FinalizeJoin => "S_FINALIZE_JOIN",
            State::PolicyEngine => "S_POLICY_ENGINE",
            State::TransitionEngine => "S_TRANSITION_ENGINE",
            State::Idle => "S_IDLE",
            State::Stopping => "S_STOPPING",
            State::Terminate => "S_TERMINATE",
        }
    }

    /// Whether resource actions may be executed in this state.
    pub const fn may_act(self) -> bool {
        matches!(
            self,
            State::NotDc
                | State::Integration
                | State::FinalizeJoin
                | State::PolicyEngine
                | State::TransitionEngine
                | State::Idle
        )
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
