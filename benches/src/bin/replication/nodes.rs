//! The three processes of one system.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::client::{Client, varint};
use crate::network::{Addresses, Network};
use crate::store::{ELECTIONS_PATH, LEADER_PATH, REPLACE_PATH, VOTER_PATH};
use crate::{Failure, RETRY};

/// Our failure timeout and etcd's election timeout. Both send ten heartbeats within it.
pub const TIMEOUT: Duration = Duration::from_secs(1);

pub enum System {
    Ours,
    Etcd(PathBuf),
}

impl System {
    pub fn addresses(&self, in_lab: bool) -> Addresses {
        Addresses { first_port: if matches!(self, System::Ours) { 23_800 } else { 23_820 }, in_lab }
    }
}

pub struct Nodes<'a> {
    system: &'a System,
    /// `None` for loopback.
    network: Option<&'a Network>,
    pub addresses: Addresses,
    children: BTreeMap<u16, Child>,
    directory: tempfile::TempDir,
}

impl<'a> Nodes<'a> {
    pub fn new(
        system: &'a System,
        network: Option<&'a Network>,
        parent: &Path,
    ) -> Result<Self, Failure> {
        let (directory, addresses) =
            (tempfile::tempdir_in(parent)?, system.addresses(network.is_some()));
        let mut nodes = Nodes { system, network, addresses, children: BTreeMap::new(), directory };
        (1..=3).try_for_each(|node| nodes.start(node, &[]))?;
        Ok(nodes)
    }

    fn directory(&self, node: u16) -> PathBuf {
        self.directory.path().join(node.to_string())
    }

    fn command(&self, node: u16) -> Result<Command, Failure> {
        let directory = self.directory(node);
        let System::Etcd(etcd) = self.system else {
            let mut command = Command::new(std::env::current_exe()?);
            command.arg(format!("--node={node}")).arg("--directory").arg(directory);
            command.args(self.network.map(|_| "--in-lab"));
            return Ok(command);
        };
        let peers = [1, 2, 3].map(|node| format!("n{node}=http://{}", self.addresses.peer(node)));
        let (peer, client) = (self.addresses.peer(node), self.addresses.client(node));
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
            // Otherwise etcd refuses to change its members for 5 s after they have connected.
            "--strict-reconfig-check=false".to_owned(),
        ]);
        Ok(command)
    }

    async fn call(&self, node: u16, path: &str, message: &[u8]) -> Result<Vec<u8>, Failure> {
        Client::connect(self.addresses.client(node)).await?.call(path, message).await
    }

    /// The rest of the line that starts with `prefix` in etcd's metrics.
    fn metric(&self, node: u16, prefix: &str) -> Result<String, Failure> {
        let (mut stream, mut metrics) =
            (TcpStream::connect(self.addresses.client(node))?, String::new());
        stream.set_read_timeout(Some(10 * TIMEOUT))?;
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
        stream.read_to_string(&mut metrics)?;
        let rest = metrics.lines().find_map(|line| line.strip_prefix(prefix));
        Ok(rest.ok_or_else(|| format!("etcd has no metric {prefix}"))?.to_owned())
    }

    async fn leads(&self, node: u16) -> bool {
        match self.system {
            System::Ours => self.call(node, LEADER_PATH, &[]).await.is_ok(),
            System::Etcd(_) => {
                self.metric(node, "etcd_server_is_leader ").is_ok_and(|value| value == "1")
            }
        }
    }

    /// A counter of elections. Ours is the sum of the nodes' `Elected` events, which also follow a lapsed lease.
    /// etcd's is the number of leader changes that `observer` has seen.
    pub async fn elections(&self, observer: u16) -> Result<f64, Failure> {
        if matches!(self.system, System::Etcd(_)) {
            return Ok(self.metric(observer, "etcd_server_leader_changes_seen_total ")?.parse()?);
        }
        let mut sum = 0.0;
        for node in self.children.keys() {
            sum +=
                String::from_utf8(self.call(*node, ELECTIONS_PATH, &[]).await?)?.parse::<f64>()?;
        }
        Ok(sum)
    }

    /// Kills a node and deletes its data. Returns its id in the cluster.
    pub fn wipe(&mut self, node: u16) -> Result<u64, Failure> {
        let id = match self.system {
            System::Ours => node.into(),
            System::Etcd(_) => {
                let label = self.metric(node, "etcd_server_id{server_id=\"")?;
                u64::from_str_radix(label.trim_end_matches("\"} 1"), 16)?
            }
        };
        self.kill(node)?;
        std::fs::remove_dir_all(self.directory(node))?;
        Ok(id)
    }

    /// Starts a wiped node in place of member `id`, and waits until it votes and has acknowledged a write.
    pub async fn replace(&mut self, node: u16, id: u64, leader: u16) -> Result<(), Failure> {
        if matches!(self.system, System::Ours) {
            self.start(node, &[])?;
            // The leader refuses as long as it counts the killed process as reachable.
            while self.call(leader, REPLACE_PATH, id.to_string().as_bytes()).await.is_err() {
                tokio::time::sleep(RETRY).await;
            }
            while self.call(node, VOTER_PATH, &[]).await.is_err() {
                tokio::time::sleep(RETRY).await;
            }
        } else {
            let url = format!("http://{}", self.addresses.peer(node));
            let remove = [&[0x08][..], &varint(id)].concat();
            let add = [&[0x0a][..], &varint(url.len() as u64), url.as_bytes()].concat();
            self.call(leader, "/etcdserverpb.Cluster/MemberRemove", &remove).await?;
            self.call(leader, "/etcdserverpb.Cluster/MemberAdd", &add).await?;
            self.start(node, &["--initial-cluster-state=existing"])?;
        }
        self.wait_for_write(node).await;
        Ok(())
    }

    /// A node acknowledges a write only when it has applied all earlier ones.
    pub async fn wait_for_write(&self, node: u16) {
        let write = async || Client::connect(self.addresses.client(node)).await?.put(0).await;
        while write().await.is_err() {
            tokio::time::sleep(RETRY).await;
        }
    }

    pub fn reset_peak_memory(&self) -> std::io::Result<()> {
        self.children
            .values()
            .try_for_each(|child| std::fs::write(format!("/proc/{}/clear_refs", child.id()), "5"))
    }

    /// The highest `VmHWM` of the running nodes, in bytes.
    pub fn peak_memory(&self) -> Result<f64, Failure> {
        self.children.iter().try_fold(0.0, |peak: f64, (node, child)| {
            let status = std::fs::read_to_string(format!("/proc/{}/status", child.id()))?;
            let kib = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1);
            Ok(peak.max(
                kib.ok_or_else(|| format!("node {node} has exited"))?.parse::<f64>()? * 1024.0,
            ))
        })
    }

    pub fn start(&mut self, node: u16, arguments: &[&str]) -> Result<(), Failure> {
        let mut command = self.command(node)?;
        command.args(arguments);
        let child = match self.network {
            Some(network) => network.spawn(node, &mut command),
            None => command.spawn(),
        };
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
            if self.leads(node).await {
                return Ok(node);
            }
            tokio::time::sleep(TIMEOUT / 20).await;
        }
        Err("no leader was elected".into())
    }
}

impl Drop for Nodes<'_> {
    fn drop(&mut self) {
        (1..=3).for_each(|node| drop(self.kill(node)));
    }
}
