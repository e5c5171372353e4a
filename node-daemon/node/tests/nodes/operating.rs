//! Policies, maintenance and the watchdog.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use cluster_lab::{TIMEOUT, wait_until};
use cluster_node::cluster_client::cib::Cib;
use cluster_node::cluster_client::{Place, Status, now};
use cluster_node::{Error, Event, Outcome};
use cluster_policy::{Context, Policy, plan};

use crate::bed::{Bed, NAMES, POWER, await_on, policy_event, writer};

/// The directory of a test that runs under `strace`.
const TRACED: &str = "TRACED_TEST_DIRECTORY";

#[test]
fn a_newer_policy_takes_effect_by_apply_and_not_by_a_restart() {
    let bed = Bed::new(3);
    let mut nodes = bed.start_all(&writer(""));
    let status = await_on(&nodes[0], "writer", "anna");
    assert!(status.cib().to_xml().contains("understudy-self-healing"), "the defaults of init");
    bed.record.take_until("start writer anna");

    let newer = format!(
        "{POWER}resource.recorder = {{ agent = 'ocf:rust:Probe', renamed-from = 'writer', prefers.bert = 10 }}"
    );
    nodes[2].shutdown(TIMEOUT).unwrap();
    nodes[2] = bed.start("cleo", &newer);
    assert!(matches!(policy_event(&nodes[2]), Event::PolicyNotApplied(_)));
    assert!(nodes[2].client().wait_idle(TIMEOUT).unwrap().is_running("writer"));

    let unknown = nodes[2].apply(newer.replace("Probe", "Missing"), TIMEOUT);
    assert!(
        matches!(&unknown, Err(Error::Policy(text)) if text.contains("ocf:rust:Missing")),
        "{unknown:?}"
    );
    assert_eq!(nodes[2].apply(&newer, TIMEOUT), Ok(Outcome::Running));
    assert_eq!(
        bed.record.take_until("start recorder bert"),
        ["stop writer anna", "start recorder bert"]
    );
}

#[test]
fn a_controller_of_its_own_cannot_apply_an_agent_that_the_nodes_lack() {
    let bed = Bed::new(3);
    let nodes = bed.start_all(&writer(""));
    await_on(&nodes[0], "writer", "anna");
    let mut store =
        Cib::connect(&Place::Directory(bed.directory.path().join("bert")), "controller").unwrap();
    let mut apply = |text: String| {
        let cib = nodes[1].client().wait_idle(TIMEOUT).unwrap().cib().clone();
        let plan =
            plan(&Policy::parse(text.as_bytes()).unwrap(), &cib, &Context::at(now())).unwrap();
        assert!(plan.verification.passes());
        plan.apply(&mut store, None, 0).map(drop).map_err(|error| error.to_string())
    };
    assert!(
        apply(writer("").replace("Probe", "Missing")).unwrap_err().contains("ocf:rust:Missing")
    );
    assert_eq!(apply(writer("").replace("anna", "cleo")), Ok(()));
    await_on(&nodes[0], "writer", "cleo");
}

#[test]
fn a_node_that_leaves_in_maintenance_is_not_fenced_and_its_resource_returns() {
    let (bed, policy) = (Bed::new(3), writer(""));
    let mut nodes = bed.start_all(&policy);
    bed.record.take_until("start writer anna");
    nodes[1].set_maintenance(None, true, TIMEOUT).unwrap();
    nodes[0].shutdown(TIMEOUT).unwrap();
    nodes[0] = bed.start("anna", &policy);
    assert_eq!(policy_event(&nodes[0]), Event::PolicyInEffect);
    nodes[1].set_maintenance(None, false, TIMEOUT).unwrap();
    assert_eq!(
        bed.record.take_until("start writer anna"),
        ["stop writer anna", "start writer anna"]
    );
}

/// The devices are files, and `strace` answers their ioctls.
#[test]
#[ignore = "needs strace"]
fn the_watchdog_is_disarmed_on_request_and_not_by_a_kill() {
    let devices_in =
        |path: &Path| NAMES.map(|name| path.join("bed").join(name).join("simulated-watchdog"));
    let Some(parent) = env::var_os(TRACED) else {
        let (parent, mut strace) = (tempfile::tempdir().unwrap(), Command::new("strace"));
        strace.args(
            "-f --seccomp-bpf -qq -o /dev/null -e trace=ioctl -e inject=ioctl:retval=0".split(' '),
        );
        devices_in(parent.path()).iter().for_each(|device| _ = strace.arg("-P").arg(device));
        strace.arg(env::current_exe().unwrap()).args(["--ignored", "the_watchdog_is_disarmed"]);
        return assert!(strace.env(TRACED, parent.path()).status().unwrap().success());
    };
    let directory = tempfile::Builder::new().prefix("bed").rand_bytes(0).tempdir_in(&parent);
    let bed = Bed { directory: directory.unwrap(), ..Bed::new(3) };
    let (nodes, devices) = (bed.start_all(&writer("")), devices_in(parent.as_ref()));
    devices.iter().for_each(|device| fs::write(device, "").unwrap());
    nodes[0].enable_watchdog("/dev/simulated", Duration::from_secs(10)).unwrap();
    wait_until("keepalives", || devices.iter().all(|device| !fs::read(device).unwrap().is_empty()));
    nodes[2].kill();
    bed.record.take_until("off power cleo");
    nodes[1].disable_watchdog().unwrap();
    let is_disarmed = devices.map(|device| fs::read(device).unwrap().ends_with(b"V"));
    assert_eq!(is_disarmed, [true, true, false]);
}

#[test]
fn a_resource_gets_the_value_of_a_stored_secret() {
    let bed = Bed::new(1);
    let secrets = bed.directory.path().join("anna/secrets/writer");
    fs::create_dir_all(&secrets).unwrap();
    fs::write(secrets.join("pin"), "1234").unwrap();
    fs::write(secrets.join("pin.sign"), cib_model::digest::md5_hex("1234")).unwrap();
    let nodes = bed.start_all(&writer("params.pin = 'lrm://'"));
    let length = |status: &Status| status.node("anna")?.attributes.get("pin-length").cloned();
    let status = nodes[0].client().wait_until(TIMEOUT, |status| length(status).is_some()).unwrap();
    assert_eq!(length(&status).unwrap(), "4");
}
