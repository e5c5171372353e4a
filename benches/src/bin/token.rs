//! False failure detection at several token timeouts.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use benches::live::Failure;
use benches::process::pause;
use clap::{Parser, ValueEnum};
use cluster_incident::event::Event;
use cluster_incident::{files, format};
use cluster_lab::{Cluster, Machine, Setup, Stack, cib, node_name};

const MIB: u64 = 1 << 20;

/// Runs one cluster for each token timeout, all at once and under the same faults, and counts false alarms
///
/// No node fails, so each new ring and each fencing is a false alarm. A cluster stops at its first fencing. The rings
/// are idle, which is when a lost token is retransmitted latest. Needs root and nftables; TMPDIR must be on a disk.
#[derive(Parser)]
#[command(name = "token")]
struct Arguments {
    /// Faults to apply together
    faults: Vec<Fault>,
    /// Effective token timeouts in milliseconds, with `totem.fast_exclusion`
    #[arg(long, value_delimiter = ',', default_value = "500,1000,1250,1500,2000,2500")]
    tokens: Vec<u64>,
    /// Nodes of each cluster
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=32))]
    nodes: u8,
    /// Duration of the faults
    #[arg(long, default_value_t = 60)]
    seconds: u32,
    /// The node-daemon to measure
    #[arg(long, value_name = "FILE")]
    binary: PathBuf,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Fault {
    /// Four busy threads for each core
    Cpu,
    /// Constant reclaim in this program's cgroup, which must have a memory limit of at most 4 GiB
    Memory,
    /// A 128 MiB file is rewritten and synced, on the disk that has the nodes' state and logs
    Disk,
    /// Each node drops 5 % of its incoming packets
    Loss,
    /// One node after another stops for 1 s, with 1 to 3 s in between
    Pause,
}

fn main() -> Result<(), Failure> {
    let arguments = &Arguments::parse();
    let has = |fault| arguments.faults.contains(&fault);
    let stack = Stack::Understudy(arguments.binary.canonicalize()?);
    let (sparse, written) = (tempfile::tempfile()?, tempfile::tempfile()?);
    if has(Fault::Memory) {
        let limit = memory_limit().filter(|limit| *limit <= 4096 * MIB);
        sparse.set_len(2 * limit.ok_or("run this in `systemd-run --scope -p MemoryMax=1G`")?)?;
    }
    let start = |token: &u64| start(&stack, arguments.nodes.into(), *token);
    let clusters = arguments.tokens.iter().map(start).collect::<Result<Vec<_>, _>>()?;
    let busy = if has(Fault::Cpu) { 4 * thread::available_parallelism()?.get() } else { 0 };

    let end = Instant::now() + Duration::from_secs(arguments.seconds.into());
    println!(
        "token ms  seconds  pauses  new rings  with a node lost  fencings  near misses  longest gap ms"
    );
    thread::scope(|scope| {
        for _ in 0..busy {
            scope.spawn(|| while Instant::now() < end {});
        }
        if has(Fault::Memory) {
            scope.spawn(|| fill_page_cache(&sparse, end).expect("reading a sparse file"));
        }
        if has(Fault::Disk) {
            scope.spawn(|| rewrite(&written, end).expect("writing to TMPDIR"));
        }
        let runs = clusters.into_iter().zip(&arguments.tokens).map(|(cluster, token)| {
            scope.spawn(move || measure(&cluster, *token, &arguments.faults, end))
        });
        for run in Vec::from_iter(runs) {
            println!("{}", run.join().expect("the lab failed"));
        }
    });
    print!("load average: {}", fs::read_to_string("/proc/loadavg")?);
    Ok(())
}

/// In bytes, from cgroup v1 or v2.
fn memory_limit() -> Option<u64> {
    fs::read_to_string("/proc/self/cgroup").ok()?.lines().find_map(|line| {
        let file = match line.split_once(':')?.1.split_once(':')? {
            ("memory", path) => format!("/sys/fs/cgroup/memory{path}/memory.limit_in_bytes"),
            ("", path) => format!("/sys/fs/cgroup{path}/memory.max"),
            _ => return None,
        };
        fs::read_to_string(file).ok()?.trim().parse().ok()
    })
}

