//! Mailboxes of subsystems, and routing between them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cluster_messages::{Envelope, NodeId, Parcel, Sealed, SubsystemId, Target};
use cluster_types::log;
use mio::Waker;

use crate::transport::frame::frame;
use crate::transport::outgoing::{MAX_WAITING, Outgoing};

/// A message in a mailbox.
#[derive(Debug)]
pub enum Mail {
    /// An envelope for the owner of the mailbox.
    Envelope(Box<Envelope>),
    /// An envelope that messaging passes on, or one for a mailbox that is [drained](Mailbox::drained).
    Sealed(Sealed),
    /// To messaging: a subsystem of this node has started.
    Attach(SubsystemId),
    /// To messaging: a local subsystem has exited.
    Detach(SubsystemId),
}

/// The receiving end of a mailbox.
#[derive(Debug)]
pub struct Inbox {
    receiver: Receiver<Mail>,
    /// The owner was woken, and has not found the mailbox empty since.
    woken: Arc<AtomicBool>,
    waiting: Arc<AtomicUsize>,
}

impl Inbox {
    /// The next piece of mail. An error when nobody can send any more.
    ///
    /// # Errors
    /// When all senders are gone.
    pub fn next(&self) -> Result<Option<Mail>, Gone> {
        match self.receiver.try_recv() {
            Ok(mail) => {
                self.waiting.fetch_sub(1, Ordering::Relaxed);
                Ok(Some(mail))
            }
            // Mail that has come just now has woken nobody.
            Err(TryRecvError::Empty) if self.woken.swap(false, Ordering::AcqRel) => self.next(),
            Err(TryRecvError::Empty) => Ok(None),
            Err(TryRecvError::Disconnected) => Err(Gone),
        }
    }

    /// Waits for the next piece of mail, but not longer than this.
    ///
    /// # Errors
    /// When all senders are gone.
    pub fn wait_for(&self, longest: Duration) -> Result<Option<Mail>, Gone> {
        match self.receiver.recv_timeout(longest) {
            Ok(mail) => {
                self.waiting.fetch_sub(1, Ordering::Relaxed);
                Ok(Some(mail))
            }
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => Err(Gone),
        }
    }

    /// Waits for the next piece of mail.
    ///
    /// # Errors
    /// When all senders are gone.
    pub fn wait(&self) -> Result<Mail, Gone> {
        let mail = self.receiver.recv().map_err(|_| Gone)?;
        self.waiting.fetch_sub(1, Ordering::Relaxed);
        Ok(mail)
    }
}

/// The other side is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the peer closed the connection")]
pub struct Gone;

/// The sending end of a mailbox.
#[derive(Debug, Clone)]
pub enum Mailbox {
    /// The receiver is in this process.
    Here(Queue),
    /// The receiver is at the other end of a connection.
    There(Arc<Outgoing>),
}

/// The message queue of a receiver in this process.
#[derive(Debug, Clone)]
pub struct Queue {
    sender: Sender<Mail>,
    woken: Arc<AtomicBool>,
    waiting: Arc<AtomicUsize>,
    waker: Option<Arc<Waker>>,
    is_drained: bool,
}

impl Mailbox {
    /// The connection to an owner in another process.
    pub fn outgoing(&self) -> Option<&Outgoing> {
        match self {
            Mailbox::Here(_) => None,
            Mailbox::There(outgoing) => Some(outgoing),
        }
    }

    /// A mailbox whose owner is woken by `waker`, or waits in [`Inbox::wait`].
    pub fn new(waker: Option<Arc<Waker>>) -> (Mailbox, Inbox) {
        let (sender, receiver) = channel();
        let waiting = Arc::new(AtomicUsize::new(0));
        let woken = Arc::new(AtomicBool::new(false));
        let queue = Queue {
            sender,
            woken: woken.clone(),
            waiting: waiting.clone(),
            waker,
            is_drained: false,
        };
        (Mailbox::Here(queue), Inbox { receiver, woken, waiting })
    }

    /// Marks the mailbox of a receiver that drains all mail on each wake-up and decodes [`Mail::Sealed`] itself. This
    /// saves messaging, and so the token rotation, a system call and the decoding for each envelope.
    #[must_use]
    pub fn drained(self) -> Mailbox {
        match self {
            Mailbox::Here(queue) => Mailbox::Here(Queue { is_drained: true, ..queue }),
            there => there,
        }
    }

    fn takes_sealed(&self) -> bool {
        match self {
            Mailbox::Here(queue) => queue.is_drained,
            Mailbox::There(_) => true,
        }
    }

    /// Enqueues mail. Returns false if the receiver is permanently gone. Mail sent after its connection was closed is
    /// dropped.
    pub fn put(&self, mail: Mail) -> bool {
        match (self, mail) {
            (Mailbox::Here(queue), mail) => return queue.put(mail),
            (Mailbox::There(outgoing), Mail::Envelope(envelope)) => match frame(&*envelope) {
                Ok(frame) => outgoing.send(frame),
                Err(error) => log::error!(
                    "subsystem messages: failed to encode a message to {}: {error}; dropping it",
                    envelope.to.subsystem()
                ),
            },
            (Mailbox::There(outgoing), Mail::Sealed(sealed)) => outgoing.send(sealed.into_frame()),
            (Mailbox::There(_), Mail::Attach(_) | Mail::Detach(_)) => {}
        }
        true
    }
}

