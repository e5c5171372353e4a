//! A node for the process tests: `register-node ID DIRECTORY MUTATION ADDRESS...`.
//!
//! It answers each line `CALL swap KEY VALUE`, `CALL get KEY` or `CALL replace NODE` with `CALL VALUE` or `CALL ERROR`.
//! `CALL block MILLISECONDS` blocks the node's thread at its next command.
//!
//! The mutation `singleton` changes no answer. It sets a longer failure timeout, and records singleton tasks and
//! unreachable nodes in the file `journal` beside the directory.

mod registers;

use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, thread};

use cluster_member::Cluster;
use cluster_member::durable::{Event, FencingToken, Handle, Node, RequestError};
use registers::{Registers, Swap};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

async fn answer(
    node: &Handle<Registers>,
    words: &[&str],
    mutation: &str,
) -> Result<u64, RequestError> {
    let number = |at: usize| words[at].parse::<u64>().unwrap();
    let get = |state: &Registers| state.get(number(2));
    match (words[1], mutation) {
        ("get", "stale-read") => Ok(node.read_local(get)),
        ("get", _) => node.read(get).await,
        ("swap", "lost-write") if number(3) % 50 == 0 => node.read(get).await,
        ("swap", _) => node.propose(Swap(number(2), number(3))).await,
        ("block", _) => {
            let (node, time) = (node.clone(), Duration::from_millis(number(2)));
            thread::spawn(move || node.read_local(|_| thread::sleep(time)));
            Err(RequestError::Busy)
        }
        _ => {
            let lost = node.status().nodes.into_iter().find(|one| u64::from(one.id) == number(2));
            let lost = lost.ok_or(RequestError::Busy)?;
            node.replace_node(lost.id, lost.address).await.map(|()| 0)
        }
    }
}

/// Writes a line when a task ends.
struct OnDrop<F: Fn()>(F);

impl<F: Fn()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        self.0();
    }
}

/// Node 2 has an async task, and the others a thread.
fn record_singleton(node: Handle<Registers>, journal: fs::File) {
    let (id, mut events, journal) = (node.id(), node.events(), Arc::new(journal));
    let note = move |what: &str, number: u64| {
        (&*journal).write_all(format!("{what} {id} {number}\n").as_bytes()).unwrap();
    };
    let note_loss = note.clone();
    tokio::spawn(async move {
        while let Some(event) = events.next().await {
            let Event::NodesChanged(nodes) = event else { continue };
            nodes.iter().filter(|it| !it.reachable).for_each(|it| note_loss("lost", it.id.into()));
        }
    });
    let begin = move |token: u64| {
        note("begin", token);
        let note = note.clone();
        OnDrop(move || note("end", token))
    };
    if id == 2 {
        tokio::spawn(async move {
            let task = |token: FencingToken| {
                let running = begin(token.get());
                async move {
                    let _running = running;
                    std::future::pending::<()>().await;
                }
            };
            node.singleton(task).await
        });
    } else {
        thread::spawn(move || {
            node.singleton_blocking(|lease| {
                let _running = begin(lease.token().get());
                while lease.sleep(Duration::MAX) {}
            })
        });
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().collect();
    let is_singleton = arguments[3] == "singleton";
    let timeout = Duration::from_millis(if is_singleton { 2400 } else { 300 });
    let mut cluster = Cluster::new(&[7; 128]).token(timeout);
    for (id, address) in (1..).zip(&arguments[4..]) {
        cluster = cluster.node(id, address.parse::<SocketAddr>()?);
    }
    let node = Node::open(&cluster, arguments[1].parse()?, &arguments[2], Registers::default())?;
    let node = node.spawn()?;
    if is_singleton {
        let path = Path::new(&arguments[2]).with_file_name("journal");
        record_singleton(node.clone(), fs::File::options().create(true).append(true).open(path)?);
    }
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let (node, mutation) = (node.clone(), arguments[3].clone());
        tokio::spawn(async move {
            let words: Vec<&str> = line.split(' ').collect();
            match answer(&node, &words, &mutation).await {
                Ok(value) => println!("{} {value}", words[0]),
                Err(error) => println!("{} {error}", words[0]),
            }
        });
    }
    Ok(())
}
