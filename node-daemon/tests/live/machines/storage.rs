//! The storage guide with the kernel's DRBD, NFS, DLM and GFS2, and without Pacemaker's daemons.

use cluster_lab::recipe::FLOATING_ADDRESS;
use cluster_lab::run_on_all;
use cluster_lab::services::{self, Service};

use super::vms::{self, Fault, Writers, bring_back};

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn nfs_on_drbd_loses_no_write() {
    let site = vms::site();
    site.follow("storage", "NFS on DRBD");
    site.nodes[2].run(&format!("mount -t nfs4 {FLOATING_ADDRESS}:/ /mnt"));
    let writers = Writers::start(&site, &site.nodes[2..], "/mnt");
    for fault in Fault::ALL {
        writers.progress(|_| true);
        let victim = site.address_holder();
        writers.survive(fault, victim, false);
        bring_back(&site, victim);
        // After two primaries, DRBD would refuse to connect.
        victim.until(
            "grep UpToDate/UpToDate /proc/drbd; ! cibadmin -Q -o constraints | grep drbd-fence",
        );
    }
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn nfs_moves_away_and_back_without_fencing() {
    let site = vms::site();
    site.follow("storage", "NFS on DRBD");
    let client = &site.nodes[2];
    client.run(&format!("mount -t nfs4 {FLOATING_ADDRESS}:/ /mnt"));
    let writers = Writers::start(&site, &site.nodes[2..], "/mnt");
    for _ in 0..2 {
        client.run("understudy resource move nfs");
        writers.progress(|_| true);
    }
    assert_eq!(site.lab.fence_device().history(), []);
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn debians_nfs_server_runs_once() {
    let site = vms::site();
    let [anna, bert, cleo] = &site.nodes;
    anna.run("understudy watchdog off --yes; understudy ring remove-node cleo");
    cleo.cut_power();
    let nodes = [anna.clone(), bert.clone()];
    // The check ends by removing our packages, on which DLM depends.
    run_on_all(&nodes, "dpkg --purge dlm-controld; apt install nfs-kernel-server");
    let server =
        Service { unit: "nfs-server", package: "nfs-kernel-server", process: "rpc.mountd" };
    let device =
        "[resource.fence]\nagent = 'stonith:fence_lab'\nparams.pcmk_host_list = 'anna bert'";
    // It runs the scripts of a reinstallation, and needs no mirror.
    services::check(&nodes, &[server], device, "DEBIAN_FRONTEND=noninteractive dpkg-reconfigure");
    assert_eq!(site.lab.fence_device().history(), []);
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn gfs2_continues_after_one_fencing() {
    let site = vms::site();
    site.follow("storage", "GFS2");
    let writers = Writers::start(&site, &site.nodes, "/srv/shared");
    for (fault, victim) in Fault::ALL.into_iter().zip(&site.nodes) {
        writers.progress(|node| node.name() == victim.name());
        writers.survive(fault, victim, false);
        bring_back(&site, victim);
    }
    assert_eq!(site.lab.fence_device().targets(), ["bert", "cleo"], "anna's board had no power");
}

/// A node that is fenced as a member fails after its fencing.
#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn lvmlockd_continues_after_one_fencing_of_a_member() {
    let site = vms::site();
    site.follow("storage", "GFS2");
    let [anna, bert, cleo] = &site.nodes;
    anna.run(
        r#"sed -i 's/"dlm", "shared-disk"/"dlm", "locks", "shared-disk"/' gfs2.toml
           printf '[resource.locks]\nagent = "ocf:heartbeat:lvmlockd"\nop.start.timeout = "90s"\n' >>gfs2.toml
           IPMI_PASSWORD=secret understudy apply gfs2.toml --yes"#,
    );
    anna.run("understudy resource stop shared-disk");
    cleo.run(
        "wipefs -a /dev/vdb; vgcreate --shared group /dev/vdb; lvcreate -y -L 8M -n volume group",
    );
    bert.run("vgchange --lock-start group");
    bert.exits(5, "lvchange -aey group/volume", "locked by other host");
    anna.run("understudy node fence cleo --yes");
    bert.until("lvchange -aey group/volume");
    assert_eq!(site.lab.fence_device().targets(), ["cleo"]);
}
