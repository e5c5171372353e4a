//! The recovery rule, on transitions of the real scheduler: n1 is lost with `web`, while `slow` starts on n2.

use std::sync::Arc;

use cib_model::{DateTime, Document};
use policy_engine::{Options, plan, related_resources};

use super::*;

struct Recovery {
    transition: Transition,
    in_flight: InFlight,
}

impl Recovery {
    fn with(constraints: &str) -> Recovery {
        Recovery::beside(constraints, false)
    }

    fn beside(constraints: &str, is_retry: bool) -> Recovery {
        Recovery::after("", constraints, is_retry)
    }

    /// `history` is that of n2.
    fn after(history: &str, constraints: &str, is_retry: bool) -> Recovery {
        let primitive =
            |id| format!("<primitive id='{id}' class='ocf' provider='heartbeat' type='Dummy'/>");
        let mut cib = Document::parse(&format!(
            "<cib validate-with='pacemaker-4.0' have-quorum='1' dc-uuid='2'><configuration><crm_config/>
             <nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes>
             <resources><primitive id='power' class='stonith' type='fence_x'/>{}</resources>
             <constraints>{constraints}</constraints></configuration><status>
             <node_state id='1' uname='n1' in_ccm='false' crmd='offline' join='down' expected='member'>
               <lrm id='1'><lrm_resources><lrm_resource id='web' class='ocf' provider='heartbeat' type='Dummy'>
               <lrm_rsc_op id='web_last_0' operation='start' call-id='1' rc-code='0' op-status='0' interval='0'/>
               </lrm_resource></lrm_resources></lrm></node_state>
             <node_state id='2' uname='n2' in_ccm='true' crmd='online' join='member' expected='member'>{history}</node_state>
             </status></cib>",
            ["web", "slow", "third"].map(primitive).concat()
        ))
        .unwrap();
        let now = DateTime::from_epoch(1_800_000_000, 0);
        let transition = plan(&cib, now, &Options::live()).transition;
        let action = find(&transition, "slow_start_0").clone();
        let start = Unfinished { action, adopted: None, has_same_configuration: true, is_retry };
        let (actions, sets) = (vec![start], related_resources(&cib, now));
        let retries = Retries::prepare(&mut cib, now, &actions, |_| false);
        let cib = SharedDocument::new(cib);
        Recovery {
            transition,
            in_flight: InFlight { actions, cib, sets, retries, hides_member: false },
        }
    }

    fn unfinished(&mut self) -> &mut Unfinished {
        &mut self.in_flight.actions[0]
    }

    /// Whether the fencing of n1 waits, and whether the start of `web` does.
    fn waits(&self) -> (bool, bool) {
        let waiting = self.in_flight.waiting(&self.transition);
        let mut actions = self.transition.synapses().iter().map(|step| &step.action);
        let fencing = actions.find(|action| fence_target(action).is_some()).unwrap();
        (waiting.holds(fencing), waiting.holds(find(&self.transition, "web_start_0")))
    }
}

fn find<'t>(transition: &'t Transition, key: &str) -> &'t GraphAction {
    let mut actions = transition.synapses().iter().map(|step| &step.action);
    actions.find(|action| &*action.head.operation_key == key).unwrap()
}

#[test]
fn an_unrelated_resource_is_recovered_and_the_slow_one_is_left_alone() {
    let recovery = Recovery::with("");
    assert_eq!(recovery.waits(), (false, false));
    let waiting = recovery.in_flight.waiting(&recovery.transition);
    let part = waiting.independent_part(recovery.transition.clone(), &Active::default());
    let resources = BTreeSet::from_iter(part.synapses().iter().filter_map(|it| base(&it.action)));
    assert!(resources.contains("web") && !resources.contains("slow"), "{resources:?}");
}

