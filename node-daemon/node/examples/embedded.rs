//! A daemon for real hosts: it runs a node with the files of `understudy init` or `join`, and shuts down on SIGTERM.
//!
//! Usage: `embedded NAME CONFIGURATION STATE [OCF_ROOT FENCE_AGENTS]`

use std::fs::File;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use cluster_node::{Activity, Context, Failure, Node, Resource};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

/// Appends its fencing token to the file that the parameter `log` names, at its start and at each monitor.
#[derive(Default)]
struct Writer(Option<u64>);

impl Resource for Writer {
    fn start(&mut self, context: &mut Context) -> Result<(), Failure> {
        self.0 = Some(context.fencing_token().ok_or("no fencing token")?);
        self.monitor(context).map(drop)
    }

    fn stop(&mut self, _: &mut Context) -> Result<(), Failure> {
        self.0 = None;
        Ok(())
    }

    fn monitor(&mut self, context: &mut Context) -> Result<Activity, Failure> {
        let Some(token) = self.0 else { return Ok(Activity::Stopped) };
        let path = context.parameter("log").ok_or("no log is configured")?;
        let line = format!("{token} {}\n", context.node());
        File::options().create(true).append(true).open(path)?.write_all(line.as_bytes())?;
        Ok(Activity::Running)
    }
}

fn main() -> Result<(), Failure> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [name, configuration, state, agents @ ..] = &arguments[..] else {
        return Err("usage: embedded NAME CONFIGURATION STATE [OCF_ROOT FENCE_AGENTS]".into());
    };
    let mut builder = Node::builder(name, state).configuration(configuration);
    if let [ocf_root, fence_agents] = agents {
        builder = builder.ocf_root(ocf_root).fence_agents(fence_agents);
    }
    let mut signals = Signals::new([SIGTERM, SIGINT])?;
    let node = Arc::new(builder.resource("Writer", Writer::default).start()?);

    let own = node.clone();
    std::thread::spawn(move || signals.forever().for_each(|_| own.request_shutdown()));
    node.events().for_each(|event| println!("{event}"));
    // The node has ended, so this only returns how.
    Ok(node.shutdown(Duration::ZERO)?)
}
