mod pair;
mod trio;

use cluster_messages::{
    CibAnswer, FenceVerb, GroupView, LeaseState, Membership, NodeName as Named, SharedDocument,
    Target,
};

use super::*;

/// There are no agents.
struct Nobody;

impl FenceAgents for Nobody {
    fn run(&mut self, _: Now, _: fencing::executor::AgentRun) {}

    fn read_metadata(&mut self, _: Now, _: fencing::name::AgentName) {}

    fn turn(&mut self, _: Now) {}

    fn take_finished(&mut self) -> Vec<Finished> {
        Vec::new()
    }

    fn poll_timeout(&self) -> Option<Duration> {
        None
    }
}

fn subsystem(own: Option<u64>) -> FencerSubsystem<Nobody> {
    let me = NodeId::new(1).unwrap();
    FencerSubsystem::new(me, "n1", Nobody, 1).unwrap().with_watchdog(own.map(Duration::from_secs))
}

fn hear(fencer: &mut FencerSubsystem<Nobody>, body: impl Into<Body>) -> Option<Ending> {
    hear_at(fencer, Now::default(), body)
}

fn hear_at(
    fencer: &mut FencerSubsystem<Nobody>,
    now: Now,
    body: impl Into<Body>,
) -> Option<Ending> {
    let from = Address { node: NodeId::new(1).unwrap(), subsystem: SubsystemId::Messaging };
    let mut out = Outputs::default();
    let envelope = Envelope { from, to: Target::Here(SubsystemId::Fencer), body: body.into() };
    fencer.handle(now, envelope, &mut out);
    out.ended
}

/// The fencer of n3 is a member while there is quorum.
fn quorum(fencer: &mut FencerSubsystem<Nobody>, quorate: bool, settled: bool) {
    let members = if quorate { vec![id(0), id(2)] } else { vec![id(0)] };
    let configured = vec![Named { id: id(0), name: "n1".to_owned() }];
    let ring = Membership { sequence: 1, members: members.clone(), quorate, settled, configured };
    hear(fencer, ring);
    hear(
        fencer,
        GroupView { subsystem: SubsystemId::Fencer, members, joined: vec![], left: vec![] },
    );
}

fn configure(fencer: &mut FencerSubsystem<Nobody>, time: &str, device: &str) -> Option<Ending> {
    hear(fencer, configuration(time, device))
}

fn id(index: usize) -> NodeId {
    NodeId::new(index as u32 + 1).unwrap()
}

fn ring_of_three(sequence: u64, members: Vec<usize>) -> Membership {
    let named = |index| Named { id: id(index), name: format!("n{}", index + 1) };
    Membership {
        sequence,
        quorate: members.len() > 1,
        members: members.into_iter().map(id).collect(),
        settled: true,
        configured: (0..3).map(named).collect(),
    }
}

fn fence(target: &str, action: FenceVerb) -> FencingTask {
    FencingTask::Fence {
        target: target.to_owned(),
        action,
        timeout_s: 60,
        delay_s: 0,
        tolerance_s: 0,
        allow_self: false,
        by_id: false,
    }
}

/// Its agent never exits. It is usable after [`read_metadata`].
fn silent_device(target: &str) -> String {
    format!(
        "<primitive id='board' class='stonith' type='fence_x'><instance_attributes id='i'>\
         <nvpair id='h' name='pcmk_host_list' value='{target}'/></instance_attributes></primitive>"
    )
}

fn read_metadata(fencer: &mut FencerSubsystem<Nobody>) {
    let agent = fencing::name::AgentName::new("fence_x").unwrap();
    let answer = Ok(fencing::agent::Metadata::parse("<resource-agent name='fence_x'/>").unwrap());
    fencer.fencer.handle(Now::default().into(), Input::MetadataRead { agent, answer });
}

fn configuration(time: &str, device: &str) -> CibAnswer {
    configuration_with(time, "", device)
}

fn configuration_with(time: &str, options: &str, device: &str) -> CibAnswer {
    let text = format!(
        "<configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='w' name='stonith-watchdog-timeout' value='{time}'/>{options}\
         </cluster_property_set></crm_config><nodes><node id='1' uname='n1'/></nodes>\
         <resources>{device}</resources></configuration>"
    );
    let document = SharedDocument::new(Document::parse(&text).unwrap());
    CibAnswer { token: CONFIGURATION, result: Ok(Some(document)) }
}

