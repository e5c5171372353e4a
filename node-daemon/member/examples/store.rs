//! An in-memory key-value store that three processes share, using the API of release 0.1.0. `kv.rs` is the durable
//! equivalent.
//!
//! Run `cargo run -p cluster-member --example store -- 1`, and 2 and 3 in other terminals. Type `colour=green` into one
//! and `colour` into another.
#![allow(deprecated)]

use std::collections::BTreeMap;
use std::io::{BufRead, stdin};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use cluster_member::{Cluster, NodeId, Replica, State};

#[derive(Default)]
struct Table(BTreeMap<String, String>);

impl State for Table {
    fn apply(&mut self, _: NodeId, change: &[u8]) {
        let text = String::from_utf8_lossy(change);
        if let Some((name, value)) = text.split_once('=') {
            self.0.insert(name.to_owned(), value.to_owned());
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        let lines = self.0.iter().map(|(name, value)| format!("{name}={value}\n"));
        lines.collect::<String>().into_bytes()
    }

    fn restore(&mut self, snapshot: &[u8]) {
        let text = String::from_utf8_lossy(snapshot);
        let pairs = text.lines().filter_map(|line| line.split_once('='));
        self.0 = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let me: u32 = arguments.next().ok_or("which node is this: 1, 2 or 3?")?.parse()?;
    let port: u16 = arguments.next().map_or(Ok(7410), |port| port.parse())?;
    let mut cluster = Cluster::new(&[7; 128]); // not secret: an example
    for node in 1..=3 {
        cluster = cluster.node(node, ([127, 0, 0, 1], port + node as u16).into());
    }
    let state = std::env::temp_dir().join(format!("store-{port}-{me}"));
    let mut replica = Replica::start(&cluster, me, state, Table::default())?;
    let (typed, lines) = channel();
    thread::spawn(move || {
        stdin().lock().lines().map_while(Result::ok).try_for_each(|l| typed.send(l))
    });
    loop {
        replica.turn(Some(Duration::from_millis(20)))?;
        if let Some(trouble) = replica.take_trouble() {
            eprintln!("{trouble}");
        }
        while let Ok(line) = lines.try_recv() {
            if !line.contains('=') {
                println!("{}", replica.state().0.get(&line).map_or("", String::as_str));
                continue;
            }
            let ticket = replica.propose(line.as_bytes())?;
            while !replica.is_done(ticket) {
                replica.turn(None)?;
            }
            println!("done");
        }
    }
}
