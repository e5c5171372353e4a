//! Random faults on the `postgresql` recipe under writes. See `docs/design/testing.md`.

mod faults;
mod witness;

use std::collections::BTreeMap;
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

pub use faults::Fault;

use crate::postgresql::{CREATE_TABLE, Client, Database, local_query};
use crate::recipe::{FLOATING_ADDRESS, Site};
use crate::{Machine, Outcome, Status};

const RECOVERY_TIMEOUT: Duration = Duration::from_secs(180);

/// Only unreplicated commits change this table, so no later write repairs a page that a rewind has missed.
const CREATE_PAGES: &str = "create table pages as select generate_series(1, 5000) id, 0 fault";

struct Soak<'a> {
    site: &'a Site,
    database: Database,
    client: Client,
}

/// Injects `count` faults of these kinds, and returns whether all checks passed. Stops at the first failure.
pub fn run(binary: &Path, seed: u32, count: u32, kinds: &[Fault]) -> bool {
    let mut site = Site::formed(binary);
    let passed =
        catch_unwind(AssertUnwindSafe(|| Soak::set_up(&site).run(seed, count, kinds))).is_ok();
    if !passed {
        println!("FAILED with seed {seed}");
        for node in &site.nodes {
            node.sh("cd $LAB_HOME; cp -r /var/log/postgresql .; timeout 20 understudy status >status.log");
        }
        site.lab.keep = true;
    }
    passed
}

impl<'a> Soak<'a> {
    fn set_up(site: &'a Site) -> Soak<'a> {
        for node in &site.nodes {
            record(
                node,
                "journal",
                "root",
                "journalctl --boot --follow --no-tail -o short-precise",
            );
        }
        site.follow("postgresql", "Set up");
        site.nodes.iter().for_each(witness::install);
        let role = "create role soak login password 'soak'; create schema authorization soak";
        sql(site.address_holder(), role).unwrap();
        let conninfo = format!("host={FLOATING_ADDRESS} user=soak password=soak");
        let database = Database::new(&site.client, &conninfo);
        database.query(&format!("{CREATE_TABLE}; {CREATE_PAGES}")).unwrap();
        let soak = Soak { site, client: Client::start(&database, 1), database };
        soak.wait_for_recovery();
        soak
    }

    fn run(&self, seed: u32, count: u32, kinds: &[Fault]) {
        let mut random = fastrand::Rng::with_seed(seed.into());
        let (mut round, mut counts) = (Vec::new(), BTreeMap::<_, u32>::new());
        let (device, mut fencings) = (self.site.lab.fence_device(), 0);
        for number in 1..=count {
            if round.is_empty() {
                round = kinds.to_vec();
                random.shuffle(&mut round);
            }
            let fault = round.pop().unwrap();
            *counts.entry(fault).or_default() += 1;
            sleep(Duration::from_millis(random.u64(..3000)));
            let start = Instant::now();
            note(format!("{number} {} {fault:?}", self.site.client.run("date +%T").trim()));
            device.set_boot_delay(None);
            let mut faulted = self.inject(fault, number, &mut random);
            device.set_boot_delay(Some(Duration::from_secs(5)));
            self.site.nodes.iter().for_each(Machine::power_on);
            let repaired = Instant::now();
            let primary = self.wait_for_recovery();

            let written = self.client.written();
            let lost = written.lost(&self.database.rows());
            assert!(lost.is_empty(), "acknowledged rows are lost: {lost:?}");
            let fenced = device.targets().split_off(fencings);
            fencings += fenced.len();
            for target in &fenced {
                let cause = faulted.iter().position(|node| node == target);
                faulted
                    .remove(cause.unwrap_or_else(|| panic!("fenced without a fault: {fenced:?}")));
            }
            println!(
                "ok: primary {}, fenced [{}], longest gap {:.1} s, three instances after {:.0} s",
                primary.name(),
                fenced.join(" "),
                written.longest_gap(start).as_secs_f64(),
                repaired.elapsed().as_secs_f64()
            );
            // The machines' disks are in memory.
            crate::run_on_all(
                &self.site.nodes,
                "rm -rf /var/lib/postgresql/*/main.rejoin/previous*",
            );
        }
        println!(
            "seed {seed}: {count} faults passed {counts:?}; {} rows acknowledged, none lost; \
             {} primaries in turn; {fencings} fencings",
            self.client.acknowledged(),
            witness::check(&self.site.nodes)
        );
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
        let states = sql(primary, "select state from pg_stat_replication").text();
        if states != "streaming\nstreaming\n" {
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
        let agrees = status.places("db").len() == 3 && status.promoted("db") == [primary.name()];
        if !agrees || status.online.len() < 3 || !status.unclean.is_empty() {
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

/// Adds to the current fault's line.
fn note(text: impl std::fmt::Display) {
    print!("{text}, ");
    std::io::stdout().flush().unwrap();
}