#[test]
fn a_node_without_claims_is_reset_if_it_may_keep_a_remote_node_alive() {
    let remote = "<primitive id='r' class='ocf' provider='pacemaker' type='remote'/>";
    for (resources, may_live) in [("", true), (remote, false)] {
        let mut fencer = subsystem(Some(5)).with_activity(|| false);
        configure(&mut fencer, "10s", resources);
        quorum(&mut fencer, true, true);
        quorum(&mut fencer, false, true);
        assert_eq!(fencer.may_live(), may_live, "{resources}");
    }
}

#[test]
fn a_node_whose_end_others_count_on_is_not_fed_without_quorum() {
    let mut fencer = subsystem(Some(5));
    assert_eq!(configure(&mut fencer, "10s", ""), None);
    quorum(&mut fencer, false, true);
    assert!(fencer.may_live(), "it never had quorum, so it runs nothing");
    for (quorate, settled, may_live) in
        [(true, true, true), (false, true, false), (true, true, true), (true, false, false)]
    {
        quorum(&mut fencer, quorate, settled);
        assert_eq!(fencer.may_live(), may_live, "{quorate} {settled}");
    }
    configure(&mut fencer, "0", "");
    assert!(fencer.may_live(), "nobody counts on it");
}

#[test]
fn a_fencer_that_begins_anew_counts_quorum_as_lost_until_it_is_held() {
    let state = tempfile::tempdir().unwrap();
    let mark = BootMark::of(state.path());
    let begin = || subsystem(Some(5)).with_boot_mark(mark.clone());
    let mut first = begin();
    assert!(first.may_live(), "a machine that has just been booted may wait for the others");
    configure(&mut first, "10s", "");
    quorum(&mut first, false, true);
    assert!(first.may_live() && begin().may_live());
    quorum(&mut first, true, true);
    assert!(begin().may_live(), "nothing has been started");
    mark.set(); // as the executor does
    let mut second = begin();
    assert!(!second.may_live(), "it does not know the configuration yet");
    configure(&mut second, "10s", "");
    quorum(&mut second, false, true);
    assert!(!second.may_live(), "the others may have given this node up meanwhile");
    quorum(&mut second, true, true);
    assert!(second.may_live());
    let mut without = begin();
    configure(&mut without, "0", "");
    assert!(without.may_live(), "nobody counts on it");
}

#[test]
fn a_node_that_runs_services_without_ever_having_had_quorum_is_not_fed() {
    let state = tempfile::tempdir().unwrap();
    let mark = BootMark::of(state.path());
    let mut fencer = subsystem(Some(5)).with_boot_mark(mark.clone());
    configure(&mut fencer, "10s", "");
    quorum(&mut fencer, false, true);
    assert!(fencer.may_live());
    mark.set(); // as the executor does when a service starts
    assert!(!fencer.may_live());
}

#[test]
fn the_configuration_is_read_again_when_rules_change() {
    let mut fencer = subsystem(None);
    let until = cib_model::DateTime::from_epoch(1060, 0);
    let text = format!(
        "<configuration><nodes><node id='1' uname='n1'/></nodes><resources>\
         <primitive id='d' class='stonith' type='fence_x'/></resources><constraints>\
         <rsc_location id='l' rsc='d'><rule id='r' score='-INFINITY'><date_expression id='e' \
         operation='lt' end='{until}'/></rule></rsc_location></constraints></configuration>"
    );
    let document = SharedDocument::new(Document::parse(&text).unwrap());
    let answer = || CibAnswer { token: CONFIGURATION, result: Ok(Some(document.clone())) };
    let at = |second| Now {
        elapsed: Duration::from_secs(second),
        wall: Duration::from_secs(1000 + second),
        ..Now::default()
    };
    let devices = |fencer: &FencerSubsystem<Nobody>| fencer.fencer().executor().registry.len();
    hear_at(&mut fencer, at(0), answer());
    assert_eq!((devices(&fencer), fencer.poll_timeout()), (0, Some(Duration::from_secs(60))));
    let mut out = Outputs::default();
    fencer.handle_timeout(at(60), &mut out);
    assert_eq!(out.envelopes.len(), 1, "it asks");
    hear_at(&mut fencer, at(60), answer());
    assert_eq!(devices(&fencer), 1);
    assert_eq!(fencer.next_reading(), None);
}

#[test]
fn a_node_that_is_fenced_by_other_means_is_fed_without_quorum() {
    let device = "<primitive id='watchdog' class='stonith' type='fence_watchdog'>\
                  <instance_attributes id='i'><nvpair id='h' name='pcmk_host_list' value='n2'/>\
                  </instance_attributes></primitive>";
    let mut fencer = subsystem(None);
    assert_eq!(configure(&mut fencer, "10s", device), None, "and needs no watchdog");
    quorum(&mut fencer, true, true);
    quorum(&mut fencer, false, true);
    assert!(fencer.may_live());
}

