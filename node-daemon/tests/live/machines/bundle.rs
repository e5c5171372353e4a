//! A bundle on podman, with Debian's agents outside and our remote daemon inside.

use std::fs;
use std::path::Path;

use cluster_lab::Status;

use super::hosts;
use super::image::Image;
use crate::bed::{Bed, Cluster};

/// These settings work without systemd, overlay mounts and cgroup controllers.
const PODMAN: &str = r#"mount -t cgroup2 cgroup2 /sys/fs/cgroup
rm -rf /var/lib/containers
cat >/etc/containers/containers.conf <<END
[containers]
pids_limit = 0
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
podman import --quiet /share/image.tar localhost/service:1"#;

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
        // The root of a node's hierarchy is the group of this process.
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap();
        let own = groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default();
        for top in ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"] {
            remove(&Path::new(top).join(own).join(&self.0));
        }
    }
}

/// The id of the running container of a replica, once its service has been started in it.
fn container(cluster: &Cluster, node: &str, replica: usize) -> Option<String> {
    let node = cluster.machine(node);
    let files =
        node.sh(&format!("podman exec box-podman-{replica} ls /run/resource-agents")).ok()?;
    let id = node.sh(&format!("podman ps --quiet --filter name=box-podman-{replica}")).ok();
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
    let cluster = hosts(bundle);
    Image::new(&cluster).run("tar -cf ../image.tar .");
    for node in cluster.nodes() {
        node.run(PODMAN);
    }
    cluster.start_all();
    let both_serve = |status: &Status| status.places("r") == ["box-0", "box-1"];
    let status = cluster.settled_with("both replicas serve", both_serve);
    let [host, other] = ["box-podman-0", "box-podman-1"].map(|id| status.places(id)[0]);
    let first = container(&cluster, host, 0).unwrap();
    let untouched = container(&cluster, other, 1).unwrap();

    cluster.machine(host).run("podman kill box-podman-0");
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
        cluster.nodes().iter().all(|node| node.run("podman ps --quiet").is_empty())
    });
    cluster.finish();
}
