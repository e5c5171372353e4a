//! Random faults and administration on the `postgresql` recipe under writes. See `TESTING.md`.

mod administration;
mod archive;
mod faults;
mod hosts;
mod settings;
mod witness;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

pub use faults::Fault;
use settings::Settings;

use crate::postgresql::{CREATE_TABLE, Client, Database, local_query};
use crate::recipe::{FLOATING_ADDRESS, Site, listings};
use crate::{Machine, Outcome, Status};

const NAMES: [&str; 5] = ["anna", "bert", "cleo", "dora", "emil"];
/// After this long without a commit, `status` must not be OK.
const LASTING: Duration = Duration::from_secs(15);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(180);
const FAULTS_PER_BACKUP: u32 = 3;

/// Only unreplicated commits change this table, so no later write repairs a page that a rewind has missed.
const CREATE_PAGES: &str = "create table pages as select generate_series(1, 5000) id, 0 fault";

struct Soak<'a, const N: usize> {
    site: &'a Site<N>,
    settings: Settings,
    database: Database,
    client: Client,
}

/// Injects `count` faults of these kinds, and returns whether all checks passed. Stops at the first failure.
pub fn run(binary: &Path, seed: u32, count: u32, kinds: &[Fault], has_five_nodes: bool) -> bool {
    let settings = Settings::of(seed, has_five_nodes);
    println!("{settings:?}");
    let kinds = Vec::from_iter(kinds.iter().copied().filter(|it| it.nodes() <= settings.nodes));
    if kinds.is_empty() {
        println!("these faults need more nodes");
        return false;
    }
    let run = match settings.nodes {
        2 => run_on::<2>,
        5 => run_on::<5>,
        _ => run_on::<3>,
    };
    run(binary, settings, seed, count, &kinds)
}

fn run_on<const N: usize>(
    binary: &Path,
    settings: Settings,
    seed: u32,
    count: u32,
    kinds: &[Fault],
) -> bool {
    let mut site = Site::<N>::formed_of(std::array::from_fn(|index| NAMES[index]), binary);
    if N == 2 {
        site.add_arbiter(binary);
    }
    let soak = || Soak::set_up(&site, settings).run(seed, count, kinds);
    let passed = catch_unwind(AssertUnwindSafe(soak)).is_ok();
    if !passed {
        println!("FAILED with seed {seed}");
        for node in &site.nodes {
            node.sh("cd $LAB_HOME; cp -r /var/log/postgresql .; timeout 20 understudy status >status.log");
        }
        site.lab.keep = true;
    }
    passed
}

impl<'a, const N: usize> Soak<'a, N> {
    fn set_up(site: &'a Site<N>, settings: Settings) -> Self {
        for node in &site.nodes {
            record(
                node,
                "journal",
                "root",
                "journalctl --boot --follow --no-tail -o short-precise",
            );
        }
        site.client.run("mkdir -m 777 /share/archive; install -d -o postgres /run/postgresql");
        for listing in listings("postgresql", "Set up") {
            site.run_listing(&settings.adapt(&listing));
            for node in &site.nodes {
                node.write("/etc/postgresql/15/main/conf.d/soak.conf", settings.configuration());
            }
        }
        site.nodes.iter().for_each(witness::install);
        let role = "create role soak login password 'soak'; create schema authorization soak";
        sql(site.address_holder(), role).unwrap();
        let conninfo = format!("host={FLOATING_ADDRESS} user=soak password=soak");
        let database = Database::new(&site.client, &conninfo);
        database.query(&format!("{CREATE_TABLE}; {CREATE_PAGES}")).unwrap();
        let soak = Soak { site, settings, client: Client::start(&database, 1), database };
        soak.back_up(soak.wait_for_recovery());
        soak
    }

