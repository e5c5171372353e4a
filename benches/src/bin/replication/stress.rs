//! Overload, and the replacement of a node with a large state. Each run has a new cluster and a new network.

use std::cell::Cell;
use std::path::Path;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::client::Client;
use crate::network::Network;
use crate::nodes::{Nodes, System};
use crate::{Failure, RETRY};

pub type Rows = Vec<(&'static str, f64)>;

const MB: usize = 1_000_000;
const OVERLOAD_CLIENTS: u64 = 20;
const FILL_CLIENTS: usize = 16;
/// The size of each value of the large state.
const FILL_BYTES: usize = 10_000;
/// The pause between the writes of the light load.
const PAUSE: Duration = Duration::from_millis(50);
/// The limit for each write and each wait. A node that takes longer to join is shown as `inf`.
const LIMIT: Duration = Duration::from_secs(120);

/// Waits until all nodes have caught up, and returns the leader.
async fn ready(nodes: &Nodes<'_>) -> Result<u16, Failure> {
    for node in 1..=3 {
        let write = timeout(LIMIT, nodes.wait_for_write(node)).await;
        write.map_err(|_| format!("node {node} accepted no write for {LIMIT:?}"))?;
    }
    nodes.leader().await
}

/// Repeats a write until it is acknowledged.
async fn write(client: &Client, key: u64, value: &[u8]) -> Result<(), Failure> {
    let attempts = async {
        while client.put_value(key, value).await.is_err() {
            sleep(RETRY).await;
        }
    };
    timeout(LIMIT, attempts).await.map_err(|_| format!("no write succeeded for {LIMIT:?}").into())
}

/// Each client overwrites its own key at the leader. Writes that are in flight after `length` are awaited and counted.
pub async fn overload(
    system: &System,
    directory: &Path,
    length: Duration,
) -> Result<Rows, Failure> {
    let network = Network::create()?;
    network.limit_egress("100mbit");
    let nodes = Nodes::new(system, Some(&network), directory)?;
    let leader = ready(&nodes).await?;
    let elections = nodes.elections(leader).await?;
    let (began, mut tasks) = (Instant::now(), JoinSet::new());
    for key in 0..OVERLOAD_CLIENTS {
        let client = Client::connect(nodes.addresses.client(leader)).await?;
        tasks.spawn(async move {
            let (value, mut results) = (vec![b'v'; MB], Vec::new());
            while began.elapsed() < length {
                results.push(matches!(
                    timeout(LIMIT, client.put_value(key, &value)).await,
                    Ok(Ok(()))
                ));
            }
            results
        });
    }
    let results = tasks.join_all().await.concat();
    let writes = results.iter().filter(|succeeded| **succeeded).count();
    // An election that the load has caused may still be in progress.
    ready(&nodes).await?;
    Ok(vec![
        ("writes", writes as f64),
        ("failures", (results.len() - writes) as f64),
        ("elections", nodes.elections(leader).await? - elections),
    ])
}

async fn fill(nodes: &Nodes<'_>, bytes: usize) -> Result<(), Failure> {
    let (leader, mut tasks) = (ready(nodes).await?, JoinSet::new());
    for first in 1..=FILL_CLIENTS {
        let client = Client::connect(nodes.addresses.client(leader)).await?;
        tasks.spawn(async move {
            for key in (first..=bytes / FILL_BYTES).step_by(FILL_CLIENTS) {
                write(&client, key as u64, &[b'v'; FILL_BYTES]).await?;
            }
            Ok(())
        });
    }
    tasks.join_all().await.into_iter().collect()
}

/// All rows but the last cover only the replacement.
pub async fn large_state(system: &System, directory: &Path, mb: u16) -> Result<Rows, Failure> {
    let network = Network::create()?;
    let mut nodes = Nodes::new(system, Some(&network), directory)?;
    fill(&nodes, usize::from(mb) * MB).await?;
    let leader = ready(&nodes).await?;
    let (follower, peak) = (leader % 3 + 1, nodes.peak_memory()?);
    let client = Client::connect(nodes.addresses.client(leader)).await?;
    let id = nodes.wipe(follower)?;
    nodes.reset_peak_memory()?;
    let (elections, sent) = (nodes.elections(leader).await?, network.bytes_sent_to(follower)?);
    let (began, is_done) = (Instant::now(), Cell::new(false));
    let replace = async {
        let joined = timeout(LIMIT, nodes.replace(follower, id, leader)).await;
        is_done.set(true);
        joined.map_or(Ok(f64::INFINITY), |result| result.map(|()| began.elapsed().as_secs_f64()))
    };
    let light_load = async {
        let mut longest = Duration::ZERO;
        while !is_done.get() {
            let sent = Instant::now();
            write(&client, 0, &[b'v'; 256]).await?;
            longest = longest.max(sent.elapsed());
            sleep(PAUSE).await;
        }
        Ok(longest)
    };
    let (seconds, longest) = tokio::try_join!(replace, light_load)?;
    Ok(vec![
        ("time to join, s", seconds),
        ("elections", nodes.elections(leader).await? - elections),
        ("longest write, ms", longest.as_secs_f64() * 1e3),
        ("sent to the node, MB", (network.bytes_sent_to(follower)? - sent) / MB as f64),
        ("peak memory of a node, MB", nodes.peak_memory()? / MB as f64),
        ("peak memory while the state was written, MB", peak / MB as f64),
    ])
}
