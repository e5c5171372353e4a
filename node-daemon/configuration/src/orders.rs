//! Administrative requests, and the socket on which release 0.2.0 took them. A node still answers there, but new code
//! uses `cluster_client::control`.

use std::io;
use std::os::unix::net::UnixStream as Stream;
use std::path::{Path, PathBuf};

pub use cluster_control::admin::{Answer, Code, Counters, KeyChange, Order, Refused};
pub use cluster_control::server::Caller;
use cluster_control::server::{Framing, Limits, Server};
use cluster_control::{Request, Socket, exchange};
use mio::{Registry, Token};

const MAX_REQUEST: usize = Limits::DEFAULT.request;

fn socket_of(state: &Path) -> PathBuf {
    Socket::LegacyAdmin.path(state)
}

/// A server for [`give`].
pub struct OrderDesk(Server);

impl OrderDesk {
    /// Opens the socket, replacing a stale one. Reserves the poll tokens `token..=token + 16`.
    ///
    /// # Errors
    /// When the socket cannot be created.
    pub fn open(state: &Path, registry: &Registry, token: Token) -> io::Result<OrderDesk> {
        Server::open(&socket_of(state), Framing::EndOfFile, registry, token).map(OrderDesk)
    }

    /// Accepts connections and returns their complete requests. `ready` lists the ready poll tokens.
    pub fn take(&mut self, ready: &[Token]) -> Vec<(Caller, Order)> {
        let mut orders = Vec::new();
        for (caller, json) in self.0.take(ready) {
            let order = match json.len() > MAX_REQUEST {
                true => Err(format!("request exceeds the limit of {MAX_REQUEST} bytes")),
                false => serde_json::from_slice(&json).map_err(|error| error.to_string()),
            };
            match order {
                Ok(order) => orders.push((caller, order)),
                Err(reason) => self.answer(caller, &Answer::refused(Code::InvalidParam, &reason)),
            }
        }
        orders
    }

    /// Sends the answer without blocking.
    pub fn answer(&mut self, caller: Caller, answer: &Answer) {
        self.0.answer(caller, &serde_json::to_vec(answer).unwrap_or_default());
    }
}

/// Sends a request to the node with this state directory and waits for the answer.
///
/// # Errors
/// When no node runs with that state directory, access is denied, or no answer arrives.
pub fn give(state: &Path, order: &Order) -> io::Result<Answer> {
    let timeout = Request::Admin(order.clone()).timeout();
    let json = exchange(&Stream::connect(socket_of(state))?, &serde_json::to_vec(order)?, timeout)?;
    Ok(serde_json::from_slice(&json)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use mio::net::UnixListener;
    use mio::{Events, Poll};
    use std::io::{Read, Write};
    use std::net::Shutdown;
    use std::time::Duration;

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
        let silent: Vec<Stream> = (0..2 * Limits::DEFAULT.connections).map(|_| connect()).collect();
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
        assert!(
            (0..100).filter(|n| desk.0.is_connected(Caller(*n))).count()
                <= Limits::DEFAULT.connections
        );
        drop(silent);
    }
}
