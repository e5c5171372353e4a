//! Why a roll is refused, or does not finish.

use std::io;

use cluster_admin::calls::CallError;
use cluster_client::cib::CibError;
use cluster_policy::health::ROLL_RECORD;
use cluster_types::files::FileError;
use policy_engine::forecast::{self, End};

use super::record::Record;
use super::view::Concern;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the command is empty")]
    EmptyCommand,
    #[error("--allow-stop: there is no resource {0}")]
    UnknownResource(String),
    #[error("--ignore: no finding of `status` has the code {0}")]
    UnknownCode(String),
    #[error("{0} is not in corosync.conf; only cluster nodes can be rolled")]
    UnknownNode(String),
    #[error("{0} is offline; start it, or use --exclude {0}")]
    Offline(String),
    #[error(
        "{0} has no fence device or watchdog that can be tested; use --node to choose the others"
    )]
    NothingToTest(String),
    #[error("a test of fencing needs systemd, which starts a node again after its reset")]
    NoSystemd,
    #[error("every node is excluded")]
    AllExcluded,
    #[error("refused, nothing was changed: {0}")]
    Refused(#[from] Refusal),
    #[error("another roll is {}", .0.summary())]
    AnotherRoll(Box<Record>),
    #[error("no roll is unfinished")]
    NoRoll,
    #[error("the roll has not stopped; resume it without --retry and --skip")]
    NotStopped,
    #[error("the roll has not stopped at a node's command; resume it without --retry")]
    NothingToRetry,
    #[error("interrupted, nothing was changed")]
    Interrupted,

    #[error("failed to store the command on {node}: {error}")]
    CommandNotStored { node: String, error: CallError },
    #[error("no other node is online to drive the roll")]
    NoDriver,
    #[error("{node} cannot drive the roll: {error}")]
    DriverNotStarted { node: String, error: CallError },
    #[error("the driver on {node} does not run.")]
    DriverLost { node: String, record: Box<Record> },
    /// It can be resumed.
    #[error("{}", .0.summary())]
    Stopped(Box<Record>),
    #[error("{}", .0.summary())]
    Aborted(Box<Record>),
    #[error("the roll is over, but this node does not have its result")]
    NoResult,
    #[error("{0}; the roll may go on: {program} roll --status", program = cluster_configuration::program::name())]
    ContactLost(Box<Error>),
    #[error("another command has changed the roll; see its --status")]
    Conflict,
    #[error("this node's CIB does not show the roll")]
    NotAppointed,
    #[error(
        "the roll's record in the option set {ROLL_RECORD} is invalid ({0}); `roll --abort` removes it"
    )]
    InvalidRecord(serde_json::Error),

    #[error("the cluster is not running on this host")]
    NotRunning,
    /// A daemon of this node did not answer a query.
    #[error("{0}")]
    Query(String),
    #[error(transparent)]
    Cib(CibError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Why the state of the cluster does not allow a step.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("no answer from {node}: {reason}")]
    NoAnswer { node: String, reason: String },
    #[error("on {node}, {reason}")]
    MayGoDown { node: String, reason: String },
    #[error("{node} reports: {concern}")]
    Unhealthy { node: String, concern: Concern },
    #[error("{0} is not online")]
    NotOnline(String),
    #[error("this partition has no quorum")]
    NoQuorum,
    #[error("without {0}, no node would be left")]
    LastNode(String),
    #[error(
        "without {node}, quorum would be lost: it needs {needed} votes, and {left} would be left"
    )]
    WouldLoseQuorum { node: String, needed: u32, left: u32 },
    #[error("without {node}, {target} would be fenced")]
    WouldFence { node: String, target: String },
    #[error("without {node}, the cluster is not stable: {end}")]
    Unstable { node: String, end: End },
    #[error(
        "without {node}, {id} would not be {state}.{reason} (--allow-stop {id} overrides this)"
    )]
    WouldStop { node: String, id: String, state: &'static str, reason: String },
    #[error("without {node}, {loss} (--allow-stop {id} overrides this)")]
    Replication { node: String, id: String, loss: String },
    #[error("standby does not take {id} off {node}; is it unmanaged or in maintenance?")]
    NotDrained { node: String, id: String },
    #[error("{id} was not {state} after {node} had been drained")]
    Lost { node: String, id: String, state: &'static str },
    #[error("fewer instances of {id} are {state} than before")]
    NotRecovered { id: String, state: &'static str },
    #[error(transparent)]
    Forecast(#[from] forecast::Error),
}
