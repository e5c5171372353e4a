//! The other end of the [socket](crate::socket): a subsystem in a process of its own, or an observer.

use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;
use std::thread;

use cluster_mailbox::{Envelope, Room, decode};

pub use crate::frame::frame;
use crate::incoming::Incoming;
use crate::mailbox::{Mail, Mailbox, Outbox};
use crate::outgoing::Outgoing;
use crate::socket::socket;

/// See the [module](self).
pub struct Connection {
    incoming: Incoming,
}

impl Connection {
    /// Connects as this room.
    ///
    /// # Errors
    /// As the system says.
    pub fn open(state: &Path, room: Room) -> io::Result<Connection> {
        let mut stream = UnixStream::connect(socket(state))?;
        stream.write_all(&frame(&room).map_err(io::Error::other)?)?;
        Ok(Connection { incoming: Incoming::new(stream) })
    }

    /// Sends an envelope.
    ///
    /// # Errors
    /// As the system says.
    pub fn send(&mut self, envelope: &Envelope) -> io::Result<()> {
        self.incoming.stream().write_all(&frame(envelope).map_err(io::Error::other)?)
    }

    /// Waits for an envelope.
    ///
    /// # Errors
    /// As the system says, and when the envelope is none.
    pub fn receive(&mut self) -> io::Result<Envelope> {
        decode(self.incoming.wait_for_frame()?).map_err(io::Error::other)
    }

    /// Bounds how long [`Connection::receive`] waits.
    ///
    /// # Errors
    /// As the system says.
    pub fn set_patience(&self, patience: std::time::Duration) -> io::Result<()> {
        self.incoming.stream().set_read_timeout(Some(patience))
    }

    /// The two halves, for a subsystem that reads its own.
    ///
    /// # Errors
    /// As the system says.
    pub fn split(self) -> io::Result<(Incoming, Arc<dyn Outbox>)> {
        let outgoing = Outgoing::new(self.incoming.stream().try_clone()?, "to messaging")?;
        Ok((self.incoming, Arc::new(ToHub(Mailbox::There(outgoing)))))
    }

    /// Connects a mailbox: what arrives goes into it, and what is posted goes to messaging.
    ///
    /// # Errors
    /// As the system says.
    pub fn wire(self, mailbox: Mailbox) -> io::Result<Arc<dyn Outbox>> {
        let mut incoming = self.incoming;
        let outgoing = Outgoing::new(incoming.stream().try_clone()?, "to messaging")?;
        thread::Builder::new().name("from messaging".to_owned()).spawn(move || {
            while let Ok(bytes) = incoming.wait_for_frame() {
                match decode::<Envelope>(bytes) {
                    Ok(envelope) => {
                        if !mailbox.put(Mail::Envelope(Box::new(envelope))) {
                            break;
                        }
                    }
                    // It may come from a node of another version.
                    Err(error) => log::warn!("wiring: {error}"),
                }
            }
            mailbox.put(Mail::Detach(Room::Messaging));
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
