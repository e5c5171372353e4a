//! A failover daemon with a resource in Rust: `listener NODE [PORT]` for nodes 1 to 3. One of them listens on `PORT`.

use std::net::TcpListener;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;
use std::{env, fs, io, process, thread};

use cluster_failover::cib_model::configuration::{self, Configuration, Node};
use cluster_failover::cluster_member::Cluster;
use cluster_failover::lrm::driver::DriverConfig;
use cluster_failover::{Activity, Context, Daemon, Event, Failure, Resource};

#[derive(Default)]
struct Listener(Option<TcpListener>);

impl Resource for Listener {
    fn start(&mut self, context: &mut Context) -> Result<(), Failure> {
        if self.0.is_none() {
            let address = context.parameter("address").ok_or("no address is configured")?;
            self.0 = Some(TcpListener::bind(address)?);
        }
        Ok(())
    }

    fn stop(&mut self, _: &mut Context) -> Result<(), Failure> {
        self.0 = None;
        Ok(())
    }

    fn monitor(&mut self, _: &mut Context) -> Result<Activity, Failure> {
        Ok(if self.0.is_some() { Activity::Running } else { Activity::Stopped })
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = env::args().skip(1);
    let me: u32 = arguments.next().ok_or("usage: listener NODE [PORT]")?.parse()?;
    let port: u16 = arguments.next().map_or(Ok(7440), |port| port.parse())?;
    let mut cluster = Cluster::new(&[7; 128]); // not secret: an example
    let mut cib = Configuration::default().resource_defaults("resource-stickiness", "1");
    for id in 1..=3 {
        cluster = cluster.node(id, ([127, 0, 0, 1], port + id as u16).into());
        cib = cib.node(format!("node{id}"), Node::default().id(id.to_string()));
    }

    // Each "host" is a directory, and `fence_pidfile` kills the process that it names.
    let hosts = env::temp_dir().join(format!("listener-{port}"));
    let host = hosts.join(format!("node{me}"));
    let power = configuration::Resource::primitive("stonith:fence_pidfile")
        .params("pid_directory", hosts.display().to_string());
    let web = configuration::Resource::primitive("ocf:rust:Listener")
        .params("address", format!("127.0.0.1:{port}"))
        .monitor("1s");
    let cib = cib.resource("power", power).resource("web", web).to_cib()?;
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut config = DriverConfig::default();
    config.paths.fence = checkout.join("fencing/agents");

    let mut daemon = Daemon::open(&cluster, me, &host, cib, config)?;
    daemon.register("Listener", Listener::default);
    fs::write(host.join("daemon.pid"), process::id().to_string())?;
    let (enter, entered) = mpsc::channel();
    thread::spawn(move || io::stdin().lines().next()?.ok().map(|line| enter.send(line)));
    while entered.try_recv().is_err() {
        for event in daemon.turn(None)? {
            match event {
                Event::Order(order) => println!("{order}"),
                Event::Report(report) => report.failure().iter().for_each(|why| println!("{why}")),
                Event::Cluster(event) => eprintln!("{event}"),
                _ => {}
            }
        }
    }
    println!("{}", daemon.shutdown(Duration::from_secs(60))?);
    Ok(())
}
