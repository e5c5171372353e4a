use super::*;
use crate::manager::*;
use crate::operation::empty_cib;
use crate::patch::Patch;
use crate::schema::Schema;

struct Program;

impl Host for Program {
    type Client = ();
}

/// Expressions, with the number of the three histories that each has to unpack.
const PATHS: [(&str, usize); 15] = [
    ("/", 0),
    ("//nvpair[@name='shutdown']", 0),
    ("/cib/status/node_state[@id='1']/lrm", 0),
    ("//node_state[2]", 3),
    ("//lrm_resources | //node", 0),
    ("/cib/status/node_state[@id='2']//lrm_rsc_op", 1),
    ("//node_state[@id='1']/lrm/lrm_resources/lrm_resource[@id='b']", 1),
    ("//lrm[@id='3']/*/*[last()]", 1),
    ("//lrm[@id='3']//lrm_resource[lrm_rsc_op/@rc-code=7]", 1),
    ("//lrm[@id='3']//lrm_resource[count(//lrm_rsc_op) > 2]", 3),
    ("//lrm[@id='1']/following::lrm_resource", 3),
    ("/cib/status/node_state[not(lrm//lrm_rsc_op)]", 3),
    ("//*[@id='a']", 3),
    ("//lrm_rsc_op/..", 3),
    ("/cib/..//lrm_resource", 3),
];

fn path(expression: &str) -> Scope {
    Scope::XPath { expression: expression.to_owned(), multiple: true }
}

fn data(xml: &str) -> SharedDocument {
    Document::parse(xml).unwrap().into()
}

fn status() -> Scope {
    Scope::Section("status".to_owned())
}

fn modify(scope: Scope, xml: &str) -> CibUpdate {
    CibUpdate::Modify { scope, content: data(xml), create: true, scores: true }
}

fn resource(id: &str, code: &str) -> String {
    format!(
        "<lrm_resource id='{id}' class=''><lrm_rsc_op id='{id}_last_0' rc-code='{code}' \
         exit-reason='ä &lt;&#10;'/></lrm_resource>"
    )
}

fn state(node: u8, history: &str) -> String {
    format!(
        "<node_state id='{node}'><lrm id='{node}'><lrm_resources>{history}</lrm_resources></lrm></node_state>"
    )
}

fn updates() -> Vec<CibUpdate> {
    let record = |node, history: &str| modify(status(), &state(node, history));
    let replace =
        |scope, xml: &str| CibUpdate::Replace { scope, content: data(xml), keep_version: false };
    let patch = "<diff format='2'><change operation='delete' \
        path=\"/cib/status/node_state[@id='1']/lrm[@id='1']/lrm_resources/lrm_resource[@id='a']\"/></diff>";
    let mut all = vec![
        record(1, &(resource("a", "7") + &resource("b", "7"))),
        record(1, &(resource("c", "0") + &resource("b", "rc-code++") + &resource("a", "193"))),
        record(1, &resource("d", "0")),
        record(1, "<!--why-->"),
        record(1, "<lrm_resource class='ocf'/>"),
        record(2, "<lrm_resource id='a'><nvpair name='shutdown'/></lrm_resource>"),
        record(4, &resource("a", "7")),
        modify(status(), "<node_state id='1' crmd='online'/>"),
        modify(status(), "<node_state id='1'><lrm id='other'><lrm_resources/></lrm></node_state>"),
        modify(Scope::All, &resource("b", "1")),
        modify(Scope::Section("nodes".to_owned()), "<node id='9' uname='n9'/>"),
        modify(Scope::Section("nodes".to_owned()), "<invalid/>"),
        replace(status(), &state(2, &resource("b", "0"))),
        replace(path("//node_state[@id='3']"), &state(1, &resource("twin", "0"))),
        CibUpdate::Delete { scope: status(), content: Some(data("<lrm_resource id='b'/>")) },
        CibUpdate::Delete { scope: status(), content: Some(data("<node_state id='1'/>")) },
        CibUpdate::Patch(SharedPatch::new(Patch::read(data(patch).root()).unwrap())),
        CibUpdate::Erase,
    ];
    all.extend(PATHS.map(|(text, _)| CibUpdate::Delete { scope: path(text), content: None }));
    all
}

/// What views see, which is less than what is written if something is packed.
fn seen(document: &Document) -> String {
    format!("{} {}", document.elements().count(), document.to_xml())
}

/// All that a client and subscriber is told.
fn ask(manager: &mut Manager<Program>, operation: CibOperation, user: Option<&str>) -> Vec<String> {
    let (now, me) = (Now::default(), manager.settings.node);
    let request =
        CibRequest { token: 1, operation, client: "test".into(), user: user.map(Into::into) };
    manager.handle(now, Input::Request((), request));
    let mut told = Vec::new();
    while let Some(output) = manager.poll_output() {
        match output {
            Output::Broadcast(message) => {
                manager.handle(now, Input::Delivered(me, message));
                manager.handle(now, Input::Stable(1));
            }
            Output::Changed((), changed) => told.push(changed.patch.to_document().to_xml()),
            Output::Answer((), answer) => told.push(match answer.result {
                Ok(Some(part)) | Err(CibError::Schema { rejected: Some(part), .. }) => seen(&part),
                other => format!("{other:?}"),
            }),
            _ => {}
        }
    }
    told.push(seen(manager.document()));
    told
}

