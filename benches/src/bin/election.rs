//! The failover of tasks in `cluster-node`, against elections in etcd with an equal lease.

use std::error::Error;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use clap::Parser;
use cluster_node::Node;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use signal_hook::consts::SIGTERM;
use signal_hook::iterator::Signals;

type Failure = Box<dyn Error + Send + Sync>;

/// The shortest that etcd grants with its default timers.
const LEASE: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Parser)]
struct Options {
    /// Samples for each figure.
    #[arg(long, default_value_t = 7)]
    samples: usize,
    /// Numbers of tasks.
    #[arg(long, value_delimiter = ',', default_value = "1,100")]
    tasks: Vec<usize>,
    /// The etcd server.
    #[arg(long, default_value = "etcd")]
    etcd: PathBuf,
    #[arg(long, hide = true)]
    worker: Option<u8>,
    /// A worker without one uses etcd.
    #[arg(long, hide = true)]
    directory: Option<PathBuf>,
}

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

/// All tasks prefer the first node. Each start prints a line.
fn run_node(me: u8, tasks: usize, directory: &Path) -> Result<(), Failure> {
    let task = |number| {
        format!("resource.t{number} = {{ agent = 'ocf:rust-task:Task', prefers.n1 = 10 }}\n")
    };
    let mut terminated = Signals::new([SIGTERM])?;
    let node = Node::builder(&format!("n{me}"), directory.join(me.to_string()))
        .peers([1, 2, 3].map(|node| (format!("n{node}"), format!("127.0.7.{node}:7470"))))
        .key([7; 128])
        // The third node adds 50 ms.
        .token_timeout(LEASE - Duration::from_millis(50))
        .policy(String::from_iter((0..tasks).map(task)))
        .task("Task", async |run| {
            println!();
            run.ready();
            run.stopping().await;
            Ok(())
        })
        .start()?;
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    let terminated = runtime.spawn_blocking(move || terminated.forever().next());
    Ok(runtime.block_on(node.run(terminated))?)
}

fn call_etcd(member: u8, path: &str, body: &Value) -> Result<Value, Failure> {
    let (mut stream, body) =
        (TcpStream::connect(format!("127.0.7.{member}:7471"))?, body.to_string());
    stream.write_all(
        format!("POST /v3/{path} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len())
            .as_bytes(),
    )?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    match answer.split_once("\r\n\r\n") {
        Some((head, body)) if head.starts_with("HTTP/1.0 200") => Ok(serde_json::from_str(body)?),
        _ => Err(answer.into()),
    }
}

/// As etcd's own client: one lease for all elections, which is renewed after a third of its time.
fn run_candidate(me: u8, tasks: usize) -> Result<(), Failure> {
    let mut terminated = Signals::new([SIGTERM])?;
    let lease = call_etcd(me, "lease/grant", &json!({ "TTL": LEASE.as_secs() }))?["ID"].clone();
    for number in 0..tasks {
        // The name is valid Base64.
        let campaign = json!({ "name": format!("task{number:04}"), "lease": lease });
        spawn(move || match call_etcd(me, "election/campaign", &campaign) {
            Ok(_) => println!(),
            Err(error) => eprintln!("{error}"),
        });
    }
    let id = json!({ "ID": lease });
    let renewed = id.clone();
    spawn(move || {
        loop {
            let _ = call_etcd(me, "lease/keepalive", &renewed)
                .inspect_err(|error| eprintln!("{error}"));
            sleep(LEASE / 3);
        }
    });
    terminated.forever().next();
    call_etcd(me, "lease/revoke", &id).map(drop)
}

fn start_etcd(program: &Path, directory: &Path, member: u8) -> Result<Process, Failure> {
    let (peer, client) =
        (|at| format!("http://127.0.7.{at}:7472"), format!("http://127.0.7.{member}:7471"));
    let mut command = Command::new(program);
    command.arg("--data-dir").arg(directory.join(member.to_string())).stderr(Stdio::null()).args([
        format!("--name=n{member}"),
        format!(
            "--initial-cluster={}",
            [1, 2, 3].map(|at| format!("n{at}={}", peer(at))).join(",")
        ),
        format!("--listen-peer-urls={}", peer(member)),
        format!("--initial-advertise-peer-urls={}", peer(member)),
        format!("--listen-client-urls={client}"),
        format!("--advertise-client-urls={client}"),
    ]);
    Ok(Process(command.spawn()?))
}

/// Sends the worker's number and the time for each task that it starts.
fn start_worker(
    me: u8,
    tasks: usize,
    directory: Option<&Path>,
    starts: Sender<(u8, Instant)>,
) -> Result<Process, Failure> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args([format!("--worker={me}"), format!("--tasks={tasks}")]);
    command.args(directory.map(|it| format!("--directory={}", it.display())));
    let mut child = command.stdout(Stdio::piped()).spawn()?;
    let output = BufReader::new(child.stdout.take().ok_or("no pipe")?);
    spawn(move || {
        output.lines().map_while(Result::ok).try_for_each(|_| starts.send((me, Instant::now())))
    });
    Ok(Process(child))
}

