//! The control socket of a running node: reload the configuration, change votes and cmap keys, shut down, or kill
//! another node.
//!
//! Access to the node's state directory grants access to the socket, which is next to the ring's state. Each connection
//! carries one JSON request, terminated by the end of the client's stream, and one [`Answer`].

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream as Stream;
use std::path::{Path, PathBuf};
use std::time::Duration;

pub use cluster_control::admin::{Answer, Code, Counters, KeyChange, Order, Refused, StagedOrder};
use mio::{Registry, Token};
use serde::Serialize;

use crate::desk::{Desk, Framing, MAX_REQUEST};

/// How long the one who orders waits for the answer: an order waits while a ring forms.
const PATIENCE: Duration = Duration::from_secs(60);
/// Longest answer that is read.
const MAX_ANSWER: u64 = 1 << 20;

/// Any request on the control socket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// One that every release knows.
    Order(Order),
    /// [`Code::TryAgain`] in the answer means that the outcome is unknown.
    Staged(StagedOrder),
}

/// Identifies the client connection that sent a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Caller(pub u64);

fn socket_of(state: &Path) -> PathBuf {
    state.join("ring").join("orders")
}

/// The server side of the control socket.
pub struct OrderDesk(Desk);

impl OrderDesk {
    /// Opens the socket, replacing a stale one. Reserves the poll tokens `door..=door + 16`.
    ///
    /// # Errors
    /// When the socket cannot be created.
    pub fn open(state: &Path, registry: &Registry, door: Token) -> io::Result<OrderDesk> {
        Desk::open(&socket_of(state), Framing::EndOfFile, registry, door).map(OrderDesk)
    }

    /// As [`OrderDesk::take_requests`], but refuses staged changes.
    pub fn take(&mut self, ready: &[Token]) -> Vec<(Caller, Order)> {
        let mut orders = Vec::new();
        for (caller, request) in self.take_requests(ready) {
            match request {
                Request::Order(order) => orders.push((caller, order)),
                Request::Staged(_) => {
                    self.answer(caller, &Answer::refused(Code::InvalidParam, &"unknown request"));
                }
            }
        }
        orders
    }

    /// Accepts connections and returns their complete requests. `ready` lists the ready poll tokens.
    pub fn take_requests(&mut self, ready: &[Token]) -> Vec<(Caller, Request)> {
        let mut orders = Vec::new();
        for (caller, json) in self.0.take(ready) {
            let order = match json.len() > MAX_REQUEST {
                true => Err(format!("request exceeds the limit of {MAX_REQUEST} bytes")),
                false => serde_json::from_slice(&json)
                    .map(Request::Staged)
                    .or_else(|_| serde_json::from_slice(&json).map(Request::Order))
                    .map_err(|error| error.to_string()),
            };
            match order {
                Ok(order) => orders.push((caller, order)),
                Err(reason) => self.answer(caller, &Answer::refused(Code::InvalidParam, &reason)),
            }
        }
        orders
    }

    /// Sends the answer without blocking the ring; a client that is not reading misses it.
    pub fn answer(&mut self, caller: Caller, answer: &Answer) {
        self.0.answer(caller, &serde_json::to_vec(answer).unwrap_or_default());
    }
}

/// Sends a request to the node with this state directory and waits for the answer.
///
/// # Errors
/// When no node runs with that state directory, access is denied, or no answer arrives.
pub fn give(state: &Path, order: &Order) -> io::Result<Answer> {
    exchange(state, order)
}

/// As [`give`], for a staged change.
///
/// # Errors
/// As [`give`].
pub fn give_staged(state: &Path, order: &StagedOrder) -> io::Result<Answer> {
    exchange(state, order)
}

fn exchange(state: &Path, order: &impl Serialize) -> io::Result<Answer> {
    let mut stream = Stream::connect(socket_of(state))?;
    stream.write_all(&serde_json::to_vec(order).map_err(io::Error::other)?)?;
    stream.shutdown(Shutdown::Write)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let mut json = Vec::new();
    stream.take(MAX_ANSWER).read_to_end(&mut json)?;
    serde_json::from_slice(&json).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desk::MAX_CALLERS;
    use mio::net::UnixListener;
    use mio::{Events, Poll};

    /// Answers every order with itself, until so many were taken.
    fn serve(desk: &mut OrderDesk, poll: &mut Poll, orders: usize) -> Vec<Order> {
        let (mut events, mut taken) = (Events::with_capacity(32), Vec::new());
        while taken.len() < orders {
            poll.poll(&mut events, Some(Duration::from_secs(20))).unwrap();
            let ready: Vec<Token> = events.iter().map(|event| event.token()).collect();
            assert!(!ready.is_empty(), "nothing came within 20 s; taken: {taken:?}");
            for (caller, order) in desk.take(&ready) {
                let notices = vec![format!("{order:?}")];
                desk.answer(caller, &Answer { notices, ..Answer::default() });
                taken.push(order);
            }
        }
        taken
    }

    fn desk() -> (tempfile::TempDir, Poll, OrderDesk) {
        let state = tempfile::tempdir().unwrap();
        std::fs::create_dir(state.path().join("ring")).unwrap();
        // What a run that was killed leaves behind.
        drop(UnixListener::bind(socket_of(state.path())).unwrap());
        let poll = Poll::new().unwrap();
        let desk = OrderDesk::open(state.path(), poll.registry(), Token(40)).unwrap();
        (state, poll, desk)
    }

    #[test]
    fn each_who_orders_gets_the_answer_to_its_own_order() {
        let (state, mut poll, mut desk) = desk();
        let orders = [
            Order::Reload,
            Order::Expected(3),
            Order::Votes { node: "anna".to_owned(), votes: 2 },
            Order::CancelWaiting,
        ];
        let callers: Vec<_> = orders
            .iter()
            .cloned()
            .map(|order| {
                let state = state.path().to_owned();
                std::thread::spawn(move || (give(&state, &order).unwrap(), order))
            })
            .collect();
        serve(&mut desk, &mut poll, orders.len());
        for caller in callers {
            let (answer, order) = caller.join().unwrap();
            assert_eq!(answer.notices, [format!("{order:?}")]);
        }
        drop(desk);
        assert_eq!(give(state.path(), &Order::Reload).unwrap_err().kind(), io::ErrorKind::NotFound);
    }

    #[test]
    fn silent_long_and_senseless_callers_hold_up_nobody() {
        let (state, mut poll, mut desk) = desk();
        let connect = || Stream::connect(socket_of(state.path())).unwrap();
        let silent: Vec<Stream> = (0..2 * MAX_CALLERS).map(|_| connect()).collect();
        let (mut long, mut senseless) = (connect(), connect());
        long.write_all(&[b'x'; MAX_REQUEST + 1]).unwrap();
        senseless.write_all(b"{\"Expected\": -1}").unwrap();
        senseless.shutdown(Shutdown::Write).unwrap();
        let place = state.path().to_owned();
        let honest = std::thread::spawn(move || give(&place, &Order::Expected(1)).unwrap());
        assert_eq!(serve(&mut desk, &mut poll, 1), [Order::Expected(1)]);
        assert_eq!(honest.join().unwrap().refused, None);
        for (mut stream, reason) in [(long, "limit of 4096 bytes"), (senseless, "invalid value")] {
            let mut answer = String::new();
            stream.read_to_string(&mut answer).unwrap();
            let answer: Answer = serde_json::from_str(&answer).unwrap();
            let refused = answer.refused.unwrap();
            assert!(refused.reason.contains(reason), "{refused:?}");
        }
        assert!(desk.0.connections() <= MAX_CALLERS);
        drop(silent);
    }
}
