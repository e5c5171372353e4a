//! One main use of each supported crate. It runs on a node of the measured cluster, beside its files.

use std::fs;
use std::hint::black_box;
use std::time::Duration;

use cib_model::Document;
use cib_model::configuration::Configuration;
use cpg::group::GroupName;
use cpg::{Guarantee, NodeId};

use crate::Failure;
use crate::workload::Workload;

/// In virtual time.
const TIMEOUT: Duration = Duration::from_secs(600);

/// The crates that know no resources lose a node where the workload has broken ones.
pub fn run(name: &str) -> Result<(), Failure> {
    let workload: Workload = serde_json::from_slice(&fs::read("workload.json")?)?;
    let (nodes, count) = (workload.nodes.len() as u32, workload.primitives.len());
    let has_failed = !workload.broken.is_empty();
    let cib = || Ok::<_, Failure>(Document::parse(&fs::read_to_string("cib.xml")?)?);
    match name {
        "cib-model" => {
            let cib = cib()?;
            black_box(
                Configuration::from_cib(&cib)?.render(Some(&cib), &|_| Ok(None))?.cib.to_xml(),
            );
        }
        "policy-engine" => {
            let cib = cib()?;
            let options = policy_engine::Options::of(&cib);
            black_box(
                policy_engine::plan(&cib, cluster_client::now(), &options).transition.synapses(),
            );
        }
        "cpg" => multicast(nodes, count, has_failed)?,
        "quorum" => {
            let voters = quorum::Voters::new(1..=nodes)?;
            for side in 0..1 << nodes {
                black_box(voters.has_quorum((1..=nodes).filter(|id| side >> (id - 1) & 1 == 1))?);
            }
        }
        "lrm" => {
            for id in &workload.primitives {
                let resource = lrm::LocalResource::new(id, "ocf:lab:App")?;
                let mut resource = resource.parameter("service", "local")?;
                assert_eq!(resource.start().is_err(), workload.broken.contains(id));
                resource.monitor()?;
                resource.stop()?;
            }
        }
        "fencing" => {
            let mut device = fencing::FenceDevice::new("fence_lab")?;
            workload.nodes.iter().try_for_each(|node| device.on(node))?;
        }
        "cluster-node" => start_embedded(workload, has_failed)?,
        "cluster-client" => drop(black_box(cluster_client::Cluster::local().status()?)),
        "cluster-policy" => {
            black_box(cluster_policy::Simulation::open("cib.xml")?.fail_node("node2")?.verdict());
        }
        "cluster-member" => {
            let mut cluster = cluster_member::durable::TestCluster::new(nodes, 1, || ());
            drop(cluster.settle());
            if has_failed {
                cluster.crash(nodes);
            }
            for _ in 0..count {
                let pending = cluster.propose(1, &());
                cluster.wait(pending)?;
            }
        }
        _ => return Err(format!("{name} is not a supported crate").into()),
    }
    Ok(())
}

/// Each node sends `count` messages on a simulated ring.
fn multicast(nodes: u32, count: usize, has_failed: bool) -> Result<(), Failure> {
    let (mut ring, mut members) = (cpg::memory::Cluster::new(nodes), Vec::new());
    let mut ids = Vec::from_iter((1..=nodes).filter_map(NodeId::new));
    ring.run_for(Duration::from_secs(2));
    ids.pop_if(|_| has_failed).into_iter().for_each(|id| ring.kill(id));
    for id in ids {
        members.push(ring.join(id, 1, GroupName::new("speed")?)?);
    }
    ring.run_for(Duration::from_secs(5));
    for member in members.iter().cycle().take(count * members.len()) {
        ring.multicast(*member, Guarantee::Agreed, vec![0; 256])?;
    }
    ring.run_for(Duration::from_secs(2));
    let events = std::iter::from_fn(|| ring.next_event(members[0]));
    let messages = events.filter(|event| matches!(event, cpg::group::Event::Message(_)));
    assert_eq!(messages.count(), count * members.len());
    Ok(())
}

/// Starts the workload on simulated nodes.
fn start_embedded(workload: Workload, has_failed: bool) -> Result<(), Failure> {
    let Workload { nodes, policy, primitives, .. } = workload;
    let build = move |name: &str| cluster_node::Node::builder(name, "unused").policy(&policy);
    let mut cluster = cluster_node::TestCluster::new(&nodes, 1, build)?;
    let runs =
        |it: &cluster_node::TestCluster| primitives.iter().all(|id| !it.holders(id).is_empty());
    assert!(cluster.run_until(TIMEOUT, runs));
    if has_failed {
        cluster.crash("node2");
        assert!(
            cluster.run_until(TIMEOUT, |it| it.holders("storage").len() < nodes.len() && runs(it))
        );
    }
    Ok(())
}
