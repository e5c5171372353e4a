//! What the model check leaves out: guests, nodes without a replica, and changes of the node list.

use std::time::Duration;

use cluster_tenure::{
    Claim, Holder, NodeId, Output, Refusal, Replica, Request, Requires, Role, State, StoredClaims,
};

fn id(node: u32) -> NodeId {
    NodeId::new(node).unwrap()
}

/// The replicas of nodes 1, 2 and so on, in one quorate view.
struct Group(Vec<Replica>);

impl Group {
    fn new(members: u32, configured: u32) -> Group {
        let nodes: Vec<NodeId> = (1..=configured).map(id).collect();
        let replica = |me| Replica::new(id(me), &nodes, StoredClaims::default());
        let mut group = Group((1..=members).map(replica).collect());
        group.0.iter_mut().for_each(Replica::open);
        group.install(1);
        group
    }

    fn install(&mut self, ring: u64) {
        let members: Vec<NodeId> = (1..=self.0.len() as u32).map(id).collect();
        for replica in &mut self.0 {
            replica.install(ring, &members);
            replica.set_quorate(true);
        }
        self.deliver();
    }

    /// Returns the last answer to a request.
    fn deliver(&mut self) -> Option<Result<(), Refusal>> {
        let mut answer = None;
        let next = |group: &mut Group| {
            (1..).zip(&mut group.0).find_map(|(node, replica)| Some((node, replica.poll_output()?)))
        };
        while let Some((from, output)) = next(self) {
            match output {
                Output::Send(message) => {
                    self.0
                        .iter_mut()
                        .for_each(|replica| replica.receive(id(from), message.clone()));
                }
                Output::Granted(_) => answer = Some(Ok(())),
                Output::Refused(_, refusal) => answer = Some(Err(refusal)),
                _ => {}
            }
        }
        answer
    }

    /// Node 1 requests a start.
    fn start(&mut self, resource: &str, holder: Holder) -> Result<(), Refusal> {
        self.0[0].request(0, Request::new(holder, Claim::active(resource)));
        self.deliver().unwrap()
    }

    fn start_here(&mut self, resource: &str) -> Result<(), Refusal> {
        self.start(resource, Holder::Node(id(1)))
    }
}

#[test]
fn the_claims_of_a_guest_end_with_its_machine() {
    let guest = || Holder::Remote("guest".into());
    let held = || Err(Refusal::Held { holder: guest(), claim: Claim::active("db") });
    let host = || Holder::Node(id(2));
    for (machine, is_host_fenced, answer) in [
        (Some("vm"), false, Ok(())),
        (Some("vm"), true, Ok(())),
        (None, false, held()),
        (None, true, held()),
    ] {
        let mut group = Group::new(2, 2);
        group.0[1].observe(host(), Claim::active("vm"));
        group.0[1].set_machine("guest".into(), machine.map(String::from));
        group.deliver();
        assert_eq!(group.start("db", guest()), Ok(()));
        assert_eq!(group.start_here("db"), held());
        if is_host_fenced {
            let ticket = group.0[0].summary().ticket(host());
            group.0.pop();
            group.install(2);
            group.0[0].fenced(ticket);
        } else {
            let began = group.0[1].local_stamp();
            group.0[1].release(host(), Claim::active("vm"), began);
        }
        group.deliver();
        assert_eq!(group.start_here("db"), answer, "{machine:?}, fenced: {is_host_fenced}");
    }
}

#[test]
fn vouching_changes_only_absent_nodes() {
    let mut group = Group::new(2, 3);
    let unfenced = || Err(Refusal::Unfenced(id(3)));
    for (node, is_open, state, answer) in [
        (2, false, State::Open, unfenced()),
        (3, false, State::Closed, Ok(())),
        (3, true, State::Open, unfenced()),
    ] {
        group.0[0].vouch(id(node), is_open);
        group.deliver();
        assert_eq!(group.0[1].summary().state(id(node)), state);
        assert_eq!(group.start_here("db"), answer);
    }
}

#[test]
fn an_added_node_blocks_unless_the_replica_is_current() {
    for (configured, nodes, answer) in
        [(1, &[1, 3][..], Ok(())), (2, &[1, 3], Err(Refusal::Unfenced(id(3)))), (2, &[1], Ok(()))]
    {
        let mut group = Group::new(1, configured);
        assert_eq!(group.0[0].is_current(), configured == 1);
        group.0[0].set_nodes(&nodes.iter().copied().map(id).collect::<Vec<_>>());
        assert_eq!(group.start_here("db"), answer, "{configured} nodes, then {nodes:?}");
    }
}

#[test]
fn a_member_added_within_a_ring_learns_the_claims() {
    let mut group = Group::new(1, 1);
    assert_eq!(group.start_here("db"), Ok(()));
    group.0.push(Replica::new(id(2), &[id(1), id(2)], StoredClaims::default()));
    group.install(1);
    let claims: Vec<_> = group.0[1].table().claims().collect();
    assert_eq!(claims, [(&Holder::Node(id(1)), &Claim::active("db"))]);
}

#[test]
fn an_administrator_revokes_the_claim_of_another_node() {
    let mut group = Group::new(2, 2);
    group.0[1].observe(Holder::Node(id(2)), Claim::active("db"));
    group.deliver();
    assert!(group.start_here("db").is_err());
    group.0[0].revoke(Holder::Node(id(2)), Claim::active("db"));
    assert_eq!(group.start_here("db"), Ok(()));
}

