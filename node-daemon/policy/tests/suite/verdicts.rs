//! Verdicts that depend on fencing, votes and time.

use cib_model::DateTime;
use cluster_policy::{Context, Policy, Simulation, Verdict, verify};
use policy_engine::survey::{Depth, Survey};

const TWO: &str = "nodes = ['a', 'b']";
const THREE: &str = "nodes = ['a', 'b', 'c']";
const FOUR: &str = "nodes = ['a', 'b', 'c', 'd']";
const TWO_NODE: &str = "assume.two-node = true";
const WATCHDOG: &str = "options.fencing-watchdog-timeout = '10s'";
const POWER: &str = "resource.power.agent = 'stonith:fence_apc'\nresource.power.params.ip = 'pdu'";
const ALL: &str = "resource.power.params.pcmk_host_list = 'a b c d'";
const NOT_B: &str = "resource.power.params.pcmk_host_list = 'a c'";
const KDUMP: &str =
    "resource.kdump = { agent = 'stonith:fence_kdump', params.pcmk_host_list = 'a b c' }";

/// A Sunday at noon.
fn now() -> DateTime {
    DateTime::from_epoch(1_789_905_600, 0)
}

fn policy(lines: &[&str], expectation: &str) -> String {
    let web = "resource.web.agent = 'systemd:web'\nresource.web.monitor = '10s'\nresource.web.prefers.b = 50";
    format!("{web}\n{}\n[[expect]]\nsurvives = 'web'\n{expectation}", lines.join("\n"))
}

/// `wanted` is the verdict, and after a colon a part of its reason or assumptions.
#[track_caller]
fn check(expectation: &str, lines: &[&str], wanted: &str) {
    let text = policy(lines, expectation);
    let (policy, context) = (Policy::parse(text.as_bytes()).unwrap(), Context::at(now()));
    let verification = verify(&policy, &context).unwrap();
    let result = &verification.expectations[0];
    let shown = format!("{result} {:?}", result.assumed);
    let (verdict, part) = wanted.split_once(": ").unwrap_or((wanted, ""));
    assert!(shown.starts_with(verdict) && shown.contains(part), "{text}\n{shown}");
    assert!(
        !["not checked", "conditional"].contains(&verdict) || verification.passes(),
        "{verification:?}"
    );
    if expectation.is_empty() {
        let cluster = Simulation::from_policy(&policy).unwrap().at(now());
        let surveyor =
            cluster.survey(&Survey { nodes: Depth::Single, ..Survey::default() }).unwrap();
        let mut predictions = surveyor
            .scenarios()
            .iter()
            .map(|scenario| cluster.fail_nodes(scenario.nodes()).unwrap());
        assert_eq!(
            predictions.all(|prediction| prediction.verdict() == Verdict::Survives),
            result.holds(),
            "the predictions differ: {text}"
        );
        let mut outcomes = surveyor.scenarios().iter().map(|it| surveyor.run(it));
        let is_harmless = outcomes.all(|(it, basis)| it.is_harmless() && basis.is_certain());
        let runs = surveyor.services().contains(&"web");
        assert_eq!(runs && is_harmless, result.holds(), "the survey differs: {text}");
    }
}

fn level(index: u8, devices: &str) -> String {
    format!("[[fencing-level]]\ntarget = 'b'\nindex = {index}\ndevices = [{devices}]")
}

fn board(node: &str, address: &str) -> String {
    format!(
        "resource.ipmi-{node} = {{ agent = 'stonith:fence_ipmilan', params = {{ pcmk_host_list = '{node}', ip = '{address}' }} }}"
    )
}