    fn run(&self, seed: u32, count: u32, kinds: &[Fault]) {
        let mut random = fastrand::Rng::with_seed(seed.into());
        let (mut round, mut counts) = (Vec::new(), BTreeMap::<_, u32>::new());
        let (device, mut fencings, mut samples) = (self.site.lab.fence_device(), 0, 0);
        let mut lost = BTreeSet::new();
        for number in 1..=count {
            if round.is_empty() {
                round = kinds.to_vec();
                random.shuffle(&mut round);
            }
            let fault = round.pop().unwrap();
            *counts.entry(fault).or_default() += 1;
            let (replicated, server) = self.replicated();
            sleep(Duration::from_millis(random.u64(..3000)));
            let start = Instant::now();
            note(format!("{number} {} {fault:?}", self.site.client.run("date +%T").trim()));
            device.set_boot_delay(None);
            let (mut faulted, repaired, primary) = self.watching_status(&mut samples, || {
                let faulted = self.inject(fault, number, &mut random);
                device.set_boot_delay(Some(Duration::from_secs(5)));
                self.site.nodes.iter().for_each(Machine::power_on);
                (faulted, Instant::now(), self.wait_for_recovery())
            });

            self.check_horizons(primary);
            let written = self.client.written();
            let mut missing = written.lost(&self.database.rows());
            missing.retain(|row| lost.insert(*row));
            let has_crashed = fault != Fault::Switchover && self.replicated().1 != server;
            let may_lose =
                |row: &u64| self.settings.is_asynchronous && has_crashed && *row > replicated;
            assert!(missing.iter().all(may_lose), "acknowledged rows are lost: {missing:?}");
            let fenced = device.targets().split_off(fencings);
            fencings += fenced.len();
            for target in &fenced {
                let cause = faulted.iter().position(|node| node == target);
                faulted
                    .remove(cause.unwrap_or_else(|| panic!("fenced without a fault: {fenced:?}")));
            }
            let recovery = repaired.elapsed();
            let restored = self.check_restore(primary);
            if number % FAULTS_PER_BACKUP == 0 {
                self.back_up(primary);
            }
            println!(
                "ok: primary {}, fenced [{}], longest gap {:.1} s, all instances after {:.0} s, {restored} rows restored",
                primary.name(),
                fenced.join(" "),
                written.longest_gap(start).as_secs_f64(),
                recovery.as_secs_f64()
            );
            // The machines' disks are in memory.
            crate::run_on_all(
                &self.site.nodes,
                "rm -rf /var/lib/postgresql/*/main.rejoin/{previous,wal-}*",
            );
        }
        println!(
            "seed {seed}: {count} faults passed {counts:?}; {} rows acknowledged, {} lost; \
             {} primaries in turn; {fencings} fencings; {samples} checks of the status in outages",
            self.client.acknowledged(),
            lost.len(),
            witness::check(&self.site.nodes)
        );
    }

    /// The last row that all copies have, and the start time of the primary's server.
    fn replicated(&self) -> (u64, String) {
        let last =
            |node| sql(node, "select max(number) from rows").unwrap().trim().parse().unwrap();
        let last = self.site.nodes.iter().map(last).min().unwrap();
        (last, self.database.query("select pg_postmaster_start_time()").unwrap())
    }

    /// Runs a step, and checks `status` whenever an outage lasts.
    fn watching_status<T: Send>(&self, samples: &mut u32, step: impl FnOnce() -> T + Send) -> T {
        std::thread::scope(|scope| {
            let step = scope.spawn(step);
            let (mut rows, mut since) = (0, Instant::now());
            while !step.is_finished() {
                sleep(Duration::from_millis(500));
                if rows != self.client.acknowledged() {
                    (rows, since) = (self.client.acknowledged(), Instant::now());
                } else if let Some(node) =
                    self.site.nodes.iter().find(|node| node.is_on() && since.elapsed() >= LASTING)
                {
                    let status = node.sh("timeout 20 understudy status");
                    // The client needs some time to reconnect after an outage.
                    let has_ended = crate::poll(LASTING / 3, || {
                        (rows != self.client.acknowledged()).then_some(())
                    });
                    assert!(
                        !status.succeeded() || has_ended.is_some(),
                        "no commits, but {}",
                        status.text()
                    );
                    *samples += 1;
                }
            }
            step.join().unwrap()
        })
    }

