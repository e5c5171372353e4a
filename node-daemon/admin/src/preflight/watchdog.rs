//! sbd and the watchdog. Opening a watchdog device arms it, so these checks only read its metadata and sysfs.

use std::path::Path;

use cib_model::Document;
use cib_model::configuration::watchdog::Setting;
use cluster_configuration::sbd::{Sbd, StartSync, parse_timeout};
use cluster_configuration::{NodeSettings, WatchdogSettings};
use cluster_ipc::Place;
use fencing::watchdog::{FeedingPlan, WatchdogOption};

use super::{Environment, Findings};
use crate::watchdog::Host;
use crate::watchdog::device::{Device, Unusable};
use crate::watchdog::inspect::least_timeout;

/// The variables that sbd reads.
const SBD_VARIABLES: [&str; 12] = [
    "SBD_DELAY_START",
    "SBD_DEVICE",
    "SBD_MOVE_TO_ROOT_CGROUP",
    "SBD_OPTS",
    "SBD_PACEMAKER",
    "SBD_PIDFILE",
    "SBD_STARTMODE",
    "SBD_SYNC_RESOURCE_STARTUP",
    "SBD_TIMEOUT_ACTION",
    "SBD_WATCHDOG",
    "SBD_WATCHDOG_DEV",
    "SBD_WATCHDOG_TIMEOUT",
];

pub(super) fn check(node: &NodeSettings, environment: &Environment, findings: &mut Findings) {
    check_host(node, environment, &Sbd::below(Path::new("/"), environment), findings);
}

fn check_host(node: &NodeSettings, environment: &Environment, sbd: &Sbd, findings: &mut Findings) {
    if let Some(Err(error)) = environment.get("SBD_WATCHDOG_TIMEOUT").map(parse_timeout) {
        findings.error(format!("SBD_WATCHDOG_TIMEOUT: {error}"));
    }
    if guards(sbd, node) {
        sbd.files.check_files(findings);
        check_sbd_settings(node, sbd, findings);
        if sbd.pid().is_none() {
            check_sbd_can_start(sbd, findings);
        }
        return;
    }
    if let Some(disk) = environment.get("SBD_DEVICE").filter(|disk| !disk.trim().is_empty()) {
        findings.error(format!(
            "SBD_DEVICE names {disk}, but sbd does not run: nothing would read the fence messages \
             for this node. Next step: enable sbd, or unset SBD_DEVICE."
        ));
    }
    let own = own_watchdog(node, environment);
    if node.ipc == Place::Namespace {
        check_unused_files(sbd, own.is_some(), findings);
    }
    if let Some(watchdog) = own {
        check_own(node, &watchdog, sbd, findings);
        check_token(node, &watchdog, findings);
    } else if let Some(armed) = Host::new(&node.state, &node.ipc).record().settings()
        && armed.timeout < least_timeout(node)
    {
        findings.warning(format!(
            "the watchdog may reset a node for which the others or the arbiter would still wait. Run \
             `understudy watchdog on --watchdog-timeout {}s`",
            least_timeout(node).as_secs()
        ));
    }
}

/// Whether sbd feeds this node's watchdog.
fn guards(sbd: &Sbd, node: &NodeSettings) -> bool {
    node.ipc == Place::Namespace && sbd.is_in_use()
}

/// The watchdog that the node feeds where sbd is not in use.
fn own_watchdog(node: &NodeSettings, environment: &Environment) -> Option<WatchdogSettings> {
    node.watchdog.clone().or_else(|| {
        let timeout = parse_timeout(environment.get("SBD_WATCHDOG_TIMEOUT").unwrap_or_default());
        let device = environment.get("SBD_WATCHDOG_DEV")?.into();
        Some(WatchdogSettings { device, timeout: timeout.ok()? })
    })
}