#[test]
fn the_fencer_decides_who_is_fenced() {
    check("", &[THREE, POWER, ALL], "ok: the fence devices work");
    check("", &[THREE, POWER], "conditional: pcmk_host_list");
    check("", &[THREE, POWER, NOT_B], "broken: no enabled fence device");
    check("", &[THREE, POWER, "resource.power.meta.target-role = 'Stopped'"], "broken");
    check("", &[THREE, POWER, ALL, "resource.power.avoids = ['a', 'c']"], "broken: may use power");
    check("", &[THREE, POWER, ALL, &level(1, "'powre'")], "broken: level 1 needs powre");
    let action = |name| format!("resource.power.params.pcmk_reboot_action = '{name}'");
    check("", &[THREE, POWER, ALL, &action("of")], "conditional: custom action");
    check("", &[THREE, POWER, ALL, &action("off")], "ok");
    let ping = &KDUMP.replace("fence_kdump", "fence_heuristics_ping").replace("kdump", "ping");
    check("", &[THREE, ping], "broken: leaves a running");
    check("", &[THREE, KDUMP], "broken: kernel crash");
    check("", &[THREE, POWER, ALL, KDUMP, &level(1, "'kdump'"), &level(2, "'power'")], "ok");
    check("", &[THREE, POWER, ALL, KDUMP, &level(1, "'kdump', 'power'")], "broken");
    let remote = "resource.r = { agent = 'ocf:pacemaker:remote', monitor = '30s' }\nresource.web.prefers.r = 90";
    check("", &[THREE, POWER, ALL, remote], "broken: fencing of r");
    check("", &[THREE, POWER, "resource.power.params.pcmk_host_list = 'a b c r'", remote], "ok");
}

#[test]
fn a_device_that_may_switch_another_node_breaks_survival() {
    let (a, b) = (&board("a", "192.0.2.1"), &board("b", "192.0.2.2"));
    check("", &[THREE, a, b, &board("c", "192.0.2.3")], "ok");
    check("", &[THREE, a, b, &board("c", "192.0.2.1")], "broken: same management board");
    let map = |plugs| format!("resource.power.params.pcmk_host_map = '{plugs}'");
    check("", &[THREE, POWER, &map("a:1;b:2;c:3")], "ok");
    check("", &[THREE, POWER, &map("a:1;b:2;c:1")], "broken: same plug");
    check("", &[THREE, POWER, &map("a:c;b:b;c:a")], "broken: switch off c instead");
}

#[test]
fn a_watchdog_needs_its_timeout_and_exclusive_quorum() {
    check("", &[THREE, WATCHDOG], "ok: watchdog resets it");
    check("", &[THREE, WATCHDOG, "assume.watchdog = false"], "broken");
    check("", &[THREE, POWER, NOT_B, "options.have-watchdog = true"], "broken");
    check("", &[TWO, WATCHDOG, TWO_NODE], "broken: with two_node");
    check("", &[TWO, WATCHDOG, "assume.quorum-device = 'ffsplit'"], "ok");
    let ignore = "options.no-quorum-policy = 'ignore'";
    check("node-failures = 2", &[THREE, POWER, ALL, ignore], "ok");
    check("node-failures = 2", &[THREE, POWER, ALL, ignore, WATCHDOG], "broken: watchdog resets c");
}

#[test]
fn the_votes_decide_quorum() {
    check("", &[TWO, POWER, ALL], "conditional: two_node");
    check("", &[TWO, POWER, ALL, TWO_NODE], "ok: [assume]");
    check("", &[TWO, POWER, ALL, "assume.two-node = false"], "broken: 1 of the 2 votes");
    check("", &[TWO, POWER, ALL, "assume.tie-breaker = 'b'"], "broken: when b fails");
    check("", &[THREE, POWER, ALL, "assume.votes.c = 2"], "broken: when c fails");
    let device = |algorithm| format!("assume.quorum-device = '{algorithm}'");
    check("node-failures = 2", &[FOUR, POWER, ALL], "broken");
    check("node-failures = 2", &[FOUR, POWER, ALL, &device("ffsplit")], "ok");
    check("node-failures = 3", &[FOUR, POWER, ALL, &device("ffsplit")], "broken");
    check("node-failures = 3", &[FOUR, POWER, ALL, &device("lms")], "ok");
}

