//! Each entry explains its own case, and not a fault beside it.

use super::evidence::gather;
use super::facts::differing;
use super::lists::{explain, parse};
use crate::scenario::{Observation, Scenario};

/// A line is a step (`>`), a fact of the step before (`<`), a fact of one stack (`-`, `+`) or of both (`=`), or other
/// evidence (`!`).
fn unexplained(case: &str) -> Vec<String> {
    let lines = |marks: &'static str| {
        let is_mark = move |mark| marks.contains(mark);
        case.lines().filter_map(move |line| line.trim().strip_prefix(is_mark)).map(String::from)
    };
    let [earlier, ours, theirs] = ["<", "+=", "-="]
        .map(|marks| Observation { facts: lines(marks).collect(), ..Observation::default() });
    let text = format!("cluster 3 remote\nheal\n{}", Vec::from_iter(lines(">")).join("\n"));
    let mut evidence = gather(&text.parse::<Scenario>().unwrap().steps, &[earlier], &ours, &theirs);
    let mut facts = differing(&ours, &theirs);
    evidence.extend(lines("!").chain(facts.clone()));
    explain(&mut facts, &evidence);
    facts
}

#[track_caller]
fn check(case: &str, faults: &str) {
    assert_eq!(unexplained(case), [""; 0]);
    for fault in faults.lines().map(str::trim) {
        assert_eq!(unexplained(&format!("{case}\n{fault}")), [fault]);
    }
}

#[test]
fn a_wide_entry_is_refused() {
    assert!(parse("a: b\nif: log {resource} on {node}\nfact: +calls").is_ok());
    for text in [
        "a: b\nif: log {resource} on {node}\nfact: .calls",
        "a: b\nif: log {resource} on {node} {unbound}\nfact: +calls",
        "a: b\nif: log {resource}\nfact: +calls",
        "a: b\nif: log {node}\nfact: -notified",
        "a: b\nif: log\nany: resource node\nfact: -runs",
        "a: b\nif: log {resource}\nany: node\nfact: +fenced",
        "a: b\nif: log {node}\nfact: +down",
        "a: b\nif: log\nfact: +exit",
        "a: b\nif: log\nfact: +error",
    ] {
        assert!(parse(text).is_err(), "{text}");
    }
}

#[test]
fn calls_differ_one_by_one_and_keep_their_order() {
    let case = "-calls web@node1 App.probe=0 App.stop=0 App.start=0
                +calls web@node1 App.probe=0 App.start=0 App.stop=0";
    assert_eq!(unexplained(case), ["-calls web@node1 App.stop=0", "+calls web@node1 App.stop=0"]);
}

#[test]
fn migration_to_a_lost_remote_node() {
    check(
        ">connect node4
         >off node4
         !Pacemaker logged Initiating migrate_from operation web_migrate_from_0 on node4
         -calls web@node1 Vm.stop=0 Vm.start=0
         =runs web@node1 Vm",
        "-calls web@node2 Vm.stop=0\n+calls web@node1 Vm.migrate_to=0",
    );
}

#[test]
fn a_blocked_clone_instance() {
    check(
        ">op web monitor on-fail=block
         !Pacemaker logged Unmanaged resource web:1 assigned to node2: failed
         !-scheduled web stop on node3
         !-scheduled web start on node2
         -calls web@node2 App.start=1 App.stop=0
         -calls web@node3 App.stop=0 App.start=0
         +monitor web@node2 App.1000=7",
        "-calls web@node1 App.stop=0\n+monitor web@node1 App.1000=7",
    );
}

#[test]
fn schedulers_disagree() {
    check(
        "!+scheduled r1 start on node1
         -calls r1@node1 App.probe=7
         +calls r1@node1 App.probe=7 App.start=0
         +variable r1@node1 1.start port=80
         +runs r1@node1 App",
        "+fenced node1 reboot
         +down node1
         -runs r1@node1 Vm
         +calls r1@node1 App.stop=0
         +calls r1@node2 App.start=0
         +calls r10@node1 App.start=0
         +variable r1@node1 1.probe port=81",
    );
    check(
        "!+scheduled Fencing node1 (reboot)\n+fenced node1 reboot\n+down node1\n-runs r1@node1 App",
        "+fenced node2 reboot\n+down node2\n-runs r1@node2 App",
    );
}

#[test]
fn notification_after_fencing() {
    let case = |side| {
        format!(
            "=fenced node2 reboot
             =notified q@node3 App.pre-stop=0 App.post-stop=0
             {side}notified q@node3 App.post-stop=0
             {side}variable q@node3 2.post-stop CRM_meta_notify_stop_uname=node2"
        )
    };
    check(&case('+'), "+notified q@node1 App.post-stop=0");
    assert_eq!(unexplained(&case('-')), ["-notified q@node3 App.post-stop=0"]);
}

#[test]
fn lost_host_of_a_remote_node() {
    let stuck = ">connect node4; clone dbs db; meta dbs notify=true
                 >off node1
                 <runs web@node1 App
                 !log Initiating start operation node4_start_0 on node3
                 =down node1
                 -error the cluster does not settle";
    assert_eq!(unexplained(stuck), ["-error the cluster does not settle"]);
    check(
        &format!(
            "{stuck}\n+notified db@node4 App.post-stop=0\n+runs web@node2 App\n+calls mail@node4 App.probe=7"
        ),
        "+calls mail@node2 App.probe=7\n-runs db@node4 App\n+calls db@node2 App.stop=0\n+runs mail@node2 App",
    );
}

