//! A service on three nodes of any stack. The commands that differ are in `outage/stacks.sh`.

use std::path::Path;
use std::time::Duration;

use cluster_lab::recipe::{Site, listings};
use cluster_lab::{CorosyncConf, Machine, run_on_all, wait_for, wait_until};

use crate::database;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Stack {
    Understudy,
    Patroni,
    Keepalived,
    Pacemaker,
}

/// Named after its recipe.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Service {
    Postgresql,
    Web,
}

pub struct Cluster {
    pub site: Site,
    pub stack: Stack,
    service: Service,
}

impl Cluster {
    pub fn set_up(stack: Stack, service: Service, binary: &Path) -> Cluster {
        let site = if stack == Stack::Understudy { Site::formed(binary) } else { Site::boot() };
        let cluster = Cluster { site, stack, service };
        let (site, recipe) = (&cluster.site, format!("{service:?}").to_lowercase());
        site.lab.fence_device().set_boot_delay(None);
        if stack == Stack::Pacemaker {
            let file = CorosyncConf::of(&site.nodes).unset("totem.fast_exclusion").to_string();
            site.nodes.iter().for_each(|node| node.write("/etc/corosync/corosync.conf", &file));
        }
        if stack == Stack::Understudy {
            site.follow(&recipe, "Set up");
        } else {
            // The peers get the recipe's server settings.
            site.run_listing(&listings(&recipe, "Set up")[0]);
            run_on_all(&site.nodes, &cluster.step("install"));
        }
        println!("{stack:?}, {recipe}: {}", site.nodes[0].run(&cluster.step("configure")).trim());
        if service == Service::Postgresql {
            database::create(cluster.ready());
        }
        cluster
    }

    /// The command for a step of `stacks.sh`.
    pub fn step(&self, step: &str) -> String {
        let names = format!("{:?} {:?}", self.stack, self.service).to_lowercase();
        format!("'{}/outage/stacks.sh' {names} {step}", env!("CARGO_MANIFEST_DIR"))
    }

    /// How long the serving node may be silent before another can take over.
    pub fn tolerance(&self) -> Duration {
        let printed = self.site.any_node().run(&self.step("tolerance"));
        Duration::from_millis(printed.trim().parse().unwrap())
    }

    /// Gives Understudy the tolerance of a peer.
    pub fn set_tolerance(&self, peer: Stack, tolerance: Duration) {
        let step = format!("like-{peer:?} {}", tolerance.as_millis()).to_lowercase();
        self.ready().run(&self.step(&step));
        wait_until("the tolerances are equal", || self.tolerance() == tolerance);
    }

    /// Waits until the cluster is idle and has full redundancy. Returns the serving node.
    pub fn ready(&self) -> &Machine {
        let serving = wait_for("the cluster is ready for a failure", || {
            let serving = match self.service {
                Service::Postgresql => database::primary(&self.site, 2)?,
                Service::Web => self.site.address_holder(),
            };
            serving.sh(&self.step("ready")).succeeded().then_some(serving)
        });
        if matches!(self.stack, Stack::Understudy | Stack::Pacemaker) {
            serving.until_online("anna bert cleo");
        }
        serving
    }

    pub fn next(&self, node: &Machine) -> &Machine {
        &self.site.nodes[node.number() % 3]
    }

    /// Arranges that the serving node `leads` (is the DC or etcd's leader) or not. Returns it, and a description.
    pub fn victim(&self, leads: bool) -> (&Machine, String) {
        wait_for("the leader is in place", || {
            let serving = self.ready();
            if self.stack == Stack::Keepalived {
                return Some((serving, serving.name().to_owned()));
            }
            let leader = self.site.lab.machine(serving.run(&self.step("leader")).trim());
            if (leader.name() == serving.name()) == leads {
                return Some((serving, format!("{}, leader {}", serving.name(), leader.name())));
            }
            let (step, together) =
                if self.stack == Stack::Patroni { ("lead", serving) } else { ("move", &leader) };
            let target = if leads { together } else { self.next(serving) };
            serving.run(&self.step(&format!("{step} {}", target.name())));
            None
        })
    }
}

/// Lets the next fault hit any phase of the stack's timers.
pub fn random_pause() {
    std::thread::sleep(Duration::from_millis(fastrand::u64(1000..4000)));
}
