//! Limits the number of HTTP connections. At the limit, a new connection evicts an unauthenticated one, so that idle
//! connections cannot lock users out.

use std::collections::BTreeMap;
use std::io;
use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Debug)]
pub(crate) struct Slots {
    capacity: usize,
    table: Mutex<Table>,
}

#[derive(Debug, Default)]
struct Table {
    next: u64,
    /// By age. A connection has its socket here until it has authenticated.
    taken: BTreeMap<u64, Option<TcpStream>>,
}

/// Released when dropped.
pub(crate) struct Slot {
    slots: Arc<Slots>,
    number: u64,
}

impl Slots {
    pub fn new(capacity: usize) -> Arc<Slots> {
        Arc::new(Slots { capacity, table: Mutex::default() })
    }

    /// Reserves one of the limited connection slots for a new connection; `None` if authenticated connections hold all
    /// of them.
    pub fn take(self: &Arc<Slots>, stream: &TcpStream) -> io::Result<Option<Slot>> {
        let stream = stream.try_clone()?;
        let mut table = self.table();
        if table.taken.len() >= self.capacity {
            let oldest = table.taken.iter().find(|(_, it)| it.is_some()).map(|(number, _)| *number);
            let Some(evicted) = oldest.and_then(|number| table.taken.remove(&number)?) else {
                return Ok(None);
            };
            // This ends its thread. It fails only if the peer is gone already.
            let _ = evicted.shutdown(Shutdown::Both);
        }
        table.next += 1;
        let number = table.next;
        table.taken.insert(number, Some(stream));
        Ok(Some(Slot { slots: Arc::clone(self), number }))
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Slot {
    /// Marks the connection as authenticated, so that new connections cannot evict it.
    pub fn keep(&self) {
        self.slots.table().taken.entry(self.number).and_modify(|stream| *stream = None);
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.slots.table().taken.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn authenticated_connections_keep_their_slots() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let slots = Slots::new(1);
        let first = slots.take(&stream).unwrap().unwrap();
        first.keep();
        assert!(slots.take(&stream).unwrap().is_none());
        drop(first);
        assert!(slots.take(&stream).unwrap().is_some());
    }
}
