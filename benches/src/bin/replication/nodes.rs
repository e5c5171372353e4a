//! The three processes of one system.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::Failure;
use crate::client::Client;
use crate::store::LEADER_PATH;

/// Our failure timeout and etcd's election timeout. Both send ten heartbeats within it.
pub const TIMEOUT: Duration = Duration::from_secs(1);

pub enum System {
    Ours,
    Etcd(PathBuf),
}

impl System {
    pub fn peer_address(&self, node: u16) -> SocketAddr {
        let first = if matches!(self, System::Ours) { 23_800 } else { 23_820 };
        ([127, 0, 0, 1], first + node).into()
    }

    pub fn client_address(&self, node: u16) -> SocketAddr {
        self.peer_address(node + 10)
    }

    fn command(&self, node: u16, directory: &Path) -> Result<Command, Failure> {
        let System::Etcd(etcd) = self else {
            let mut command = Command::new(std::env::current_exe()?);
            command.arg(format!("--node={node}")).arg("--directory").arg(directory);
            return Ok(command);
        };
        let peers = [1, 2, 3].map(|node| format!("n{node}=http://{}", self.peer_address(node)));
        let (peer, client) = (self.peer_address(node), self.client_address(node));
        let mut command = Command::new(etcd);
        command.arg("--data-dir").arg(directory).stderr(Stdio::null()).args([
            format!("--name=n{node}"),
            format!("--initial-cluster={}", peers.join(",")),
            format!("--listen-peer-urls=http://{peer}"),
            format!("--initial-advertise-peer-urls=http://{peer}"),
            format!("--listen-client-urls=http://{client}"),
            format!("--advertise-client-urls=http://{client}"),
            format!("--election-timeout={}", TIMEOUT.as_millis()),
            format!("--heartbeat-interval={}", TIMEOUT.as_millis() / 10),
            "--logger=zap".to_owned(),
            "--log-level=error".to_owned(),
        ]);
        Ok(command)
    }

    async fn leads(&self, node: u16) -> Result<bool, Failure> {
        let address = self.client_address(node);
        if matches!(self, System::Ours) {
            return Ok(Client::connect(address).await?.call(LEADER_PATH, &[]).await.is_ok());
        }
        let (mut stream, mut metrics) = (TcpStream::connect(address)?, String::new());
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
        stream.read_to_string(&mut metrics)?;
        Ok(metrics.lines().any(|line| line == "etcd_server_is_leader 1"))
    }
}

pub struct Nodes {
    pub system: System,
    children: BTreeMap<u16, Child>,
    directory: tempfile::TempDir,
}

impl Nodes {
    pub fn new(system: System, parent: &Path) -> Result<Nodes, Failure> {
        let directory = tempfile::tempdir_in(parent)?;
        let mut nodes = Nodes { system, children: BTreeMap::new(), directory };
        (1..=3).try_for_each(|node| nodes.start(node))?;
        Ok(nodes)
    }

    pub fn start(&mut self, node: u16) -> Result<(), Failure> {
        let mut command =
            self.system.command(node, &self.directory.path().join(node.to_string()))?;
        let child = command.spawn();
        let program = command.get_program().display();
        self.children
            .insert(node, child.map_err(|error| format!("failed to run {program}: {error}"))?);
        Ok(())
    }

    pub fn kill(&mut self, node: u16) -> Result<(), Failure> {
        let mut child = self.children.remove(&node).ok_or("the node is not running")?;
        child.kill()?;
        child.wait()?;
        Ok(())
    }

    pub async fn leader(&self) -> Result<u16, Failure> {
        for node in (1..=3).cycle().take(600) {
            if self.system.leads(node).await.unwrap_or(false) {
                return Ok(node);
            }
            tokio::time::sleep(TIMEOUT / 20).await;
        }
        Err("no leader was elected".into())
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        (1..=3).for_each(|node| drop(self.kill(node)));
    }
}
