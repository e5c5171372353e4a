//! Three nodes of `cluster-member` beside three of etcd: durable writes and the outage after a leader's death on
//! loopback, then overload and the replacement of a node in network namespaces.

mod client;
mod network;
mod nodes;
mod store;
mod stress;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Parser, ValueEnum};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use self::client::Client;
use self::nodes::{Nodes, System};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// How long a client waits before it repeats a write. etcd drops writes that were forwarded to a dead leader.
const RETRY: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Part {
    /// Throughput and latency of small writes
    Writes,
    /// The outage after the leader is killed
    Outage,
    /// 20 clients write 1 MB values over links of 100 Mbit/s; needs root
    Overload,
    /// A follower with a large state is wiped and replaced; needs root
    LargeState,
}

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
    /// Seconds of overload
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u64).range(1..))]
    overload_seconds: u64,
    /// The size of the large state, in MB
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u16).range(1..))]
    state_mb: u16,
    /// Run only these parts
    #[arg(long, value_delimiter = ',')]
    only: Vec<Part>,
    /// Run as this node of our store
    #[arg(long, hide = true)]
    node: Option<u16>,
    /// The node runs in the lab's network
    #[arg(long, hide = true)]
    in_lab: bool,
}

fn percentile(values: &mut [f64], percent: usize) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() * percent / 100).min(values.len() - 1)]
}

/// Writes per second, and the median and 99th percentile of their latency in milliseconds.
async fn load(nodes: &Nodes<'_>, clients: u64, length: Duration) -> Result<[f64; 3], Failure> {
    let (leader, mut tasks) = (nodes.addresses.client(nodes.leader().await?), JoinSet::new());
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
async fn outage(nodes: &mut Nodes<'_>) -> Result<f64, Failure> {
    let leader = nodes.leader().await?;
    let client = Client::connect(nodes.addresses.client(leader % 3 + 1)).await?;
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
    nodes.start(leader, &[])?;
    sleep(Duration::from_secs(2)).await;
    Ok(outage)
}

fn print_row(name: &str, [ours, etcd]: [f64; 2]) {
    let ratio = if etcd == 0.0 { "-".to_owned() } else { format!("{:.2}", ours / etcd) };
    println!("| {name} | {ours:.2} | {etcd:.2} | {ratio} |");
}

fn print_rows(part: &str, ours: stress::Rows, etcd: stress::Rows) {
    for ((name, ours), (_, etcd)) in ours.into_iter().zip(etcd) {
        print_row(&format!("{part}: {name}"), [ours, etcd]);
    }
}

async fn compare_writes(systems: &[Nodes<'_>; 2], options: &Options) -> Result<(), Failure> {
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
    Ok(())
}

async fn compare_outages(systems: &mut [Nodes<'_>; 2], options: &Options) -> Result<(), Failure> {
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

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let options = Options::parse();
    let (ours, etcd) = (System::Ours, System::Etcd(options.etcd.clone()));
    if let Some(node) = options.node {
        return store::serve(node, ours.addresses(options.in_lab), &options.directory).await;
    }
    let runs = |part| options.only.is_empty() || options.only.contains(&part);
    println!("| measurement | cluster-member | etcd | ratio |\n|---|--:|--:|--:|");
    if runs(Part::Writes) || runs(Part::Outage) {
        let start = |system| Nodes::new(system, None, &options.directory);
        let mut systems = [start(&ours)?, start(&etcd)?];
        if runs(Part::Writes) {
            compare_writes(&systems, &options).await?;
        }
        if runs(Part::Outage) {
            compare_outages(&mut systems, &options).await?;
        }
    }
    let runs_as_root = |part, name| {
        let is_root = rustix::process::geteuid().is_root();
        if runs(part) && !is_root {
            eprintln!("skipped {name}: network namespaces need root");
        }
        runs(part) && is_root
    };
    if runs_as_root(Part::Overload, "overload") {
        let length = Duration::from_secs(options.overload_seconds);
        let run = |system| stress::overload(system, &options.directory, length);
        print_rows("overload", run(&ours).await?, run(&etcd).await?);
    }
    if runs_as_root(Part::LargeState, "large-state") {
        let run = |system| stress::large_state(system, &options.directory, options.state_mb);
        print_rows(&format!("{} MB state", options.state_mb), run(&ours).await?, run(&etcd).await?);
    }
    Ok(())
}
