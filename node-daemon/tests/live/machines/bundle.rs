//! A bundle on podman, with Debian's agents outside and our remote daemon inside.

use std::fs;
use std::path::Path;

use super::image::Image;
use super::{patient_bed, shell};
use crate::bed::status::Status;
use crate::bed::{Bed, Cluster};

/// Each node has its own storage, key and logs. These settings work without systemd and overlay mounts.
const PODMAN: &str = r#"mkdir -p "$BED_HOME/lib" /run/containers.etc
mount --bind "$BED_HOME/lib" /var/lib
cp /etc/containers/policy.json /run/containers.etc
mount --bind /run/containers.etc /etc/containers
for place in /etc/pacemaker /var/log; do mount -t tmpfs tmpfs $place; done
cp -p "$PCMK_authkey_location" /etc/pacemaker/authkey
cat >/etc/containers/containers.conf <<END
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
END
cat >/etc/containers/storage.conf <<END
[storage]
driver = "vfs"
runroot = "/run/containers/storage"
graphroot = "/var/lib/containers/storage"
END
podman import --quiet "$BED_HOME/../image.tar" localhost/service:1"#;

/// The parent of the containers' control groups, which a node that is killed leaves behind.
struct ControlGroup(String);

impl Drop for ControlGroup {
    fn drop(&mut self) {
        fn remove(group: &Path) {
            fs::read_dir(group)
                .into_iter()
                .flatten()
                .flatten()
                .for_each(|below| remove(&below.path()));
            let _ = fs::remove_dir(group);
        }
        let top = Path::new("/sys/fs/cgroup");
        let hierarchies = fs::read_dir(top).into_iter().flatten().flatten().map(|one| one.path());
        hierarchies.chain([top.into()]).for_each(|hierarchy| remove(&hierarchy.join(&self.0)));
    }
}

/// The id of the running container of a replica, once its service has been started in it.
fn container(cluster: &Cluster, node: &str, replica: usize) -> Option<String> {
    let node = cluster.node(node);
    let files =
        node.run(&format!("podman exec box-podman-{replica} ls /run/resource-agents")).ok()?;
    let id = node.run(&format!("podman ps --quiet --filter name=box-podman-{replica}")).ok();
    id.filter(|_| files.contains("Dummy"))
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn a_replica_comes_back_when_its_container_dies_and_when_its_node_does() {
    let group = ControlGroup(format!("understudy-test-{}", fastrand::u32(..)));
    let bundle = format!(
        "<bundle id='box'><podman image='localhost/service:1' replicas='2' options='--pull=never --cgroup-parent=/{}'/>
         <network ip-range-start='10.78.0.101' host-interface='eth0' host-netmask='24'/>{}</bundle>",
        group.0,
        Bed::service("r", "", 1)
    );
    let resources = Some((bundle, String::new()));
    let cluster = Bed { resources, ocf_root: Some("/usr/lib/ocf".into()), ..patient_bed() }.dark();
    Image::new(&cluster).run("tar -cf ../image.tar .");
    for node in cluster.nodes() {
        shell(&node, PODMAN);
    }
    cluster.nodes().iter().for_each(|node| node.launch().unwrap());
    let both_serve = |status: &Status| status.places("r") == ["box-0", "box-1"];
    let status = cluster.settled_with("both replicas serve", both_serve);
    let [host, other] = ["box-podman-0", "box-podman-1"].map(|id| status.places(id)[0]);
    let first = container(&cluster, host, 0).unwrap();
    let untouched = container(&cluster, other, 1).unwrap();

    cluster.node(host).run("podman kill box-podman-0").unwrap();
    cluster.wait("a new container serves", || {
        container(&cluster, host, 0).is_some_and(|id| id != first)
    });
    cluster.settled_with("both replicas serve again", both_serve);
    assert_eq!(cluster.fenced(), [] as [&str; 0]);

    let spare = cluster.other_than(&[host, other]);
    cluster.kill(host);
    cluster.wait("the third node serves", || container(&cluster, &spare, 0).is_some());
    assert_eq!(cluster.fenced(), [host]);
    cluster.settled_with("both replicas serve at last", both_serve);
    assert_eq!(container(&cluster, other, 1), Some(untouched));

    cluster.run("crm_resource -r box --meta -p target-role -v Stopped");
    cluster.wait("no container is left", || {
        cluster.nodes().iter().all(|node| shell(node, "podman ps --quiet").is_empty())
    });
    cluster.finish();
}
