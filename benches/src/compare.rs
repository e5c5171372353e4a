//! The costs by which two builds are compared. All are CPU time or instructions, so lower is better.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tempfile::{NamedTempFile, TempDir};
use wait4::Wait4;

use crate::cluster::{Status, synthetic};
use crate::live::cluster::Setup;
use crate::live::node::{Node, output};
use crate::live::{Cluster, Failure, footprint, rates};
use crate::process;
use crate::scale::router::Router;

/// One cost of one build, ready to be measured.
pub struct Cost<'b> {
    /// With the unit.
    pub name: String,
    /// Samples in each round. They are short, because a shared host changes its speed within seconds.
    pub samples: usize,
    pub sample: Box<dyn Fn() -> Result<f64, Failure> + 'b>,
}

impl<'b> Cost<'b> {
    fn new(name: &str, samples: usize, sample: impl Fn() -> Result<f64, Failure> + 'b) -> Self {
        Cost { name: name.to_owned(), samples, sample: Box::new(sample) }
    }
}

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

    pub fn simulate(&self) -> Result<Vec<Cost<'_>>, Failure> {
        let (new, running) = (synthetic(32, 1000, Status::New), synthetic(16, 400, Status::Steady));
        let arguments = &["node-daemon", "simulate", "-R", "-x", "cib.xml"];
        let mut costs = self.command("simulate, new cluster", &new, arguments)?;
        costs.extend(self.command("simulate, running cluster", &running, arguments)?);
        Ok(costs)
    }

    pub fn cli(&self) -> Result<Vec<Cost<'_>>, Failure> {
        let arguments = &["crm_attribute", "--query", "--name", "fencing-enabled"];
        self.command("CLI call", &synthetic(3, 10, Status::Steady), arguments)
    }

    fn command(
        &self,
        name: &str,
        cib: &str,
        arguments: &'static [&str],
    ) -> Result<Vec<Cost<'_>>, Failure> {
        let call = || Call::new(&self.daemon, cib, arguments);
        let (counted, timed) = (call()?, call()?);
        let millions = move || Ok(counted.instructions()? / 1e6);
        Ok(vec![
            Cost::new(&format!("{name}, million instructions"), 1, millions),
            Cost::new(&format!("{name}, CPU ms"), 20, move || timed.cpu_ms()),
        ])
    }

    pub fn cib_change(&self) -> Result<Vec<Cost<'_>>, Failure> {
        const CHANGES: u32 = 200;
        let cluster = Cluster::up(self.setup(3, &[]), &[])?;
        let client = cluster.other(&cluster.settled(&[])?)?;
        Ok(vec![Cost::new("CIB change, CPU ms", 15, move || {
            let before = cpu_ms(&cluster);
            rates::by_connection(cluster.node(&client)?, "cib", CHANGES, "compare")?;
            Ok((cpu_ms(&cluster) - before) / f64::from(CHANGES))
        })])
    }

    pub fn start(&self) -> Vec<Cost<'_>> {
        vec![Cost::new("start of 64 nodes, CPU s", 1, || {
            let cluster = Cluster::build(self.setup(64, &["--single-process"]))?;
            let _router = Router::start(&cluster, Duration::ZERO)?;
            cluster.launch_all()?;
            cluster.settled(&[])?;
            Ok(cpu_ms(&cluster) / 1e3)
        })]
    }

    fn setup(&self, nodes: usize, options: &[&str]) -> Setup {
        let options = options.iter().map(|option| (*option).to_owned()).collect();
        Setup { program: self.daemon.clone(), token: 1000, nodes, options, keep: false }
    }

    pub fn messaging(&self) -> Vec<Cost<'_>> {
        vec![
            Cost::new("message, one sender, CPU µs", 4, || self.message_us("1")),
            Cost::new("message, three senders, CPU µs", 4, || self.message_us("all")),
        ]
    }

    /// Includes the example's start and warm-up, which both builds have.
    fn message_us(&self, senders: &str) -> Result<f64, Failure> {
        const SECONDS: u32 = 1;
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

/// A call of the binary on a CIB file.
struct Call {
    directory: TempDir,
    program: PathBuf,
    arguments: &'static [&'static str],
}

impl Call {
    /// The first argument is the name under which the binary is called.
    fn new(binary: &Path, cib: &str, arguments: &'static [&str]) -> Result<Call, Failure> {
        let directory = tempfile::tempdir()?;
        std::fs::write(directory.path().join("cib.xml"), cib)?;
        let program = directory.path().join(arguments[0]);
        std::os::unix::fs::symlink(binary, &program)?;
        Ok(Call { directory, program, arguments: &arguments[1..] })
    }

    fn complete(&self, mut command: Command) -> Command {
        command.args(self.arguments).current_dir(&self.directory).env("CIB_file", "cib.xml");
        command
    }

    fn instructions(&self) -> Result<f64, Failure> {
        let mut valgrind = Command::new("valgrind");
        valgrind
            .args(["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=counts"])
            .arg(&self.program);
        output(&mut self.complete(valgrind), None).map_err(|error| format!("valgrind: {error}"))?;
        let counts = std::fs::read_to_string(self.directory.path().join("counts"))?;
        let (_, total) = counts.rsplit_once("summary:").ok_or("valgrind wrote no summary")?;
        Ok(total.trim().parse()?)
    }

    fn cpu_ms(&self) -> Result<f64, Failure> {
        Ok(process::median(1, &mut || self.complete(Command::new(&self.program)))?.cpu * 1e3)
    }
}

fn cpu_ms(cluster: &Cluster) -> f64 {
    footprint::cpu_of(cluster.alive().flat_map(Node::daemons))
}
