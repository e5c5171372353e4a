//! Limits, instances and requirements, of which the model check has one of each.

use cluster_tenure::{Claim, Holder, NodeId, Refusal, Request, Requires, Role, State, Table};

fn id(node: u32) -> NodeId {
    NodeId::new(node).unwrap()
}

fn on(node: u32) -> Holder {
    Holder::Node(id(node))
}

#[test]
fn claims_count_against_a_limit_by_role_and_name() {
    use Role::{Active, Promoted};
    let nodes = [1, 2, 3].map(id);
    // Node 1 makes the request.
    for (held, (resource, role), limit, is_granted) in [
        (&[(2, "db", Active)][..], ("db", Active), Some(1), false),
        (&[(1, "db", Active)], ("db", Active), Some(1), true),
        (&[(2, "db", Active), (3, "db", Active)], ("db", Active), None, true),
        (&[(2, "db2", Active), (3, "d", Active)], ("db", Active), Some(1), true),
        (&[(2, "db", Active)], ("db", Promoted), Some(1), true),
        (&[(2, "db:0", Active)], ("db:1", Active), Some(1), true),
        (&[(2, "db:0", Active)], ("db:0", Active), Some(1), false),
        (&[(2, "db:0", Promoted)], ("db:1", Promoted), Some(1), false),
        (&[(1, "db:0", Promoted)], ("db:1", Promoted), Some(1), false),
        (&[(2, "db-b", Promoted), (2, "db:0", Promoted)], ("db", Promoted), Some(1), false),
        (&[(2, "db2:0", Promoted)], ("db:0", Promoted), Some(1), true),
        (&[(2, "db", Promoted)], ("db", Promoted), Some(2), true),
        (&[(2, "db", Promoted), (3, "db", Promoted)], ("db", Promoted), Some(2), false),
    ] {
        let mut table = Table::default();
        nodes.iter().for_each(|node| table.open(*node));
        for (node, resource, role) in held {
            table.observe(&on(*node), Claim::new(*resource, *role));
        }
        let before = table.clone();
        let mut request = Request::new(on(1), Claim::new(resource, role));
        request.limit = limit;
        let answer = table.request(&request, &nodes, &nodes);
        assert_eq!(answer.is_ok(), is_granted, "{held:?} {request:?}");
        assert_eq!(table == before, !is_granted);
    }
}

#[test]
fn requires_decides_which_absent_nodes_block() {
    let unfenced = || Err(Refusal::Unfenced(id(2)));
    let held = || Err(Refusal::Held { holder: on(2), claim: Claim::active("db") });
    use Requires::{Fencing, FencingOfKnownNodes, NoKnownClaim, Nothing};
    let requirements = [Fencing, FencingOfKnownNodes, NoKnownClaim, Nothing];
    for (state, holds, answers) in [
        (State::Unknown, false, [unfenced(), Ok(()), Ok(()), Ok(())]),
        (State::Open, false, [unfenced(), unfenced(), Ok(()), Ok(())]),
        (State::Open, true, [unfenced(), unfenced(), held(), Ok(())]),
        (State::Closed, false, [Ok(()), Ok(()), Ok(()), Ok(())]),
        (State::Closed, true, [held(), held(), held(), Ok(())]),
        (State::Fenced, true, [Ok(()), Ok(()), Ok(()), Ok(())]),
    ] {
        let mut table = Table::default();
        table.open(id(1));
        if holds {
            table.observe(&on(2), Claim::active("db"));
        }
        match state {
            State::Open => table.open(id(2)),
            State::Closed => table.close(id(2)),
            State::Fenced => assert!(table.fenced(&table.ticket(on(2)))),
            _ => {}
        }
        let found = requirements.map(|requires| {
            let mut request = Request::new(on(1), Claim::active("db"));
            request.requires = requires;
            table.clone().request(&request, &[id(1), id(2)], &[id(1)])
        });
        assert_eq!(found, answers, "{state:?}, holds: {holds}");
    }
}

#[test]
fn only_an_open_member_is_granted_a_claim() {
    let mut table = Table::default();
    table.open(id(1));
    table.close(id(2));
    let start = |node| Request::new(on(node), Claim::active("vm"));
    let nodes = [id(1), id(2)];
    for request in [start(2), start(1).migrating_to(on(2))] {
        assert_eq!(table.request(&request, &nodes, &nodes), Err(Refusal::NotOpen(id(2))));
    }
}
