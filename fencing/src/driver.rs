//! The driver: a [`Fencer`] on real time, with real agents, inside a program's own `mio` loop.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use mio::event::Event;
use mio::{Events, Poll, Registry};

use crate::agent::Action;
use crate::clock::Moment;
use crate::executor::CallId;
use crate::fencer::{Fencer, Input, Notification, Output, Response};
use crate::name::NodeName;
use crate::process::{Finished, ProcessDriver};

/// What the program around the driver does for it.
pub trait Host {
    /// Sends a message to one fencer or, in total order, to all including this one.
    fn send(&mut self, to: Option<&NodeName>, message: Vec<u8>);

    /// Sends the answer to a client's request.
    fn reply(&mut self, call: CallId, response: Response);

    /// Sends news to all clients that have subscribed.
    fn notify(&mut self, notification: Notification);

    /// Takes this host down at once, by the watchdog or the kernel.
    fn self_fence(&mut self, action: Action);
}

/// A fencer with its agents.
///
/// Hand it every `mio` event whose token is at or above the first one given to
/// [`ProcessDriver::new`], call [`Driver::tick`] after each wait, and wait no longer than
/// [`Driver::poll_timeout`].
pub struct Driver {
    fencer: Fencer,
    processes: ProcessDriver,
    started: Instant,
}

impl Driver {
    /// A driver for a fencer.
    pub fn new(fencer: Fencer, processes: ProcessDriver) -> Self {
        Self { fencer, processes, started: Instant::now() }
    }

    /// The fencer, to be looked at.
    pub fn fencer(&self) -> &Fencer {
        &self.fencer
    }

    fn now(&self) -> Moment {
        // A clock before 1970 dates records at 1970; nothing waits on it.
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Moment { elapsed: self.started.elapsed(), wall }
    }

    /// Hands one input to the fencer, and does what the fencer wants done.
    pub fn handle(&mut self, registry: &Registry, host: &mut impl Host, input: Input) {
        let now = self.now();
        self.fencer.handle(now, input);
        self.drain(registry, host);
    }

    /// Takes a message of another fencer, or one of its own broadcasts.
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

    /// Takes an event of an agent.
    pub fn handle_event(&mut self, registry: &Registry, host: &mut impl Host, event: &Event) {
        self.processes.handle_event(registry, event);
        self.drain(registry, host);
    }

    /// Lets due timers act.
    pub fn tick(&mut self, registry: &Registry, host: &mut impl Host) {
        let now = self.now();
        self.processes.handle_time(registry, now.elapsed);
        self.fencer.handle(now, Input::Tick);
        self.drain(registry, host);
    }

    /// How long to wait for events at most; none for as long as it takes.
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

/// A [`Driver`] behind one descriptor, for any event loop. Wait for the descriptor, at most for
/// [`Embedded::timeout`], then call [`Embedded::turn`] with a time of zero.
pub struct Embedded<H> {
    driver: Driver,
    poll: Poll,
    events: Events,
    host: H,
}

impl<H: Host> Embedded<H> {
    /// A fencer whose messages and answers go to `host`. `processes` may use any tokens.
    pub fn new(fencer: Fencer, processes: ProcessDriver, host: H) -> io::Result<Self> {
        let (poll, events) = (Poll::new()?, Events::with_capacity(256));
        Ok(Self { driver: Driver::new(fencer, processes), poll, events, host })
    }

    /// See [`Driver::handle`].
    pub fn handle(&mut self, input: Input) {
        self.driver.handle(self.poll.registry(), &mut self.host, input);
    }

    /// See [`Driver::handle_message`].
    pub fn handle_message(&mut self, from: NodeName, bytes: &[u8]) {
        self.driver.handle_message(self.poll.registry(), &mut self.host, from, bytes);
    }

    /// For how long to wait at most for the descriptor before the next [`Embedded::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        // An edge-triggered loop is not told again of what did not fit into the last turn.
        let was_full = self.events.iter().count() == self.events.capacity();
        if was_full { Some(Duration::ZERO) } else { self.driver.poll_timeout() }
    }

    /// Waits until something happens or `longest` has passed, and handles it.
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

    /// The host, to take what it has collected.
    pub fn host_mut(&mut self) -> &mut H {
        &mut self.host
    }

    /// The fencer, to be looked at.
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

/// A fencer that stands alone: no peers, its own loop. For tools, tests and demonstrations.
pub struct Standalone(Embedded<Alone>);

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
    /// A lone fencer; `processes` must use tokens from [`Standalone::FIRST_TOKEN`].
    pub fn new(fencer: Fencer, processes: ProcessDriver) -> io::Result<Self> {
        Embedded::new(fencer, processes, Alone::default()).map(Self)
    }

    /// The first token for agents.
    pub const FIRST_TOKEN: usize = 16;

    /// Hands one input to the fencer, and does what the fencer wants done.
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

    /// For how long to wait at most for the descriptor before the next [`Standalone::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        self.0.timeout()
    }

    /// Waits for whatever comes next, at most so long.
    pub fn turn(&mut self, longest: Duration) -> io::Result<()> {
        self.0.turn(Some(longest))?;
        self.hear_itself();
        Ok(())
    }

    /// Answers since the last call.
    pub fn take_replies(&mut self) -> Vec<(CallId, Response)> {
        std::mem::take(&mut self.0.host.replies)
    }

    /// News since the last call.
    pub fn take_news(&mut self) -> Vec<Notification> {
        std::mem::take(&mut self.0.host.news)
    }

    /// Whether the fencer wants this host taken down.
    pub fn wants_self_fence(&self) -> Option<Action> {
        self.0.host.self_fence
    }

    /// The fencer, to be looked at.
    pub fn fencer(&self) -> &Fencer {
        self.0.fencer()
    }
}