#[test]
fn start_gate() {
    check(
        "!log controller: refused start of web on node1: node2 may run it
         -error overlap of web
         -calls web@node1 App.start=0
         -runs web@node1 App",
        "+fenced node3 reboot\n+down node1\n-runs web@node2 App\n-runs db@node1 App",
    );
}

#[test]
fn repeated_notifications() {
    let repeated = "-notified db@node1 App.pre-stop=0 App.pre-stop=0";
    assert_eq!(unexplained(repeated).len(), 2);
    check(
        &format!("{repeated}\n+notified db@node1 App.pre-stop=0"),
        "-notified db@node1 App.post-stop=0
         -notified db@node2 App.pre-stop=0
         -notified q@node1 App.pre-stop=0",
    );
}

#[test]
fn a_dc_that_fences_itself() {
    check(
        "!log Requesting that node2 perform 'reboot' action targeting node3 | for client fencer.node1
         =fenced node3 reboot
         -notified db@node1 App.pre-stop=0
         +notified db@node1 App.pre-stop=0 App.pre-stop=0
         =variable db@node1 1.pre-stop CRM_meta_notify_stop_uname=node3
         +variable db@node1 2.pre-stop CRM_meta_notify_stop_uname=node3",
        "-notified db@node1 App.post-stop=0\n-notified q@node1 App.pre-stop=0",
    );
}

#[test]
fn a_primary_that_an_ordering_restarts() {
    check(
        ">clone dbs db; rsc_order o first=fs then=dbs
         !Pacemaker logged Actions: Restart    db:0   ( Promoted node1 )  due to required fs start
         -calls db@node1 App.demote=0 App.stop=0 App.start=0 App.stop=0 App.start=0 App.promote=0
         +calls db@node1 App.demote=0 App.stop=0 App.start=0 App.promote=0
         =notified db@node3 App.pre-stop=0 App.post-start=0 App.post-promote=0
         -notified db@node3 App.pre-stop=0 App.post-stop=0 App.pre-start=0 App.post-start=0
         =runs db@node1* App",
        "-calls db@node2 App.start=0
         +calls web@node1 App.stop=0
         -notified db@node2 App.post-stop=0
         -notified db@node3 App.post-demote=0
         -monitor db@node1 App.1000=8",
    );
    check(
        "=fenced node1 on
         !Pacemaker logged Actions: Restart    db:0   ( Promoted node1 )  due to required stonith
         =calls db@node1 App.demote=0 App.stop=0 App.start=0 App.promote=0
         +variable db@node1 1.stop CRM_meta_notify_promote_uname=node1",
        "+variable db@node1 1.stop port=80\n+calls db@node2 App.promote=0",
    );
}

#[test]
fn moving_connection_to_a_remote_node() {
    check(
        ">connect node4
         !log Initiating migrate_to operation node4_migrate_to_0 on node1
         +notified db@node4 App.pre-stop=0",
        "-notified db@node4 App.post-stop=0\n+notified db@node3 App.pre-stop=0",
    );
}

#[test]
fn parameters_of_a_stop() {
    check(
        "<calls vm@node1 Vm.migrate_from=0
         <variable vm@node1 1.migrate_from port=80
         <variable vm@node1 1.migrate_from level=1
         -variable vm@node1 1.stop port=81
         +variable vm@node1 1.stop port=80",
        "+variable vm@node1 1.stop level=2
         -variable vm@node1 1.stop level=1
         -variable web@node1 1.stop port=81",
    );
    check(
        "=calls vm@node1 Vm.migrate_from=0 Vm.stop=0
         =variable vm@node1 1.migrate_from level=1
         +variable vm@node1 1.stop level=1",
        "+variable vm@node1 1.stop level=2",
    );
}

#[test]
fn races_with_a_probe() {
    check(
        "!log Transition 3 aborted: Event failed: db_monitor_0 on node1
         +variable db@node2 1.start CRM_meta_notify_start_uname=node1 node2",
        "+variable q@node2 1.start CRM_meta_notify_start_uname=node2",
    );
}

#[test]
fn races_with_unfencing() {
    check(
        "=fenced node2 on
         =calls db@node2 App.stop=0 App.start=0
         +notified db@node2 App.pre-start=0",
        "+notified db@node2 App.post-start=0\n+notified db@node1 App.pre-start=0\n+fenced node1 on",
    );
    let repeated = "-notified db@node1 App.pre-start=0
                    +notified db@node1 App.pre-start=0 App.pre-start=0";
    check(&format!("=fenced node2 on\n{repeated}"), "-notified db@node3 App.pre-start=0");
    assert_eq!(unexplained(repeated), ["+notified db@node1 App.pre-start=0"]);
}

#[test]
fn old_agent_of_a_clone() {
    check(
        ">set db type=App
         !Pacemaker logged Transition 3 aborted by deletion of lrm_resource[@id='db']: Resource state removal
         -error overlap of db
         -calls db@node2 App.probe=7 App.start=0
         +calls db@node2 Vm.demote=0 Vm.stop=0 App.probe=7 App.start=0
         +notified db@node2 Vm.pre-stop=0
         -runs db@node2* Vm",
        "-error overlap of web\n-runs db@node1 App\n+calls db@node1 Vm.stop=0",
    );
}

#[test]
fn remote_node_without_quorum() {
    check(
        ">connect node4
         !Pacemaker logged We can fence node4 without quorum because they're in our membership
         !log scheduler: data integrity cannot be guaranteed: node node4 is unclean
         -fenced node4 reboot
         -down node4
         +runs web@node4 App",
        "-fenced node2 reboot\n+runs web@node2 App\n+calls web@node4 App.start=0",
    );
}