/// When the last of so many tasks has started on these workers.
fn await_starts(
    starts: &Receiver<(u8, Instant)>,
    tasks: usize,
    workers: &[u8],
) -> Result<Instant, Failure> {
    let all = std::iter::from_fn(|| starts.recv_timeout(TIMEOUT).ok());
    let last = all.filter(|(worker, _)| workers.contains(worker)).nth(tasks - 1);
    Ok(last.ok_or("the tasks have not started")?.1)
}

/// From the signal to the first worker until all its tasks run elsewhere.
fn sample(is_ours: bool, tasks: usize, signal: Signal) -> Result<Duration, Failure> {
    let (directory, (sender, starts)) = (tempfile::tempdir()?, channel());
    let start = |me| start_worker(me, tasks, is_ours.then(|| directory.path()), sender.clone());
    let first = start(1)?;
    let _others = if is_ours {
        ([start(2)?, start(3)?], await_starts(&starts, tasks, &[1])?).0
    } else {
        (await_starts(&starts, tasks, &[1])?, [start(2)?, start(3)?]).1
    };
    sleep(LEASE.mul_f64(0.5 + fastrand::f64()));
    starts.try_iter().for_each(drop);
    let began = Instant::now();
    kill_process(Pid::from_child(&first.0), signal)?;
    Ok(await_starts(&starts, tasks, &[2, 3])? - began)
}

fn main() -> Result<(), Failure> {
    let options = Options::parse();
    match (options.worker, &options.directory) {
        (Some(me), Some(directory)) => return run_node(me, options.tasks[0], directory),
        (Some(me), None) => return run_candidate(me, options.tasks[0]),
        (None, _) => {}
    }
    let directory = tempfile::tempdir()?;
    let _etcd: Vec<Process> = (1..=3)
        .map(|member| start_etcd(&options.etcd, directory.path(), member))
        .collect::<Result<_, _>>()?;
    for member in 1..=3 {
        cluster_lab::wait_until("etcd answers", || {
            call_etcd(member, "lease/grant", &json!({ "TTL": 2 })).is_ok()
        });
    }
    println!("| tasks | event | cluster-node, ms | etcd, ms |\n|--:|---|--:|--:|");
    for &tasks in &options.tasks {
        for (event, signal) in [("crash", Signal::KILL), ("planned handover", Signal::TERM)] {
            print!("| {tasks} | {event} |");
            for is_ours in [true, false] {
                let times = (0..options.samples).map(|_| {
                    let time = sample(is_ours, tasks, signal);
                    // The leases of the last candidates must end.
                    sleep(if is_ours { Duration::ZERO } else { LEASE + LEASE / 2 });
                    time.inspect_err(|error| eprintln!("{error}")).map(|time| time.as_millis())
                });
                let mut times: Vec<u128> = times.flatten().collect();
                times.sort_unstable();
                let [least, most] = [times.first(), times.last()].map(|it| it.ok_or("no sample"));
                print!(
                    " {1} ({0} to {2}; {3} samples) |",
                    least?,
                    times[times.len() / 2],
                    most?,
                    times.len()
                );
            }
            println!();
        }
    }
    Ok(())
}
