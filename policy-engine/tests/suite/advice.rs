//! What `advise` finds in configurations that are valid.

use cib_model::{DateTime, Document};
use policy_engine::explain::advice::{Topic, advise};

/// Advice about a configuration of two nodes, `a` and `b`.
fn advice(options: &str, resources: &str, constraints: &str) -> Vec<(Topic, String)> {
    let text = format!(
        "<cib><configuration><crm_config><cluster_property_set id='o'>{options}</cluster_property_set></crm_config>
         <nodes><node id='1' uname='a'/><node id='2' uname='b'/></nodes><resources>{resources}</resources>
         <constraints>{constraints}</constraints></configuration></cib>"
    );
    let document = Document::parse(&text).expect("a fixture is XML");
    let advised = |agent: &str, operation: &str| {
        (agent == "ocf:pacemaker:Dummy" && operation == "start").then_some(20_000)
    };
    let advice =
        advise(&document, DateTime::from_epoch(1_798_000_000, 0), &Default::default(), &advised);
    advice.into_iter().map(|advice| (advice.topic, advice.text)).collect()
}

fn primitive(id: &str) -> String {
    format!("<primitive id='{id}' class='ocf' provider='pacemaker' type='Dummy'/>")
}

fn device(id: &str, hosts: &str) -> String {
    format!(
        "<primitive id='{id}' class='stonith' type='fence_dummy'><instance_attributes id='{id}-p'>
         <nvpair id='{id}-h' name='pcmk_host_list' value='{hosts}'/></instance_attributes></primitive>"
    )
}

#[test]
fn nothing_is_said_of_what_is_in_order() {
    let resources = device("power", "a b")
        + &format!("<group id='g'>{}{}</group>", primitive("x"), primitive("y"))
        + &format!("<clone id='c'>{}</clone>", primitive("z"));
    let constraints = "<rsc_order id='o1' first='c' then='g'/><rsc_colocation id='c1' rsc='g' with-rsc='c' score='INFINITY'/>
        <rsc_location id='l1' rsc='g' node='a' score='-INFINITY'/>";
    assert_eq!(advice("", &resources, constraints), []);
}

#[test]
fn each_mistake_is_told_in_the_words_of_the_configuration() {
    let fence = device("power", "a b");
    let pair = fence.clone() + &primitive("x") + &primitive("y");
    let everywhere = "<rsc_location id='l1' rsc='x' node='a' score='-INFINITY'/>
        <rsc_location id='l2' rsc='x' node='b' score='-INFINITY'/>";
    let apart = "<rsc_colocation id='c1' rsc='x' with-rsc='y' score='INFINITY'/>
        <rsc_colocation id='c2' rsc='y' with-rsc='x' score='-INFINITY'/>";
    let circle = "<rsc_order id='o1' first='x' then='y'/><rsc_order id='o2' first='y' then='x'/>";
    let group = format!("{fence}<group id='g'>{}{}</group>", primitive("x"), primitive("y"));
    let short = "<primitive id='x' class='ocf' provider='pacemaker' type='Dummy'><operations>
        <op id='x-start' name='start' interval='0' timeout='5s'/></operations></primitive>";
    let own = "<rsc_location id='l1' rsc='power' node='b' score='-INFINITY'/>";
    for (topic, options, resources, constraints, wanted) in [
        (
            Topic::Placement,
            "",
            &pair,
            everywhere,
            "x can run on no node, even if all are up: location of x [l",
        ),
        (Topic::Constraint, "", &pair, apart, "colocations c1 and c2 contradict each other"),
        (
            Topic::Constraint,
            "",
            &pair,
            "<rsc_location id='l' rsc='x' node='c' score='5'/>",
            "l has no effect: there is no node c",
        ),
        (
            Topic::Order,
            "",
            &pair,
            circle,
            "orderings o1, o2 form a cycle: x, y wait for each other and never start",
        ),
        (
            Topic::Order,
            "",
            &group,
            "<rsc_order id='o1' first='y' then='x'/>",
            "orderings o1 form a cycle",
        ),
        (
            Topic::Fencing,
            "",
            &device("power", "a"),
            "",
            "b cannot be fenced: no fence device has it among its hosts",
        ),
        (
            Topic::Fencing,
            "",
            &device("power", "a b"),
            own,
            "a cannot be fenced: no other node may use power",
        ),
        (
            Topic::Timeout,
            "",
            &(fence.clone() + short),
            "",
            "start of x has timeout 5s; its agent advises at least 20 s",
        ),
        (
            Topic::Name,
            "<nvpair id='n' name='stonith-timeout' value='60s'/>",
            &fence,
            "",
            "stonith-timeout has been renamed to fencing-timeout",
        ),
    ] {
        let told = advice(options, resources, constraints);
        let found = told.iter().any(|(about, text)| *about == topic && text.contains(wanted));
        assert!(found, "{wanted}\n{told:?}");
    }
}
