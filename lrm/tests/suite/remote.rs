//! Connections between machines, over real sockets and TLS.
#![allow(clippy::disallowed_methods)]

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lrm::operation::CallId;
use lrm::protocol::{ClientMessage, Command, Hello, Numbered, Reply, ServerMessage, VERSION};
use lrm::remote::{Connection, ConnectionError, PresharedKey, RemoteExecutor, listen};
use mio::net::TcpListener;

fn key(size: usize) -> Arc<PresharedKey> {
    let bytes = (0..size).map(|n| (n * 7 + size) as u8).collect();
    Arc::new(PresharedKey::new(bytes).unwrap())
}

fn listener() -> (TcpListener, SocketAddr) {
    let listener = listen(Some([127, 0, 0, 1].into()), 0).unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// Calls until there is an answer.
fn wait_for<T>(mut next: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + Duration::from_secs(20);
    loop {
        if let Some(value) = next() {
            return value;
        }
        assert!(Instant::now() < end, "nothing came");
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn accept(listener: &TcpListener, key: &Arc<PresharedKey>) -> Connection {
    let socket = wait_for(|| match listener.accept() {
        Ok((socket, _)) => Some(socket),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => None,
        Err(error) => panic!("{error}"),
    });
    Connection::accepted(socket, key).unwrap()
}

#[test]
fn a_node_and_an_executor_with_the_same_long_key_understand_each_other() {
    let (listener, address) = listener();
    let key = key(4096);
    let mut client = RemoteExecutor::connect(address, &key).unwrap();
    let hello = Hello { name: "x".repeat(3 << 20), version: VERSION, is_provider: true };
    let message = ClientMessage::Command(Command::Hello(hello));
    let number = client.send(message.clone()).unwrap();
    let mut server = accept(&listener, &key);
    let text = wait_for(|| {
        assert!(client.receive().unwrap().is_none());
        server.receive().unwrap()
    });
    assert_eq!(Numbered::<ClientMessage>::from_xml(&text), Ok(Numbered::with(number, message)));

    let reply = Numbered::with(number, ServerMessage::Reply(Reply::plain(0, CallId(1))));
    server.send(&reply.to_xml()).unwrap();
    assert_eq!(wait_for(|| client.receive().unwrap()), Ok(reply));
    drop(client);
    let end = wait_for(|| server.receive().err());
    assert!(matches!(end, ConnectionError::Closed), "{end}");
}

#[test]
fn another_key_is_no_key() {
    let (listener, address) = listener();
    let mut client = RemoteExecutor::connect(address, &key(32)).unwrap();
    let mut server = accept(&listener, &key(33));
    let (mut at_client, mut at_server) = (None, None);
    wait_for(|| {
        at_client = at_client.take().or_else(|| client.receive().err());
        at_server = at_server.take().or_else(|| server.receive().err());
        (at_client.is_some() && at_server.is_some()).then_some(())
    });
    assert!(!client.is_open() && !server.is_open());
    assert!(matches!(at_server, Some(ConnectionError::Tls(_))), "{at_server:?}");
}

#[test]
fn who_does_not_read_is_not_written_to_without_end() {
    let (listener, address) = listener();
    let key = key(32);
    let mut client = RemoteExecutor::connect(address, &key).unwrap();
    let mut server = accept(&listener, &key);
    wait_for(|| {
        let _ = client.receive().unwrap();
        server.receive().unwrap().is_none().then_some(())?;
        (client.is_open() && server.is_open()).then_some(())
    });
    let text = "x".repeat(16 << 20);
    let refused = (0..20).find_map(|_| server.send(&text).err());
    assert!(matches!(refused, Some(ConnectionError::Overloaded(_))), "{refused:?}");
}

#[test]
fn a_closed_port_is_told() {
    let address = ([127, 0, 0, 1], cluster_lab::reserve_port()).into();
    let mut client = RemoteExecutor::connect(address, &key(32)).unwrap();
    let error = wait_for(|| client.receive().err());
    assert!(matches!(error, ConnectionError::Io(_)), "{error}");
}
