//! Creates one of each I/O driver for the event loop examples. Each driver has a file descriptor, a `timeout` method,
//! and a `turn` method that does not block when given a timeout of zero.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use quorum::device::QuorumDevice;
use quorum::device::net::{EmbeddedDevice, NetNotice, NetSettings};

use crate::Result;

const CHECKOUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const WAIT_LIMIT: Duration = Duration::from_secs(60);

pub struct Drivers {
    ring: cpg::driver::Driver,
    device: EmbeddedDevice,
    executor: lrm::driver::Driver,
    fencer: fencing::Standalone,
    notices: Receiver<NetNotice>,
    done: BTreeSet<&'static str>,
}

impl Drivers {
    pub fn start(directory: &Path) -> Result<Drivers> {
        let (tell, notices) = channel();
        Ok(Drivers {
            ring: form_a_ring(directory)?,
            device: call_an_arbiter(tell)?,
            executor: start_a_resource(directory)?,
            fencer: fence_a_node(directory)?,
            notices,
            done: BTreeSet::new(),
        })
    }

    pub fn descriptors(&self) -> [BorrowedFd<'_>; 4] {
        [self.ring.as_fd(), self.device.as_fd(), self.executor.as_fd(), self.fencer.as_fd()]
    }

    pub fn timeout(&self) -> Option<Duration> {
        let all = [
            self.ring.timeout(),
            self.device.timeout(),
            self.executor.timeout(),
            self.fencer.timeout(),
        ];
        all.into_iter().flatten().min()
    }

    pub fn turn(&mut self) -> Result<()> {
        self.ring.turn(Some(Duration::ZERO))?;
        while self.ring.poll_event().is_some() {}
        if self.ring.endpoint().node().is_ready() {
            self.finish("cpg", "the ring is formed");
        }

        self.device.turn(Some(Duration::ZERO))?;
        // A node hands these to its `quorum::Votes`.
        while self.device.act(QuorumDevice::poll).is_some() {}
        if let Ok(NetNotice::Apart(problem)) = self.notices.try_recv() {
            self.finish("quorum", &format!("no vote: {problem}"));
        }

        self.executor.turn(Some(Duration::ZERO))?;
        while let Some(event) = self.executor.poll_event() {
            if let lrm::executor::EventKind::Completed(result) = event.kind {
                self.finish("lrm", &format!("start ended with {}", result.outcome.exit.code()));
            }
        }

        self.fencer.turn(Duration::ZERO)?;
        for (_, response) in self.fencer.take_replies() {
            if let fencing::Response::Ended(outcome) = response {
                self.finish("fencing", if outcome.is_ok() { "the node is off" } else { "failed" });
            }
        }
        Ok(())
    }

    pub fn are_done(&self) -> bool {
        self.done.len() == self.descriptors().len()
    }

    fn finish(&mut self, driver: &'static str, result: &str) {
        if self.done.insert(driver) {
            println!("{driver}: {result}");
        }
    }
}

fn form_a_ring(directory: &Path) -> Result<cpg::driver::Driver> {
    use cpg::driver::{Driver, DriverConfiguration};
    use cpg::endpoint::EndpointConfiguration;
    use cpg::link::{LinkAddress, Peer};

    let node = "1".parse()?;
    let addresses = vec![LinkAddress { link: 0, address: "127.0.0.1:0".parse()? }];
    let endpoint =
        EndpointConfiguration::new(node, vec![Peer { node, addresses }], WAIT_LIMIT, None);
    Ok(Driver::start(DriverConfiguration::new(endpoint, directory))?)
}

/// In place of a `corosync-qnetd` there is a listener that hangs up.
fn call_an_arbiter(tell: Sender<NetNotice>) -> Result<EmbeddedDevice> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (me, port) = ("1".parse()?, listener.local_addr()?.port());
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let settings =
        NetSettings { port, ..NetSettings::new(me, "example", vec![me], "127.0.0.1", WAIT_LIMIT) };
    let mut device = EmbeddedDevice::new(settings, move |notice| drop(tell.send(notice)))?;
    let ring = quorum::RingId { sequence: 1, representative: me };
    device.act(|device, now| device.synchronising(now, ring, &[me]));
    Ok(device)
}

fn start_a_resource(directory: &Path) -> Result<lrm::driver::Driver> {
    use lrm::driver::{AgentPaths, Driver, DriverConfig};
    use lrm::operation::{Action, ClientId, Request, Resource, ResourceId};

    let mut executor = Driver::new(DriverConfig {
        paths: AgentPaths::below(Path::new(CHECKOUT).join("lrm/agents")),
        environment: vec![("HA_RSCTMP".to_owned(), Some(directory.into()))],
        ..DriverConfig::default()
    })?;
    let (id, agent) = (ResourceId::new("dummy")?, Arc::new("ocf:understudy:Dummy".parse()?));
    executor.register(Resource { id: id.clone(), agent, drop_recurring: true });
    executor.execute(ClientId(1), Request::once(id, Action::new("start")?, WAIT_LIMIT))?;
    Ok(executor)
}

/// The node is an empty directory.
fn fence_a_node(directory: &Path) -> Result<fencing::Standalone> {
    use fencing::fencer::{Configuration, FenceOrder};
    use fencing::name::{AgentName, DeviceId, NodeName};
    use fencing::process::{ProcessDriver, SecretStore};
    use fencing::{Fencer, Input, Request, Standalone, agent, clock, device, executor, secret};

    std::fs::create_dir(directory.join("other"))?;
    let agents = Path::new(CHECKOUT).join("fencing/agents");
    let processes =
        ProcessDriver::new(agents, SecretStore::new(directory), Standalone::FIRST_TOKEN);
    let mut fencer = Standalone::new(Fencer::new(NodeName::new("here")?, "example", 1), processes)?;
    let devices = vec![device::DeviceDefinition {
        id: DeviceId::new("power")?,
        agent: AgentName::new("fence_pidfile")?,
        parameters: secret::Parameters::new().with("pid_directory", directory.to_string_lossy()),
        provides_unfencing: false,
    }];
    fencer.handle(Input::Configure(Configuration { devices, ..Configuration::default() }));
    let order = FenceOrder::new(NodeName::new("other")?, agent::Action::Off, clock::Seconds(60));
    let (call, request) = (executor::CallId { client: 1, call: 1 }, Request::Fence(order));
    fencer.handle(Input::Request { call, client: "example".to_owned(), privileged: true, request });
    Ok(fencer)
}