/// Reports a `stonith-watchdog-timeout` for which the fencer would stop the node.
pub(super) fn check_cib(
    node: &NodeSettings,
    environment: &Environment,
    cib: &Document,
    findings: &mut Findings,
) {
    let sbd = Some(Sbd::below(Path::new("/"), environment)).filter(|sbd| guards(sbd, node));
    let is_on = WatchdogOption::parse(cluster_infrastructure::fence_config::watchdog_option(cib))
        != WatchdogOption::Off;
    if is_on && sbd.as_ref().is_some_and(|sbd| !sbd.resets_failed_node()) {
        findings.warning(
            "CIB: stonith-watchdog-timeout does not fence this node: with a disk or SBD_PACEMAKER=no, \
             sbd may keep feeding the watchdog. Use a fence device, such as fence_sbd",
        );
    }
    let watchdog = sbd.map(|sbd| sbd.watchdog()).or_else(|| own_watchdog(node, environment));
    let timeout = watchdog.map(|watchdog| watchdog.timeout);
    if let Some(wanted) = Setting::read(cib).filter(|_| timeout.is_none())
        && let Err(error) = Host::new(&node.state, &node.ipc).check(&wanted)
    {
        findings.error(format!("CIB: `watchdog on` was run, but this node {error}"));
    }
    if let Err(mismatch) =
        cluster_infrastructure::fence_config::check_watchdog(cib, &node.name, timeout)
    {
        findings.error(format!(
            "CIB: {mismatch}. Next step: set stonith-watchdog-timeout to twice \
             SBD_WATCHDOG_TIMEOUT, or to 0 if there is no watchdog."
        ));
    }
}

fn check_sbd_settings(node: &NodeSettings, sbd: &Sbd, findings: &mut Findings) {
    for (name, _) in sbd.files.iter().filter(|(name, _)| !SBD_VARIABLES.contains(name)) {
        findings
            .warning(format!("{name} in sbd's settings is unknown, and has no effect on the node"));
    }
    if let Err(error) = sbd.timeout() {
        findings.error(format!("sbd's watchdog timeout: {error}"));
    }
    if sbd.watchdog_device().is_none() {
        findings.warning("sbd has no watchdog device: if this host hangs, nothing resets it");
    }
    if !sbd.watches_node() && sbd.start_sync() == StartSync::Required {
        findings.error("SBD_SYNC_RESOURCE_STARTUP=yes needs SBD_PACEMAKER=yes: sbd cannot start");
    } else if !sbd.watches_node() {
        findings.warning("SBD_PACEMAKER is off: sbd does not reset this host if the node fails");
    }
    let name =
        sbd.node_name().map_or_else(cluster_configuration::settings::host_name, str::to_owned);
    if !name.eq_ignore_ascii_case(&node.name) {
        let own = &node.name;
        findings.warning(format!(
            "sbd knows this node as {name}, the cluster as {own}: add `-n {own}` to SBD_OPTS"
        ));
    }
    // sbd compares whole seconds.
    let timeout = sbd.watchdog().timeout.as_secs();
    let device = node.votes().ok().and_then(|(votes, _)| votes.device);
    let sync = device.map_or(0, |device| device.sync_timeout.as_secs());
    if sbd.disks().is_empty() && sbd.watches_node() && sync > timeout {
        findings.error(format!(
            "without a disk, sbd needs SBD_WATCHDOG_TIMEOUT ({timeout} s) to be at least \
             quorum.device.sync_timeout ({sync} s): otherwise it distrusts quorum, and never \
             finishes starting. Next step: set SBD_WATCHDOG_TIMEOUT={} on every node, and \
             stonith-watchdog-timeout to twice that.",
            sync + 5
        ));
    }
}

/// sbd is enabled and does not run. Our units require it, so whatever stops its start stops theirs.
fn check_sbd_can_start(sbd: &Sbd, findings: &mut Findings) {
    const OR_DISABLE: &str = "or run `systemctl disable sbd`.";
    if !sbd.starts_with_node() {
        findings.error(format!(
            "sbd is enabled but does not run, and Understudy's units would not start it. Next \
             step: restart Pacemaker if this node runs it, else run `node-daemon install --only \
             names`; {OR_DISABLE}"
        ));
    }
    if let Some(device) = sbd.watchdog_device()
        && let Err(error) = Device::inspect(&sbd.path(device), sbd)
    {
        findings.error(format!(
            "sbd is enabled, but cannot use the watchdog {device}: {error}. Next step: correct \
             SBD_WATCHDOG_DEV, {OR_DISABLE}"
        ));
    }
    let disks = sbd.disks();
    let missing: Vec<&str> =
        disks.iter().copied().filter(|disk| !sbd.path(disk).exists()).collect();
    let text = format!("SBD_DEVICE: {} not found", missing.join(", "));
    match missing.len() {
        0 => {}
        count if count * 2 < disks.len() => findings.warning(text),
        _ => findings.error(format!("{text}: sbd needs a majority of its disks to start")),
    }
}

/// sbd is not in use. The file that its package installs is no reason for a warning; one that was edited is.
fn check_unused_files(sbd: &Sbd, has_own: bool, findings: &mut Findings) {
    if let Some(disk) = sbd.files.get("SBD_DEVICE") {
        findings.warning(format!(
            "sbd is not enabled, so SBD_DEVICE={disk} has no effect: this node cannot be fenced \
             through that disk"
        ));
    }
    let is_installed = sbd.path("/usr/sbin/sbd").exists();
    if !is_installed && !has_own && sbd.files.get("SBD_WATCHDOG_DEV").is_some() {
        findings.warning(
            "sbd is not installed, so SBD_WATCHDOG_DEV in its settings has no effect. For the \
             node to feed the watchdog itself, set it in /etc/default/pacemaker",
        );
    }
}

