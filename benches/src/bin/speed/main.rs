//! Times the commands, the routes and the crates, on a small and a large cluster, healthy and with broken resources.

mod crates;
mod workload;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fs, thread};

use benches::process::usage;
use cib_model::Document;
use clap::Parser;
use cluster_lab::{Cluster, Fault, Machine, Setup, Signal, Stack, poll, wait_until};

use self::workload::Workload;

type Failure = Box<dyn std::error::Error>;

const ROWS: &str = include_str!("rows.txt");
const FUNCTIONS: &str = include_str!("functions.sh");
const FOLDER: &str = "/root/timed";
/// The unit of the times in `/proc/PID/stat`, in seconds.
const TICK: f64 = 0.01;

/// Times every command, route and crate on live clusters. Needs root, curl and jq
#[derive(Parser)]
#[command(name = "speed")]
struct Arguments {
    /// Understudy's binary
    #[arg(long, value_name = "FILE", default_value = "target/release/node-daemon")]
    binary: PathBuf,
    /// Decides the resources, their constraints, and which of them break
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The clusters
    #[arg(long, value_name = "NODESxRESOURCES", value_delimiter = ',', value_parser = size, default_value = "3x30,8x300")]
    sizes: Vec<(usize, usize)>,
    /// Time only the lines of rows.txt that contain one of these texts
    #[arg(long, value_name = "TEXT", value_delimiter = ',')]
    only: Vec<String>,
    /// Seconds after which a command is killed
    #[arg(long, default_value_t = 120)]
    limit: u32,
    /// Runs the use of this crate, on a node
    #[arg(long = "crate", hide = true)]
    library: Option<String>,
}

fn size(text: &str) -> Result<(usize, usize), &'static str> {
    let parsed = text.split_once('x').and_then(|(a, b)| a.parse().ok().zip(b.parse().ok()));
    parsed
        .filter(|(nodes, _)| *nodes >= 3)
        .ok_or("write a size such as 8x300, with at least 3 nodes")
}

fn main() -> Result<(), Failure> {
    let arguments = Arguments::parse();
    if let Some(name) = &arguments.library {
        return crates::run(name);
    }
    let is_chosen = |line: &&str| {
        arguments.only.is_empty() || arguments.only.iter().any(|it| line.contains(it))
    };
    let lines = ROWS.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let commands = Vec::from_iter(lines.filter(is_chosen).flat_map(|line| line.split("; ")));
    let mut table =
        vec!["| seconds: elapsed / CPU / CPU of the nodes |".to_owned(), "|---|".to_owned()];
    table.extend(commands.iter().map(|command| format!("| `{command}` |")));
    for &(nodes, resources) in &arguments.sizes {
        let mut random = fastrand::Rng::with_seed(arguments.seed);
        let mut workload = Workload::new(nodes, resources, &mut random);
        let cluster = start(&arguments, &workload)?;
        for state in ["healthy", "a tenth failed"] {
            if state != "healthy" {
                workload.break_a_tenth(&mut random);
                break_resources(&cluster, &workload.broken);
            }
            let heading = format!("{nodes} × {resources}, {state}");
            eprintln!("{heading}");
            let cells = measure(&cluster, &workload, &commands, arguments.limit)?;
            for (row, cell) in
                table.iter_mut().zip([heading, "--:".to_owned()].iter().chain(&cells))
            {
                *row += &format!(" {cell} |");
            }
        }
        assert!(cluster.fence_device().targets().is_empty(), "a node was fenced");
    }
    println!("{}", table.join("\n"));
    Ok(())
}

/// A cluster with the defaults of `init`, on which the workload runs.
fn start(arguments: &Arguments, workload: &Workload) -> Result<Cluster, Failure> {
    let stack = Stack::Understudy(arguments.binary.canonicalize()?);
    // All nodes share the host's cores. `report` and `cibsecret` need an encrypted ring.
    let setup = Setup::new(stack, workload.nodes.len()).corosync("totem.token", 10_000);
    let setup =
        setup.corosync("totem.crypto_cipher", "aes256").corosync("totem.crypto_hash", "sha256");
    let cluster = setup.corosync("quorum.wait_for_all", 1).option("dc-deadtime", "5s").build();
    for node in cluster.nodes() {
        let file = node.cib_folder().join("cib.xml");
        let mut cib = Document::parse(&fs::read_to_string(node.host_path(&file))?)?;
        cib_model::configuration::initial::add_to(&mut cib);
        node.write(file, cib.to_xml());
        node.write(node.config_folder().join("authkey"), [7; 256]);
        node.run("chmod 600 /etc/corosync/authkey");
        cluster.start(node.name());
    }
    let (node, policy) = (cluster.machine(&cluster.settle()), &workload.policy);
    node.write("/root/policy.toml", policy);
    node.run("understudy apply --yes --timeout 15m /root/policy.toml");
    cluster.settle();
    for node in cluster.nodes() {
        node.write(format!("{FOLDER}/policy.toml"), policy);
        node.write(
            format!("{FOLDER}/next.toml"),
            format!("{policy}[resource.extra]\nagent = 'ocf:lab:App'\n"),
        );
        node.run(&format!("cibadmin -Q >{FOLDER}/start.xml"));
    }
    Ok(cluster)
}

