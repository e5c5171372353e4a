//! Ordinary administration. Most steps lose the primary while their change is in force.

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;

use super::faults::{DROP_WAL, Fault, pause};
use super::{Soak, note, sql};
use crate::{Machine, run_on_all, wait_for};

const HOME: &str = "cd /var/lib/postgresql/15";

impl<const N: usize> Soak<'_, N> {
    /// Returns the nodes that have lost power, or `None` if the fault is no administration.
    pub(super) fn administer<'m>(
        &'m self,
        fault: Fault,
        primary: &'m Machine,
        replicas: &[&'m Machine],
        random: &mut Rng,
    ) -> Option<Vec<&'m Machine>> {
        let (replica, console) = (replicas[0], replicas.get(1).unwrap_or(&primary));
        let command = |line: &str| {
            note(format!("{line} {}", replica.name()));
            console.run(&format!("understudy {line} {}", replica.name()));
        };
        // This one does not wait for the result, which depends on the faults that follow.
        let online = || console.until(&format!("crm_standby -D -N {}", replica.name()));
        let mut lost = Vec::new();
        let mut lose = |node: &'m Machine| {
            note(format!("{} off", node.name()));
            node.cut_power();
            lost.push(node);
        };
        let successor = || wait_for("another primary", || self.primary());
        let until_candidate =
            || replica.until("attrd_updater -n master-db -Q | grep 'value=\"[1-9]'");
        match fault {
            Fault::Switchover => {
                until_candidate();
                if random.bool() {
                    command("resource move db");
                } else {
                    note(format!("node standby {}", primary.name()));
                    replica.run(&format!("understudy node standby {}", primary.name()));
                    self.wait_for_the_others();
                    replica.run(&format!("understudy node online {}", primary.name()));
                }
            }
            Fault::Standby => {
                command("node standby");
                // Until the primary has recorded the stop, an election waits for that replica.
                sleep(Duration::from_secs(4));
                lose(primary);
                successor();
                pause("online", 20, random);
                online();
            }
            Fault::Maintenance => {
                command("maintenance on");
                lose(primary);
                successor();
                pause("ended", 20, random);
                command("maintenance off");
            }
            Fault::Pin => {
                until_candidate();
                command("resource move --pin db");
                self.client.wait_for_writes("writes on the preferred node");
                lose(replica);
                self.wait_for_the_others();
                replica.power_on();
                wait_for("the preferred node takes over", || {
                    self.primary().filter(|node| node.name() == replica.name())
                });
                console.run("understudy resource clear db");
            }
            Fault::Restore => {
                // Only the primary and the restored node get the latest rows.
                let is_base_backup = random.bool();
                command("node standby");
                replica.run(&match is_base_backup {
                    true => format!("{HOME}; runuser -u postgres -- pg_basebackup -h {} -U replicator -c fast -D backup", primary.address()),
                    false => format!("{HOME}; cp -a main backup"),
                });
                online();
                self.wait_for_recovery();
                let lagging = &replicas[N / 2..];
                lagging.iter().for_each(|node| node.filter(DROP_WAL));
                self.client.wait_for_writes("writes that some replicas miss");
                note(format!(
                    "restored from a {}",
                    if is_base_backup { "base backup" } else { "copy" }
                ));
                let restore =
                    format!("{HOME}; test -d backup || exit 0; rm -r main; mv backup main");
                super::run_at_boot(replica, "restore", &restore);
                lose(replica);
                lose(primary);
                lagging.iter().for_each(|node| node.filter(""));
                replica.power_on();
                self.site.lab.fence_device().set_boot_delay(Some(Duration::from_secs(12)));
                pause("all on", 30, random);
            }
            Fault::ManualPromotion => {
                if random.bool() {
                    command("node standby");
                    replica.run("pg_ctlcluster --skip-systemctl-redirect 15 main start");
                }
                note(format!("{} promoted", replica.name()));
                // This second writable server is not the cluster's doing.
                replica.run("systemctl stop soak-witness");
                // The cluster may stop it at any moment.
                replica.sh("timeout 10 pg_ctlcluster 15 main promote");
                sql(replica, "set synchronous_commit = local; delete from rows");
                online();
                replica.until(&format!(
                    "{HOME}; test -d main.rejoin/clone -o -d main.rejoin/previous"
                ));
                replica.run("systemctl start soak-witness");
                lose(primary);
                pause("on", 15, random);
            }
            Fault::AlterSystem => self.alter_system(primary, replicas, random, &mut lose),
            Fault::Archive => {
                note("hangs");
                self.site.client.run("touch /share/archive/hangs");
                sql(primary, "select pg_switch_wal()").unwrap();
                if random.bool() {
                    lose(primary);
                } else {
                    until_candidate();
                    command("resource move db");
                }
                self.wait_for_the_others();
                self.site.client.run("rm /share/archive/hangs");
            }
            Fault::BulkLoad => {
                note(format!("{} lags", replica.name()));
                replica.filter(DROP_WAL);
                bulk_load(primary).unwrap();
                sql(primary, "checkpoint").unwrap();
                replica.filter("");
                if random.bool() {
                    lose(primary);
                    self.wait_for_the_others();
                } else {
                    self.wait_for_recovery();
                    replica.run(&format!("{HOME}; test ! -e main.rejoin/previous"));
                }
            }
            Fault::FullDisk => {
                let victim = if random.bool() { primary } else { replica };
                note(format!("{} of primary {}", victim.name(), primary.name()));
                victim.set_disk_full(true);
                bulk_load(primary);
                self.wait_for_the_others();
                pause("freed", 15, random);
                victim.set_disk_full(false);
            }
            _ => return None,
        }
        Some(lost)
    }

    fn alter_system<'m>(
        &self,
        primary: &'m Machine,
        replicas: &[&Machine],
        random: &mut Rng,
        lose: &mut impl FnMut(&'m Machine),
    ) {
        let first = if self.settings.is_asynchronous { 3 } else { 0 };
        let (node, setting, value) = match random.u8(first..5) {
            0 => (primary, "synchronous_standby_names", ""),
            1 => (primary, "synchronous_commit", "local"),
            2 => (replicas[0], "synchronous_standby_names", ""),
            3 => (replicas[0], "recovery_target", "immediate"),
            _ => (replicas[0], "recovery_min_apply_delay", "3s"),
        };
        note(format!("{setting} = '{value}' on {} of primary {}", node.name(), primary.name()));
        sql(node, &format!("alter system set {setting} = '{value}'")).unwrap();
        sql(node, "select pg_reload_conf()").unwrap();
        node.until(&format!("(understudy status --json || true) | grep '{setting} is'"));
        if node.name() == primary.name() {
            replicas.iter().for_each(|replica| replica.filter(DROP_WAL));
            self.client.wait_for_writes("asynchronous writes");
        }
        lose(primary);
        replicas.iter().for_each(|replica| replica.filter(""));
        pause("on", 20, random);
        self.site.lab.fence_device().set_boot_delay(Some(Duration::from_secs(5)));
        primary.power_on();
        self.client.wait_for_writes("writes after the boot");
        // A rewind may copy the setting, so it is reset until all copies stream.
        let reset = format!(
            "{HOME}; sed -i /^{setting}/d main/postgresql.auto.conf; pg_ctlcluster 15 main reload"
        );
        self.site.nodes.iter().for_each(|node| _ = node.sh(&reset));
        self.wait_for_recovery();
        run_on_all(&self.site.nodes, &reset);
        node.until(&format!("! (understudy status --json || true) | grep '{setting} is'"));
    }
}

/// Writes more WAL than is kept without slots.
fn bulk_load(primary: &Machine) -> crate::Outcome {
    sql(
        primary,
        "select count(pg_logical_emit_message(true, 'bulk', repeat('x', 500000))) from generate_series(1, 300)",
    )
}
