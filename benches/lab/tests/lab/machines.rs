use std::time::Duration;

use cluster_lab::{Kind, Lab, Signal, TIMEOUT, wait_until};

const BOOT_ID: &str = "cat /proc/sys/kernel/random/boot_id";

#[test]
#[ignore = "needs root"]
fn a_power_loss_clears_memory_and_leaves_the_disk() {
    let lab = Lab::default();
    let machine = lab.add("a", Kind::Light);
    let first_boot = machine.run(BOOT_ID);
    machine.run("touch /etc/lab-test /run/lab-test; test ! -e /dev/watchdog");
    assert!(!std::path::Path::new("/etc/lab-test").exists());
    let daemon = machine.spawn("sleeper", "sleep 1000");
    machine.power_off();
    assert!(!daemon.is_running() && !machine.sh("true").succeeded());
    machine.power_on();
    assert_ne!(machine.run(BOOT_ID), first_boot);
    machine.run("test -e /etc/lab-test; test ! -e /run/lab-test");

    machine.spawn("sleeper", "sleep 1000").signal(Signal::INT);
    assert_eq!(daemon.wait(TIMEOUT), Some(130));

    for full in [true, false] {
        machine.set_disk_full(full);
        assert_eq!(machine.sh("echo text >/etc/lab-test").succeeded(), !full);
    }
    machine.replace_disk();
    machine.power_on();
    machine.run("test ! -e /etc/lab-test");
}

#[test]
#[ignore = "needs root and ping"]
fn a_partition_separates_its_machines_from_the_others() {
    let lab = Lab::default();
    let [a, b, _] = ["a", "b", "c"].map(|name| lab.add(name, Kind::Light));
    let reached = || ["b", "c"].map(|name| a.sh(&format!("ping -c1 -w2 {name}")).succeeded());
    assert_eq!(reached(), [true, true]);
    a.set_partition(1);
    b.set_partition(1);
    assert_eq!(reached(), [true, false]);
    a.set_partition(0);
    assert_eq!(reached(), [false, true]);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_machine_with_systemd_reboots() {
    let lab = Lab::default();
    lab.fence_device().set_boot_delay(Some(Duration::ZERO));
    let machine = lab.add("a", Kind::Systemd);
    machine.wait_for_boot();
    let first_boot = machine.run(BOOT_ID);
    // What the shutdown does to a command that is running at that moment.
    machine.run("kill -STOP $$");
    machine.sh("systemctl reboot");
    wait_until("a new boot", || machine.sh(BOOT_ID).ok().is_some_and(|id| id != first_boot));
    machine.wait_for_boot();
}
