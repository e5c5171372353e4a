//! A durable key-value store: `kv NODE [PORT]` for nodes 1 to 3. Type `KEY=VALUE` to write, and `KEY` to read.

use std::collections::BTreeMap;

use cluster_member::Cluster;
use cluster_member::durable::{Node, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

#[derive(Default, Serialize, Deserialize)]
struct Store(BTreeMap<String, String>);

impl StateMachine for Store {
    type Command = (String, String);
    type Output = Option<String>; // the previous value

    fn apply(&mut self, (key, value): (String, String)) -> Option<String> {
        self.0.insert(key, value)
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let me: u32 = arguments.next().ok_or("usage: kv NODE [PORT]")?.parse()?;
    let port: u16 = arguments.next().map_or(Ok(7430), |port| port.parse())?;
    let mut cluster = Cluster::new(&[7; 128]); // not secret: an example
    for id in 1..=3 {
        cluster = cluster.node(id, ([127, 0, 0, 1], port + id as u16).into());
    }
    let directory = std::env::temp_dir().join(format!("kv-{port}-{me}"));
    let node = Node::open(&cluster, me, directory, Store::default())?.spawn()?;

    let mut events = node.events();
    tokio::spawn(async move {
        while let Some(event) = events.next().await {
            eprintln!("{event}");
        }
    });
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let result = match line.split_once('=') {
            Some((key, value)) => node.propose((key.to_owned(), value.to_owned())).await,
            None => node.read(|store| store.0.get(&line).cloned()).await,
        };
        match result {
            Ok(value) => println!("{value:?}"),
            Err(error) => println!("error: {error}"),
        }
    }
    Ok(node.shutdown().await?)
}
