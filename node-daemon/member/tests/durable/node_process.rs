//! A node for the process tests: `register-node ID DIRECTORY MUTATION ADDRESS...`.
//!
//! It answers each line `CALL swap KEY VALUE`, `CALL get KEY` or `CALL replace NODE` with `CALL VALUE` or `CALL ERROR`.

mod registers;

use std::net::SocketAddr;
use std::time::Duration;

use cluster_member::Cluster;
use cluster_member::durable::{Handle, Node, RequestError};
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
        _ => {
            let lost = node.status().nodes.into_iter().find(|one| u64::from(one.id) == number(2));
            let lost = lost.ok_or(RequestError::Busy)?;
            node.replace_node(lost.id, lost.address).await.map(|()| 0)
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().collect();
    let mut cluster = Cluster::new(&[7; 128]).token(Duration::from_millis(300));
    for (id, address) in (1..).zip(&arguments[4..]) {
        cluster = cluster.node(id, address.parse::<SocketAddr>()?);
    }
    let node = Node::open(&cluster, arguments[1].parse()?, &arguments[2], Registers::default())?;
    let node = node.spawn()?;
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