#[test]
fn a_split_needs_a_winner() {
    let split = "failure = 'split'";
    let two = |more, wanted| check(split, &[TWO, POWER, ALL, TWO_NODE, more], wanted);
    two("", "broken: power each other off");
    two("resource.power.params.pcmk_delay_base = '5s'", "broken: power each other off");
    two("resource.power.params.pcmk_delay_base = 'a:5s;b:0s'", "ok: lead of 5 s");
    two("resource.power.params.pcmk_delay_max = '9s'", "not checked: random");
    two("options.priority-fencing-delay = '15s'\nresource.web.meta.priority = 1", "ok: 15 s");
    two("options.fencing-enabled = false", "broken: split brain");
    two("options.understudy-fence-race-delay = '10s'", "ok: lead of 10 s");
    two(
        "options.understudy-fence-race-delay = '9s'\nresource.power.params.pcmk_delay_base = 'b:9s'",
        "ok: lead of 9 s",
    );
    check(split, &[TWO, POWER, ALL, "assume.quorum-device = 'ffsplit'"], "ok");
    check(split, &[THREE, POWER, ALL], "ok");
    check(split, &[THREE, WATCHDOG], "ok");
    check(split, &[THREE, POWER, NOT_B], "broken: when b is cut off");
}

#[test]
fn a_failed_start_or_stop_is_recovered_elsewhere() {
    check("failure = 'start'", &[THREE, POWER, ALL], "ok");
    check(
        "failure = 'start'",
        &[THREE, POWER, ALL, "resource.web.avoids = ['a', 'c']"],
        "broken: cannot start",
    );
    check("failure = 'stop'", &[THREE, POWER, ALL], "ok");
    check("failure = 'stop'", &[THREE, WATCHDOG], "ok");
    check("failure = 'stop'", &[THREE, POWER, NOT_B], "broken: cannot stop");
    check("failure = 'stop'", &[THREE, "options.fencing-enabled = false"], "broken: cannot stop");
}

#[test]
fn date_rules_are_checked_when_they_change() {
    let ban = |rule| format!("[[location]]\nresource = 'web'\nscore = -inf\nrule = {{ {rule} }}");
    let (weekdays, later) = (&ban("calendar.weekdays = '1-5'"), &ban("date.after = 2026-10-20"));
    check("", &[THREE, POWER, ALL, weekdays], "ok: date rules stay");
    check("days = 7", &[THREE, POWER, ALL, weekdays], "broken: at 2026-09-21 00:00:00");
    check("days = 7", &[THREE, POWER, ALL, later], "ok");
    check("days = 60", &[THREE, POWER, ALL, later], "broken: at 2026-10-20");
}

#[test]
fn fencing_mistakes_are_findings() {
    for (lines, wanted) in [
        (&[TWO, POWER, ALL][..], &["fence-race"][..]),
        (&[TWO, POWER, ALL, "resource.power.params.pcmk_delay_max = '9s'"], &[]),
        (&[TWO, POWER, ALL, "assume.quorum-device = 'lms'"], &[]),
        (&[THREE, WATCHDOG], &[]),
        (&[THREE, POWER, NOT_B, &board("b", "one")], &["power-loss"]),
        (&[THREE, POWER, ALL, &board("b", "one"), &level(1, "'ipmi-b'")], &["power-loss"]),
        (
            &[THREE, POWER, ALL, &board("b", "one"), &level(1, "'ipmi-b'"), &level(2, "'power'")],
            &[],
        ),
        (&[THREE, &board("b", "one"), "assume.watchdog-fencing = true"], &[]),
        (
            &[THREE, POWER, ALL, &level(1, "'powre'")],
            &["unfenceable-node", "invalid-fencing-level"],
        ),
        (&[THREE, POWER, ALL, &level(10, "'power'")], &["ineffective-setting"]),
    ] {
        let policy = Policy::parse(policy(lines, "").as_bytes()).unwrap();
        let findings = verify(&policy, &Context::at(now())).unwrap().findings;
        assert_eq!(
            Vec::from_iter(findings.iter().map(|it| it.lint.code.as_str())),
            wanted,
            "{lines:?}"
        );
    }
}

