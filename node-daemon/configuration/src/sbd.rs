//! sbd on this host: whether it is in use, and the settings of it that concern the node.
//!
//! sbd's settings count only while sbd is enabled or running. It then feeds the watchdog, and the node does not.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cib_model::configuration::TimeSpan;
use cib_model::scalar::{is_true, parse_interval_ms};
use cluster_ipc::Place;

use crate::WatchdogSettings;
use crate::directories::UNIT_ALIASES;
use crate::environment::Environment;

/// The files of sbd's units. A later one overrides.
const FILES: [&str; 2] = ["etc/sysconfig/sbd", "etc/default/sbd"];
const DEFAULT_WATCHDOG: &str = "/dev/watchdog";
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);
/// The options of sbd that take a value.
const VALUE_OPTIONS: &str = "CFISdnprstw12345";

/// Parses a watchdog timeout. An empty one is the default.
///
/// # Errors
/// If it is not a whole number of seconds.
pub fn parse_timeout(text: &str) -> Result<Duration, String> {
    if text.is_empty() {
        return Ok(DEFAULT_TIMEOUT);
    }
    // sbd's own syntax has a few more units.
    let millis = TimeSpan::from(text).duration().map(|time| time.as_millis() as u64);
    match millis.map_or_else(|| parse_interval_ms(text), Ok).map_err(|error| error.to_string())? {
        millis @ 1000.. if millis % 1000 == 0 => Ok(Duration::from_millis(millis)),
        _ => Err("expected a whole number of seconds, at least 1".to_owned()),
    }
}

/// Whether the node waits for sbd's first ping before it starts resources.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartSync {
    /// `SBD_SYNC_RESOURCE_STARTUP` is true.
    Required,
    /// It is unset, so it depends on how sbd was built whether a ping comes.
    Optional,
    /// sbd does not ping.
    Off,
}

/// The state and settings of sbd.
#[derive(Debug, Clone)]
pub struct Sbd {
    root: PathBuf,
    /// The variables of its files.
    pub files: Environment,
    /// The variables of the node. They apply where the files are silent, as when sbd was started by hand.
    node: Environment,
    pid: Option<u32>,
}

impl Sbd {
    /// sbd on the host whose root directory is `root`.
    pub fn below(root: &Path, node: &Environment) -> Sbd {
        let files = Environment::of_files(&FILES.map(|file| root.join(file)));
        let mut sbd = Sbd { root: root.to_owned(), files, node: node.clone(), pid: None };
        sbd.pid = sbd.find_process();
        sbd
    }

    /// sbd, if it is enabled or running. It cannot watch a node that has its sockets in a directory.
    pub fn in_use(place: &Place) -> Option<Sbd> {
        let sbd = || Sbd::below(Path::new("/"), &Environment::of_process());
        (*place == Place::Namespace).then(sbd).filter(Sbd::is_in_use)
    }

    /// Whether it is enabled or running.
    pub fn is_in_use(&self) -> bool {
        self.pid.is_some() || self.is_enabled()
    }

    /// Its main process, if it was running when this was read.
    pub fn pid(&self) -> Option<u32> {
        self.pid
    }

    fn find_process(&self) -> Option<u32> {
        let named = self.last_option('p').or_else(|| self.get("SBD_PIDFILE"));
        ["/run/sbd.pid"].into_iter().chain(named).find_map(|file| {
            let pid: u32 = fs::read_to_string(self.path(file)).ok()?.trim().parse().ok()?;
            let name = fs::read_to_string(self.path(&format!("/proc/{pid}/comm"))).ok()?;
            (name.trim() == "sbd").then_some(pid)
        })
    }

    /// An absolute path on its host.
    pub fn path(&self, path: &str) -> PathBuf {
        self.root.join(path.trim_start_matches('/'))
    }

    /// Whether systemd starts it with corosync.service. Removing the package leaves the link, but not its target.
    fn is_enabled(&self) -> bool {
        let units = ["/etc/systemd/system", "/run/systemd/system"];
        let is_masked = units.iter().any(|units| {
            let unit = fs::read_link(self.path(&format!("{units}/sbd.service")));
            unit.is_ok_and(|target| target == Path::new("/dev/null"))
        });
        let is_linked = |units: &&str| {
            self.path(&format!("{units}/corosync.service.requires/sbd.service")).exists()
        };
        !is_masked && units.iter().any(is_linked)
    }

    /// Whether starting our units starts an enabled sbd, which knows them by corosync's and Pacemaker's names.
    pub fn starts_with_node(&self) -> bool {
        self.path(UNIT_ALIASES).join("corosync.service").is_symlink()
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.files.get(name).or_else(|| self.node.get(name))
    }

    /// The variables of its files, which agents such as `fence_sbd` expect.
    pub fn variables(&self) -> impl Iterator<Item = (&str, &str)> {
        self.files.iter().filter(|(name, _)| name.starts_with("SBD_"))
    }

