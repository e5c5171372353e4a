//! The control socket of running nodes.

use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, thread};

use cluster_client::control::{
    CallError, CallRequest, Control, Error, Failure, KeyChange, MAX_PAYLOAD, Order,
};
use cluster_ipc::control::{MAX_REQUEST, Request, exchange, socket};
use cluster_lab::{Signal, TIMEOUT};
use rustix::thread::{Uid, set_thread_res_uid};

use crate::PROGRAM;
use crate::bed::{Bed, Node, text};

const VERSION: &str = "version\nnull";

fn state(bed: &Bed, n: u32) -> PathBuf {
    bed.home(n).join("state")
}

fn control(bed: &Bed, n: u32) -> Control {
    Control::at(&state(bed, n))
}

fn connect(bed: &Bed) -> UnixStream {
    UnixStream::connect(socket(&state(bed, 1))).unwrap()
}

/// Sends a request to node1, and does not read the response.
fn send(bed: &Bed, request: &Request) -> UnixStream {
    let mut stream = connect(bed);
    stream.write_all(&request.encode()).unwrap();
    stream.shutdown(Shutdown::Write).unwrap();
    stream
}

fn call(node: &str, payload: &str) -> CallRequest {
    CallRequest { node: node.to_owned(), timeout: TIMEOUT, payload: payload.to_owned() }
}

fn previous_release() -> PathBuf {
    cluster_lab::Release::previous().daemon()
}

/// Messaging alone on two of three nodes.
fn pair(bed: &Bed, second: &Path, totem: &str) -> [Node; 2] {
    (1..=2).for_each(|n| bed.configure(n, 3, 7, totem));
    let options = ["--messaging-only", "--log-file", "$LAB_HOME/log"];
    let nodes = [bed.start_with(1, &options), bed.start_binary(second, 2, &options)];
    bed.until("two members", || (1..=2).all(|n| bed.is(n, 2, 3)));
    nodes
}

#[track_caller]
fn run(program: &Path, words: &str, state: &Path) -> String {
    let output =
        Command::new(program).args(words.split(' ')).arg("--state").arg(state).output().unwrap();
    assert!(output.status.success(), "{words}: {}", text(&output.stderr));
    text(&output.stdout)
}

const READERS: [(&str, &str); 3] = [
    ("claims", "node3: absent"),
    ("why node1", "Records read: node1, node2\n"),
    ("ring status", "Expected votes:   3"),
];

fn read_concurrently(state: &Path) {
    thread::scope(|scope| {
        for (words, expected) in READERS.repeat(4) {
            scope.spawn(move || {
                let output = run(PROGRAM.as_ref(), words, state);
                assert!(output.contains(expected), "{words}: {output}");
            });
        }
    });
}

#[test]
#[ignore = "waits for real nodes to join"]
fn a_member_answers_calls_and_every_other_case_has_its_error() {
    let bed = Bed::new();
    let call = |node: &str, payload: &str| control(&bed, 1).call(call(node, payload), false);
    assert_eq!(call("node2", VERSION), Err(CallError::NoLocalNode));

    (1..=3).for_each(|n| bed.configure(n, 3, 7, ""));
    let _nodes = [bed.start_with(1, &["--messaging-only"]), bed.start_with(2, &[])];
    bed.until("two members", || bed.is(1, 2, 3));
    let version = format!("\n{{\"Answer\":\"{}\"}}", env!("CARGO_PKG_VERSION"));
    for node in ["node1", "node2"] {
        assert_eq!(call(node, VERSION).as_ref(), Ok(&version));
    }
    // Tabs, because quoting doubles them.
    let largest = format!("{VERSION}{}", "\t".repeat(MAX_PAYLOAD - VERSION.len()));
    assert_eq!(call("node2", &largest), Ok(version));
    assert_eq!(call("node2", &format!("{largest} ")), Err(CallError::TooLarge));
    assert_eq!(call("node2", "newer\nnull").as_deref(), Ok("\n\"UnknownCall\""));
    assert!(matches!(call("node2", ""), Err(CallError::Failed(why)) if why.contains("status 1")));
    assert_eq!(call("node3", VERSION), Err(CallError::NotAMember));
    assert_eq!(call("nobody", VERSION), Err(CallError::UnknownNode));
}

