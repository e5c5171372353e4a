//! A subscriber learns of the CIB only what ACLs let it read.

use cib_model::Document;
use cib_model::patch::Patch;

use super::{Cib, Endpoint, Node, WAIT_LIMIT};

const READ_NODES: &str = "<acl_permission id='p' kind='read' xpath='//nodes'/>";
const ALL_BUT_PASSWORD: &str = "<acl_permission id='p' kind='read' xpath='/cib'/>\
                                <acl_permission id='q' kind='deny' xpath=\"//nvpair[@name='passwd']\"/>";

struct Administrator(Cib);

impl Administrator {
    /// Gives the user `eve` these permissions.
    fn new(node: &Node, permissions: &str) -> Administrator {
        let mut cib = Cib::open(node, Endpoint::CibWrite);
        let acls = format!(
            "<cib><configuration><acls><acl_target id='eve'><role id='r'/></acl_target>\
             <acl_role id='r'>{permissions}</acl_role></acls></configuration></cib>"
        );
        assert_eq!(cib.call("cib_modify", "", &acls).0, "0");
        assert_eq!(cib.call("cib_create", "crm_config", "<cluster_property_set id='o'/>").0, "0");
        Administrator(cib)
    }

    fn set(&mut self, name: &str, value: &str) {
        let set = format!(
            "<cluster_property_set id='o'><nvpair id='{name}' name='{name}' value='{value}'/></cluster_property_set>"
        );
        assert_eq!(self.0.call("cib_modify", "crm_config", &set).0, "0");
    }

    fn add_node(&mut self, name: &str) {
        let node = format!("<node id='{name}' uname='{name}'/>");
        assert_eq!(self.0.call("cib_create", "nodes", &node).0, "0");
    }
}

struct Subscriber(Cib);

impl Subscriber {
    fn new(node: &Node, user: &str) -> Subscriber {
        let mut cib = Cib::open(node, Endpoint::CibRead);
        let request = format!(
            "<c cib_op='cib_notify' cib_notify_type='cib_diff_notify' cib_notify_activate='1' cib_user='{user}'/>"
        );
        cib.client.ask(&request, WAIT_LIMIT).unwrap();
        // The CIB manager answers in order, so after this it has seen the subscription.
        cib.call("cib_query", "nodes", "");
        Subscriber(cib)
    }

    /// All notifications up to the one that has this text.
    fn until(&mut self, wanted: &str) -> String {
        let mut all = String::new();
        while !all.contains(wanted) {
            all += &self.0.client.event(WAIT_LIMIT).unwrap();
        }
        all
    }

    fn query_as(&mut self, user: &str) -> Document {
        let request = format!("<c cib_op='cib_query' cib_callopt='4096' cib_user='{user}'/>");
        let reply = Document::parse(&self.0.client.ask(&request, WAIT_LIMIT).unwrap()).unwrap();
        Document::from_subtree(reply.root().descendants().find(|it| it.name() == "cib").unwrap())
    }
}

#[test]
fn a_restricted_subscriber_is_notified_of_what_it_may_read_and_of_nothing_else() {
    for permissions in [READ_NODES, ALL_BUT_PASSWORD] {
        let node = Node::start("filtered");
        let mut administrator = Administrator::new(&node, permissions);
        let [mut early, mut root] = ["eve", "root"].map(|user| Subscriber::new(&node, user));
        administrator.set("passwd", "public");
        early.until("public");

        administrator.set("enable-acl", "true");
        let [mut late, mut unknown] = ["eve", "mallory"].map(|user| Subscriber::new(&node, user));
        administrator.set("passwd", "xyzzy");
        administrator.add_node("anna");
        root.until("xyzzy");
        for subscriber in [&mut early, &mut late] {
            let seen = subscriber.until("anna");
            assert!(!seen.contains("xyzzy"), "{seen}");
        }

        administrator.set("passwd", "plugh");
        administrator.set("enable-acl", "false");
        let seen = unknown.until("plugh");
        assert!(!seen.contains("xyzzy"), "{seen}");
        administrator.add_node("bert");
        for subscriber in [&mut early, &mut late, &mut unknown] {
            subscriber.until("bert");
        }
    }
}

#[test]
fn a_filtered_patch_applies_to_the_filtered_cib() {
    let node = Node::start("applies");
    let mut administrator = Administrator::new(&node, ALL_BUT_PASSWORD);
    administrator.set("enable-acl", "true");
    let mut eve = Subscriber::new(&node, "eve");
    let mut copy = eve.query_as("eve");
    for (name, value) in [("passwd", "xyzzy"), ("colour", "blue")] {
        administrator.set(name, value);
        let notification = Document::parse(&eve.until("diff")).unwrap();
        let diff = notification.root().descendants().find(|it| it.name() == "diff").unwrap();
        copy = Patch::read(diff).unwrap().applied(&copy).unwrap();
        assert_eq!(copy.to_xml(), eve.query_as("eve").to_xml());
    }
}
