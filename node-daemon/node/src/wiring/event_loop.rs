//! The event loop that runs a subsystem.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use cluster_messages::{Address, Body, Ending, Envelope, NodeId, Outputs, Subsystem, SubsystemId};
use cluster_subsystems::transport::incoming::Incoming;
use cluster_subsystems::transport::mailbox::{Gathering, Gone, Inbox, Mail, Mailbox, Outbox};
use cluster_types::log;
use mio::event::Event;
use mio::{Events, Poll, Registry, Token, Waker};

use super::ring::health;
use super::stall::{self, StallDetector};
use super::{Clock, NodeSettings};

/// Wakes the loop when mail arrives.
const MAIL: Token = Token(0);
/// Messaging has sent something.
const SUBSYSTEM_SOCKET: Token = Token(1);
/// The first poll token that is available to the subsystem.
pub const FIRST_TOKEN: usize = 16;
/// Pieces of mail taken before timers are looked at again.
const BATCH: usize = 512;

/// What a subsystem sends is gathered for no longer than this, and the piece of mail that it is at.
const SOON: Duration = Duration::from_micros(500);

/// A subsystem that may have descriptors of its own.
pub trait PolledSubsystem: Subsystem {
    /// Registers file descriptors, with tokens from [`FIRST_TOKEN`].
    ///
    /// # Errors
    /// When the registration fails.
    fn register(&mut self, registry: &Registry) -> io::Result<()> {
        let _ = registry;
        Ok(())
    }

    /// Handles a readiness event for a registered descriptor; [`Subsystem::handle_timeout`] is called afterwards.
    fn ready(&mut self, event: &Event) {
        let _ = event;
    }

    /// Whether, as far as this subsystem knows, the watchdog may be fed.
    fn is_fit(&self) -> bool {
        true
    }
}

/// An event loop whose subsystem has not started yet.
pub struct EventLoop {
    poll: Poll,
    inbox: Inbox,
    mailbox: Mailbox,
    incoming: Option<Incoming>,
    stall: Option<StallDetector>,
    running: Option<Sender<()>>,
}

/// Where a subsystem's envelopes come from.
struct Sources {
    inbox: Inbox,
    incoming: Option<Incoming>,
}

impl Sources {
    /// The next piece of mail. An error when nobody can send any more.
    fn next(&mut self) -> Result<Option<Mail>, Gone> {
        while let Some(mail) = self.inbox.next()? {
            let Mail::Sealed(sealed) = mail else { return Ok(Some(mail)) };
            match sealed.open() {
                Ok(envelope) => return Ok(Some(Mail::Envelope(Box::new(envelope)))),
                Err(error) => {
                    log::warn!(
                        "subsystem messages: dropping a message that failed to decode: {error}"
                    )
                }
            }
        }
        let Some(incoming) = &mut self.incoming else { return Ok(None) };
        loop {
            match incoming.next_frame() {
                Ok(None) => return Ok(None),
                Ok(Some(bytes)) => match Envelope::decode(bytes) {
                    Ok(envelope) => return Ok(Some(Mail::Envelope(Box::new(envelope)))),
                    // It may come from a node of another version.
                    Err(error) => {
                        log::warn!(
                            "subsystem messages: dropping a message that failed to decode: {error}"
                        )
                    }
                },
                Err(error) => {
                    log::debug!("subsystem messages: lost the connection to messaging: {error}");
                    return Err(Gone);
                }
            }
        }
    }
}

impl EventLoop {
    /// Creates an event loop with a mailbox.
    ///
    /// # Errors
    /// When the poll instance or its waker cannot be created.
    pub fn new() -> io::Result<EventLoop> {
        let poll = Poll::new()?;
        let waker = Arc::new(Waker::new(poll.registry(), MAIL)?);
        let (mailbox, inbox) = Mailbox::new(Some(waker));
        Ok(EventLoop {
            poll,
            inbox,
            mailbox: mailbox.drained(),
            incoming: None,
            stall: None,
            running: None,
        })
    }

    /// Also receives envelopes from the connection to messaging.
    ///
    /// # Errors
    /// When the connection cannot be registered for polling.
    pub fn listening(self, incoming: Incoming) -> io::Result<EventLoop> {
        incoming.register(self.poll.registry(), SUBSYSTEM_SOCKET)?;
        Ok(EventLoop { incoming: Some(incoming), ..self })
    }

