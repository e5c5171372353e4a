//! Runs a [`Fencer`] with a real clock and real fence agent processes inside an application's `mio` event loop.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use cluster_types::log;
use mio::event::Event;
use mio::{Events, Poll, Registry};

use crate::agent::Action;
use crate::clock::Moment;
use crate::executor::{AgentReport, CallId};
use crate::fencer::{Fencer, Input, Notification, Output, Response};
use crate::name::NodeName;
use crate::outcome::{ExecutionStatus, Outcome, exit};
use crate::process::{Finished, ProcessDriver};

/// The callbacks that the application provides to the driver.
pub trait Host {
    /// Sends a message to the fencer on node `to`. If `to` is `None`, broadcasts it in total order to all fencers,
    /// including this one.
    fn send(&mut self, to: Option<&NodeName>, message: Vec<u8>);

    /// Sends the answer to a client's request.
    fn reply(&mut self, call: CallId, response: Response);

    /// Sends a notification to all subscribed clients.
    fn notify(&mut self, notification: Notification);

    /// Self-fences this host immediately, through the watchdog or the kernel.
    fn self_fence(&mut self, action: Action);
}

/// Runs a [`Fencer`] and its fence agent processes in the caller's `mio` event loop.
///
/// Pass it every `mio` event whose token is at or above the `first_token` given to [`ProcessDriver::new`], call
/// [`Driver::tick`] after each wait, and wait no longer than [`Driver::poll_timeout`].
pub struct Driver {
    fencer: Fencer,
    processes: ProcessDriver,
    started: Instant,
    /// The last agent run, if it failed. The result of an operation lacks the agent's standard error.
    agent_failure: Option<AgentReport>,
}

impl std::fmt::Debug for Driver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Driver").finish_non_exhaustive()
    }
}

impl Driver {
    /// A driver for a fencer.
    pub fn new(fencer: Fencer, processes: ProcessDriver) -> Self {
        Self { fencer, processes, started: Instant::now(), agent_failure: None }
    }

    /// Read-only access to the fencer state machine.
    pub fn fencer(&self) -> &Fencer {
        &self.fencer
    }

    fn now(&self) -> Moment {
        // A clock before 1970 dates records at 1970; nothing waits on it.
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Moment { elapsed: self.started.elapsed(), wall }
    }

    /// Passes one input to the fencer, and performs the resulting outputs.
    pub fn handle(&mut self, registry: &Registry, host: &mut impl Host, input: Input) {
        let now = self.now();
        self.fencer.handle(now, input);
        self.drain(registry, host);
    }

    /// Processes a message from another fencer, or one of this fencer's own broadcasts.
    pub fn handle_message(
        &mut self,
        registry: &Registry,
        host: &mut impl Host,
        from: NodeName,
        bytes: &[u8],
    ) {
        let now = self.now();
        self.fencer.handle_bytes(now, from, bytes);
        self.drain(registry, host);
    }

    /// Processes a readiness event of an agent process.
    pub fn handle_event(&mut self, registry: &Registry, host: &mut impl Host, event: &Event) {
        self.processes.handle_event(registry, event);
        self.drain(registry, host);
    }

    /// Fires expired timers.
    pub fn tick(&mut self, registry: &Registry, host: &mut impl Host) {
        let now = self.now();
        self.processes.handle_time(registry, now.elapsed);
        self.fencer.handle(now, Input::Tick);
        self.drain(registry, host);
    }

    /// The longest time to wait for events; `None` means no limit.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let wakes = [self.fencer.poll_timeout(), self.processes.poll_timeout()];
        let wake = wakes.into_iter().flatten().min()?;
        Some(wake.saturating_sub(self.started.elapsed()))
    }

    fn drain(&mut self, registry: &Registry, host: &mut impl Host) {
        loop {
            while let Some(output) = self.fencer.poll_output() {
                self.carry_out(registry, host, output);
            }
            let finished = self.processes.take_finished();
            if finished.is_empty() {
                return;
            }
            let now = self.now();
            for end in finished {
                self.agent_failure = failure_of(&end);
                self.fencer.handle(
                    now,
                    match end {
                        Finished::Run(run, report) => Input::AgentEnded { run, report },
                        Finished::Metadata(agent, answer) => Input::MetadataRead { agent, answer },
                    },
                );
            }
        }
    }

    fn carry_out(&mut self, registry: &Registry, host: &mut impl Host, output: Output) {
        let now = self.started.elapsed();
        match output {
            Output::Send { to, message } => host.send(to.as_ref(), message.encode()),
            Output::Run(run) => self.processes.run(registry, now, run),
            Output::ReadMetadata(agent) => self.processes.read_metadata(registry, now, agent),
            Output::Reply { call, response } => host.reply(call, response),
            Output::Notify(notification) => host.notify(notification),
            Output::SelfFence { action } => host.self_fence(action),
            Output::Log(line) => log::log!(line.level, "{}", line.text),
        }
    }
}

fn failure_of(end: &Finished) -> Option<AgentReport> {
    match end {
        Finished::Run(_, report) => (!report.outcome.is_ok()).then(|| report.clone()),
        Finished::Metadata(_, answer) => {
            let reason = format!("no metadata: {}", answer.as_ref().err()?);
            Some(Outcome::failed(ExecutionStatus::Error, exit::ERROR, reason).into())
        }
    }
}

/// Wraps a [`Driver`] in a single file descriptor, for use with any event loop. Wait until the descriptor is readable
/// or [`Embedded::timeout`] has passed, then call [`Embedded::turn`] with a zero timeout.
pub struct Embedded<H> {
    driver: Driver,
    poll: Poll,
    events: Events,
    host: H,
}

