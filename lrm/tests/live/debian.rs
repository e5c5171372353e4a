//! Agents of Debian's packages, with the servers they manage: metadata, validation, start, monitors,
//! stop. `tests/install-agents.sh` installs them.

mod network;
mod servers;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use lrm::driver::AgentPaths;
use lrm::metadata::AgentMetadata;
use rustix::process::{Signal, getpgid, kill_process_group};

use crate::rig::{Rig, has_program, needs, request};

const OCF_ROOT: &str = "/usr/lib/ocf";

/// Servers take their time, on a loaded machine above all.
const SLOWLY: Duration = Duration::from_secs(90);

/// A rig with the system's agents, and in front of them those in `agents` in its scratch directory.
pub fn rig(agents: &[&str], programs: &[&str]) -> Rig {
    for agent in agents {
        needs(agent, Path::new(OCF_ROOT).join("resource.d").join(agent).exists());
    }
    for program in programs {
        needs(program, has_program(program));
    }
    needs("root", programs.is_empty() || rustix::process::geteuid().is_root());
    Rig::with(|config, scratch| {
        config.paths = AgentPaths::below(OCF_ROOT.into());
        config.paths.ocf.insert(0, scratch.join("agents"));
        // Agents for Debian's servers look for their tools where root has them.
        let path = std::env::var("PATH").unwrap_or_default() + ":/usr/sbin:/sbin";
        config.environment.push(("PATH".into(), Some(path.into())));
    })
}

fn run_expect(rig: &mut Rig, action: &str, parameters: &[(&str, &str)], expected: &str) {
    let key = format!("r_{action}");
    let mut request = request(&key, parameters);
    request.timeout = SLOWLY;
    rig.execute(request).unwrap();
    rig.expect_within(&key, expected, SLOWLY);
}

/// Ends whatever a failed test left running.
struct Stop<'a, 'p>(&'a mut Rig, &'a [(&'p str, &'p str)]);

impl Drop for Stop<'_, '_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let _ = self.0.execute(request("r_stop_0", self.1));
            self.0.pass(Duration::from_secs(5));
        }
    }
}

/// The agent's whole life; `while_running` is called while it runs.
fn live(
    rig: &mut Rig,
    agent: &str,
    parameters: &[(&str, &str)],
    validates: bool,
    while_running: impl FnOnce(),
) {
    let text = rig.metadata(agent).unwrap();
    let metadata = AgentMetadata::from_xml(&text).unwrap();
    assert_eq!(Some(metadata.name.as_str()), agent.rsplit(':').next());
    for (name, _) in parameters {
        let known = metadata.parameters.iter().any(|parameter| parameter.name == *name);
        assert!(known, "{agent} has no parameter {name}");
    }
    rig.register("r", agent);
    if validates {
        run_expect(rig, "validate-all_0", parameters, "OK/Done");
    }
    run_expect(rig, "monitor_0", parameters, "Not running/Done");
    let rig = Stop(rig, parameters);
    run_expect(rig.0, "start_0", parameters, "OK/Done");
    run_expect(rig.0, "monitor_0", parameters, "OK/Done");
    while_running();
    run_expect(rig.0, "monitor_200", parameters, "OK/Done");
    rig.0.expect("r_monitor_200", "OK/Done");
    run_expect(rig.0, "stop_0", parameters, "OK/Done");
    run_expect(rig.0, "monitor_0", parameters, "Not running/Done");
}

