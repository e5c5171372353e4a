//! The faults. Each prints its random choices, and verifies that it had the intended effect.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;

use super::{Soak, note, sql};
use crate::{FenceMode, Machine, Signal, in_parallel, wait_for};

/// Stalls a replica's stream, but not the cluster's messages.
pub(super) const DROP_WAL: &str = "tcp sport 5432 drop";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Fault {
    PowerLoss,
    Partition,
    KilledServer,
    AllOff,
    InterruptedRewind,
    Switchover,
    Standby,
    Maintenance,
    Pin,
    Restore,
    ManualPromotion,
    AlterSystem,
    Archive,
    BulkLoad,
    FullDisk,
    Snapshot,
    Restart,
    Limit,
    Typo,
    StartByHand,
    MovedData,
}

impl Fault {
    /// The least number of nodes. Some faults disable a replica and the primary at once.
    pub(super) fn nodes(self) -> usize {
        use Fault::{Maintenance, ManualPromotion, Restore, Snapshot, Standby};
        if matches!(self, Standby | Maintenance | Restore | ManualPromotion | Snapshot) {
            3
        } else {
            2
        }
    }
}

impl<const N: usize> Soak<'_, N> {
    /// Returns a node's name for each time that it may be fenced. Nodes may be left off.
    pub(super) fn inject(&self, fault: Fault, number: u32, random: &mut Rng) -> Vec<&str> {
        let primary = wait_for("a primary", || self.primary());
        let mut replicas = Vec::from_iter(&self.site.nodes);
        replicas.retain(|node| node.name() != primary.name());
        random.shuffle(&mut replicas);
        let lost = self.administer(fault, primary, &replicas, random);
        if let Some(lost) = lost.or_else(|| self.meddle(fault, primary, &replicas, random)) {
            return lost.into_iter().map(Machine::name).collect();
        }
        let rewinds = fault == Fault::InterruptedRewind;
        let hits_primary = rewinds || fault == Fault::AllOff || random.u8(..3) > 0;
        let (role, victim) =
            if hits_primary { ("primary", primary) } else { ("replica", replicas[0]) };
        note(format!("{role} {}", victim.name()));
        if N > 2 && random.bool() {
            self.lag(replicas[1]);
        }
        if rewinds || (hits_primary && random.bool()) {
            replicas.iter().for_each(|replica| replica.filter(DROP_WAL));
            let update =
                format!("set synchronous_commit = local; update pages set fault = {number}");
            sql(primary, &update).unwrap();
            let copies = format!("select count(*) from pages where fault = {number}");
            replicas.iter().for_each(|replica| assert_eq!(sql(replica, &copies).unwrap(), "0\n"));
            note("unreplicated commit");
        }
        let resume_wal = || replicas.iter().filter(|it| it.is_on()).for_each(|it| it.filter(""));
        match fault {
            Fault::PowerLoss => {
                victim.cut_power();
                resume_wal();
                if random.bool() {
                    self.wait_for_the_others();
                }
                pause("on", 6, random);
                vec![victim.name()]
            }
            Fault::Partition => {
                // Instant fencing would hide a promotion that does not wait for it.
                if random.bool() {
                    note("slow fencing");
                    self.site.lab.fence_device().set_mode(FenceMode::Waits);
                }
                victim.set_partition(1);
                if random.bool() {
                    note("with the client");
                    self.site.client.set_partition(1);
                }
                resume_wal();
                pause("healed", 12, random);
                // A node that rejoins may start resources, so the pending operation no longer counts for it.
                let may_rejoin = self.site.lab.fence_device().has_pending();
                self.site.lab.fence_device().set_mode(FenceMode::Works);
                victim.set_partition(0);
                self.site.client.set_partition(0);
                // It may have missed the announcement of the floating address, and would take up to a minute to ask.
                self.site.client.run("ip neighbour flush all");
                vec![victim.name(); 1 + usize::from(may_rejoin)]
            }
            Fault::KilledServer => {
                let mut servers = victim.processes();
                servers.retain(|process| process.arguments[0].ends_with("/postgres"));
                assert!(!servers.is_empty(), "no server to kill");
                servers.iter().for_each(|server| server.signal(Signal::KILL));
                resume_wal();
                Vec::new()
            }
            Fault::AllOff => {
                let mut nodes = self.site.nodes.each_ref();
                in_parallel(nodes, Machine::cut_power);
                random.shuffle(&mut nodes);
                for (running, node) in nodes.iter().enumerate() {
                    if N > 2 && running == N - 1 && random.bool() {
                        self.wait_for_the_others();
                    }
                    pause(
                        &format!("{} on", node.name()),
                        [1, 8, 20][(running + 3).saturating_sub(N)],
                        random,
                    );
                    node.power_on();
                }
                nodes.map(Machine::name).to_vec()
            }
            Fault::InterruptedRewind => {
                victim.cut_power();
                resume_wal();
                vec![victim.name(), self.interrupt_rewind(victim, random).name()]
            }
            _ => unreachable!("{fault:?} is administration"),
        }
    }

    pub(super) fn wait_for_the_others(&self) {
        self.client.wait_for_writes("the other nodes accept writes");
        note("the others write");
    }

    fn lag(&self, replica: &Machine) {
        replica.filter(DROP_WAL);
        self.client.wait_for_writes("writes continue with one replica");
        let written = self.client.written();
        let rows = sql(replica, "select number from rows").unwrap();
        let missing = written.lost(&rows.lines().map(|row| row.parse().unwrap()).collect()).len();
        assert!(missing > 0, "{} does not lag", replica.name());
        note(format!("{} lacks {missing} rows", replica.name()));
    }

    /// Boots the former primary, and cuts the power of the rewind's target or source. Returns that node.
    fn interrupt_rewind<'a>(&'a self, target: &'a Machine, random: &mut Rng) -> &'a Machine {
        self.wait_for_the_others();
        let source = wait_for("a new primary", || self.primary());
        target.power_on();
        // A rewind copies at least one WAL segment of 16 MB, so it cannot finish.
        target
            .filter(&format!("tcp sport 5432 quota over {} kbytes drop", random.u32(1000..16_000)));
        let file = wait_for("pg_rewind writes a file", || file_being_rewound(target));
        // A lone copy that has rebooted waits for an administrator.
        let victim = if N == 2 || random.u8(..3) > 0 { target } else { source };
        victim.cut_power();
        note(format!(
            "{} off while pg_rewind writes {:?}",
            victim.name(),
            file.file_name().unwrap()
        ));
        if target.is_on() {
            target.filter("");
        }
        pause("on", 6, random);
        victim
    }
}

pub(super) fn pause(event: &str, max_seconds: u64, random: &mut Rng) {
    let time = Duration::from_millis(random.u64(..max_seconds * 1000));
    note(format!("{event} after {:.1} s", time.as_secs_f64()));
    sleep(time);
}

/// The file in the data directory that `pg_rewind` has open for writing.
fn file_being_rewound(node: &Machine) -> Option<PathBuf> {
    let rewind = node.processes().into_iter().find(|it| it.arguments[0].ends_with("pg_rewind"))?;
    let descriptors = fs::read_dir(format!("/proc/{}/fd", rewind.pid)).ok()?.flatten();
    descriptors
        .filter(|link| link.metadata().is_ok_and(|link| link.permissions().mode() & 0o200 != 0))
        .filter_map(|link| fs::read_link(link.path()).ok())
        .find(|file| file.iter().any(|part| part == "main"))
}