impl<H> std::fmt::Debug for Embedded<H> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Embedded").finish_non_exhaustive()
    }
}

impl<H: Host> Embedded<H> {
    /// Creates an embedded fencer that sends its messages and replies through `host`. `processes` may use any `mio`
    /// tokens.
    pub fn new(fencer: Fencer, processes: ProcessDriver, host: H) -> io::Result<Self> {
        let (poll, events) = (Poll::new()?, Events::with_capacity(256));
        Ok(Self { driver: Driver::new(fencer, processes), poll, events, host })
    }

    /// Passes one input to the fencer; see [`Driver::handle`].
    pub fn handle(&mut self, input: Input) {
        self.driver.handle(self.poll.registry(), &mut self.host, input);
    }

    /// Processes a message from a fencer; see [`Driver::handle_message`].
    pub fn handle_message(&mut self, from: NodeName, bytes: &[u8]) {
        self.driver.handle_message(self.poll.registry(), &mut self.host, from, bytes);
    }

    /// The longest time to wait on the file descriptor before the next [`Embedded::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        // An edge-triggered loop is not told again of what did not fit into the last turn.
        let was_full = self.events.iter().count() == self.events.capacity();
        if was_full { Some(Duration::ZERO) } else { self.driver.poll_timeout() }
    }

    /// Waits at most `longest` for agent events or timers, and processes them.
    pub fn turn(&mut self, longest: Option<Duration>) -> io::Result<()> {
        let wait = self.timeout().into_iter().chain(longest).min();
        match self.poll.poll(&mut self.events, wait) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            other => other?,
        }
        for event in &self.events {
            self.driver.handle_event(self.poll.registry(), &mut self.host, event);
        }
        self.driver.tick(self.poll.registry(), &mut self.host);
        Ok(())
    }

    /// Mutable access to the host callbacks, for example to take the outputs that they collected.
    pub fn host_mut(&mut self) -> &mut H {
        &mut self.host
    }

    /// Read-only access to the fencer state machine.
    pub fn fencer(&self) -> &Fencer {
        self.driver.fencer()
    }
}

impl<H> AsFd for Embedded<H> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.registry().as_fd()
    }
}

impl<H> AsRawFd for Embedded<H> {
    fn as_raw_fd(&self) -> RawFd {
        self.poll.as_raw_fd()
    }
}

/// A single-node fencer with its own event loop, for CLI tools, tests and demonstrations.
///
/// To fence a node with one call, use [`FenceDevice`](crate::FenceDevice).
pub struct Standalone(Embedded<Alone>);

impl std::fmt::Debug for Standalone {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Standalone").finish_non_exhaustive()
    }
}

/// Takes what a lone fencer says: messages go back to it, answers are kept.
#[derive(Default)]
struct Alone {
    to_self: Vec<Vec<u8>>,
    replies: Vec<(CallId, Response)>,
    news: Vec<Notification>,
    self_fence: Option<Action>,
}

impl Host for Alone {
    fn send(&mut self, to: Option<&NodeName>, message: Vec<u8>) {
        // There is nobody else to send to.
        if to.is_none() {
            self.to_self.push(message);
        }
    }

    fn reply(&mut self, call: CallId, response: Response) {
        self.replies.push((call, response));
    }

    fn notify(&mut self, notification: Notification) {
        self.news.push(notification);
    }

    fn self_fence(&mut self, action: Action) {
        self.self_fence = Some(action);
    }
}

/// Readable when there is something to do: for event loops that are not the fencer's own. Wait for it, at most for
/// [`Standalone::timeout`], then call [`Standalone::turn`] with a time of zero.
impl AsRawFd for Standalone {
    fn as_raw_fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }
}

impl AsFd for Standalone {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl Standalone {
    /// Creates a fencer without peers. `processes` must use `mio` tokens from [`Standalone::FIRST_TOKEN`] upwards.
    pub fn new(fencer: Fencer, processes: ProcessDriver) -> io::Result<Self> {
        Embedded::new(fencer, processes, Alone::default()).map(Self)
    }

    /// The first `mio` token available for agent processes.
    pub const FIRST_TOKEN: usize = 16;

    /// Passes one input to the fencer, and performs the resulting outputs.
    pub fn handle(&mut self, input: Input) {
        self.0.handle(input);
        self.hear_itself();
    }

    fn hear_itself(&mut self) {
        while !self.0.host.to_self.is_empty() {
            let local = self.0.fencer().local().clone();
            for bytes in std::mem::take(&mut self.0.host.to_self) {
                self.0.handle_message(local.clone(), &bytes);
            }
        }
    }

    /// The longest time to wait on the file descriptor before the next [`Standalone::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        self.0.timeout()
    }

    /// Waits at most `longest` for events, and processes them.
    pub fn turn(&mut self, longest: Duration) -> io::Result<()> {
        self.0.turn(Some(longest))?;
        self.hear_itself();
        Ok(())
    }

    /// Takes the replies produced since the last call.
    pub fn take_replies(&mut self) -> Vec<(CallId, Response)> {
        std::mem::take(&mut self.0.host.replies)
    }

    pub(crate) fn take_agent_failure(&mut self) -> Option<AgentReport> {
        self.0.driver.agent_failure.take()
    }

    /// Takes the notifications produced since the last call.
    pub fn take_news(&mut self) -> Vec<Notification> {
        std::mem::take(&mut self.0.host.news)
    }

    /// The self-fencing action that the fencer has requested for this host, if any.
    pub fn wants_self_fence(&self) -> Option<Action> {
        self.0.host.self_fence
    }

    /// Read-only access to the fencer state machine.
    pub fn fencer(&self) -> &Fencer {
        self.0.fencer()
    }
}