/// Starts the resource of [`live`] again, calls `before`, and expects an early monitor when the process in `pid_file`
/// is killed with its process group.
fn crash(
    rig: &mut Rig,
    parameters: &[(&str, &str)],
    pid_file: &str,
    before: impl FnOnce(&mut Rig),
) {
    let rig = Stop(rig, parameters);
    run_expect(rig.0, "start_0", parameters, "OK/Done");
    rig.0.watch(parameters);
    before(rig.0);
    let group = getpgid(Some(rig.0.pid(pid_file))).unwrap();
    kill_process_group(group, Signal::KILL).unwrap();
    rig.0.expect_failure();
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn pacemaker_dummy() {
    let mut rig = rig(&["pacemaker/Dummy"], &[]);
    let state = format!("{}/state", rig.dir());
    let parameters = [("state", state.as_str())];
    live(&mut rig, "ocf:pacemaker:Dummy", &parameters, true, || {
        assert!(Path::new(&state).exists());
    });
    run_expect(&mut rig, "frobnicate_0", &parameters, "Unimplemented/Done");
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn heartbeat_dummy() {
    let mut rig = rig(&["heartbeat/Dummy"], &[]);
    let state = format!("{}/state", rig.dir());
    live(&mut rig, "ocf:heartbeat:Dummy", &[("state", &state)], true, || ());
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn heartbeat_delay() {
    let mut rig = rig(&["heartbeat/Delay"], &[]);
    let delays = [("startdelay", "0"), ("stopdelay", "0"), ("mondelay", "0")];
    live(&mut rig, "ocf:heartbeat:Delay", &delays, true, || ());
}

/// Like ClusterMon, an agent that keeps a program of any kind running.
#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn heartbeat_anything() {
    let mut rig = rig(&["heartbeat/anything"], &["su"]);
    let pidfile = format!("{}/pid", rig.dir());
    let parameters =
        [("binfile", "/bin/sleep"), ("cmdline_options", "1000"), ("pidfile", pidfile.as_str())];
    live(&mut rig, "ocf:heartbeat:anything", &parameters, true, || {
        let pid = std::fs::read_to_string(&pidfile).unwrap();
        assert!(crate::rig::is_alive(&pid));
    });
    crash(&mut rig, &parameters, "pid", |_| ());
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn pacemaker_stateful() {
    let mut rig = rig(&["pacemaker/Stateful"], &[]);
    let state = format!("{}/state", rig.dir());
    let parameters = [("state", state.as_str())];
    rig.register("r", "ocf:pacemaker:Stateful");
    run_expect(&mut rig, "monitor_0", &parameters, "Not running/Done");
    run_expect(&mut rig, "start_0", &parameters, "OK/Done");
    run_expect(&mut rig, "monitor_0", &parameters, "OK/Done");
    run_expect(&mut rig, "promote_0", &parameters, "OK/Done");
    run_expect(&mut rig, "monitor_0", &parameters, "Promoted/Done");
    run_expect(&mut rig, "demote_0", &parameters, "OK/Done");
    run_expect(&mut rig, "monitor_0", &parameters, "OK/Done");
    run_expect(&mut rig, "stop_0", &parameters, "OK/Done");
    run_expect(&mut rig, "monitor_0", &parameters, "Not running/Done");
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn list_ocf_providers() {
    let rig = rig(&["heartbeat/Dummy", "pacemaker/ping"], &[]);
    let paths = rig.driver.paths();
    let providers = paths.providers();
    for provider in ["heartbeat", "pacemaker"] {
        assert!(providers.iter().any(|name| name == provider), "{providers:?}");
    }
    for (agent, its) in [("ping", &["pacemaker"][..]), ("DUMMY", &["heartbeat", "pacemaker"])] {
        assert_eq!(paths.providers_of(agent), its, "{agent}");
    }
    assert_eq!(paths.providers_of("no-such-agent"), [] as [&str; 0]);
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn all_installed_agents_have_metadata_that_is_read() {
    let mut rig = rig(&["heartbeat/Dummy", "pacemaker/Dummy"], &[]);
    let mut read = 0;
    for provider in ["heartbeat", "pacemaker"] {
        for kind in rig.driver.paths().ocf_agents(Some(provider)) {
            // An agent whose interpreter or library is missing prints nothing.
            let Ok(text) = rig.metadata(&format!("ocf:{provider}:{kind}")) else { continue };
            let metadata = AgentMetadata::from_xml(&text);
            let metadata = metadata.unwrap_or_else(|error| panic!("{provider}:{kind}: {error}"));
            assert!(metadata.actions.iter().any(|action| action.name == "start"), "{kind}");
            read += 1;
        }
    }
    assert!(read > 50, "only {read} agents described themselves");
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn a_symbolic_link() {
    let mut rig = rig(&["heartbeat/symlink"], &[]);
    let (link, target) = (format!("{}/link", rig.dir()), format!("{}/target", rig.dir()));
    std::fs::write(&target, "there").unwrap();
    let parameters = [("link", link.as_str()), ("target", target.as_str())];
    live(&mut rig, "ocf:heartbeat:symlink", &parameters, true, || {
        assert_eq!(std::fs::read_to_string(&link).unwrap(), "there");
    });
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn filesystem_in_memory() {
    let mut rig = rig(&["heartbeat/Filesystem"], &["mount", "modprobe"]);
    let mountpoint = format!("{}/mnt", rig.dir());
    let parameters = [("device", "tmpfs"), ("directory", mountpoint.as_str()), ("fstype", "tmpfs")];
    live(&mut rig, "ocf:heartbeat:Filesystem", &parameters, true, || {
        let mounts = std::fs::read_to_string("/proc/mounts").unwrap();
        assert!(mounts.contains(&format!("tmpfs {mountpoint} tmpfs")));
    });
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn filesystem_on_a_loop_device() {
    let needed = ["mount", "modprobe", "mkfs.ext4", "losetup"];
    let mut rig = rig(&["heartbeat/Filesystem"], &needed);
    let (image, mountpoint) = (format!("{}/image", rig.dir()), format!("{}/mnt", rig.dir()));
    std::fs::File::create(&image).unwrap().set_len(16 << 20).unwrap();
    let made = Command::new("/sbin/mkfs.ext4").args(["-q", &image]).status().unwrap();
    assert!(made.success());
    let parameters = [
        ("device", image.as_str()),
        ("directory", mountpoint.as_str()),
        ("fstype", "ext4"),
        ("options", "loop"),
    ];
    live(&mut rig, "ocf:heartbeat:Filesystem", &parameters, true, || {
        std::fs::write(Path::new(&mountpoint).join("file"), "kept").unwrap();
    });
}