#[test]
fn a_resource_that_arrives_on_a_fenced_and_rebooted_target_is_claimed_there() {
    let (vm, target) = (|| Claim::active("vm"), || Holder::Node(id(3)));
    for (is_result_late, rejoins) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut group = Group::new(3, 3);
        group.start_here("vm").unwrap();
        group.0[0].request(1, Request::new(Holder::Node(id(1)), vm()).migrating_to(target()));
        assert_eq!(group.deliver(), Some(Ok(())));
        group.0.pop();
        group.install(2);
        let ticket = group.0[1].summary().ticket(target());
        if !is_result_late {
            group.0[1].fenced(ticket.clone());
            group.deliver();
        }

        group.0[0].arrived(target(), vm());
        let began = group.0[0].table().stamp();
        for role in [Role::Migrating, Role::Active] {
            group.0[0].release(Holder::Node(id(1)), Claim::new("vm", role), began);
        }
        group.deliver();
        if is_result_late {
            group.0[1].fenced(ticket);
        }
        let mut refusal = Refusal::Unfenced(id(3));
        if rejoins {
            group.0.push(Replica::new(id(3), &[1, 2, 3].map(id), StoredClaims::default()));
            group.install(3);
            refusal = Refusal::Held { holder: target(), claim: vm() };
        }
        group.deliver();
        assert_eq!(group.start_here("vm"), Err(refusal), "{is_result_late} {rejoins}");
    }
}

/// The majority takes node 2 for shut down, and would start the resource after fencing node 1 alone.
#[test]
fn a_frozen_partition_starts_nothing_on_a_node_that_joined_it_without_quorum() {
    let on = |node| Holder::Node(id(node));
    let frozen = |node| {
        let mut request = Request::new(on(node), Claim::active("vm"));
        (request.requires, request.needs_quorum) = (Requires::NoKnownClaim, false);
        request
    };
    for (has_rebooted, requester, request, answer) in [
        (false, 2, frozen(2), Ok(())),
        (false, 1, frozen(1).migrating_to(on(2)), Ok(())),
        (true, 1, frozen(1), Ok(())),
        (true, 2, frozen(2), Err(Refusal::NoQuorum)),
        (true, 1, frozen(1).migrating_to(on(2)), Err(Refusal::NoQuorum)),
    ] {
        let mut group = Group::new(5, 5);
        group.0.truncate(2);
        if has_rebooted {
            group.0[1] = Replica::new(id(2), &[1, 2, 3, 4, 5].map(id), StoredClaims::default());
            group.0[1].open();
        }
        group.0.iter_mut().for_each(|replica| replica.install(2, &[id(1), id(2)]));
        group.deliver();
        group.0[requester - 1].request(0, request.clone());
        assert_eq!(group.deliver(), Some(answer.clone()), "{has_rebooted} {request:?}");
        assert_eq!(group.0[0].table().claims().count() > 0, answer.is_ok());
    }
}

#[test]
fn a_node_that_restarts_uncleanly_counts_as_open_until_its_fencing_is_reported() {
    let mut group = Group::new(2, 2);
    let ticket = group.0[0].summary().ticket(Holder::Node(id(2)));
    group.0[1] = Replica::new(id(2), &[id(1), id(2)], StoredClaims::default());
    group.install(2);
    assert_eq!(group.0[0].summary().state(id(2)), State::Open);
    group.0[0].fenced(ticket);
    group.deliver();
    assert_eq!(group.0[0].summary().state(id(2)), State::Closed);
}

#[test]
fn an_unclean_restart_is_noticed_although_the_node_was_alone_at_first() {
    let mut group = Group::new(2, 2);
    let mut alone = Group(vec![Replica::new(id(1), &[id(1), id(2)], StoredClaims::default())]);
    alone.install(2);
    group.0[0] = alone.0.remove(0);
    group.install(3);
    assert_eq!(group.0[1].summary().state(id(1)), State::Open);
}

#[test]
fn a_confirmation_counts_on_all_members_unless_one_has_forgotten_a_later_view() {
    for (forgotten, state, discarded) in
        [(5, State::Fenced, vec![]), (15, State::Unknown, vec![id(3)])]
    {
        let nodes = [1, 2, 3].map(id);
        let mut group = Group(Vec::new());
        for me in 1..=2 {
            let mut replica = Replica::new(id(me), &nodes, StoredClaims::default());
            replica.set_forgotten(Duration::from_secs(forgotten));
            replica.set_time(Duration::from_secs(10));
            replica.open();
            group.0.push(replica);
        }
        group.0[0].install(1, &nodes[..1]);
        let ticket = group.0[0].summary().ticket(Holder::Node(id(3)));
        group.0[0].fenced(ticket.clone());
        group.0[0].confirm(&ticket);
        group.deliver();
        group.0.iter_mut().for_each(|replica| replica.install(2, &nodes[..2]));
        // Node 1 is current before node 2 has quorum.
        for member in 0..2 {
            group.0[member].set_quorate(true);
            group.deliver();
        }
        assert_eq!(group.0[1].summary().state(id(3)), state);
        assert_eq!(group.0[0].discarded_confirmations(), discarded);
    }
}