#[test]
#[ignore = "waits for real nodes to join"]
fn idle_slow_and_invalid_clients_do_not_disturb_concurrent_readers() {
    let bed = Bed::new();
    let _nodes = pair(&bed, PROGRAM.as_ref(), "");
    for (request, failure) in [
        (r#"{"version":2,"request":"status"}"#, "unsupported"),
        (r#"{"version":1,"request":"newer"}"#, "unsupported"),
        ("{", "unsupported"),
        (&" ".repeat(2 * MAX_REQUEST), "too_large"),
    ] {
        let response = exchange(&connect(&bed), request.as_bytes(), TIMEOUT).unwrap();
        assert_eq!(text(&response), format!(r#"{{"failed":"{failure}"}}"#));
    }
    // These make the status larger than a socket's buffer.
    let value = "x".repeat(2000);
    for n in 0..200 {
        let change =
            KeyChange { key: format!("test.{n}"), value: Some(("str".to_owned(), value.clone())) };
        assert_eq!(control(&bed, 1).order(&Order::Key(change)).unwrap().refused, None);
    }
    let mut idle: Vec<_> = (0..200).map(|_| connect(&bed)).collect();
    let _not_reading = [(); 4].map(|()| send(&bed, &Request::Status));
    let map = control(&bed, 1).status().unwrap().map;
    assert_eq!(map.iter().filter(|entry| entry.2 == value).count(), 200);
    read_concurrently(&state(&bed, 1));
    for stream in &mut idle {
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        assert_eq!(stream.read(&mut [0]).unwrap(), 0, "evicted, or timed out");
    }
}

#[test]
#[ignore = "waits for real nodes to join"]
fn requests_that_wait_for_the_ring_leave_room_for_the_status() {
    let bed = Bed::new();
    let nodes = pair(&bed, PROGRAM.as_ref(), "");
    let control = control(&bed, 1);
    (1..=2).for_each(|n| bed.configure(n, 3, 7, "token: 60000\n"));
    assert_eq!(control.order(&Order::Reload).unwrap().refused, None);
    nodes[1].signal(Signal::STOP);
    let calls = [(); 16].map(|()| send(&bed, &Request::Call(call("node2", VERSION))));
    // Connections are not served in order, but the node has read these before it serves the one after the next.
    control.status().unwrap();
    assert_eq!(control.call(call("node3", VERSION), false), Err(CallError::Busy));
    let _reloads = [(); 80].map(|()| send(&bed, &Request::Admin(Order::Reload)));
    control.status().unwrap();
    assert!(matches!(control.claims(), Err(Error::Failed(Failure::Busy))));
    assert_eq!(control.status().unwrap().node, 1);
    drop(calls);
    bed.until("interrupted callers free their slots", || {
        control.call(call("node3", VERSION), false) == Err(CallError::NotAMember)
    });
}

#[test]
#[ignore = "needs root and .ci/previous-release"]
fn another_user_has_the_same_access_as_in_the_previous_release() {
    let bed = Bed::new();
    let _nodes = pair(&bed, &previous_release(), "");
    // Whether status, administration, claims, revocation, events and calls are refused.
    let refusals = |n| {
        let control = control(&bed, n);
        let ask = move || {
            set_thread_res_uid(Uid::ROOT, Uid::from_raw(65534), Uid::ROOT).unwrap();
            let errors = [
                control.status().err().map(CallError::from),
                control.order(&Order::ReopenLogs).err().map(CallError::from),
                control.claims().err().map(CallError::from),
                control.revoke("node3", "web").err().map(CallError::from),
                control.events().err().map(CallError::from),
                control.call(call("node1", VERSION), false).err(),
            ];
            errors.map(|error| {
                error.inspect(|it| assert_eq!(*it, CallError::PermissionDenied)).is_some()
            })
        };
        thread::spawn(ask).join().unwrap()
    };
    let open_to_all = |path: &Path| fs::set_permissions(path, fs::Permissions::from_mode(0o777));
    for n in 1..=2 {
        let state = state(&bed, n);
        state.join("ring").ancestors().take(4).for_each(|path| open_to_all(path).unwrap());
        assert_eq!(refusals(n), [true; 6], "node{n}");
        for entry in fs::read_dir(state.join("ring")).unwrap().flatten() {
            let _ = open_to_all(&entry.path());
        }
        assert_eq!(refusals(n), [false, false, true, true, true, true], "node{n}");
    }
}

#[test]
#[ignore = "needs .ci/previous-release"]
fn the_commands_of_this_release_and_the_previous_work_with_the_other_s_node() {
    let (bed, old) = (Bed::new(), previous_release());
    let nodes = pair(&bed, &old, "");
    let crossed = [(&*old, 1), (PROGRAM.as_ref(), 2)];
    for (program, n) in crossed {
        let (state, control) = (state(&bed, n), control(&bed, n));
        read_concurrently(&state);
        for (words, expected) in READERS {
            assert!(run(program, words, &state).contains(expected), "{words} on node{n}");
        }
        assert!(control.call(call("node1", VERSION), true).unwrap().contains("Answer"));
        assert_eq!(control.process_id().unwrap(), Some(nodes[n as usize - 1].id() as u32));
        control.revoke("node3", "web").unwrap();
        bed.until("the revocation is logged", || bed.log(n).contains("claims of node3 on web"));
    }
    (1..=2).for_each(|n| bed.configure(n, 2, 7, ""));
    for (program, n) in crossed {
        run(program, "ring reload", &state(&bed, n));
        // It makes calls and a staged change.
        run(program, "ring rotate-key", &state(&bed, n));
    }
}

#[test]
#[ignore = "needs .ci/previous-release"]
fn a_secret_call_is_refused_unless_the_running_ring_is_encrypted() {
    let bed = Bed::new();
    let _nodes = pair(&bed, &previous_release(), "crypto_cipher: none\ncrypto_hash: none\n");
    // Only a restart turns encryption on.
    (1..=2).for_each(|n| bed.configure(n, 3, 7, ""));
    control(&bed, 1).order(&Order::Reload).unwrap();
    for control in [control(&bed, 1), control(&bed, 2)] {
        assert_eq!(control.call(call("node1", VERSION), true), Err(CallError::NotEncrypted));
        assert!(control.call(call("node1", VERSION), false).is_ok());
    }
}
