use super::Rule::*;
use super::*;

/// Steps are 2 s apart. `ACTION RESOURCE NODE [OTHER]` is a whole call, or with `+` or `-` its begin or its end.
/// `OTHER` is a migration's target or a notification's subject. `delete` empties the configuration.
fn trace(configuration: &str, steps: &str) -> Trace {
    let mut events =
        vec![Event::Configured(format!("<configuration>{configuration}</configuration>"))];
    let steps = Vec::from_iter(steps.split(", "));
    for step in &steps {
        let bare = step.trim_start_matches(['+', '-']);
        match bare.split(' ').collect::<Vec<_>>()[..] {
            ["delete"] => events.push(Event::Configured("<configuration/>".into())),
            ["dc-lost"] => events.push(Event::DcLost),
            ["partition"] => events.push(Event::Partitioned),
            ["off", node] => {
                events.extend([Event::Faulted(node.into()), Event::PoweredOff(node.into())])
            }
            ["on", node] => events.push(Event::PoweredOn(node.into())),
            ["fence", node] => events.push(Event::Fenced(node.into())),
            [action, resource, node, ref other @ ..] => {
                let id = steps.iter().position(|one| one.ends_with(bare)).unwrap() as u64;
                let (kind, operation) = action.split_once('-').unwrap_or(("", action));
                let (subjects, other) = (format!("notify_{operation}_uname"), &*other.join(" "));
                let names = ["migrate_target", &subjects, "notify_type", "notify_operation"];
                let values = [other, other, kind, operation].map(String::from);
                let meta = names.map(String::from).into_iter().zip(values).collect();
                let action = if kind.is_empty() { action } else { "notify" }.into();
                let call = Call { id, node: node.into(), resource: resource.into(), action, meta };
                events.extend((!step.starts_with('-')).then_some(Event::Began(call)));
                events.extend(
                    (!step.starts_with('+')).then_some(Event::Ended { id, status: Some(0) }),
                );
            }
            _ => panic!("invalid step: {step}"),
        }
    }
    (0..).map(|index| Duration::from_secs(2 * index)).zip(events).collect()
}

/// Each line is a history that continues `prefix`, and has a `!` if it breaks the rule.
fn verify(rule: Rule, configuration: &str, prefix: &str, cases: &str) {
    for case in cases.lines().map(str::trim) {
        let found =
            check(&trace(configuration, &format!("{prefix}{}", case.trim_start_matches("! "))));
        assert_eq!(!found.is_empty(), case.starts_with('!'), "{case}: {found:?}");
        assert!(found.iter().all(|one| one.rule == rule), "{case}: {found:?}");
    }
}

const PRIMITIVES: &str = "<primitive id='a'/><primitive id='b'/><primitive id='c'/>";

fn clone(id: &str, option: &str) -> String {
    let meta = crate::cib::set("meta_attributes", id, &[(option, "true")]);
    format!("<clone id='{id}s'>{meta}<primitive id='{id}'/></clone>")
}

#[test]
fn groups_orderings_and_sets() {
    let cases = "start a 1, start b 1, stop b 1, stop a 1
        ! start b 1
        ! +start a 1, start b 1
        ! start a 1, +stop a 1, start b 1
        ! start a 1, +start b 1, stop a 1
        start a 1, start b 1, delete, +stop b 1, stop a 1
        ! start a 1, start b 1, delete, +stop b 1, off 2, stop a 1";
    verify(Group, &format!("<group id='g'>{PRIMITIVES}</group>"), "", cases);
    let plain = |more| format!("{PRIMITIVES}<rsc_order first='a' then='b' {more}/>");
    verify(Ordering, &plain(""), "", cases);
    verify(Ordering, &plain(""), "start a 1, off 1, ", "start b 2\n! fence 1, start b 2");
    verify(Ordering, &plain("kind='Optional'"), "", "start b 1");
    verify(Ordering, &plain("symmetrical='false'"), "", "start a 1, start b 1, stop a 1");
    let sets = |more| {
        format!(
            "{PRIMITIVES}<rsc_order><resource_set {more}><resource_ref id='a'/><resource_ref id='b'/>
            </resource_set><resource_set><resource_ref id='c'/></resource_set></rsc_order>"
        )
    };
    verify(Ordering, &sets(""), "", cases);
    verify(Ordering, &sets("sequential='false'"), "", "start b 1\n! start b 1, start c 1");
    let any = sets("sequential='false' require-all='false'");
    verify(Ordering, &any, "", "+start a 1, start b 1, start c 1\n! start c 1");
}

