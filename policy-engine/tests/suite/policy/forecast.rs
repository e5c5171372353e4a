use super::*;
use policy_engine::forecast::{End, Event, predict};

fn predicted(current: &Forecast, proposed: &Document) -> Forecast {
    predict(current.cib(), proposed, now(), &Assumptions::default()).unwrap()
}

fn shop_on_b() -> Document {
    cib(&[], &shop(""), &location("shop", "b", "50"))
}

#[test]
fn a_changed_parameter_restarts_the_resource_and_its_dependents_once() {
    let current = settled(&shop_on_b());
    assert_eq!(changes(&predicted(&current, &shop_on_b())), [""; 0]);
    let forecast = predicted(&current, &edited(&shop_on_b(), "192.0.2.1", "192.0.2.2"));
    assert_eq!(changes(&forecast), ["restart vip on b", "restart web on b"]);
    assert_eq!(forecast.changes[1].reason.as_deref(), Some("the definition of vip changed"));
    assert_eq!(forecast.end, End::Stable);
}

/// The recorded state, with further attributes on the start of `vip`, whose value `DIGEST` is that of all its
/// parameters.
fn with_recorded(attributes: &str) -> Document {
    let current = settled(&shop_on_b());
    let start =
        current.cib().elements().find(|e| e.attribute("operation_key") == Some("vip_start_0"));
    let digest = start.and_then(|start| start.attribute("op-digest")).unwrap();
    let key = "operation_key=\"vip_start_0\"";
    edited(current.cib(), key, &format!("{key} {}", attributes.replace("DIGEST", digest)))
}

#[test]
fn recorded_digests_decide_between_restart_and_reload_and_are_renewed() {
    const OF_NOTHING: &str = "f2317cad3d54cec5d7d7aa7d0bf35cf8";
    let proposed = edited(&shop_on_b(), "192.0.2.1", "192.0.2.2");
    let restarts = ["restart vip on b", "restart web on b"];
    for (recorded, expected) in [
        ("op-force-restart=' ip ' op-restart-digest='DIGEST'".to_owned(), &restarts[..]),
        (
            format!("op-force-restart=' other ' op-restart-digest='{OF_NOTHING}'"),
            &["reload vip on b"],
        ),
        (format!("op-secure-params=' ip ' op-secure-digest='{OF_NOTHING}'"), &restarts),
    ] {
        let forecast =
            predict(&with_recorded(&recorded), &proposed, now(), &Assumptions::default()).unwrap();
        assert_eq!(
            (changes(&forecast), &forecast.end),
            (expected.iter().map(|s| s.to_string()).collect(), &End::Stable),
            "{recorded}"
        );
    }
}

#[test]
fn entries_under_other_ids_are_superseded() {
    let current = settled(&shop_on_b());
    let entry = "<lrm_rsc_op id=\"web_last_0\" operation_key=\"web_start_0\"";
    for old in [
        "id='old' operation='start' interval='0' call-id='-1' rc-code='193' op-status='-1' transition-magic='-1:193;1:1:0:u'",
        "id='old' operation='monitor' interval='10000' call-id='9' rc-code='0' op-status='0' op-digest='other'",
    ] {
        let forecast =
            settled(&edited(current.cib(), entry, &format!("<lrm_rsc_op {old}/>{entry}")));
        assert!(!forecast.operations.is_empty(), "{old}");
        assert_eq!(forecast.end, End::Stable, "{old}");
    }
}

#[test]
fn a_parameter_whose_name_is_no_xml_name_is_no_change() {
    let forecast = settled(&edited(&shop_on_b(), "name=\"ip\"", "name=\"1\""));
    assert_eq!(forecast.end, End::Stable);
}

#[test]
fn events_move_resources() {
    let resources = shop(&meta("shop", &[("migration-threshold", "1")]));
    let constraints = location("shop", "b", "50") + &location("shop", "c", "20") + NEEDS_PING;
    let assumed = Assumptions::default().attribute(None, "pingd", "1");
    let at_rest = settle(&cib(&[], &resources, &constraints), now(), &assumed).unwrap();
    let (b, web) = (|| "b".to_owned(), || "web".to_owned());
    for event in [
        Event::NodeFails(b()),
        Event::NodeLeaves(b()),
        Event::Standby { node: b(), on: true },
        Event::Attribute { node: b(), name: "pingd".into(), value: None },
        Event::ResourceFails { resource: web(), node: b() },
    ] {
        let forecast = at_rest.then(std::slice::from_ref(&event)).unwrap();
        assert_eq!(
            changes(&forecast),
            ["move vip from b to c", "move web from b to c"],
            "{event:?}"
        );
        assert_eq!(forecast.end, End::Stable, "{event:?}");
    }
    let lost = at_rest.then(&[Event::NodeFails(b())]).unwrap();
    assert_eq!(lost.fenced, ["b"]);
    assert_eq!(lost.then(&[Event::NodeJoins(b())]).unwrap().after.nodes_of("web"), ["b"]);
    let fails = Event::OperationFails {
        resource: web(),
        action: "start".into(),
        node: "c".into(),
        exit_code: 1,
    };
    assert_eq!(at_rest.then(&[Event::NodeFails(b()), fails]).unwrap().after.nodes_of("web"), ["a"]);
}

#[test]
fn a_lost_remote_node_stays_down() {
    let remote = "<primitive id='far' class='ocf' provider='pacemaker' type='remote'><operations>
        <op id='far-monitor' name='monitor' interval='10s'/></operations></primitive>";
    let constraints = location("shop", "far", "50") + &location("shop", "c", "20");
    let at_rest = settled(&cib(&[], &(shop("") + remote), &constraints));
    assert_eq!(at_rest.after.nodes_of("web"), ["far"]);
    let lost = at_rest.then(&[Event::NodeFails("far".into())]).unwrap();
    assert_eq!(
        (lost.after.nodes_of("web"), &lost.fenced[..], &lost.end),
        (vec!["c"], &["far".to_owned()][..], &End::Stable)
    );
}

#[test]
fn a_moved_promotion_is_a_demotion_and_a_promotion() {
    let at_rest = settle(&cib(&[], &database(), ""), now(), &scores()).unwrap();
    let better =
        Event::Attribute { node: "a".into(), name: "master-sql".into(), value: Some("500".into()) };
    assert_eq!(changes(&at_rest.then(&[better]).unwrap()), ["demote sql on c", "promote sql on a"]);
}

#[test]
fn wrong_names_are_refused() {
    let cib = cib(&[], &(shop("") + &database()), "");
    let refusal = |assumed: Assumptions| settle(&cib, now(), &assumed).unwrap_err().to_string();
    let none = Assumptions::default;
    assert!(refusal(none().attribute(Some("d"), "x", "1")).ends_with("no node d"));
    assert!(
        refusal(none().promotion_score("sqll", None, Score::ZERO)).ends_with("did you mean sql?")
    );
    assert!(refusal(none().promotion_score("web", None, Score::ZERO)).ends_with("promotable=true"));
    assert!(refusal(none().ticket("site")).contains("ticket site"));
    let event = Event::ResourceFails { resource: "wbe".into(), node: "a".into() };
    assert!(settled(&cib).then(&[event]).unwrap_err().to_string().ends_with("did you mean web?"));
}
