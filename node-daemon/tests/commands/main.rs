//! The command lines on files, as sessions: what is typed, and what comes back.
//!
//! Each `*.session` beside this file is a list of sessions. A session starts with a line `= TITLE` and a
//! fresh copy of `shop.xml`, which `CIB_file` names. Then come commands with what they print:
//!
//! ```text
//! # a remark about what follows
//! $ a command of which the classic tool prints the same, with the same exit code
//! | a line of its output
//! ! a line of its errors
//! ? 105                                      (its exit code, if not 0)
//! % a command of which the classic tool words its errors otherwise
//! ~ a command of which the classic tool prints something else, as the remark above it says
//! ```
//!
//! The sessions `live_*` run on a node of their own instead, without a file; what differs from run to run is
//! masked there.
//!
//! Beside the sessions, [`secrets`] looks for a secret in all that a node shows, and [`surroundings`] at what
//! agents find around them; [`fence_devices`] and [`monitor_daemon`] need a running node, too.
//!
//! Where the classic tools 2.1.5 are installed, they run beside ours on a copy of the same file. With
//! `RECORD_SESSIONS=1` the sessions are written anew from what our tools print; add `--include-ignored` for the
//! slow ones.

mod classic;
mod fence_devices;
mod live;
mod loops;
mod metadata;
mod monitor_daemon;
mod names;
mod policy;
mod secrets;
mod session;
mod status;
mod stored;
mod stored_failover;
mod surroundings;

use std::path::{Path, PathBuf};

use live::LiveNode;
use session::{Command, Ended, Kind, Workplace};

/// Runs every command of a file of sessions.
fn check(name: &str) {
    let own = Workplace::own(name);
    let theirs = classic::directory().map(|tools| Workplace::classic(name, tools));
    compare(name, &own, theirs.as_ref());
}

/// Runs every command of a file of sessions on a node that runs; the classic tools on another one.
fn check_live(name: &str) {
    let own = Workplace::own(name).live();
    let tools = classic::directory().filter(|_| live::can_be_entered());
    let theirs = tools.map(|tools| Workplace::classic(name, tools).live());
    compare(name, &own, theirs.as_ref());
}

fn compare(name: &str, own: &Workplace, theirs: Option<&Workplace>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands").join(name);
    let text = std::fs::read_to_string(&path).unwrap();
    let record = std::env::var_os("RECORD_SESSIONS").is_some();
    let mut differences = String::new();
    let mut recorded = String::new();
    for part in session::read(&text) {
        if part.begins {
            own.begin();
            theirs.into_iter().for_each(Workplace::begin);
        }
        recorded.push_str(&part.before);
        let Some(command) = &part.command else { continue };
        let ended = own.run(command);
        recorded.push_str(&command.with(&ended));
        if !record && ended != command.expected {
            differences.push_str(&difference("expected", command, &command.expected, &ended));
        }
        let Some(theirs) = theirs else { continue };
        let said = theirs.run(command);
        let same = match command.kind {
            Kind::Same => classic::same(&ended, &said, true),
            Kind::SameOutput => classic::same(&ended, &said, false),
            Kind::Own => true,
        };
        if !same {
            differences.push_str(&difference("the classic tool", command, &said, &ended));
        }
    }
    if record {
        std::fs::write(&path, recorded).unwrap();
    }
    assert!(differences.is_empty(), "{name}:\n{differences}");
}

/// Two outcomes, line by line.
fn difference(other: &str, command: &Command, wanted: &Ended, got: &Ended) -> String {
    let mut text = format!("\n{}\n", command.line);
    let (wanted, got) = (wanted.lines(), got.lines());
    for line in wanted.iter().filter(|line| !got.contains(line)) {
        text.push_str(&format!("  {other}: {line}\n"));
    }
    for line in got.iter().filter(|line| !wanted.contains(line)) {
        text.push_str(&format!("  got: {line}\n"));
    }
    // The lines above do not show a difference in order or number.
    text.push_str(&format!("  in full, {other}: {wanted:?}\n  in full, got: {got:?}\n"));
    text
}

#[test]
#[ignore = "slow"]
fn cibadmin_reads_and_changes() {
    check("cibadmin.session");
}

#[test]
#[ignore = "slow"]
fn users_see_and_change_of_a_file_what_acls_allow() {
    check("access.session");
}

#[test]
#[ignore = "slow"]
fn options_and_attributes_of_nodes() {
    check("crm_attribute.session");
}

#[test]
#[ignore = "slow"]
fn resources_where_they_are_and_shall_be() {
    check("crm_resource.session");
}

#[test]
#[ignore = "slow"]
fn settings_of_resources_and_options() {
    check("resource_settings.session");
}

#[test]
#[ignore = "slow"]
fn the_status_in_all_its_forms() {
    check("crm_mon.session");
}

#[test]
fn what_is_wrong_with_a_configuration_and_what_needs_a_cluster() {
    check("others.session");
}

#[test]
#[ignore = "slow"]
fn spellings_and_precedence_of_options_are_those_of_pacemaker_2_1() {
    check("options.session");
}

#[test]
#[ignore = "slow"]
fn tickets_are_granted_and_revoked() {
    check("crm_ticket.session");
}

#[test]
#[ignore = "slow"]
fn crm_simulate_sessions_are_those_of_the_classic_tool() {
    check("crm_simulate.session");
}

#[test]
#[ignore = "slow"]
fn changes_are_tried_on_a_copy() {
    check("crm_shadow.session");
}

#[test]
#[ignore = "slow"]
fn numbers_dates_rules_and_differences() {
    check("numbers_and_dates.session");
}

#[test]
#[ignore = "slow"]
fn secrets_are_kept_beside_the_cib() {
    check("cibsecret.session");
}

#[test]
#[ignore = "slow"]
fn a_report_has_everything_but_passwords() {
    check("crm_report.session");
}

#[test]
#[ignore = "slow"]
fn the_calls_of_third_party_scripts_are_answered_as_by_pacemaker_2_1() {
    check_live("live_scripts.session");
}

#[test]
#[ignore = "slow"]
fn fencing_by_hand_on_a_live_node() {
    check_live("live_fencing.session");
}

#[test]
#[ignore = "half a minute of real time"]
fn resources_nodes_and_attributes_of_a_live_node() {
    check_live("live_resources.session");
}

#[test]
fn in_a_directory_there_is_one_node_at_a_time() {
    let home = directory("killed");
    let node = LiveNode::start(&home);
    let subsystems = node.subsystems();
    assert_eq!(subsystems.len(), 8, "{subsystems:?}");
    // There is no second one at the same time, in whatever network.
    let second = live::run(&node.machine, &home, live::network()).status().unwrap();
    assert_eq!(second.code(), Some(100));
    assert_eq!(node.subsystems(), subsystems);
    // Nor does one whose power was cut stand in the way of the next.
    drop(node);
    let next = LiveNode::start(&home);
    let anew = next.subsystems();
    assert_eq!(anew.len(), 8, "{anew:?}");
    assert!(anew.iter().all(|pid| !subsystems.contains(pid)), "{subsystems:?} {anew:?}");
    drop(next);
    let _ = std::fs::remove_dir_all(&home);
}

/// A directory of its own for a test.
fn directory(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join(format!("commands-{}-{name}", std::process::id()));
    let _ = std::fs::remove_dir_all(&path);
    std::fs::create_dir_all(&path).unwrap();
    path
}