#[test]
fn orderings_of_clones_and_bundles() {
    let clones =
        |option| clone("a", option) + &clone("b", option) + "<rsc_order first='as' then='bs'/>";
    verify(Ordering, &clones("interleave"), "start a 1, ", "+start a 2, start b 1\n! start b 2");
    verify(Ordering, &clones("other"), "start a 1, ", "! +start a 2, start b 1\nstart b 2");
    let order = "<primitive id='b'/><rsc_order first='as' first-action='promote' then='b' then-action='start'/>";
    let cases = "promote a 1, start b 1, stop b 1, demote a 1
        ! +promote a 1, start b 1
        ! promote a 1, start b 1, +stop b 1, demote a 1";
    let bundle = "<bundle id='as'><podman image='i'/><primitive id='a'/></bundle>";
    for first in [&clone("a", "promotable"), bundle] {
        verify(Ordering, &format!("{first}{order}"), "start a 1, ", cases);
    }
    let cases = "stop a as-0, stop as-podman-0 1\n! stop as-podman-0 1";
    verify(Fencing, bundle, "start as-podman-0 1, start a as-0, ", cases);
}

#[test]
fn anti_colocation_and_capacity() {
    let cases = "start a 1, stop a 1, start b 1
        start a 1, migrate_to a 1 2, start b 1
        ! start a 1, +stop a 1, start b 1
        ! start a 2, +migrate_to a 2 1, start b 1
        ! start a 2, start b 1, migrate_to a 2 1";
    let apart = format!("{PRIMITIVES}<rsc_colocation rsc='a' with-rsc='b' score='-INFINITY'/>");
    verify(AntiColocation, &apart, "", cases);
    let cpu = crate::cib::set("utilization", "u", &[("cpu", "8")]);
    let options =
        crate::cib::set("cluster_property_set", "o", &[("placement-strategy", "balanced")]);
    let limited = format!(
        "<crm_config>{options}</crm_config><node uname='1'>{cpu}</node>
        <primitive id='a'>{cpu}</primitive><primitive id='b'>{cpu}</primitive>"
    );
    verify(Capacity, &limited, "", cases);
}

#[test]
fn running_or_promoted_twice() {
    verify(Twice, PRIMITIVES, "start a 1, +stop a 1, ", "-stop a 1, start a 2\n! start a 2");
    let prefix = "start a 1, start a 2, promote a 1, +demote a 1, ";
    verify(Twice, &clone("a", "promotable"), prefix, "-demote a 1, promote a 2\n! promote a 2");
}

#[test]
fn notifications() {
    let cases = "pre-start a 1 2, start a 2, post-start a 1 2
        pre-start a 1 2, +start a 2, dc-lost, -start a 2
        ! start a 2, post-start a 1 2
        ! pre-start a 1 2, start a 2";
    verify(Notification, &clone("a", "notify"), "start a 1, ", cases);
    let prefix = "start a 1, pre-promote a 1 1, promote a 1, post-promote a 1 1, \
        pre-start a 1 2, start a 2, post-start a 1 2, off 1, fence 1, pre-promote a 2 2, ";
    let cases = "post-demote a 2 1, post-stop a 2 1, promote a 2, post-promote a 2 2
        ! post-demote a 2 1, promote a 2, post-stop a 2 1, post-promote a 2 2
        ! post-stop a 2 1";
    verify(Notification, &clone("a", "notify"), prefix, cases);
}

#[test]
fn fencing() {
    let cases = "on 1, off 1, fence 1\n! fence 2\n! fence 1\n! on 1, fence 1";
    verify(Fencing, "", "off 1, fence 1, ", cases);
    verify(Fencing, "", "off 1, partition, fence 1, ", "! fence 1\n! on 1, fence 1");
    let cases = "-migrate_to a 2 1, fence 1\n! fence 1";
    verify(Fencing, PRIMITIVES, "start a 2, +migrate_to a 2 1, off 1, fence 1, ", cases);
    let cases = "fence 1\n! on 1, fence 1";
    verify(Fencing, "<primitive id='1' type='remote'/>", "off 1, fence 1, ", cases);
}
