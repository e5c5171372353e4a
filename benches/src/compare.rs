//! The costs by which two builds are compared. All are CPU time or instructions, so lower is better.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tempfile::NamedTempFile;
use wait4::Wait4;

use crate::cluster::{Status, synthetic};
use crate::live::cluster::Setup;
use crate::live::node::{Node, output};
use crate::live::{Cluster, Failure, footprint, rates};
use crate::process;
use crate::scale::router::Router;

/// What was measured, with its unit, and the value.
pub type Cost = (String, f64);

/// A directory such as `target/release`.
pub struct Build {
    daemon: PathBuf,
    throughput: PathBuf,
}

impl Build {
    pub fn open(directory: &Path) -> Result<Build, Failure> {
        let program = |name| {
            let path = directory.join(name);
            path.canonicalize().map_err(|error| format!("{}: {error}", path.display()))
        };
        Ok(Build { daemon: program("node-daemon")?, throughput: program("examples/throughput")? })
    }

    pub fn simulate(&self) -> Result<Vec<Cost>, Failure> {
        let (new, running) = (synthetic(32, 1000, Status::New), synthetic(16, 400, Status::Steady));
        let arguments = ["node-daemon", "simulate", "-R", "-x", "cib.xml"];
        let mut costs = self.command("simulate, new cluster", &new, &arguments)?;
        costs.extend(self.command("simulate, running cluster", &running, &arguments)?);
        Ok(costs)
    }

    pub fn cli(&self) -> Result<Vec<Cost>, Failure> {
        let arguments = ["crm_attribute", "--query", "--name", "fencing-enabled"];
        self.command("CLI call", &synthetic(3, 10, Status::Steady), &arguments)
    }

    /// The first argument is the name under which the daemon is called.
    fn command(&self, name: &str, cib: &str, arguments: &[&str]) -> Result<Vec<Cost>, Failure> {
        const RUNS: usize = 21;
        let directory = tempfile::tempdir()?;
        std::fs::write(directory.path().join("cib.xml"), cib)?;
        let program = directory.path().join(arguments[0]);
        std::os::unix::fs::symlink(&self.daemon, &program)?;
        let complete = |mut command: Command| {
            command.args(&arguments[1..]).current_dir(&directory).env("CIB_file", "cib.xml");
            command
        };
        let mut valgrind = Command::new("valgrind");
        valgrind
            .args(["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=counts"])
            .arg(&program);
        output(&mut complete(valgrind), None).map_err(|error| format!("valgrind: {error}"))?;
        let counts = std::fs::read_to_string(directory.path().join("counts"))?;
        let (_, instructions) =
            counts.rsplit_once("summary:").ok_or("valgrind wrote no summary")?;
        let usage = process::median(RUNS, &mut || complete(Command::new(&program)))?;
        Ok(vec![
            (format!("{name}, million instructions"), instructions.trim().parse::<f64>()? / 1e6),
            (format!("{name}, CPU ms"), usage.cpu * 1e3),
        ])
    }

    pub fn cib_change(&self) -> Result<Vec<Cost>, Failure> {
        const CHANGES: u32 = 5000;
        let cluster = Cluster::up(self.setup(3, &[]), &[])?;
        let node = cluster.node(&cluster.other(&cluster.settled(&[])?)?)?;
        let before = cpu_ms(&cluster);
        rates::by_connection(node, "cib", CHANGES, "compare")?;
        let each = (cpu_ms(&cluster) - before) / f64::from(CHANGES);
        Ok(vec![("CIB change, CPU ms".to_owned(), each)])
    }

    pub fn start(&self) -> Result<Vec<Cost>, Failure> {
        let cluster = Cluster::build(self.setup(64, &["--single-process"]))?;
        let _router = Router::start(&cluster, Duration::ZERO)?;
        cluster.launch_all()?;
        cluster.settled(&[])?;
        Ok(vec![("start of 64 nodes, CPU s".to_owned(), cpu_ms(&cluster) / 1e3)])
    }

    fn setup(&self, nodes: usize, options: &[&str]) -> Setup {
        let options = options.iter().map(|option| (*option).to_owned()).collect();
        Setup { program: self.daemon.clone(), token: 1000, nodes, options, keep: false }
    }

    pub fn messaging(&self) -> Result<Vec<Cost>, Failure> {
        Ok(vec![
            ("message, one sender, CPU µs".to_owned(), self.message_us("1")?),
            ("message, three senders, CPU µs".to_owned(), self.message_us("all")?),
        ])
    }

    /// Includes the example's start and warm-up, which both builds have.
    fn message_us(&self, senders: &str) -> Result<f64, Failure> {
        const SECONDS: u32 = 2;
        let (directory, report) = (tempfile::tempdir()?, NamedTempFile::new()?);
        let mut command = Command::new(&self.throughput);
        command.args(["--sizes", "1000", "--senders", senders, "--seconds", &SECONDS.to_string()]);
        let usage = command
            .env("TMPDIR", directory.path())
            .stdout(report.reopen()?)
            .spawn()?
            .wait4()?
            .rusage;
        let report = std::fs::read_to_string(report)?;
        let (before, _) = report.split_once(" msg/s").ok_or("throughput printed no rate")?;
        let rate: f64 = before.rsplit(' ').next().unwrap_or_default().parse()?;
        Ok((usage.utime + usage.stime).as_secs_f64() * 1e6 / (rate * f64::from(SECONDS)))
    }
}

fn cpu_ms(cluster: &Cluster) -> f64 {
    footprint::cpu_of(cluster.alive().flat_map(Node::daemons))
}