    /// One entry for each use of an option in `SBD_OPTS`: its value, or an empty text.
    fn option(&self, wanted: char) -> Vec<&str> {
        let mut found = Vec::new();
        let mut words = self.get("SBD_OPTS").unwrap_or_default().split_whitespace();
        while let Some(word) = words.next() {
            let mut letters = word.strip_prefix('-').unwrap_or_default().chars();
            while let Some(letter) = letters.next() {
                let value = match (VALUE_OPTIONS.contains(letter), letters.as_str()) {
                    (false, _) => "",
                    (true, "") => words.next().unwrap_or_default(),
                    (true, _) => std::mem::replace(&mut letters, "".chars()).as_str(),
                };
                found.extend((letter == wanted).then_some(value));
            }
        }
        found
    }

    fn last_option(&self, letter: char) -> Option<&str> {
        self.option(letter).pop()
    }

    /// A switch that is on by default. Its option overrides the variable: once is on, twice is off.
    fn is_on(&self, letter: char, variable: &str) -> bool {
        match self.option(letter).len() {
            0 => self.get(variable).is_none_or(|value| is_true(Some(value))),
            count => count % 2 == 1,
        }
    }

    /// The shared disks; none for diskless sbd.
    pub fn disks(&self) -> Vec<&str> {
        let listed = self.get("SBD_DEVICE").unwrap_or_default().split(';').map(str::trim);
        listed.chain(self.option('d')).filter(|disk| !disk.is_empty()).collect()
    }

    /// The name under which it knows this node, if that is not the host name.
    pub fn node_name(&self) -> Option<&str> {
        self.last_option('n')
    }

    /// Whether it checks the health of the resource manager.
    pub fn watches_node(&self) -> bool {
        self.is_on('P', "SBD_PACEMAKER")
    }

    /// Whether sbd stops feeding the watchdog when all of the node's processes hang. A readable disk satisfies it too.
    pub fn resets_failed_node(&self) -> bool {
        self.watches_node() && self.disks().is_empty()
    }

    /// The watchdog device that it feeds, if any.
    pub fn watchdog_device(&self) -> Option<&str> {
        let named = self.last_option('w').or_else(|| self.get("SBD_WATCHDOG_DEV"));
        let device = named.unwrap_or(DEFAULT_WATCHDOG);
        (device != "/dev/null" && self.is_on('W', "SBD_WATCHDOG")).then_some(device)
    }

    pub fn timeout(&self) -> Result<Duration, String> {
        let text = self.last_option('1').or_else(|| self.get("SBD_WATCHDOG_TIMEOUT"));
        parse_timeout(text.unwrap_or_default())
    }

    /// Its watchdog. The preflight reports an invalid timeout.
    pub fn watchdog(&self) -> WatchdogSettings {
        WatchdogSettings {
            device: self.watchdog_device().unwrap_or("/dev/null").into(),
            timeout: self.timeout().unwrap_or(DEFAULT_TIMEOUT),
        }
    }

    /// Whether the node waits for its first ping.
    pub fn start_sync(&self) -> StartSync {
        match self.get("SBD_SYNC_RESOURCE_STARTUP") {
            Some(value) if is_true(Some(value)) => StartSync::Required,
            None if self.watches_node() => StartSync::Optional,
            _ => StartSync::Off,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(settings: &[(&str, &str)]) -> Sbd {
        Sbd::below(Path::new("/nonexistent"), &settings.iter().copied().collect())
    }

    #[test]
    fn options_override_variables() {
        let sbd = with(&[
            ("SBD_DEVICE", "/dev/a; /dev/b;"),
            ("SBD_WATCHDOG_TIMEOUT", "5"),
            ("SBD_PACEMAKER", "no"),
            ("SBD_OPTS", "-n Wd -vPd/dev/c -1 30 -w /dev/watchdog1"),
        ]);
        assert_eq!(sbd.disks(), ["/dev/a", "/dev/b", "/dev/c"]);
        assert_eq!((sbd.node_name(), sbd.watches_node()), (Some("Wd"), true));
        let timeout = Duration::from_secs(30);
        assert_eq!(sbd.watchdog(), WatchdogSettings { device: "/dev/watchdog1".into(), timeout });
        assert_eq!(with(&[("SBD_OPTS", "-W -W")]).watchdog_device(), None);
        assert_eq!(with(&[]).watchdog_device(), Some("/dev/watchdog"));
    }

    #[test]
    fn the_node_waits_for_a_ping_unless_none_can_come() {
        let name = "SBD_SYNC_RESOURCE_STARTUP";
        assert_eq!(with(&[(name, "yes")]).start_sync(), StartSync::Required);
        assert_eq!(with(&[]).start_sync(), StartSync::Optional);
        assert_eq!(with(&[(name, "no")]).start_sync(), StartSync::Off);
        assert_eq!(with(&[("SBD_PACEMAKER", "no")]).start_sync(), StartSync::Off);
    }

    #[test]
    fn it_runs_if_the_process_in_its_pid_file_has_its_name() {
        let root = tempfile::tempdir().unwrap();
        let pid = || Sbd::below(root.path(), &Environment::default()).pid();
        assert_eq!(pid(), None);
        for directory in ["run", "proc/77"] {
            fs::create_dir_all(root.path().join(directory)).unwrap();
        }
        fs::write(root.path().join("run/sbd.pid"), "        77\n").unwrap();
        for (name, expected) in [("other\n", None), ("sbd\n", Some(77))] {
            fs::write(root.path().join("proc/77/comm"), name).unwrap();
            assert_eq!(pid(), expected, "{name}");
        }
    }
}