fn fill_page_cache(file: &File, end: Instant) -> std::io::Result<()> {
    let mut block = vec![0; MIB as usize];
    let offsets = (0..file.metadata()?.len()).step_by(block.len()).cycle();
    offsets
        .take_while(|_| Instant::now() < end)
        .try_for_each(|at| file.read_exact_at(&mut block, at))
}

fn rewrite(file: &File, end: Instant) -> std::io::Result<()> {
    let block = vec![1; MIB as usize];
    while Instant::now() < end {
        (0..128).try_for_each(|index| file.write_all_at(&block, index * MIB))?;
        file.sync_all()?;
    }
    Ok(())
}

fn start(stack: &Stack, nodes: usize, token: u64) -> Result<Cluster, Failure> {
    let names = Vec::from_iter((1..=nodes).map(node_name));
    let mut setup = Setup::new(stack.clone(), nodes)
        .corosync("totem.token", token)
        .corosync("totem.fast_exclusion", "yes")
        .corosync("totem.interface", "")
        .corosync("quorum.two_node", u8::from(nodes == 2));
    setup.resources = cib::fence_device("power", &names.join(" "), &[]);
    let cluster = setup.build();
    for node in cluster.nodes() {
        // A machine's own disk is in memory.
        node.run(
            r#"mkdir -p -m 700 "$LAB_HOME/state" /var/lib/understudy
               mount --bind "$LAB_HOME/state" /var/lib/understudy"#,
        );
        cluster.start(node.name());
    }
    cluster.settle();
    let log = cluster.nodes()[0].daemon("node").log();
    let is_unprivileged =
        |line: &&str| line.contains("failed to raise") || line.contains("failed to lock");
    log.lines().find(is_unprivileged).map_or(Ok(cluster), |line| Err(line.into()))
}

fn events(node: &Machine) -> Vec<Event> {
    let ([incidents, _], _) = files::read(&node.folder().join("state").join(files::DIRECTORY));
    let events = Vec::from_iter(format::decode(&incidents).map(|entry| entry.event));
    assert!(!events.is_empty(), "{} has no record of events", node.name());
    events
}

/// Returns the cluster's row. Rings and near misses are those of the node that has recorded the most.
fn measure(cluster: &Cluster, token: u64, faults: &[Fault], end: Instant) -> String {
    lrm::driver::run_first().expect("pauses must end on time");
    let nodes = cluster.machines();
    let earlier = Vec::from_iter(nodes.iter().map(|node| events(node).len()));
    if faults.contains(&Fault::Loss) {
        nodes.iter().for_each(|node| node.filter("iifname eth0 numgen random mod 100 < 5 drop"));
    }
    let (began, mut pauses) = (Instant::now(), 0);
    while Instant::now() < end && cluster.fence_device().targets().is_empty() {
        if faults.contains(&Fault::Pause) {
            pause(&nodes[pauses % nodes.len()], Duration::from_secs(1));
            pauses += 1;
        }
        // Varies the phase against the ring's timers.
        sleep(Duration::from_millis(1000 + pauses as u64 * 773 % 2000));
    }
    let seconds = began.elapsed().as_secs();
    // A gap is recorded one token timeout later, and only if it exceeds half of it.
    sleep(Duration::from_millis(2 * token));

    let (mut most, mut gap) = ([0; 3], 0);
    for (node, earlier) in nodes.iter().zip(earlier) {
        let [mut rings, mut losses, mut misses] = [0; 3];
        for event in events(node).into_iter().skip(earlier) {
            match event {
                Event::Ring(ring) => {
                    rings += 1;
                    losses += usize::from(!ring.left.is_empty());
                    gap = gap.max(ring.silence_ms);
                }
                Event::Steady { longest_gap_ms, .. } if longest_gap_ms > token / 2 => {
                    misses += 1;
                    gap = gap.max(longest_gap_ms);
                }
                _ => {}
            }
        }
        most = [most[0].max(rings), most[1].max(losses), most[2].max(misses)];
    }
    let ([rings, losses, misses], fencings) = (most, cluster.fence_device().targets().len());
    let gap = if gap > token / 2 { gap.to_string() } else { format!("<= {}", token / 2) };
    format!(
        "{token:8} {seconds:8} {pauses:7} {rings:10} {losses:17} {fencings:9} {misses:12} {gap:>15}"
    )
}