#[test]
fn any_relation_delays_the_recovery_but_not_the_fencing() {
    for constraints in [
        "<rsc_order id='c' first='slow' then='web'/>",
        "<rsc_order id='c' first='web' then='slow' kind='Optional'/>",
        "<rsc_colocation id='c' rsc='slow' with-rsc='web' score='-1'/>",
        "<rsc_order id='c' first='slow' then='third'/><rsc_colocation id='d' rsc='web' with-rsc='third' score='1'/>",
    ] {
        let recovery = Recovery::with(constraints);
        assert_eq!(recovery.waits(), (false, true), "{constraints}");
        let delayed =
            recovery.in_flight.waiting(&recovery.transition).delayed(&recovery.transition);
        assert!(delayed["start of slow on n2"].contains("web"), "{delayed:?}");
    }
}

#[test]
fn what_is_unknown_counts_as_related() {
    let changes: [fn(&mut Recovery); 3] = [
        |edited| edited.unfinished().has_same_configuration = false,
        |deleted| _ = deleted.in_flight.sets.remove("slow"),
        |rejoined| rejoined.in_flight.hides_member = true,
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut recovery = Recovery::with("");
        change(&mut recovery);
        assert_eq!(recovery.waits(), (false, true), "change {number}");
    }
}

#[test]
fn a_retry_delays_nothing_else_even_after_an_edit() {
    let mut recovery = Recovery::beside("", true);
    recovery.unfinished().has_same_configuration = false;
    assert_eq!(recovery.waits(), (false, false));
}

#[test]
fn a_retry_that_delays_its_own_restart_holds_up_an_edit_only_if_it_may_be_replaced() {
    let failed = "<lrm id='2'><lrm_resources><lrm_resource id='slow' class='ocf' provider='heartbeat' type='Dummy'>
        <lrm_rsc_op id='slow_last_0' operation='monitor' call-id='1' rc-code='1' op-status='0' interval='0'/>
        </lrm_resource></lrm_resources></lrm>";
    let edits: [fn(&mut GraphAction); 4] = [
        |_| {},
        |start| start.attributes.set("state", "/run/former"),
        |start| Arc::make_mut(start.resource.as_mut().unwrap()).agent = "Former".into(),
        |start| start.params.push(("1st".into(), "former".into())),
    ];
    for (number, edit) in edits.into_iter().enumerate() {
        let mut recovery = Recovery::after(failed, "", true);
        find(&recovery.transition, "slow_stop_0");
        recovery.unfinished().has_same_configuration = false;
        edit(&mut recovery.unfinished().action);
        assert_eq!(recovery.waits(), (false, number > 0), "edit {number}");
    }
}

#[test]
fn a_retry_delays_only_what_is_in_conflict_with_it() {
    for (constraints, waits) in [
        (
            "<rsc_order id='c' first='third' then='web'/><rsc_order id='d' first='third' then='slow'/>",
            false,
        ),
        (
            "<rsc_colocation id='c' rsc='slow' with-rsc='third' score='INFINITY'/>\
          <rsc_colocation id='d' rsc='web' with-rsc='third' score='INFINITY'/>",
            false,
        ),
        ("<rsc_order id='c' first='slow' then='web' kind='Optional'/>", false),
        ("<rsc_order id='c' first='web' then='slow'/>", true),
        ("<rsc_order id='c' first='web' then='slow' kind='Serialize'/>", true),
        ("<rsc_colocation id='c' rsc='web' with-rsc='slow' score='INFINITY'/>", true),
        (
            "<rsc_colocation id='c' rsc='slow' with-rsc='web' score='-1'/>\
 <rsc_location id='d' rsc='slow' node='n2' score='10'/>",
            true,
        ),
    ] {
        assert_eq!(Recovery::beside(constraints, true).waits(), (false, waits), "{constraints}");
    }
}

#[test]
fn a_node_is_not_fenced_while_an_action_runs_through_it() {
    let mut recovery = Recovery::with("");
    Arc::make_mut(&mut recovery.unfinished().action.head).router_node = Some("n1".into());
    assert_eq!(recovery.waits(), (true, true));
}
