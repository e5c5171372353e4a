//! The client side of the [socket](crate::transport::socket), for a subsystem in a separate process or an observer.

use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;
use std::thread;

use cluster_messages::{Envelope, SubsystemId};
use cluster_types::log;

pub use crate::transport::frame::frame;
use crate::transport::incoming::Incoming;
use crate::transport::mailbox::{Mail, Mailbox, Outbox};
use crate::transport::outgoing::Outgoing;
use crate::transport::socket::socket;

/// See the [module](self).
pub struct Connection {
    incoming: Incoming,
}

impl Connection {
    /// Connects as the given subsystem.
    ///
    /// # Errors
    /// When the socket cannot be reached.
    pub fn open(state: &Path, subsystem: SubsystemId) -> io::Result<Connection> {
        let mut stream = UnixStream::connect(socket(state))?;
        stream.write_all(&frame(&subsystem).map_err(io::Error::other)?)?;
        Ok(Connection { incoming: Incoming::new(stream) })
    }

    /// Sends an envelope.
    ///
    /// # Errors
    /// When encoding or writing fails.
    pub fn send(&mut self, envelope: &Envelope) -> io::Result<()> {
        self.incoming.stream().write_all(&frame(envelope).map_err(io::Error::other)?)
    }

    /// Waits for an envelope.
    ///
    /// # Errors
    /// When reading fails or the frame is not a valid envelope.
    pub fn receive(&mut self) -> io::Result<Envelope> {
        Envelope::decode(self.incoming.wait_for_frame()?).map_err(io::Error::other)
    }

    /// Splits the connection into its receiving and sending halves, for a subsystem that polls the socket itself.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn split(self) -> io::Result<(Incoming, Arc<dyn Outbox>)> {
        let outgoing = Outgoing::new(self.incoming.stream().try_clone()?, "to messaging")?;
        Ok((self.incoming, Arc::new(ToHub(Mailbox::There(outgoing)))))
    }

    /// Connects a mailbox: received envelopes go into it, and the returned outbox sends to messaging.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn wire(self, mailbox: Mailbox) -> io::Result<Arc<dyn Outbox>> {
        let mut incoming = self.incoming;
        let outgoing = Outgoing::new(incoming.stream().try_clone()?, "to messaging")?;
        thread::Builder::new().name("from messaging".to_owned()).spawn(move || {
            while let Ok(bytes) = incoming.wait_for_frame() {
                match Envelope::decode(bytes) {
                    Ok(envelope) => {
                        if !mailbox.put(Mail::Envelope(Box::new(envelope))) {
                            break;
                        }
                    }
                    // It may come from a node of another version.
                    Err(error) => {
                        log::warn!(
                            "subsystem messages: dropping a message that failed to decode: {error}"
                        )
                    }
                }
            }
            mailbox.put(Mail::Detach(SubsystemId::Messaging));
        })?;
        Ok(Arc::new(ToHub(Mailbox::There(outgoing))))
    }
}

struct ToHub(Mailbox);

impl Outbox for ToHub {
    fn post(&self, envelope: Envelope) {
        self.0.put(Mail::Envelope(Box::new(envelope)));
    }

    fn gather(&self) {
        self.0.outgoing().into_iter().for_each(Outgoing::gather);
    }

    fn let_go(&self) {
        self.0.outgoing().into_iter().for_each(Outgoing::let_go);
    }
}