impl Queue {
    fn put(&self, mail: Mail) -> bool {
        if self.waiting.fetch_add(1, Ordering::Relaxed) >= MAX_WAITING {
            self.waiting.fetch_sub(1, Ordering::Relaxed);
            log::error!(
                "subsystem messages: a subsystem has a backlog of {MAX_WAITING} messages; treating it as failed"
            );
            return false;
        }
        if self.sender.send(mail).is_err() {
            return false;
        }
        if let Some(waker) = &self.waker
            && !(self.is_drained && self.woken.swap(true, Ordering::AcqRel))
            && let Err(error) = waker.wake()
        {
            log::error!("subsystem messages: failed to wake a subsystem's event loop: {error}");
        }
        true
    }
}

/// The sink for a subsystem's outgoing envelopes.
pub trait Outbox: Send + Sync {
    /// Sends an envelope.
    fn post(&self, envelope: Envelope);

    /// Starts batching envelopes for other processes, until [`Outbox::let_go`].
    fn gather(&self) {}

    /// Flushes the batch.
    fn let_go(&self) {}
}

/// A guard that batches posted envelopes until it is dropped.
pub struct Gathering<'p>(&'p dyn Outbox);

impl<'p> Gathering<'p> {
    /// Starts batching.
    pub fn new(outbox: &'p dyn Outbox) -> Gathering<'p> {
        outbox.gather();
        Gathering(outbox)
    }
}

impl Drop for Gathering<'_> {
    fn drop(&mut self) {
        self.0.let_go();
    }
}

/// The routing table of a node's mailboxes.
#[derive(Debug)]
pub struct Mailboxes {
    me: NodeId,
    boxes: Mutex<BTreeMap<SubsystemId, Mailbox>>,
}

impl Mailboxes {
    /// Creates an empty table.
    pub fn new(me: NodeId) -> Arc<Mailboxes> {
        Arc::new(Mailboxes { me, boxes: Mutex::default() })
    }

    /// Registers the mailbox of messaging.
    pub fn open_messaging(&self, mailbox: Mailbox) {
        self.with(|boxes| boxes.insert(SubsystemId::Messaging, mailbox));
    }

    /// Registers a subsystem and notifies messaging.
    pub fn open(&self, subsystem: SubsystemId, mailbox: Mailbox) {
        self.enter(subsystem, mailbox);
        self.put(SubsystemId::Messaging, Mail::Attach(subsystem));
    }

    /// Unregisters a subsystem and notifies messaging.
    pub fn close(&self, subsystem: SubsystemId) {
        self.leave(subsystem);
        self.put(SubsystemId::Messaging, Mail::Detach(subsystem));
    }

    /// Registers a subsystem. The caller must notify messaging.
    pub fn enter(&self, subsystem: SubsystemId, mailbox: Mailbox) {
        self.with(|boxes| boxes.insert(subsystem, mailbox));
    }

    /// Unregisters a subsystem. The caller must notify messaging.
    pub fn leave(&self, subsystem: SubsystemId) {
        self.with(|boxes| boxes.remove(&subsystem));
    }

    /// Whether a subsystem is registered.
    pub fn has(&self, subsystem: SubsystemId) -> bool {
        self.with(|boxes| boxes.contains_key(&subsystem))
    }

    fn with<R>(&self, act: impl FnOnce(&mut BTreeMap<SubsystemId, Mailbox>) -> R) -> R {
        act(&mut self.boxes.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Delivers mail to a subsystem, if it is registered.
    pub fn put(&self, subsystem: SubsystemId, mail: Mail) {
        let mailbox = self.with(|boxes| boxes.get(&subsystem).cloned());
        match mailbox {
            Some(mailbox) if !mailbox.put(mail) => {
                self.with(|boxes| drop(boxes.remove(&subsystem)))
            }
            Some(_) => {}
            None => log::debug!(
                "subsystem messages: dropping a message to {subsystem}, which is not connected"
            ),
        }
    }
}

impl Mailboxes {
    fn subsystem(&self, to: Target) -> SubsystemId {
        match to {
            Target::Here(subsystem) => subsystem,
            Target::Node(node, subsystem) if node == self.me => subsystem,
            Target::Node(..) | Target::All(_) => SubsystemId::Messaging,
        }
    }

    /// Whether an envelope leaves this node.
    pub fn is_for_ring(&self, to: Target) -> bool {
        self.subsystem(to) == SubsystemId::Messaging && to.subsystem() != SubsystemId::Messaging
    }

    /// Routes an envelope, decoding it only if the receiver does not do so itself.
    pub fn pass_on(&self, parcel: Parcel) {
        let sealed = match parcel {
            Parcel::Open(envelope) => return self.post(envelope),
            Parcel::Sealed(sealed) => sealed,
        };
        let subsystem = self.subsystem(sealed.to);
        let goes_on = self.is_for_ring(sealed.to);
        if goes_on || self.with(|boxes| boxes.get(&subsystem).is_some_and(Mailbox::takes_sealed)) {
            return self.put(subsystem, Mail::Sealed(sealed));
        }
        match sealed.open() {
            Ok(envelope) => self.put(subsystem, Mail::Envelope(Box::new(envelope))),
            Err(error) => {
                log::warn!(
                    "subsystem messages: dropping an invalid message to {subsystem}: {error}"
                )
            }
        }
    }
}

impl Outbox for Mailboxes {
    fn post(&self, envelope: Envelope) {
        self.put(self.subsystem(envelope.to), Mail::Envelope(Box::new(envelope)));
    }

    fn gather(&self) {
        self.with(|boxes| {
            boxes.values().filter_map(Mailbox::outgoing).for_each(|outgoing| outgoing.gather())
        });
    }

    fn let_go(&self) {
        self.with(|boxes| {
            boxes.values().filter_map(Mailbox::outgoing).for_each(|outgoing| outgoing.let_go())
        });
    }
}