#[test]
fn a_time_that_does_not_fit_the_watchdog_keeps_a_node_from_starting() {
    for (own, time, ending) in [
        (Some(5), "10s", None),
        (Some(5), "-1", None),
        (Some(5), "9s", Some(Ending::Fatal)),
        (None, "10s", Some(Ending::Fatal)),
        (None, "0", None),
        (None, "-1", None),
    ] {
        assert_eq!(configure(&mut subsystem(own), time, ""), ending, "{own:?} {time}");
    }
}

#[test]
fn a_time_that_does_not_fit_the_watchdog_ends_no_node_that_runs() {
    for (own, time, wait) in
        [(Some(5), "5s", Some(10)), (Some(5), "12s", Some(12)), (None, "10s", Some(10))]
    {
        let mut fencer = subsystem(own);
        quorum(&mut fencer, true, true);
        assert_eq!(configure(&mut fencer, time, ""), None, "{own:?} {time}");
        let watchdog = &fencer.fencer().executor().watchdog;
        assert_eq!(watchdog.timeout.map(|time| time.as_secs()), wait, "{own:?} {time}");
    }
}

/// The second in which an unreachable node counts as fenced; `None` if that fails.
fn fence_one_out_of_reach(fencer: &mut FencerSubsystem<Nobody>) -> Option<u64> {
    let me = Address { node: NodeId::new(1).unwrap(), subsystem: SubsystemId::Controller };
    let task = FencingTask::Fence {
        target: "n2".to_owned(),
        action: FenceVerb::Off,
        timeout_s: 1,
        delay_s: 0,
        tolerance_s: 0,
        allow_self: false,
        by_id: false,
    };
    let mut out = Outputs::default();
    let request = FenceRequest { token: 7, client: "controller".to_owned(), task };
    let envelope =
        Envelope { from: me, to: Target::Here(SubsystemId::Fencer), body: request.into() };
    fencer.handle(Now::default(), envelope, &mut out);
    for second in 1..60 {
        let now = Now { elapsed: Duration::from_secs(second), ..Now::default() };
        while let Some((to, body)) = out.envelopes.pop_front() {
            match body {
                Body::FenceAnswer(FenceAnswer::Ended { result, .. }) => {
                    return result.ok.then_some(second);
                }
                // What is told to all comes back.
                Body::FencerPeer(_) | Body::ToFencer(_) => {
                    let from = Address { subsystem: SubsystemId::Fencer, ..me };
                    fencer.handle(now, Envelope { from, to, body }, &mut out);
                }
                _ => {}
            }
        }
        fencer.handle_timeout(now, &mut out);
    }
    panic!("no answer");
}

#[test]
fn only_a_quorum_of_its_own_lets_a_node_rely_on_the_watchdogs_of_others() {
    for (quorate, is_shared, is_fenced) in
        [(true, false, true), (false, false, false), (true, true, false)]
    {
        let mut fencer = subsystem(Some(5)).with_shared_quorum(is_shared);
        configure(&mut fencer, "10s", "");
        quorum(&mut fencer, quorate, true);
        assert_eq!(
            fence_one_out_of_reach(&mut fencer).is_some(),
            is_fenced,
            "{quorate} {is_shared}"
        );
    }
}

fn with_lease(state: LeaseState) -> FencerSubsystem<Nobody> {
    let mut fencer = subsystem(Some(5));
    configure(&mut fencer, "10s", "");
    quorum(&mut fencer, true, true);
    hear(&mut fencer, ToFencer::Lease(state));
    fencer
}

#[test]
fn a_lease_covers_unknown_quorum_but_not_its_loss() {
    let mut fencer = with_lease(LeaseState { is_held: true, ..Default::default() });
    for (quorate, settled, may_live) in
        [(true, false, true), (false, true, false), (false, false, false)]
    {
        quorum(&mut fencer, quorate, settled);
        assert_eq!(fencer.may_live(), may_live, "{quorate} {settled}");
    }
}

#[test]
fn the_wait_for_a_watchdog_counts_from_the_end_of_the_lease() {
    // The target is n2, so the lease of n1 does not matter.
    for (holder, is_extended) in [(None, true), (NodeId::new(1), false)] {
        let others = [(holder, Duration::from_secs(30))].into();
        let mut fencer = with_lease(LeaseState { others, ..Default::default() });
        assert_eq!(fence_one_out_of_reach(&mut fencer).unwrap() >= 40, is_extended);
    }
}