    /// No slot or replica may keep the oldest `xmin` or the retained WAL where it is now.
    fn check_horizons(&self, primary: &Machine) {
        let now =
            sql(primary, "select pg_snapshot_xmin(pg_current_snapshot()), pg_current_wal_lsn()");
        let now = now.unwrap();
        let (xid, position) = now.trim().split_once('|').unwrap();
        let behind = format!(
            "select slot_name from pg_replication_slots
             where age(xmin) > age('{xid}'::xid) or restart_lsn < '{position}'
             union all select application_name from pg_stat_replication where age(backend_xmin) > age('{xid}'::xid)"
        );
        let mut found = Vec::new();
        let has_advanced = crate::poll(RECOVERY_TIMEOUT, || {
            found = Vec::from_iter(self.site.nodes.iter().map(|node| sql(node, &behind).text()));
            sleep(Duration::from_secs(1));
            found.iter().all(String::is_empty).then_some(())
        });
        assert!(has_advanced.is_some(), "these hold back VACUUM or WAL, by node: {found:?}");
    }

    fn primary(&self) -> Option<&Machine> {
        self.site.nodes.iter().find(|node| node.is_on() && witness::is_writable(node))
    }

    /// Returns the primary.
    fn wait_for_recovery(&self) -> &Machine {
        let start = Instant::now();
        loop {
            let before = self.client.acknowledged();
            sleep(Duration::from_secs(1));
            let health = self.health(before);
            witness::check(&self.site.nodes);
            match health {
                Ok(primary) => return primary,
                Err(reason) => assert!(start.elapsed() < RECOVERY_TIMEOUT, "no recovery: {reason}"),
            }
        }
    }

    /// The primary, if more than `before` rows are acknowledged, and the first new one is on all nodes.
    fn health(&self, before: usize) -> Result<&Machine, String> {
        let primary = self.primary().ok_or("no primary")?;
        let (last, _) = *self.client.written().acknowledged.get(before).ok_or("no writes")?;
        let states = sql(primary, "select state, sync_state from pg_stat_replication").text();
        let kind = if self.settings.is_asynchronous { "async" } else { "quorum" };
        if states != format!("streaming|{kind}\n").repeat(N - 1) {
            return Err(format!("the replicas' states are {states:?}"));
        }
        let digest = format!(
            "select count(*), sum(hashint8(number)) from rows where number <= {last}
             union all select count(*), sum(hashtext(pages::text)) from pages"
        );
        let data = self.site.nodes.each_ref().map(|node| sql(node, &digest).ok());
        if data.iter().any(|digest| digest.is_none() || *digest != data[0]) {
            return Err(format!("the data differs: {data:?}"));
        }
        let status = Status::of(primary).unwrap_or_default();
        let agrees = status.places("db").len() == N && status.promoted("db") == [primary.name()];
        if !agrees || status.online.len() < N || !status.unclean.is_empty() {
            return Err(format!("the cluster reports {status:?}"));
        }
        Ok(primary)
    }
}

/// Runs a query on the node's own server.
fn sql(node: &Machine, query: &str) -> Outcome {
    Outcome::of(local_query(node, query).env("PGOPTIONS", "-c search_path=soak"))
}

/// Runs a script now and after every boot, and appends its output to `NAME.log` in the node's folder.
fn record(node: &Machine, name: &str, user: &str, script: &str) {
    let unit = format!(
        "[Service]\nUser={user}\nExecStart=/bin/bash /opt/{name}\nStandardOutput=append:{}/{name}.log\n\
         StandardError=null\n[Install]\nWantedBy=multi-user.target\n",
        node.folder().display()
    );
    node.write(format!("/opt/{name}"), script);
    node.write(format!("/etc/systemd/system/soak-{name}.service"), unit);
    node.run(&format!("systemctl enable --now soak-{name}"));
}

/// Runs a script before each start of the node, as if its disks had changed while it was off.
fn run_at_boot(node: &Machine, name: &str, script: &str) {
    node.write(format!("/root/{name}"), script);
    node.run(&format!(
        "cd /etc/systemd/system; mkdir -p understudy-messaging.service.d
         printf '[Service]\\nExecStartPre=+/bin/sh /root/{name}\\n' >understudy-messaging.service.d/{name}.conf"
    ));
}

/// Adds to the current fault's line.
fn note(text: impl std::fmt::Display) {
    print!("{text}, ");
    std::io::stdout().flush().unwrap();
}