    /// Restarts the subsystem after a stall longer than the tolerance, because its state and pending actions are stale.
    #[must_use]
    pub(super) fn detecting_stalls(self, node: NodeSettings) -> EventLoop {
        EventLoop { stall: Some(StallDetector::longer_than(move || node.tolerance_now())), ..self }
    }

    /// Sends a message once the subsystem is ready for clients.
    #[must_use]
    pub(crate) fn announcing(self, running: Sender<()>) -> EventLoop {
        EventLoop { running: Some(running), ..self }
    }

    /// The mailbox for sending to this subsystem.
    pub fn mailbox(&self) -> Mailbox {
        self.mailbox.clone()
    }

    /// The poll registry for the subsystem's file descriptors.
    pub fn registry(&self) -> &Registry {
        self.poll.registry()
    }

    /// Runs a subsystem until it exits.
    ///
    /// # Errors
    /// When polling fails.
    pub fn run<S: PolledSubsystem>(
        self,
        me: NodeId,
        clock: Clock,
        outbox: &dyn Outbox,
        mut subsystem: S,
    ) -> io::Result<Ending> {
        let EventLoop { mut poll, inbox, mailbox, incoming, mut stall, running } = self;
        // In a process of its own nobody may have another mailbox: its end must not look like the end of all mail.
        let _own = incoming.is_some().then_some(mailbox);
        let mut sources = Sources { inbox, incoming };
        subsystem.register(poll.registry())?;
        running.into_iter().for_each(|running| _ = running.send(()));
        let from = Address { node: me, subsystem: subsystem.id() };
        let clock = match from.subsystem {
            SubsystemId::Controller | SubsystemId::Attributes => clock,
            _ => clock.ageless(),
        };
        let send = |out: &mut Outputs| {
            for (to, body) in out.envelopes.drain(..) {
                outbox.post(Envelope { from, to, body });
            }
            out.ended.take()
        };
        let mut out = Outputs::default();
        subsystem.start(clock.now(), &mut out);
        let mut ended = send(&mut out);
        let mut events = Events::with_capacity(256);
        let mut more = false;
        while ended.is_none() {
            let wait = match subsystem.poll_timeout() {
                _ if more => Some(Duration::ZERO),
                at => at.map(|at| at.saturating_sub(clock.now().elapsed)),
            };
            let wait = match &mut stall {
                Some(stall) => Some(stall.sleep(stall::now(), wait)),
                None => wait,
            };
            match poll.poll(&mut events, wait) {
                Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
            if let Some(absent) = stall.as_ref().and_then(|stall| stall.woken(stall::now())) {
                log::error!("{}: process stalled for {absent:.1?}; restarting", from.subsystem);
                return Ok(Ending::Failed);
            }
            let mut own = false;
            for event in events.iter().filter(|event| event.token().0 >= FIRST_TOKEN) {
                own = true;
                subsystem.ready(event);
            }
            more = true;
            let begun = Instant::now();
            let gathering = Gathering::new(outbox);
            for _ in 0..BATCH {
                if begun.elapsed() > SOON {
                    break; // others wait for what was sent
                }
                match sources.next() {
                    Ok(Some(Mail::Envelope(envelope))) => {
                        if let Body::HealthQuestion(asked) = envelope.body {
                            let asker = envelope.from.subsystem;
                            outbox.post(health::answer(
                                from,
                                asker,
                                asked.round,
                                subsystem.is_fit(),
                            ));
                            continue;
                        }
                        subsystem.handle(clock.now(), *envelope, &mut out);
                        ended = ended.or(send(&mut out));
                    }
                    Ok(Some(Mail::Detach(SubsystemId::Messaging))) => {
                        return Ok(Ending::Failed);
                    }
                    Ok(Some(Mail::Sealed(_) | Mail::Attach(_) | Mail::Detach(_))) => {}
                    Ok(None) => {
                        more = false;
                        break;
                    }
                    Err(_) => return Ok(Ending::Failed),
                }
            }
            drop(gathering);
            let now = clock.now();
            if own || subsystem.poll_timeout().is_some_and(|at| at <= now.elapsed) {
                subsystem.handle_timeout(now, &mut out);
                ended = ended.or(send(&mut out));
            }
        }
        outbox.post(health::answer(from, SubsystemId::Messaging, health::EXITING, true));
        Ok(ended.unwrap_or(Ending::Done))
    }
}
