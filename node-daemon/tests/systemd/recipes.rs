//! The guides of the recipes web and shared-disk, with Debian's agents and as a client sees them.

use std::fs::File;
use std::process::Command;

use cluster_lab::recipe::{FLOATING_ADDRESS, Site};
use cluster_lab::{FenceMode, Machine, Outcome, Status, run_on_all, wait_until};

use crate::setup::BINARY;

/// A fenced node stays off until the test powers it on.
fn site() -> Site {
    let site = Site::formed(BINARY);
    site.lab.fence_device().set_boot_delay(None);
    site
}

/// Takes the address's node through a power loss and its return, then follows the guide's planned move. After each
/// step, `check` gets the node that has the address.
fn fail_over_and_move(site: &Site, recipe: &str, mut check: impl FnMut(&Machine)) {
    let first = site.address_holder();
    check(first);

    first.cut_power();
    let second = site.address_holder();
    second.settle();
    check(second);

    let starts =
        "cibadmin --query --xpath '//lrm_resource[@type=\"IPaddr2\"]/*[@operation=\"start\"]' |
                  grep -o 'transition-key=[^ ]*'";
    let before = second.run(starts);
    first.power_on();
    site.until_all_online();
    assert_eq!(second.run(starts), before, "the node's return has restarted the address");
    check(second);

    site.follow(recipe, "Move it");
    second.settle();
    let third = site.address_holder();
    assert_ne!(third.name(), second.name());
    check(third);

    assert_eq!(site.lab.fence_device().targets(), [first.name()]);
    assert_eq!(Status::of(third).unwrap().failures, [].into());
    site.nodes[0].run(&format!("understudy plan --detailed-exitcode /root/{recipe}.toml"));
}

fn fetch(site: &Site, page: &str) -> String {
    site.client.until(&format!("curl --fail --max-time 2 http://{FLOATING_ADDRESS}/{page}"))
}

#[test]
#[ignore = "needs root and systemd"]
fn the_web_address_follows_a_working_server() {
    let site = site();
    site.follow("web", "Set up");
    run_on_all(&site.nodes, "hostname >/var/www/html/node");
    let check = |holder: &Machine| assert_eq!(fetch(&site, "node").trim(), holder.name());
    fail_over_and_move(&site, "web", check);

    let broken = site.address_holder();
    broken.run("echo nonsense >/etc/nginx/nginx.conf; systemctl kill --signal KILL nginx");
    assert_ne!(fetch(&site, "node").trim(), broken.name());
}

const DISK: &str = "/dev/disk/by-id/SHARED-DISK";

/// Gives all nodes one loop device. The kernel releases it once it is unmounted and the returned file is closed, even
/// if the test is killed.
fn attach_disk(site: &Site) -> File {
    let image = site.lab.folder().join("disk");
    File::create(&image).unwrap().set_len(32 << 20).unwrap();
    let device =
        Outcome::of(Command::new("losetup").args(["--find", "--show"]).arg(image)).unwrap();
    let (device, open) = (device.trim(), File::open(device.trim()));
    Outcome::of(Command::new("losetup").args(["--detach", device])).unwrap();
    // A machine's `/dev` is new at each boot, and its systemd may not create devices.
    let script = format!(
        "mknod /shared-disk b $(tr : ' ' </sys/block/$(basename {device})/dev)
         echo 'L {DISK} - - - - /shared-disk' >/etc/tmpfiles.d/disk.conf
         systemd-tmpfiles --create disk.conf"
    );
    run_on_all(&site.nodes, &script);
    open.unwrap()
}

#[test]
#[ignore = "needs root, systemd and a loop device"]
fn the_shared_disk_is_never_mounted_twice() {
    let site = site();
    let _disk = attach_disk(&site);
    site.follow("shared-disk", "Set up");
    let mounted = || {
        let nodes = site.nodes.iter().filter(|node| node.sh("mountpoint /var/www").succeeded());
        Vec::from_iter(nodes.map(Machine::name))
    };
    let mut written = String::new();
    let mut check = |holder: &Machine| {
        assert_eq!(mounted(), [holder.name()]);
        holder.run("hostname >>/var/www/html/nodes; sync /var/www/html/nodes");
        written += &format!("{}\n", holder.name());
        assert_eq!(fetch(&site, "nodes"), written);
    };
    fail_over_and_move(&site, "shared-disk", &mut check);

    // A frozen node keeps its mount until it is fenced.
    let (frozen, device) = (site.address_holder(), site.lab.fence_device());
    device.set_mode(FenceMode::Waits);
    frozen.set_paused(true);
    wait_until("fencing is requested", || device.has_pending());
    assert_eq!(mounted(), [frozen.name()]);
    device.set_mode(FenceMode::Works);
    wait_until("the node is fenced", || !frozen.is_on());
    check(site.address_holder());

    // The nodes share a kernel, which counts a mount only if no other node has the file system mounted.
    site.any_node().exits(0, &format!("dumpe2fs -h {DISK}"), "Mount count: +4\n");
}
