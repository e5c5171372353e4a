//! The examples, each as three processes.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};

use cluster_lab::{example, wait_for};
use cluster_node::Token;
use rustix::process::{Pid, Signal, kill_process};

struct Daemon(&'static str, Child);

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = (self.1.kill(), self.1.wait());
    }
}

fn start(program: &str, directory: &Path, name: &'static str) -> Daemon {
    let mut command = Command::new(example(program));
    command.arg(name).env("TMPDIR", directory).stdout(File::create(directory.join(name)).unwrap());
    Daemon(name, command.spawn().unwrap())
}

/// Waits for an answer with a higher token.
fn ask_shop(old: Token) -> (String, Token) {
    wait_for("the shop answers", || {
        let (mut stream, mut answer) = (TcpStream::connect("127.0.0.1:7440").ok()?, String::new());
        stream
            .write_all(b"GET / HTTP/1.0\r\n\r\n")
            .and_then(|()| stream.read_to_string(&mut answer))
            .ok()?;
        let (node, token) = answer.lines().last()?.split_once(' ')?;
        Some((node.to_owned(), token.parse().unwrap())).filter(|(_, token)| *token > old)
    })
}

#[test]
fn the_shop_moves_after_a_kill_and_after_sigterm() {
    let directory = tempfile::tempdir().unwrap();
    let mut daemons = ["a", "b", "c"].map(|name| start("shop", directory.path(), name));
    let mut holder = ask_shop(0.into());
    for signal in [Signal::KILL, Signal::TERM] {
        let daemon = daemons.iter_mut().find(|daemon| daemon.0 == holder.0).unwrap();
        kill_process(Pid::from_child(&daemon.1), signal).unwrap();
        assert_eq!(daemon.1.wait().unwrap().success(), signal == Signal::TERM);
        *daemon = start("shop", directory.path(), daemon.0);
        holder = ask_shop(holder.1);
    }
}

#[test]
fn the_ledger_keeps_its_count() {
    let directory = tempfile::tempdir().unwrap();
    let mut daemons =
        Vec::from(["a", "b", "c"].map(|name| start("ledger", directory.path(), name)));
    let counts = |name: &str| {
        let text = fs::read_to_string(directory.path().join(name)).unwrap();
        Vec::from_iter(text.lines().map(|line| line.parse::<u64>().unwrap()))
    };
    let clerk = |daemons: &[Daemon]| {
        wait_for("a clerk", || daemons.iter().position(|it| counts(it.0).len() > 1))
    };
    let first = daemons.remove(clerk(&daemons)).0;
    assert!(counts(daemons[clerk(&daemons)].0).first() > counts(first).last());
}
