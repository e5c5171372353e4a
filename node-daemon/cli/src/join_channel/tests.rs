//! A listener and its clients on loopback.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use crate::join_channel::channel::MAX_MESSAGE;
use crate::join_channel::listener::MAX_UNAUTHENTICATED;
use crate::join_channel::{Bytes, Error, Kind, Listener, MAX_TOKENS, Scope, Token, connect};

const HOST: &str = "127.0.0.1";
const LONG: Duration = Duration::from_secs(600);

/// Refuses the name `taken`, and answers any other with a key.
fn listener() -> Listener {
    let listener = Listener::new(([127, 0, 0, 1], 0).into(), |session| {
        if session.channel.receive::<String>(LONG)? == "taken" {
            return Err(Error::Refused("that name is taken".to_owned()));
        }
        session.spend()?;
        session.channel.send(&Bytes(vec![0, 255, 7]))
    });
    listener.unwrap()
}

fn issue(listener: &mut Listener, lifetime: Duration) -> Token {
    listener.issue(1, lifetime, &Scope::Any).unwrap().remove(0)
}

fn ask(token: &Token, name: &str) -> Result<Bytes, Error> {
    let mut channel = connect(HOST, token, Kind::Node)?;
    channel.send(&name)?;
    channel.receive(LONG)
}

fn serving<T: Send>(listener: &mut Listener, client: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| {
        let client = scope.spawn(client);
        while !client.is_finished() {
            listener.poll();
            thread::sleep(Duration::from_millis(1));
        }
        client.join().unwrap()
    })
}

fn refusal(listener: &mut Listener, token: &Token, name: &str) -> String {
    serving(listener, || ask(token, name)).unwrap_err().to_string()
}

#[test]
fn a_token_admits_one_host_and_the_listener_ends_with_the_last() {
    let mut listener = listener();
    let (first, second) = (issue(&mut listener, LONG), issue(&mut listener, LONG));
    assert_eq!(serving(&mut listener, || ask(&first, "bert")).unwrap().0, [0, 255, 7]);
    assert!(refusal(&mut listener, &first, "cleo").contains("has already been used"));
    serving(&mut listener, || ask(&second, "cleo")).unwrap();
    while listener.poll() {
        thread::yield_now();
    }
}

#[test]
fn of_hosts_that_race_with_one_token_one_is_admitted() {
    let mut listener = listener();
    let tokens = listener.issue(2, LONG, &Scope::Any).unwrap();
    let admitted = serving(&mut listener, || {
        thread::scope(|scope| {
            let hosts = [(); 4].map(|()| scope.spawn(|| ask(&tokens[0], "bert").is_ok()));
            hosts.map(|host| host.join().unwrap())
        })
    });
    assert_eq!(admitted.iter().filter(|is_admitted| **is_admitted).count(), 1);
}

#[test]
fn failed_attempts_leave_the_token_valid() {
    let mut listener = listener();
    let (token, expired) = (issue(&mut listener, LONG), issue(&mut listener, Duration::ZERO));
    for (attempt, name, expected) in [
        (Token { secret: [0; 16], ..token.clone() }, "bert", "the token is unknown"),
        (Token { key_hash: [0; 16], ..token.clone() }, "bert", "not valid on 127.0.0.1"),
        (expired, "bert", "the token has expired"),
        (token.clone(), "taken", "that name is taken"),
    ] {
        let text = refusal(&mut listener, &attempt, name);
        assert!(text.contains(expected), "{text}");
    }
    serving(&mut listener, || ask(&token, "bert")).unwrap();
}

#[test]
fn revoked_and_expired_tokens_close_the_port() {
    let mut listener = listener();
    issue(&mut listener, Duration::ZERO);
    assert!(!listener.poll());
    let revoked = issue(&mut listener, LONG);
    assert!(listener.poll());
    assert_eq!(listener.revoke(), 1);
    assert!(!listener.poll());
    let port = issue(&mut listener, LONG).port;
    let text = refusal(&mut listener, &Token { port, ..revoked }, "bert");
    assert!(text.contains("has been revoked"), "{text}");
    assert!(listener.issue(MAX_TOKENS, LONG, &Scope::Any).is_err());
}

#[test]
fn silent_connections_and_other_protocols_do_not_block_a_join() {
    let mut listener = listener();
    let token = issue(&mut listener, LONG);
    serving(&mut listener, || {
        let open = |_| TcpStream::connect((HOST, token.port)).unwrap();
        let mut silent: Vec<TcpStream> = (0..MAX_UNAUTHENTICATED + 8).map(open).collect();
        assert_eq!(silent[0].read(&mut [0]).unwrap(), 0, "the oldest is dropped");
        open(0).write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
        ask(&token, "bert").unwrap();
    });
}

#[test]
fn messages_are_bounded() {
    let mut listener = listener();
    let token = issue(&mut listener, LONG);
    serving(&mut listener, || {
        let mut channel = connect(HOST, &token, Kind::Node).unwrap();
        assert!(matches!(channel.send(&"x".repeat(MAX_MESSAGE)), Err(Error::Message(_))));
        channel.send(&"bert").unwrap();
        assert!(matches!(channel.receive_at_most::<Bytes>(4, LONG), Err(Error::Message(_))));
    });
}
