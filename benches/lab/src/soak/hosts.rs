//! What administrators do to hosts without telling the cluster.

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;

use super::faults::{Fault, pause};
use super::{Soak, note, sql};
use crate::postgresql::binaries;
use crate::{Machine, in_parallel, wait_for};

const DATA: &str = "/var/lib/postgresql/15/main";
const OWN_SETTINGS: &str = "/etc/postgresql/15/main/conf.d/own.conf";
const DISKS: &str = "postgresql understudy-postgresql understudy pacemaker";

impl<const N: usize> Soak<'_, N> {
    /// Returns the nodes that have lost power, or `None` for another kind of fault.
    pub(super) fn meddle<'m>(
        &'m self,
        fault: Fault,
        primary: &'m Machine,
        replicas: &[&'m Machine],
        random: &mut Rng,
    ) -> Option<Vec<&'m Machine>> {
        let console = replicas[0];
        let fail_over = || {
            note(format!("{} off", primary.name()));
            primary.cut_power();
            self.wait_for_the_others();
            vec![primary]
        };
        Some(match fault {
            Fault::Snapshot => self.roll_back(primary, replicas, random),
            Fault::Restart => {
                sql(primary, "create unlogged table staging as select 1").unwrap();
                self.restart(console);
                assert_eq!(self.wait_for_recovery().name(), primary.name());
                assert_eq!(sql(primary, "table staging; drop table staging").unwrap(), "1\n");
                Vec::new()
            }
            Fault::Limit => {
                let limit = || self.database.query("show max_connections").unwrap();
                primary.write(OWN_SETTINGS, "max_connections = 150");
                self.restart(console);
                self.wait_for_recovery();
                assert_eq!(limit(), "150\n");
                let lost = fail_over();
                assert_eq!(limit(), "150\n");
                primary.power_on();
                self.wait_for_recovery();
                primary.run(&format!("rm {OWN_SETTINGS}"));
                self.restart(console);
                self.wait_for_recovery();
                assert_eq!(limit(), "100\n");
                lost
            }
            Fault::Typo => {
                let typo = random.choice(["work_men = 1MB", "work_mem = 'x", "port = x"]).unwrap();
                note(typo);
                replicas.iter().for_each(|node| node.write(OWN_SETTINGS, typo));
                pause("lost", 5, random);
                let lost = fail_over();
                replicas.iter().for_each(|node| _ = node.run(&format!("rm {OWN_SETTINGS}")));
                lost
            }
            Fault::StartByHand => {
                let name = random.choice(["postgres", "postmaster"]).unwrap();
                note(name);
                console.run("understudy maintenance on");
                let bin = binaries().display().to_string();
                primary.run(&format!(
                    "cd /; runuser -u postgres -- {bin}/pg_ctl -s -D {DATA} stop; ln -sf {bin}/postgres /opt/{name}
                     systemd-run -q --uid postgres /opt/{name} -D /etc/postgresql/15/main"
                ));
                self.client.wait_for_writes("writes after the start by hand");
                console.run("understudy maintenance off");
                self.wait_for_recovery();
                if random.bool() { fail_over() } else { Vec::new() }
            }
            Fault::MovedData => {
                let command =
                    random.choice(["mv main moved", "mv main moved; rm -r moved"]).unwrap();
                note(command);
                // The server may still create files.
                primary.sh(&format!("cd {DATA}/..; {command}"));
                wait_for("another primary", || {
                    self.primary().filter(|node| node.name() != primary.name())
                });
                primary.run(&format!("rm -rf {DATA}/../moved"));
                Vec::new()
            }
            _ => return None,
        })
    }

    fn restart(&self, console: &Machine) {
        note("restart");
        console.run("understudy resource restart db");
    }

    /// Rolls back all disks of a replica while the primary serves, or those of the primary during a power cut.
    fn roll_back<'m>(
        &'m self,
        primary: &'m Machine,
        replicas: &[&'m Machine],
        random: &mut Rng,
    ) -> Vec<&'m Machine> {
        let (other, hits_primary) = (replicas[0], random.u8(..3) > 0);
        let victim = if hits_primary { primary } else { other };
        let is_away = hits_primary && random.bool();
        if is_away {
            note(format!("node standby {}", other.name()));
            primary.run(&format!("understudy node standby {}", other.name()));
            sleep(Duration::from_secs(4));
        }
        note(format!("snapshot of {} with primary {}", victim.name(), primary.name()));
        // In place, as on a block device, so that the files keep their identity.
        let restore = format!(
            "cd /var/lib; test -d /snapshot || exit 0
             find {DISKS} -depth | while read -r file; do test -e /snapshot/$file || rm -rf $file; done
             cp -a /snapshot/. .; rm -r /snapshot"
        );
        victim.run(&format!(
            "cd /var/lib; mkdir /snapshot; server=$(pgrep -x postgres); kill -STOP $server || true
             cp -a {DISKS} /snapshot; kill -CONT $server || true"
        ));
        super::run_at_boot(victim, "snapshot", &restore);
        self.client.wait_for_writes("writes after the snapshot");
        pause("off", 8, random);
        if !hits_primary {
            victim.cut_power();
            return vec![victim];
        }
        in_parallel(self.site.nodes.each_ref(), Machine::cut_power);
        self.site.lab.fence_device().set_boot_delay(Some(Duration::from_secs(20)));
        let first = &replicas[..N / 2];
        first.iter().chain([&primary]).for_each(|node| node.power_on());
        other.until(&format!("crm_standby -D -N {}", other.name()));
        pause("all on", 30, random);
        Vec::from_iter(&self.site.nodes)
    }
}
