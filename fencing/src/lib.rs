//! Fence devices, fencing topology, and the cluster-wide fencing operation.
//!
//! A cluster that cannot tell whether a node is dead makes sure by *fencing* it. This crate is the fencer of one node
//! as a library. It determines which of its devices can fence which node, and runs their agents. Each fencing operation
//! is coordinated by one fencer, its *owner*, and all fencers record the same result.
//!
//! **A node is reported as fenced only when an agent reports success, its watchdog timeout has expired, or an
//! administrator confirms it manually.** Every ambiguous outcome counts as *not fenced*: a timeout, a lost message, an
//! agent killed by a signal, a lost peer, or a restarted owner. This is checked by simulation with all of these faults,
//! and by a bounded exhaustive search for three nodes.
//!
//! # How to use it
//!
//! [`Fencer`] is a state machine without I/O. Pass it [`Input`]s with the current time. After each, drain its
//! [`Output`]s, then wait until [`poll_timeout`](Fencer::poll_timeout) or the next input. Spurious calls are harmless.
//! Broadcasts must be delivered to all fencers, including the sender, in one total order, as a process group provides.
//!
//! ```
//! use fencing::agent::{Action, Metadata};
//! use fencing::clock::{Moment, Seconds};
//! use fencing::device::DeviceDefinition;
//! use fencing::executor::CallId;
//! use fencing::fencer::{FenceOrder, Fencer, Input, Output, Request, Response};
//! use fencing::name::{AgentName, DeviceId, NodeName};
//! use fencing::outcome::Outcome;
//! use fencing::secret::Parameters;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let local = NodeName::new("node1")?;
//! let mut fencer = Fencer::new(local.clone(), "fencer.1", 42);
//! let now = Moment::default();
//! let mut ask = |fencer: &mut Fencer, call, request| {
//!     let call = CallId { client: 1, call };
//!     let client = "example.1".to_owned();
//!     fencer.handle(now, Input::Request { call, client, privileged: true, request });
//! };
//! ask(&mut fencer, 1, Request::RegisterDevice(DeviceDefinition {
//!     id: DeviceId::new("pdu")?,
//!     agent: AgentName::new("fence_example")?,
//!     parameters: Parameters::new().with("pcmk_host_map", "node2:7").with("passwd", "secret"),
//!     provides_unfencing: false,
//! }));
//! let order = FenceOrder::new(NodeName::new("node2")?, Action::Off, Seconds(60));
//! ask(&mut fencer, 2, Request::Fence(order));
//!
//! // A driver would send messages to peers and run agents; here everything is at hand.
//! let mut fenced = false;
//! while let Some(output) = fencer.poll_output() {
//!     match output {
//!         Output::ReadMetadata(agent) => {
//!             let answer = Metadata::parse(
//!                 "<resource-agent><parameters><parameter name='plug'/></parameters>
//!                  <actions><action name='off'/></actions></resource-agent>",
//!             );
//!             let answer = answer.map_err(|error| error.to_string());
//!             fencer.handle(now, Input::MetadataRead { agent, answer });
//!         }
//!         Output::Run(run) => {
//!             assert_eq!(run.parameters.get("plug"), Some("7"));
//!             fencer.handle(now, Input::AgentEnded { run: run.run, report: Outcome::ok().into() });
//!         }
//!         Output::Send { to: None, message } => {
//!             fencer.handle(now, Input::Message { from: local.clone(), message });
//!         }
//!         Output::Reply { response: Response::Ended(outcome), call } if call.call == 2 => {
//!             fenced = outcome.is_ok();
//!         }
//!         _ => {}
//!     }
//! }
//! assert!(fenced);
//! # Ok(())
//! # }
//! ```
//!
//! [`Driver`] runs a fencer with a real clock and real agents inside an application's `mio` loop; [`Standalone`] has
//! its own loop.
//!
//! # Secrets
//!
//! Device parameters are passed to agents on standard input and nowhere else. They are [`Secret`](secret::Secret)s,
//! which are hidden in all output, and no [`Message`](message::Message) can carry one. Passwords are removed from agent
//! output before it is passed on.
//!
//! # Differences from Pacemaker
//!
//! - Replies carry the number of their request, so a late or duplicate reply is never mistaken for the reply to
//!   another.
//! - A request for a real device on a peer is judged by its result, even if the target has a watchdog. The watchdog
//!   timeout is used only when no peer can fence the target.
//! - The watchdog timeout counts from when the target left. It is not relied on if the target rejoined meanwhile, or if
//!   this node lacks exclusive quorum ([`Fencer::set_quorum`]).
//! - The loss of a peer or an owner is detected immediately instead of by a timer.
//! - Devices are tried in ascending order of their ids.
//! - Exit status 2 of `status` is a valid answer and is not retried.
//! - Differential histories are merged.
//! - An executing node broadcasts success on behalf of a self-fencing owner only if that success completes the
//!   operation.

#![deny(unsafe_code)]
#![warn(missing_docs)]

pub mod name;

pub mod clock;

pub mod interval;

pub mod secret;

pub mod outcome;

pub mod targets;

pub mod agent;

pub mod device;

pub mod topology;

pub mod watchdog;

pub mod message;

pub mod executor;

pub mod operation;

pub mod history;

pub mod fencer;

#[cfg(feature = "driver")]
pub mod process;

#[cfg(feature = "driver")]
pub mod driver;

#[cfg(feature = "planted-faults")]
pub mod fault;
#[cfg(not(feature = "planted-faults"))]
mod fault;

#[cfg(feature = "driver")]
pub use driver::{Driver, Embedded, Standalone};
pub use fencer::{Fencer, Input, Output, Request, Response};

// Crates whose types appear in public signatures.
#[cfg(feature = "driver")]
pub use mio;
pub use {fastrand, log, roxmltree};
