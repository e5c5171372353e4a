//! Debian's fence agents with what they talk to: a management controller that `ipmi_sim` plays, a node that
//! writes its memory to disk, a network that is there or not.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::lone::{Lone, SECRET};
use fencing::agent::Action;
use fencing::fencer::Request;
use fencing::name::{DeviceId, NodeName};
use fencing::process::AGENT_DIRECTORY;
use fencing::secret::Parameters;
use fencing::topology::{LevelDefinition, LevelTarget};

fn need(programs: &[&str]) {
    let missing: Vec<&&str> =
        programs.iter().filter(|program| !Path::new(program).exists()).collect();
    assert!(missing.is_empty(), "needs {missing:?}; see fencing/tests/install-agents.sh");
}

/// A machine that is on while there is a file, and the controller that turns it on and off.
struct Machine {
    controller: Child,
    directory: tempfile::TempDir,
    port: u16,
}

/// Called by the controller as `NUMBER get power` or `NUMBER set power 0`.
const SWITCH: &str = "#!/bin/sh
on=${0%/*}/on
case \"$2 $3 $4\" in
'get power '*) if [ -e \"$on\" ]; then echo power:1; else echo power:0; fi ;;
'set power 1') touch \"$on\" ;;
'set power 0') rm -f \"$on\" ;;
esac
";

impl Machine {
    fn new() -> Machine {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        let port = cluster_lab::reserve_port();
        let switch = at("switch").display().to_string();
        let configuration = format!(
            "name \"machine\"\nset_working_mc 0x20\nstartlan 1\naddr 127.0.0.1 {port}\npriv_limit admin\n\
             allowed_auths_admin md5\nguid a123456789abcdefa123456789abcdef\nendlan\n\
             chassis_control \"{switch} 0x20\"\nuser 2 true \"root\" \"{SECRET}\" admin 10 md5\n"
        );
        std::fs::write(at("lan.conf"), configuration).unwrap();
        let commands = "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\nmc_enable 0x20\n";
        std::fs::write(at("commands"), commands).unwrap();
        std::fs::write(at("script"), SWITCH).unwrap();
        // Installed by another process, so that no child of this one has it open for writing.
        let script = at("script");
        let installed = Command::new("install").arg("-m755").arg(&script).arg(&switch).status();
        assert!(installed.unwrap().success());
        std::fs::create_dir(at("state")).unwrap();
        std::fs::write(at("on"), "").unwrap();
        let controller = Command::new("/usr/bin/ipmi_sim")
            .args([Path::new("-n"), Path::new("-c"), &at("lan.conf")])
            .args([Path::new("-f"), &at("commands"), Path::new("-s"), &at("state")])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        Machine { controller, directory, port }
    }

    fn is_on(&self) -> bool {
        self.directory.path().join("on").exists()
    }

    fn device(&self, password: &str) -> Parameters {
        Parameters::new()
            .with("pcmk_host_list", "n1")
            .with("ip", "127.0.0.1")
            .with("ipport", self.port.to_string())
            .with("username", "root")
            .with("password", password)
            .with("lanplus", "1")
            .with("cipher", "3")
            .with("power_wait", "0")
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let _ = self.controller.kill();
        let _ = self.controller.wait();
    }
}

#[test]
#[ignore = "needs Debian's fence agents and ipmi_sim"]
fn a_machine_is_turned_off_and_on_by_its_management_controller() {
    need(&["/usr/sbin/fence_ipmilan", "/usr/bin/ipmi_sim", "/usr/bin/ipmitool"]);
    let machine = Machine::new();
    let mut lone = Lone::new(Path::new(AGENT_DIRECTORY));
    lone.device("stranger", "fence_ipmilan", machine.device("wrong"));
    let refused = lone.fence(Action::Off, "n1", 30);
    assert!(!refused.is_ok() && machine.is_on(), "{refused:?}");
    lone.ask(Request::RemoveDevice(DeviceId::new("stranger").unwrap()));
    lone.device("bmc", "fence_ipmilan", machine.device(SECRET));
    assert!(lone.execute("bmc", Action::Monitor, None, 60).outcome.is_ok());
    for (action, on) in [(Action::Off, false), (Action::On, true), (Action::Reboot, true)] {
        let outcome = lone.fence(action, "n1", 60);
        assert!(outcome.is_ok(), "{action}: {outcome:?}");
        assert_eq!(machine.is_on(), on, "after {action}");
        let status = lone.execute("bmc", Action::Status, Some("n1"), 60).outcome;
        assert_eq!(status.exit, if on { 0 } else { 2 }, "after {action}: {status:?}");
    }
}

/// Whoever cannot reach the outside is the one that is cut off, and fences nobody.
#[test]
#[ignore = "needs Debian's fence agents and ipmi_sim"]
fn who_has_no_network_does_not_get_to_the_power_switch() {
    let needed = [
        "/usr/sbin/fence_heuristics_ping",
        "/usr/bin/ping",
        "/usr/sbin/fence_ipmilan",
        "/usr/bin/ipmi_sim",
        "/usr/bin/ipmitool",
    ];
    need(&needed);
    let machine = Machine::new();
    let mut lone = Lone::new(Path::new(AGENT_DIRECTORY));
    lone.device("bmc", "fence_ipmilan", machine.device(SECRET));
    let device = |name: &str| DeviceId::new(name).unwrap();
    let level = LevelDefinition {
        id: "first".to_owned(),
        target: Some(LevelTarget::Name(NodeName::new("n1").unwrap())),
        index: 1,
        devices: vec![device("outside"), device("bmc")],
    };
    lone.ask(Request::RegisterLevel(level));
    // The first is a name that nobody will ever have.
    for (target, reached) in [("nowhere.invalid", false), ("127.0.0.1", true)] {
        let parameters = Parameters::new()
            .with("pcmk_host_list", "n1")
            .with("pcmk_off_retries", "1")
            .with("ping_targets", target)
            .with("ping_count", "1")
            .with("ping_good_count", "1")
            .with("ping_timeout", "1");
        lone.device("outside", "fence_heuristics_ping", parameters);
        let outcome = lone.fence(Action::Off, "n1", 60);
        assert_eq!(outcome.is_ok(), reached, "{outcome:?}");
        assert_eq!(machine.is_on(), !reached);
    }
}

#[test]
#[ignore = "needs Debian's fence agents and ipmi_sim"]
fn a_node_that_writes_its_memory_to_disk_says_that_it_is_gone() {
    const SENDER: &str = "/usr/libexec/fence-agents/fence_kdump_send";
    need(&["/usr/sbin/fence_kdump", SENDER]);
    let port = cluster_lab::reserve_port().to_string();
    let mut lone = Lone::new(Path::new(AGENT_DIRECTORY));
    let parameters = Parameters::new()
        .with("pcmk_host_list", "localhost")
        .with("pcmk_off_retries", "1")
        .with("family", "ipv4")
        .with("ipport", &port)
        .with("timeout", "3");
    lone.device("dump", "fence_kdump", parameters);
    let began = Instant::now();
    assert!(!lone.fence(Action::Off, "localhost", 30).is_ok(), "nobody said anything");
    assert!(began.elapsed() >= Duration::from_secs(2));
    let mut sender = Command::new(PathBuf::from(SENDER))
        .args(["-p", &port, "-i", "1", "-c", "60", "127.0.0.1"])
        .spawn()
        .unwrap();
    let outcome = lone.fence(Action::Off, "localhost", 30);
    let _ = sender.kill();
    let _ = sender.wait();
    assert!(outcome.is_ok(), "{outcome:?}");
}