fn check_own(node: &NodeSettings, own: &WatchdogSettings, host: &Sbd, findings: &mut Findings) {
    let plan = FeedingPlan::new(own.timeout);
    // A node that shares its host is a test, whose device may be simulated.
    if node.ipc != Place::Namespace {
        return;
    }
    let path = own.device.display();
    match Device::inspect(&own.device, host).and_then(|device| device.accepts(plan.device)) {
        Ok(()) => {}
        Err(error @ Unusable::NoWayOut) => {
            findings.warning(format!("the watchdog {path}: {error}"))
        }
        Err(error) => findings.error(format!("cannot use the watchdog {path}: {error}")),
    }
}

fn check_token(node: &NodeSettings, own: &WatchdogSettings, findings: &mut Findings) {
    let plan = FeedingPlan::new(own.timeout);
    // The device is fed at intervals, so a stall finds part of its time used.
    let token = node.cluster().ring().timing.token;
    if node.cluster().nodes.len() > 1 && token * 12 / 10 >= plan.device {
        findings.warning(format!(
            "the watchdog ({} s) may expire before the token timeout ({} ms): it resets a stalled \
             node for which the others would still wait. Raise SBD_WATCHDOG_TIMEOUT",
            plan.device.as_secs(),
            token.as_millis()
        ));
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use cluster_configuration::settings::{LogSettings, Places};

    use super::*;

    const CONFIGURATION: &str = "totem {\n version: 2\n cluster_name: c\n token: 1000\n}\nnodelist {\n \
        node {\n nodeid: 1\n name: n1\n ring0_addr: 127.0.0.1\n }\n}\n\
        quorum {\n provider: corosync_votequorum\n}\n";
    const ENABLED: &str = "etc/systemd/system/corosync.service.requires/sbd.service";
    const PACKAGED: &str =
        "SBD_WATCHDOG_DEV=/dev/watchdog\nSBD_SYNC_RESOURCE_STARTUP=yes\nSBD_OPTS=-nn1\n";

    struct Host(tempfile::TempDir);

    impl Host {
        /// With sbd installed, and our units under Pacemaker's names.
        fn new(settings: &str) -> Host {
            let host = Host(tempfile::tempdir().unwrap());
            let aliases = host.0.path().join("etc/understudy/unit-aliases");
            fs::create_dir_all(&aliases).unwrap();
            symlink("unit", aliases.join("corosync.service")).unwrap();
            host.with("corosync.conf", CONFIGURATION)
                .with("usr/sbin/sbd", "")
                .with("etc/default/sbd", settings)
        }

        fn with(self, file: &str, text: &str) -> Host {
            let path = self.0.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
            self
        }

        fn without(self, file: &str) -> Host {
            fs::remove_file(self.0.path().join(file)).unwrap();
            self
        }

        fn node(&self) -> NodeSettings {
            let places = Places {
                config: self.0.path().to_owned(),
                name: Some("n1".to_owned()),
                state: self.0.path().join("state"),
                ocf_root: "/".into(),
                fence_agents: "/".into(),
                ipc_directory: None,
                schema: String::new(),
                watchdog: None,
                log: LogSettings::default(),
            };
            NodeSettings::read(&places).unwrap()
        }

        /// Each expected text is part of one finding.
        #[track_caller]
        fn expect(&self, variables: &[(&str, &str)], errors: &[&str], warnings: &[&str]) {
            let environment = variables.iter().copied().collect();
            let mut found = Findings::default();
            let sbd = Sbd::below(self.0.path(), &environment);
            check_host(&self.node(), &environment, &sbd, &mut found);
            for (messages, parts) in [(found.errors(), errors), (found.warnings(), warnings)] {
                assert_eq!(messages.len(), parts.len(), "{found:?}");
                assert!(
                    messages.iter().zip(parts).all(|(all, part)| all.contains(part)),
                    "{found:?}"
                );
            }
        }
    }

    #[test]
    fn a_disabled_sbd_has_no_effect() {
        Host::new(PACKAGED).expect(&[], &[], &[]);
        Host::new("SBD_DEVICE=/dev/sdx").expect(&[], &[], &["SBD_DEVICE=/dev/sdx has no effect"]);
        Host::new(PACKAGED).without("usr/sbin/sbd").expect(&[], &[], &["/etc/default/pacemaker"]);
        Host::new("").expect(&[("SBD_DEVICE", "/dev/sdx")], &["sbd does not run"], &[]);
    }

    #[test]
    fn what_stops_the_start_of_an_enabled_sbd_is_an_error() {
        let enabled = |more: &str| Host::new(&format!("{PACKAGED}{more}")).with(ENABLED, "");
        let soft = |more: &str| enabled(&format!("SBD_WATCHDOG_DEV=/dev/null\n{more}"));
        let unguarded = "no watchdog device";
        enabled("").expect(&[], &["cannot use the watchdog /dev/watchdog"], &[]);
        soft("").expect(&[], &[], &[unguarded]);
        soft("SBD_PACEMAKER=no").expect(&[], &["needs SBD_PACEMAKER=yes"], &[unguarded]);
        soft("SBD_WATCHDOG_TIMEOUT=soon").expect(&[], &["watchdog timeout"], &[unguarded]);
        soft("SBD_DEVICE=/a;/b").with("a", "").expect(&[], &["/b not found"], &[unguarded]);
        let three = soft("SBD_DEVICE=/a;/b;/c").with("a", "").with("b", "");
        three.expect(&[], &[], &[unguarded, "/c not found"]);
        let typos = soft("SBD_DEVICES=/a\nSBD_OPTS=-n other");
        typos.expect(&[], &[], &["SBD_DEVICES", unguarded, "-n n1"]);
        let pacemaker = soft("").without("etc/understudy/unit-aliases/corosync.service");
        pacemaker.expect(&[], &["would not start it"], &[unguarded]);
    }

    #[test]
    fn without_a_disk_the_watchdog_must_outlast_the_quorum_device() {
        let device =
            "device {\n model: net\n votes: 1\n net {\n host: 127.0.0.3\n }\n }\n provider";
        let second = "nodelist {\n node {\n nodeid: 2\n name: n2\n ring0_addr: 127.0.0.2\n }";
        let file = CONFIGURATION.replace("provider", device).replace("nodelist {", second);
        for (setting, errors) in [
            ("SBD_WATCHDOG_TIMEOUT=29", &["at least quorum.device.sync_timeout (30 s)"][..]),
            ("SBD_WATCHDOG_TIMEOUT=30", &[]),
            ("SBD_DEVICE=/a", &[]),
        ] {
            let host = Host::new(&format!("{PACKAGED}SBD_WATCHDOG_DEV=/dev/null\n{setting}"));
            let host = host.with(ENABLED, "").with("a", "").with("corosync.conf", &file);
            host.expect(&[], errors, &["no watchdog device"]);
        }
    }

    #[test]
    fn a_running_sbd_passes_under_either_stack() {
        let pacemaker = Host::new(PACKAGED).without("etc/understudy/unit-aliases/corosync.service");
        pacemaker.with(ENABLED, "").with("run/sbd.pid", "7").with("proc/7/comm", "sbd").expect(
            &[],
            &[],
            &[],
        );
    }

    #[test]
    fn the_nodes_own_watchdog_is_checked_without_opening_it() {
        let host = Host::new("");
        for (device, error) in
            [("/no/such/device", "No such file"), ("/dev/null", "not a watchdog")]
        {
            host.expect(&[("SBD_WATCHDOG_DEV", device)], &[error], &[]);
        }
        host.expect(&[("SBD_WATCHDOG_TIMEOUT", "1500ms")], &["whole number of seconds"], &[]);
    }

    #[test]
    fn a_watchdog_timeout_in_the_cib_needs_a_watchdog_that_fits() {
        let cib = Document::parse(
            "<cib><configuration><crm_config><cluster_property_set id='o'>\
             <nvpair id='w' name='stonith-watchdog-timeout' value='10s'/>\
             </cluster_property_set></crm_config><nodes/><resources/></configuration></cib>",
        );
        let (cib, mut node) = (cib.unwrap(), Host::new("").node());
        // Independent of sbd on the host that runs the test.
        node.ipc = Place::Directory("/".into());
        for (device, timeout, errors) in [("", "", 1), ("/dev/w", "5", 0), ("/dev/w", "6", 1)] {
            let variables = [("SBD_WATCHDOG_DEV", device), ("SBD_WATCHDOG_TIMEOUT", timeout)];
            let mut findings = Findings::default();
            check_cib(&node, &variables.into_iter().collect(), &cib, &mut findings);
            assert_eq!(findings.errors().len(), errors, "{device} {timeout}");
        }
    }
}