fn three_nodes(pack_above: usize, interest: Interest) -> Manager<Program> {
    let settings = Settings { pack_above, ..Settings::new(NodeId::new(1).unwrap(), "n") };
    let cib = empty_cib(Schema::NEWEST, "3.20.5", 0);
    let mut manager = Manager::new(settings, Program, cib, QuorateVersion::default());
    manager.handle(Now::default(), Input::Disk { kept: u64::MAX, health: Health::Well });
    let history = resource("a", "7") + &resource("b", "7");
    let states = (1..=3).map(|node| modify(status(), &state(node, &history)));
    ask(&mut manager, CibOperation::Transaction(states.collect()), None);
    ask(&mut manager, CibOperation::Subscribe(interest), None);
    manager
}

fn assert_same(operations: &[(CibOperation, Option<&str>)]) {
    for interest in [Interest::All, Interest::Nothing] {
        let (mut packed, mut plain) = (three_nodes(2, interest), three_nodes(9, interest));
        assert!(packed.document.has_packed() && !plain.document.has_packed());
        for (operation, user) in operations {
            let expected = ask(&mut plain, operation.clone(), *user);
            assert_eq!(ask(&mut packed, operation.clone(), *user), expected, "{operations:?}");
        }
        assert_eq!(packed.document.to_xml(), plain.document.to_xml());
    }
}

fn change(updates: &[&CibUpdate]) -> CibOperation {
    CibOperation::Transaction(updates.iter().copied().cloned().collect())
}

fn queries(user: Option<&str>) -> impl Iterator<Item = (CibOperation, Option<&str>)> {
    let scopes = PATHS.map(|(text, _)| path(text)).into_iter().chain([Scope::All, status()]);
    scopes.map(move |scope| (CibOperation::Query { scope, children: true }, user))
}

#[test]
#[ignore = "slow"]
fn answers_patches_and_versions_are_those_of_a_manager_that_packs_nothing() {
    let updates = updates();
    for first in &updates {
        assert_same(
            &[(change(&[first]), None)].into_iter().chain(queries(None)).collect::<Vec<_>>(),
        );
        for second in &updates {
            assert_same(&[(change(&[first]), None), (change(&[second]), None)]);
            assert_same(&[(change(&[first, second]), None)]);
        }
    }
}

#[test]
fn access_rules_see_what_is_packed() {
    let rules = modify(
        Scope::Section("configuration".to_owned()),
        "<configuration><crm_config><cluster_property_set id='o'><nvpair id='o1' name='enable-acl' value='true'/>\
         </cluster_property_set></crm_config><acls><acl_role id='r'><acl_permission id='p1' kind='write' xpath='/cib'/>\
         <acl_permission id='p2' kind='deny' xpath='//lrm_resource[@id=\"b\"]'/></acl_role>\
         <acl_target id='operator'><role id='r'/></acl_target></acls></configuration>",
    );
    for update in updates() {
        let changes = [(change(&[&rules]), None), (change(&[&update]), Some("operator"))];
        assert_same(&changes.into_iter().chain(queries(Some("operator"))).collect::<Vec<_>>());
    }
}

#[test]
fn an_expression_unpacks_only_where_it_searches() {
    let cib = three_nodes(2, Interest::Nothing).document;
    for (expression, count) in PATHS {
        assert_eq!(searched_by_scope(&cib, &path(expression)).len(), count, "{expression}");
    }
}

#[test]
fn records_in_the_status_do_not_count_as_nodes() {
    let mut manager = three_nodes(3, Interest::Nothing);
    let record = modify(status(), "<status><understudy_retry id='a'/></status>");
    ask(&mut manager, change(&[&record]), None);
    assert_eq!(manager.document.root().child("status").unwrap().children().count(), 4);
    assert!(!manager.document.has_packed());
}

/// Only a manager that packs nothing removes in place.
#[test]
fn a_removal_in_place_is_reported_like_one_from_a_copy() {
    let (scope, content) = (path("//node_state[@id='3']"), data(&state(1, "")));
    let twin = CibUpdate::Replace { scope, content, keep_version: false };
    let second = "/cib/status/node_state[@id='1'][2]";
    for expression in
        PATHS.map(|(text, _)| text).into_iter().chain([second, "//status", "//nodes", "["])
    {
        let removal = change(&[&CibUpdate::Delete { scope: path(expression), content: None }]);
        assert_same(&[(removal.clone(), None), (removal.clone(), None)]);
        assert_same(&[(change(&[&twin]), None), (removal, None)]);
    }
}
