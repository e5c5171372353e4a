//! Renames, maintenance, and takeovers without fencing.

use super::*;

const UNFENCED: &[(&str, &str)] = &[("fencing-enabled", "false"), ("no-quorum-policy", "stop")];

/// The cluster, node 1 and the group.
const SCOPES: [(&str, &str); 3] = [
    (
        "<crm_config>",
        r#"<cluster_property_set id="x"><nvpair id="y" name="maintenance-mode" value="true"/></cluster_property_set>"#,
    ),
    (r#"<instance_attributes id="a1">"#, r#"<nvpair id="y" name="maintenance" value="true"/>"#),
    (
        r#"<group id="g">"#,
        r#"<meta_attributes id="x"><nvpair id="y" name="is-managed" value="false"/></meta_attributes>"#,
    ),
];

fn in_maintenance((parent, setting): (&str, &str)) -> Simulation {
    let mut it = Simulation::new(1, &[("stonith-watchdog-timeout", "10s")]);
    NODES.into_iter().for_each(|node| it.use_watchdog(node));
    it.configure(parent, &format!("{parent}{setting}"));
    it
}

fn rename(it: &mut Simulation) {
    it.configure(r#"<primitive id="web""#, r#"<primitive id="shop""#);
}

#[test]
fn a_renamed_resource_starts_once_the_old_one_has_stopped() {
    let mut it = Simulation::new(1, &[]);
    it.host(1).delayed = Some("stop web");
    rename(&mut it);
    assert_eq!((it.on("web"), it.on("shop")), (vec![1], vec![]));
    it.host(1).delayed = None;
    it.run(1);
    assert_eq!((it.on("web"), it.on("shop")), (vec![], vec![1]));
}

#[test]
fn a_removed_resource_that_cannot_stop_holds_back_only_new_ones() {
    let mut it = Simulation::new(1, UNFENCED);
    it.host(1).fault = Some(("stop web", OcfExit::Error));
    rename(&mut it);
    it.host(3).active.remove("db");
    it.daemon(3).propose(Change::CleanUp("db".into())).unwrap();
    it.run(1);
    assert_eq!((it.on("web"), it.on("shop"), it.on("db")), (vec![1], vec![], NODES.into()));
}

#[test]
fn the_end_of_maintenance_finds_a_resource_that_was_moved_by_hand() {
    let move_by_hand = |it: &mut Simulation| {
        it.host(1).active.remove("web");
        it.host(2).active.insert("web".to_owned(), Activity::Running);
    };
    for scope in SCOPES {
        let mut it = in_maintenance(scope);
        move_by_hand(&mut it);
        it.configure(scope.1, "");
        it.run(1);
        assert_eq!((it.on("web").len(), it.on("web")), (1, it.on("ip")), "{scope:?}");
    }
    for restarts in [false, true] {
        let mut it = Simulation::new(1, &[]);
        it.daemon(1).set_flag(maintenance::ATTRIBUTE, true).unwrap();
        it.run(1);
        move_by_hand(&mut it);
        if restarts {
            it.kill(1);
            it.start(&[1]);
        } else {
            it.daemon(1).set_flag(maintenance::ATTRIBUTE, false).unwrap();
        }
        it.run(3);
        assert_eq!((it.on("web").len(), it.on("web")), (1, it.on("ip")));
    }
}

#[test]
fn the_end_of_maintenance_changes_nothing_while_the_probes_run_or_where_there_are_none() {
    for (scope, has_probes) in [(SCOPES[1], true), (SCOPES[0], false)] {
        let mut it = in_maintenance(scope);
        it.host(1).delayed = Some("monitor ip");
        if !has_probes {
            let ban =
                "<rsc_location id='n' rsc='g' node='node1' score='0' resource-discovery='never'/>";
            it.configure("<constraints>", &format!("<constraints>{ban}"));
        }
        it.configure(scope.1, "");
        assert_eq!(it.host(1).orders.len(), usize::from(has_probes));
        it.host(1).delayed = None;
        it.run(1);
        assert_eq!(it.log, NOTHING);
    }
}

#[test]
fn the_end_of_maintenance_keeps_failures() {
    let mut it = Simulation::new(1, &[("fencing-enabled", "true")]);
    it.host(2).fault = Some(("start new", OcfExit::Error));
    let new = "<primitive id='new' class='ocf' provider='p' type='T'/></resources><constraints>\
               <rsc_location id='n' rsc='new' node='node2' score='9'/>";
    it.configure("</resources><constraints>", new);
    let (parent, setting) = SCOPES[0];
    it.configure(parent, &format!("{parent}{setting}"));
    assert_eq!(it.lines("2: start new").len(), 1);
    it.log.clear();
    it.configure(setting, "");
    assert_eq!(it.log, NOTHING);
}

#[test]
fn a_copy_that_was_moved_by_hand_to_a_node_in_maintenance_is_found() {
    let mut it = Simulation::new(1, &[]);
    it.daemon(2).set_flag(maintenance::ATTRIBUTE, true).unwrap();
    it.run(1);
    it.host(1).active.remove("web");
    it.host(2).active.insert("web".to_owned(), Activity::Running);
    it.daemon(2).set_flag(maintenance::ATTRIBUTE, false).unwrap();
    it.run(1);
    assert_eq!((it.lines("2: stop web").len(), it.on("web")), (1, it.on("ip")));
}

#[test]
fn a_clean_up_does_not_fence_a_detached_node() {
    let mut it = in_maintenance(SCOPES[2]);
    it.shut_down(1);
    it.run(3);
    it.daemon(2).propose(Change::CleanUp("g".into())).unwrap();
    it.run(3);
    assert_eq!((it.lines("reset"), it.on("web")), (vec![], vec![1]));
}

#[test]
fn the_configuration_can_end_the_transient_maintenance_of_a_detached_node() {
    let mut it = Simulation::new(1, &[]);
    it.daemon(1).set_flag(maintenance::ATTRIBUTE, true).unwrap();
    it.run(1);
    it.shut_down(1);
    it.run(3);
    assert_eq!(it.log, ["1: exit LeftRunning"]);
    let (parent, setting) = SCOPES[1];
    it.configure(parent, &format!("{parent}{}", setting.replace("true", "false")));
    assert_eq!((it.lines("reset"), it.lines("start web").len()), (vec!["1: reset"], 1));
}

#[test]
fn a_node_does_not_leave_a_removed_resource_running() {
    let mut it = in_maintenance(SCOPES[0]);
    rename(&mut it);
    it.shut_down(1);
    it.run(2);
    assert_eq!(it.lines("exit"), NOTHING);
}

#[test]
fn a_node_leaves_unmanaged_resources_running_and_finds_them_again() {
    for scope in SCOPES {
        let mut it = in_maintenance(scope);
        it.shut_down(1);
        it.run(1);
        assert_eq!(it.lines("exit"), ["1: exit LeftRunning"], "{scope:?}");
        it.run(5);
        it.start(&[1]);
        it.run(1);
        it.configure(scope.1, "");
        assert_eq!((it.lines("reset"), it.lines(" web")), (vec![], vec![]), "{scope:?}");
        assert_eq!(
            location::locate(&it.daemon(2).log.ledger, "g", Some(&NODES)).unwrap().running,
            [1]
        );
    }
}

#[test]
fn others_are_managed_beside_a_detached_node_which_is_fenced_when_its_maintenance_ends() {
    let mut it = in_maintenance(SCOPES[1]);
    it.shut_down(1);
    it.run(3);
    it.configure(
        "<resources>",
        "<resources><primitive id='new' class='ocf' provider='p' type='T'/>",
    );
    assert_eq!(it.on("new").len(), 1);
    // Its watchdog is disarmed, so only a device can fence it.
    it.can_fence = false;
    it.configure(SCOPES[1].1, "");
    it.run(11);
    assert_eq!(it.on("web"), [1]);
    it.can_fence = true;
    it.run(2);
    assert_eq!((it.lines("reset"), it.lines("start web").len()), (vec!["1: reset"], 1));
}

#[test]
fn nodes_in_maintenance_can_shut_down_together() {
    let mut it = in_maintenance(SCOPES[0]);
    NODES.into_iter().for_each(|node| it.shut_down(node));
    it.run(2);
    assert_eq!(it.lines("exit LeftRunning").len(), 3, "{:#?}", it.log);
    it.start(&[2, 3]);
    it.run(6);
    assert_eq!((it.lines("reset"), it.on("web")), (vec![], vec![1]));
}

#[test]
fn without_fencing_the_majority_waits_for_the_stops_of_the_minority() {
    let mut it = Simulation::new(1, UNFENCED);
    it.host(1).delayed = Some("stop web");
    it.cut(&[1]);
    it.run(7);
    it.host(1).delayed = None;
    it.run(2);
    assert!(matches!(it.lines(" web")[..], ["1: stop web", "2: start web" | "3: start web"]));
}