#[test]
fn settings_that_cannot_apply_are_refused() {
    for (line, expectation, wanted) in [
        (TWO_NODE, "", "exactly two"),
        ("assume.votes.d = 2", "", "d is not a cluster node"),
        ("assume.tie-breaker = 'a'", "", "even number"),
        ("assume.quorum-device = 'net'", "", "ffsplit or lms"),
        ("", "failure = 'network'", "node, split"),
        ("", "failure = 'stop'\nnode-failures = 2", "takes neither"),
    ] {
        let policy = Policy::parse(policy(&[THREE, POWER, line], expectation).as_bytes());
        let error = policy.and_then(|it| verify(&it, &Context::at(now()))).unwrap_err().to_string();
        assert!(error.contains(wanted) && error.contains("line"), "{error}");
    }
}

#[test]
fn parameters_are_read_as_the_agents_read_them() {
    let with = |parameter: &str, wanted| {
        check("", &[THREE, POWER, ALL, &format!("resource.power.params.{parameter}")], wanted)
    };
    with("delay = '15s'", "broken: rejects the delay of power");
    with("power-wait = '0.5'", "broken: rejects the power_wait");
    with("delay = '\"15\"'", "ok");
    with("pcmk_host_map = 'a:1,2;b:3,4;c:5,6'", "ok");
    with("pcmk_host_map = 'a:1,2;b:2,3;c:5,6'", "broken: same plug");
    check("", &[THREE, &POWER.replace("apc", "drac"), ALL], "broken: same management board");
    check(
        "",
        &[THREE, &POWER.replace("apc", "mine"), ALL, "resource.power.params.delay = '5s'"],
        "ok",
    );
    let second = |parameters, wanted| {
        let device = format!(
            "resource.other = {{ agent = 'stonith:fence_apc_snmp', params = {{ pcmk_host_list = 'b', {parameters} }} }}"
        );
        check(
            "",
            &[THREE, POWER, "resource.power.params.pcmk_host_map = 'a:1;c:3'", &device],
            wanted,
        );
    };
    second("ipaddr = 'PDU', ipport = 161, port = 1, power_wait = 4", "broken: same plug");
    second("ip = 'pdu', switch = 2, plug = 1", "ok");
}

#[test]
fn a_watchdog_that_stands_in_for_a_management_board_is_an_assumption() {
    let boards = [board("a", "one"), board("b", "two"), board("c", "three")].join("\n");
    check("", &[THREE, &boards, "assume.watchdog-fencing = true"], "ok: watchdog resets it");
}

#[test]
fn a_policy_without_nodes_gets_a_note() {
    for (nodes, is_noted) in [("", true), (THREE, false)] {
        let text = [nodes, POWER, ALL].join("\n");
        let policy = Policy::parse(text.as_bytes()).unwrap();
        let notes = verify(&policy, &Context::at(now())).unwrap().notes;
        assert_eq!(notes.concat().contains("no nodes are known"), is_noted, "{notes:?}");
    }
}

#[test]
fn a_disk_reservation_decides_a_race_and_stops_nothing() {
    let lines = [TWO, TWO_NODE, &POWER.replace("apc", "scsi"), ALL];
    check("failure = 'split'", &lines, "broken: only one side");
    check("failure = 'split'", &lines, "broken: web is active twice");
}

#[test]
fn a_watchdog_does_not_stand_in_for_a_device_if_two_node_may_be_set() {
    check("", &[TWO, POWER, WATCHDOG], "conditional: power knows the node");
    check("", &[TWO, WATCHDOG], "conditional: there is a quorum device");
}
