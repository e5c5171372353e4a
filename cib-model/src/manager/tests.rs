use super::*;
use crate::Document;
use crate::operation::{Context, Operation, Request, empty_cib, process};
use crate::schema::Schema;

struct Program;

impl Host for Program {
    type Client = ();

    fn needs_copies(origin: &UpdateOrigin) -> bool {
        origin.user.as_deref() != Some("agent")
    }
}

/// Managers with the ids 1, 2, …. Clients ask the first.
struct Group {
    managers: Vec<Manager<Program>>,
    now: Now,
    sent: Vec<(NodeId, CibPeer)>,
    answers: Vec<Result<Option<SharedDocument>, CibError>>,
}

fn id(index: usize) -> NodeId {
    NodeId::new(index as u32 + 1).unwrap()
}

fn empty() -> Document {
    empty_cib(Schema::NEWEST, "3.20.5", 0)
}

fn modify(section: &str, xml: &str) -> CibOperation {
    let (scope, content) = (Scope::Section(section.into()), Document::parse(xml).unwrap().into());
    CibOperation::Transaction(vec![CibUpdate::Modify {
        scope,
        content,
        create: true,
        scores: false,
    }])
}

fn add_node() -> CibOperation {
    modify("nodes", "<node id='9' uname='n9'/>")
}

impl Group {
    fn new(cibs: &[Document]) -> Group {
        let manager = |(index, cib): (usize, &Document)| {
            Manager::new(
                Settings::new(id(index), "n"),
                Program,
                cib.clone(),
                QuorateVersion::default(),
            )
        };
        let managers = cibs.iter().enumerate().map(manager).collect();
        Group { managers, now: Now::default(), sent: Vec::new(), answers: Vec::new() }
    }

    /// Two managers in a ring with quorum, before a join. The second has epoch 5.
    fn before_join() -> Group {
        let mut group = Group::new(&[empty(), empty_cib(Schema::NEWEST, "3.20.5", 5)]);
        let members = vec![id(0), id(1)];
        group.tell_all(Input::Group { members: members.clone(), left: Vec::new() });
        group.tell_all(Input::Ring(Ring {
            sequence: 4,
            members,
            configured: 2,
            quorate: true,
            settled: true,
        }));
        group.tell_all(Input::Disk { kept: u64::MAX, health: Health::Well });
        group
    }

    fn tell(&mut self, index: usize, input: Input<()>) {
        self.managers[index].handle(self.now, input);
        while let Some(output) = self.managers[index].poll_output() {
            match output {
                Output::Broadcast(message) => self.sent.push((id(index), message)),
                Output::Send(_, message) => self.sent.push((id(index), message)),
                Output::Answer((), answer) => self.answers.push(answer.result),
                _ => {}
            }
        }
    }

    fn tell_all(&mut self, input: Input<()>) {
        (0..self.managers.len()).for_each(|index| self.tell(index, input.clone()));
    }

    fn ask(&mut self, user: &str, operation: CibOperation) {
        let request =
            CibRequest { token: 1, operation, client: "test".into(), user: Some(user.into()) };
        self.tell(0, Input::Request((), request));
    }

    fn deliver(&mut self) {
        while !self.sent.is_empty() {
            let (sender, message) = self.sent.remove(0);
            self.tell_all(Input::Delivered(sender, message));
        }
    }

    fn epochs(&self) -> Vec<&str> {
        self.managers
            .iter()
            .filter_map(|manager| manager.document().root().attribute("epoch"))
            .collect()
    }
}

#[test]
fn success_waits_for_both_the_members_and_the_disk() {
    let (stable, kept) = (Input::Stable(1), Input::Disk { kept: 1, health: Health::Well });
    for [first, second] in [[stable.clone(), kept.clone()], [kept, stable]] {
        let mut group = Group::new(&[empty(), empty()]);
        group.ask("root", add_node());
        assert_eq!(group.epochs(), ["0", "0"]);
        group.deliver();
        assert_eq!(group.epochs(), ["1", "1"]);
        group.tell(0, first);
        assert_eq!(group.answers, []);
        group.tell(0, second);
        assert_eq!(group.answers, [Ok(None)]);
    }
}

#[test]
fn a_silent_disk_ends_in_an_error() {
    let mut group = Group::new(&[empty()]);
    group.ask("root", add_node());
    group.deliver();
    group.tell(0, Input::Stable(1));
    while let Some(at) = group.managers[0].poll_timeout() {
        group.now.elapsed = at;
        group.tell(0, Input::Timeout);
    }
    assert_eq!(group.now.elapsed.as_secs(), 15);
    assert_eq!(group.answers, [Err(CibError::Unusable)]);
}

#[test]
fn a_change_that_overtakes_the_cib_of_a_join_is_kept() {
    let mut group = Group::before_join();
    group.ask("root", CibOperation::Synchronise { from: id(1), ring: 4 });
    group.ask("root", add_node());
    group.deliver();
    assert_eq!(group.epochs(), ["6", "6"]);
    assert_eq!(group.managers[0].document(), group.managers[1].document());
}