/// The resources crash, and then fail to start wherever they are tried.
fn break_resources(cluster: &Cluster, broken: &[String]) {
    let agents = cluster.agents();
    broken.iter().for_each(|id| agents.inject(&format!("{id}.start"), Fault::Exit(1)));
    let mut script = String::new();
    for instance in agents.instances().into_iter().filter(|it| broken.contains(&it.service)) {
        agents.crash(&instance.service, &cluster.machine(&instance.node));
        script += &format!("crm_resource --refresh -r {} -N {}\n", instance.service, instance.node);
    }
    cluster.nodes()[0].run(&script);
    wait_until_idle(cluster, 60);
}

/// Retries may keep the DC busy for longer. Their cost is then part of the measurements.
fn wait_until_idle(cluster: &Cluster, seconds: u64) {
    let is_idle = || {
        thread::sleep(Duration::from_millis(300));
        cluster.idle_dc()
    };
    poll(Duration::from_secs(seconds), || is_idle().and_then(|_| is_idle()));
}

/// The cell of each command. They run neither on the DC nor on `node2`, on which they act.
fn measure(
    cluster: &Cluster,
    workload: &Workload,
    commands: &[&str],
    limit: u32,
) -> Result<Vec<String>, Failure> {
    let (nodes, dc) =
        (cluster.nodes(), cluster.status().and_then(|it| it.dc).ok_or("there is no DC")?);
    let node = &nodes[if dc == "node1" { 2 } else { 0 }];
    node.write(format!("{FOLDER}/workload.json"), serde_json::to_vec(workload)?);
    node.run(&format!("cd {FOLDER}; rm -f report.*; cibadmin -Q >cib.xml"));
    let (mut cells, page) = (Vec::new(), node.daemon("page"));
    for command in commands {
        // The web UI follows each change of the CIB, which would count against other commands.
        if !command.starts_with("GET") && !command.starts_with("POST") {
            page.signal(Signal::TERM);
        } else if !page.is_running() {
            node.spawn("page", "understudy page");
            wait_until("the web UI answers", || {
                node.sh(&format!("{FUNCTIONS}GET /api/advice")).succeeded()
            });
        }
        let mut shell = node.command("timeout");
        shell.args([
            &limit.to_string(),
            "bash",
            "-ec",
            &format!("{FUNCTIONS}{command} >output 2>&1"),
        ]);
        let (calls, before, began) =
            (cluster.folder().join("calls"), cpu_seconds(&nodes), Instant::now());
        let calls_before = calls.metadata()?.len();
        let used = usage(shell.env("SPEED", std::env::current_exe()?))?;
        let elapsed = began.elapsed().as_secs_f64();
        let mut cell =
            format!("{elapsed:.2} / {:.2} / {:.2}", used.cpu, cpu_seconds(&nodes) - before);
        let mut cause = String::new();
        if !used.status.success() {
            cell += &format!(" (exit {})", used.status.code().unwrap_or(-1));
            cause = node.run(&format!("tail -n 1 {FOLDER}/output | cut -c -200"));
        }
        eprintln!("{cell:>32}  {command}  {}", cause.trim());
        cells.push(cell);
        if calls.metadata()?.len() > calls_before {
            wait_until_idle(cluster, 2);
        }
    }
    page.signal(Signal::TERM);
    Ok(cells)
}

/// Of all processes that run on the nodes, and of their children that have exited, such as agents.
fn cpu_seconds(nodes: &[Machine]) -> f64 {
    let pids = BTreeSet::from_iter(nodes.iter().flat_map(Machine::processes).map(|it| it.pid));
    let ticks = pids.iter().filter_map(|pid| {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(4);
        times.map(|it| it.parse::<f64>().ok()).sum::<Option<f64>>()
    });
    ticks.sum::<f64>() * TICK
}
