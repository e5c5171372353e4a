//! A task beside replicated state, from one list of peers. Run it three times, with `a`, `b` and `c`.
//!
//! One node's task counts, and the count survives any failover. The state rejects an old token, so a paused node
//! cannot write after its successor.

use std::time::Duration;

use cluster_member::durable::{self, StateMachine};
use cluster_node::{Failure, Node, Token};
use serde::{Deserialize, Serialize};
use tokio::signal::unix::{SignalKind, signal};

const PEERS: [(&str, &str); 3] = [("a", "127.0.0.1"), ("b", "127.0.0.2"), ("c", "127.0.0.3")];
/// Not secret: an example.
const KEY: [u8; 128] = [7; 128];

#[derive(Default, Serialize, Deserialize)]
struct Ledger {
    highest: Option<Token>,
    count: u64,
}

impl StateMachine for Ledger {
    type Command = Token;
    /// The new count, unless the token is outdated.
    type Output = Option<u64>;

    fn apply(&mut self, token: Token) -> Option<u64> {
        (Some(token) >= self.highest).then(|| {
            (self.highest, self.count) = (Some(token), self.count + 1);
            self.count
        })
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let name = std::env::args().nth(1).ok_or("usage: ledger a|b|c")?;
    let directory = std::env::temp_dir().join(format!("ledger-{name}"));
    let mut terminated = signal(SignalKind::terminate())?;

    let (mut members, mut me) = (cluster_member::Cluster::new(&KEY), None);
    for (id, (peer, host)) in (1..).zip(PEERS) {
        members = members.host(id, &format!("{host}:7451"));
        me = me.or((peer == name).then_some(id));
    }
    let me = me.ok_or("no such peer")?;
    let state =
        durable::Node::open(&members, me, directory.join("state"), Ledger::default())?.spawn()?;

    let ledger = state.clone();
    let node = Node::builder(&name, directory.join("node"))
        .peers(PEERS.map(|(peer, host)| (peer, format!("{host}:7450"))))
        .key(KEY)
        .policy("resource.clerk.agent = 'ocf:rust-task:Clerk'")
        .task("Clerk", async move |run| {
            run.ready();
            let count = async {
                loop {
                    match ledger.propose(run.token()).await {
                        Ok(Some(count)) => println!("{count}"),
                        Ok(None) => return Err("another node has taken over".into()),
                        Err(error) => eprintln!("{error}"),
                    }
                    tokio::time::sleep(Duration::from_millis(200)).await;
                }
            };
            tokio::select! {
                result = count => result,
                () = run.stopping() => Ok(()),
            }
        })
        .start()?;
    node.run(terminated.recv()).await?;
    Ok(state.shutdown().await?)
}
