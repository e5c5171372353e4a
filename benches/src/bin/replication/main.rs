//! Durable writes and the outage after a leader's death: `cluster-member` beside etcd, three nodes on loopback.

mod client;
mod nodes;
mod store;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Parser;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use self::client::Client;
use self::nodes::{Nodes, System};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// How long a client waits before it repeats a write. etcd drops writes that were forwarded to a dead leader.
const RETRY: Duration = Duration::from_millis(20);

/// Compares durable writes of cluster-member and etcd
#[derive(Parser)]
struct Options {
    /// The etcd binary
    #[arg(long, default_value = "etcd")]
    etcd: PathBuf,
    /// Where the nodes keep their data; it must be on a real disk
    #[arg(long, default_value = "target")]
    directory: PathBuf,
    /// Seconds of each throughput measurement
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// Throughput measurements of each system, alternating; the median is shown
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// Leaders to kill in each system
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u8).range(1..))]
    kills: u8,
    /// Run as this node of our store
    #[arg(long, hide = true)]
    node: Option<u16>,
}

fn percentile(values: &mut [f64], percent: usize) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() * percent / 100).min(values.len() - 1)]
}

/// Writes per second, and the median and 99th percentile of their latency in milliseconds.
async fn load(nodes: &Nodes, clients: u64, length: Duration) -> Result<[f64; 3], Failure> {
    let (leader, mut tasks) = (nodes.system.client_address(nodes.leader().await?), JoinSet::new());
    let began = Instant::now();
    for number in 0..clients {
        tasks.spawn(async move {
            let (client, mut latencies) = (Client::connect(leader).await?, Vec::new());
            while began.elapsed() < length {
                let sent = Instant::now();
                client.put(number << 32 | (latencies.len() as u64 % 100)).await?;
                latencies.push(sent.elapsed().as_secs_f64() * 1e3);
            }
            Ok::<_, Failure>(latencies)
        });
    }
    let mut all = tasks.join_all().await.into_iter().collect::<Result<Vec<_>, _>>()?.concat();
    let rate = all.len() as f64 / began.elapsed().as_secs_f64();
    Ok([rate, percentile(&mut all, 50), percentile(&mut all, 99)])
}

/// Milliseconds from killing the leader to the next acknowledged write at a follower.
async fn outage(nodes: &mut Nodes) -> Result<f64, Failure> {
    let leader = nodes.leader().await?;
    let client = Client::connect(nodes.system.client_address(leader % 3 + 1)).await?;
    client.put(0).await?;
    let killed = Instant::now();
    nodes.kill(leader)?;
    let mut attempts = JoinSet::new();
    // Earlier attempts stay open, so that a slow write is not counted as an outage.
    while !matches!(timeout(RETRY, attempts.join_next()).await, Ok(Some(Ok(Ok(()))))) {
        if killed.elapsed() > Duration::from_secs(30) {
            return Err("no write succeeded for 30 s".into());
        }
        let client = client.clone();
        attempts.spawn(async move { client.put(0).await });
    }
    let outage = killed.elapsed().as_secs_f64() * 1e3;
    nodes.start(leader)?;
    sleep(Duration::from_secs(2)).await;
    Ok(outage)
}

fn print_row(name: &str, [ours, etcd]: [f64; 2]) {
    println!("| {name} | {ours:.2} | {etcd:.2} | {:.2} |", ours / etcd);
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let options = Options::parse();
    if let Some(node) = options.node {
        return store::serve(node, &options.directory).await;
    }
    let start = |system| Nodes::new(system, &options.directory);
    let mut systems = [start(System::Ours)?, start(System::Etcd(options.etcd.clone()))?];
    println!("| measurement | cluster-member | etcd | ratio |\n|---|--:|--:|--:|");
    for clients in [1, 64] {
        let mut runs = [Vec::new(), Vec::new()];
        for _ in 0..options.rounds {
            for (nodes, runs) in systems.iter().zip(&mut runs) {
                runs.push(load(nodes, clients, Duration::from_secs(options.seconds)).await?);
            }
        }
        for (at, name) in ["writes/s", "median latency, ms", "p99 latency, ms"].iter().enumerate() {
            let median = |runs: &Vec<[f64; 3]>| {
                percentile(&mut runs.iter().map(|run| run[at]).collect::<Vec<_>>(), 50)
            };
            print_row(&format!("{clients} clients: {name}"), runs.each_ref().map(median));
        }
    }
    let mut outages = [Vec::new(), Vec::new()];
    for _ in 0..options.kills {
        for (nodes, outages) in systems.iter_mut().zip(&mut outages) {
            outages.push(outage(nodes).await?);
        }
    }
    for (name, percent) in [("shortest", 0), ("median", 50), ("longest", 100)] {
        let values = outages.each_mut().map(|outages| percentile(outages, percent));
        print_row(&format!("{name} outage, ms"), values);
    }
    Ok(())
}
