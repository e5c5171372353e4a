//! The tutorial's cluster in VMs, its faults, and a client that records its synced writes.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use cluster_lab::recipe::Site;
use cluster_lab::{Image, Machine, Outcome, Status, poll};

/// Includes the grace period of an NFS server.
pub const RECOVERY: Duration = Duration::from_secs(300);

/// Under emulation, only a release build is fast enough.
static IMAGE: LazyLock<Image> = LazyLock::new(|| {
    let binary = std::env::var("IMAGE_DAEMON").expect("IMAGE_DAEMON names a release build");
    let scratch = tempfile::tempdir().unwrap();
    let mut build = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/debian/package"));
    build.env("CARGO_TARGET_DIR", scratch.path());
    build.envs([("DPKG_DEB_COMPRESSOR_TYPE", "none"), ("SOURCE_DATE_EPOCH", "0")]);
    Outcome::of(build.arg(binary)).unwrap();
    let mut files =
        scratch.path().join("debian").read_dir().unwrap().map(|file| file.unwrap().path());
    let package = files.find(|path| path.to_string_lossy().contains("/understudy_")).unwrap();
    Image::build(&package, &Path::new(env!("CARGO_TARGET_TMPDIR")).join("vm"))
});

pub fn site() -> Site {
    Site::formed_in_vms(&IMAGE)
}

pub fn site_with_one_vm() -> Site {
    Site::formed_with_vm(&IMAGE, std::env::var("IMAGE_DAEMON").unwrap())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    PowerLoss,
    Partition,
    HungSupervisor,
}

impl Fault {
    pub const ALL: [Fault; 3] = [Fault::PowerLoss, Fault::Partition, Fault::HungSupervisor];

    pub fn hit(self, node: &Machine) {
        match self {
            Fault::PowerLoss => node.pull_plug(),
            Fault::Partition => node.set_links(false),
            Fault::HungSupervisor => {
                _ = node.run("kill -STOP $(systemctl show -P MainPID understudy)")
            }
        }
    }
}

pub fn bring_back(site: &Site, node: &Machine) {
    node.power_on();
    node.wait_for_boot();
    site.until_all_online();
}

/// Appends lines to a file on each node that has the directory mounted, and records those whose sync has succeeded.
pub struct Writers<'s> {
    site: &'s Site,
    directory: &'static str,
}

impl<'s> Writers<'s> {
    /// They also start at each boot. On GFS2, appends from several nodes are atomic only under a lock.
    pub fn start(site: &'s Site, nodes: &[Machine], directory: &'static str) -> Writers<'s> {
        for node in nodes {
            node.write(
                "/root/writer",
                format!(
                    r#"while sleep 1; do
                           [[ $(</proc/mounts) = *" {directory} "* ]] || continue
                           line="$HOSTNAME $EPOCHREALTIME"
                           {{ flock 1 && echo "$line" && sync {directory}/lines {directory}; }} >>{directory}/lines &&
                               echo "$line" >>/share/$HOSTNAME/synced
                       done"#
                ),
            );
            node.run(
                "printf '[Service]\\nExecStart=bash /root/writer\\n' >/etc/systemd/system/writer.service
                 ln -s ../writer.service /etc/systemd/system/multi-user.target.wants/
                 systemctl start writer; sync",
            );
        }
        Writers { site, directory }
    }

    fn synced(node: &Machine) -> Vec<String> {
        let text = std::fs::read_to_string(node.folder().join("synced")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    /// Returns the first of these nodes to sync two more lines. One may have been in flight.
    #[track_caller]
    pub fn progress(&self, is_meant: impl Fn(&Machine) -> bool) -> &'s Machine {
        let nodes = self.site.nodes.iter().filter(|node| is_meant(node));
        let before = Vec::from_iter(nodes.map(|node| (node, Self::synced(node).len())));
        let has_written = |(node, count): &&(&Machine, usize)| Self::synced(node).len() > count + 1;
        poll(RECOVERY, || before.iter().find(has_written)).expect("nobody writes").0
    }

    /// Checks that the victim goes down and that the writes continue without a loss. If the storage `is_exclusive`, no
    /// other node may write before that.
    pub fn survive(&self, fault: Fault, victim: &Machine, is_exclusive: bool) {
        let is_other = |node: &Machine| node.name() != victim.name();
        let others = || {
            Vec::from_iter(self.site.nodes.iter().filter(|node| is_other(node)).map(Self::synced))
        };
        let (before, start) = (others(), Instant::now());
        fault.hit(victim);
        let down = poll(RECOVERY, || {
            let has_overlap = is_exclusive && others() != before && victim.is_on();
            assert!(!has_overlap, "{fault:?}: another node writes while {} runs", victim.name());
            (!victim.is_on()).then(|| start.elapsed())
        });
        let down = down.expect("the node keeps running");
        // On shared storage, the others write until they notice the loss, so only later writes show a recovery.
        if !is_exclusive {
            let survivor = self.site.nodes.iter().find(|node| is_other(node)).unwrap();
            let is_fenced = |status: &Status| status.online.len() == 2 && status.unclean.is_empty();
            poll(RECOVERY, || Status::of(survivor).filter(is_fenced)).expect("no fencing");
        }
        let writer = self.progress(is_other);
        let resumed = start.elapsed();
        let synced = BTreeSet::from_iter(self.site.nodes.iter().flat_map(Self::synced));
        let stored =
            writer.run(&format!("echo 1 >/proc/sys/vm/drop_caches; cat {}/lines", self.directory));
        let lost = Vec::from_iter(synced.iter().filter(|line| !stored.contains(*line)));
        eprintln!(
            "{fault:?}: down after {down:.1?}, writing after {resumed:.1?}, {} synced lines",
            synced.len()
        );
        assert!(lost.is_empty(), "{fault:?}: lost {lost:?}");
        assert!(
            self.site.nodes.iter().all(|node| node.is_on() == is_other(node)),
            "{fault:?}: another node is down"
        );
    }
}