#[test]
fn success_waits_for_the_join() {
    let mut group = Group::before_join();
    group.ask("root", add_node());
    group.deliver();
    group.tell(0, Input::Stable(1));
    assert_eq!(group.answers, []);
    group.ask("root", CibOperation::Synchronise { from: id(1), ring: 4 });
    group.deliver();
    assert_eq!(group.answers, [Ok(None), Ok(None)]);
}

#[test]
fn a_majority_in_sync_does_not_wait_for_the_join_of_another_node() {
    for (configured, answers) in [(3, 2), (4, 1)] {
        let mut group = Group::before_join();
        group.ask("root", CibOperation::Synchronise { from: id(1), ring: 4 });
        group.deliver();
        let members = vec![id(0), id(1), id(2)];
        group.tell_all(Input::Group { members: members.clone(), left: Vec::new() });
        group.tell_all(Input::Ring(Ring {
            sequence: 8,
            members,
            configured,
            quorate: true,
            settled: true,
        }));
        group.ask("root", add_node());
        group.deliver();
        group.tell(0, Input::Stable(u64::MAX));
        group.deliver();
        assert_eq!(group.answers, vec![Ok(None); answers]);
    }
}

#[test]
fn the_failing_disk_of_a_needed_peer_fails_a_change_unless_the_host_exempts_it() {
    for (user, expected) in [("root", Err(CibError::Unusable)), ("agent", Ok(None))] {
        let mut group = Group::before_join();
        group.tell_all(Input::Ring(Ring {
            sequence: 4,
            members: vec![id(0), id(1)],
            configured: 3,
            quorate: true,
            settled: true,
        }));
        group.ask("root", CibOperation::Synchronise { from: id(1), ring: 4 });
        group.deliver();
        group.tell(1, Input::Disk { kept: 0, health: Health::Failing });
        group.ask(user, add_node());
        group.deliver();
        group.tell(0, Input::Stable(u64::MAX));
        group.deliver();
        assert_eq!(group.answers[1..], [expected]);
    }
}

/// Eve may write the cluster options, and nothing is said of anybody else.
fn guarded() -> Document {
    let text = "<cib validate-with='pacemaker-4.0' admin_epoch='0' epoch='1' num_updates='0'>
        <configuration><crm_config><cluster_property_set id='o'>
          <nvpair id='acl' name='enable-acl' value='true'/></cluster_property_set></crm_config>
        <nodes><node id='1' uname='secret'/></nodes><resources/><constraints/>
        <acls><acl_target id='eve'><role id='r'/></acl_target><acl_role id='r'>
          <acl_permission id='w' kind='write' xpath='//crm_config'/></acl_role></acls>
        </configuration><status/></cib>";
    Document::parse(text).unwrap()
}

#[test]
fn users_see_the_same_of_a_replica_as_of_a_file() {
    for (user, sees_nodes) in [("root", Some(true)), ("eve", Some(false)), ("joe", None)] {
        let mut group = Group::new(&[guarded()]);
        group.ask(user, CibOperation::Query { scope: Scope::All, children: true });
        let live = group.answers.remove(0).ok().flatten().map(|cib| cib.to_xml());
        let request = Request { user: Some(user.into()), ..Request::new(Operation::Query) };
        let file = process(&guarded(), &request, &Context::default()).output;
        assert_eq!(live, file.map(|cib| cib.to_xml()), "{user}");
        assert_eq!(live.map(|xml| xml.contains("secret")), sees_nodes, "{user}");
    }
}

#[test]
fn a_rejected_cib_is_shown_under_the_access_rules_in_force() {
    let mut group = Group::new(&[guarded()]);
    group.ask("eve", modify("crm_config", "<nvpair id='acl' value='false' colour='red'/>"));
    group.deliver();
    let Err(CibError::Schema { rejected: Some(rejected), .. }) = &group.answers[0] else {
        panic!("{:?}", group.answers)
    };
    assert!(rejected.to_xml().contains("colour") && !rejected.to_xml().contains("secret"));
}

#[test]
fn a_large_cib_travels_only_if_it_may_be_missing_and_then_compressed() {
    let history = "<node_state id='1'><lrm><lrm_resources><lrm_resource id='a'/></lrm_resources></lrm></node_state>";
    let sent_at_join = |group: &mut Group| {
        group.ask("root", CibOperation::Synchronise { from: id(1), ring: 4 });
        let (sender, question) = group.sent.remove(0);
        group.tell_all(Input::Delivered(sender, question));
        let sent = group.sent.iter().find_map(|(_, message)| match message {
            CibPeer::Whole { document, .. } => Some(document.root().name().to_owned()),
            _ => None,
        });
        group.deliver();
        assert_eq!(group.answers.pop(), Some(Ok(None)));
        assert_eq!(group.managers[0].document(), group.managers[1].document());
        sent
    };
    for requesters in [1..2, 0..2] {
        let mut group = Group::before_join();
        group.managers.iter_mut().for_each(|manager| manager.pack_above(0));
        group.ask("root", modify("status", history));
        for index in requesters {
            let request = CibRequest {
                token: 0,
                operation: CibOperation::Generation,
                client: "test".into(),
                user: None,
            };
            group.tell(index, Input::Request((), request));
        }
        group.deliver();
        assert_eq!(sent_at_join(&mut group).as_deref(), Some("compressed-cib"));
        assert_eq!(sent_at_join(&mut group), None);
    }
}
