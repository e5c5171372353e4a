use std::time::Duration;

use super::hold::Holder;
use super::{ClusterOption, EditError, Editor, NodeAttribute, Scope, Settings};
use crate::operation::{Context, process};
use crate::{DateTime, Document};

const ROLE: &str = "target-role";
const WEB: Scope<'_> = Scope::Resource("web");
const ANNA: Scope<'_> = Scope::Node("anna");

fn now() -> DateTime {
    DateTime::from_epoch(1_800_000_000, 0)
}

/// `window` is whether the set's rule is active, if it has one.
fn set(kind: &str, id: &str, score: i32, window: Option<bool>, setting: &str) -> String {
    let (name, value) = setting.split_once('=').unwrap();
    let rule = window.map_or(String::new(), |is_active| {
        let year = if is_active { 2001 } else { 2037 };
        format!("<rule id='{id}-r' score='0'><date_expression id='{id}-d' operation='gt' start='{year}-01-01'/></rule>")
    });
    format!(
        "<{kind} id='{id}' score='{score}'>{rule}<nvpair id='{id}-p' name='{name}' value='{value}'/></{kind}>"
    )
}

fn role(id: &str, score: i32, window: Option<bool>, value: &str) -> String {
    set("meta_attributes", id, score, window, &format!("{ROLE}={value}"))
}

fn cib(options: &str, [template, group, web, defaults]: [&str; 4]) -> Document {
    Document::parse(&format!(
        "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' num_updates='0'><configuration>\
         <crm_config>{options}</crm_config><nodes><node id='1' uname='anna'/></nodes><resources>\
         <template id='base' class='ocf' provider='lab' type='Service'>{template}<operations>\
         <op id='watch' name='monitor' interval='10s' timeout='7s'/></operations></template>\
         <primitive id='far' class='ocf' provider='pacemaker' type='remote'/>\
         <group id='shop'>{group}<primitive id='web' template='base'>{web}</primitive></group></resources>\
         <constraints/><rsc_defaults>{defaults}</rsc_defaults></configuration><status/></cib>"
    ))
    .unwrap()
}

/// Also checks that the CIB manager gets the same result from the requests.
fn edited(
    cib: &Document,
    edit: impl FnOnce(&mut Editor) -> Result<(), EditError>,
) -> Result<Document, String> {
    let mut editor = Editor::at(cib, now());
    let result = edit(&mut editor);
    let replayed = editor.requests().iter().fold(cib.clone(), |cib, request| {
        let outcome = process(&cib, request, &Context::default());
        outcome.result.unwrap();
        outcome.document.unwrap_or(cib)
    });
    assert!(result.is_ok() || editor.requests().is_empty());
    let text = |cib: &Document| cib.root().child("configuration").unwrap().to_xml_compact();
    assert_eq!(text(&replayed), text(&editor.into_cib()));
    result.map(|()| replayed).map_err(|error| error.to_string())
}

fn role_of_web(cib: &Document) -> Option<&str> {
    Settings::at(cib, now()).meta("web").get(ROLE)
}

#[test]
fn options_have_rules_precedence_former_names_and_defaults() {
    let sets = [
        ("later", 9, Some(false), "maintenance-mode=true"),
        ("high", 9, None, "stonith-timeout=5"),
        ("cib-bootstrap-options", 0, None, "stonith-timeout=90"),
        ("wrong", 0, None, "stonith-enabled=perhaps"),
    ];
    let sets =
        sets.map(|(id, score, window, text)| set("cluster_property_set", id, score, window, text));
    let cib = cib(&sets.concat(), [""; 4]);
    let options = Settings::at(&cib, now()).options();
    assert!(
        !options.flag(ClusterOption::MaintenanceMode)
            && options.flag(ClusterOption::FencingEnabled)
    );
    assert_eq!(options.time(ClusterOption::FencingTimeout), Some(Duration::from_secs(90)));

    let after =
        edited(&cib, |editor| editor.set(Scope::Cluster, "fencing-enabled", "false")).unwrap();
    let written = Settings::at(&after, now()).options().configured("fencing-enabled");
    assert_eq!(written, Some(("stonith-enabled", "false")));
    assert!(
        edited(&cib, |editor| editor.set(Scope::Cluster, "no-quorum-policy", "panic")).is_err()
    );
}

#[test]
fn a_probe_has_the_timeout_of_the_templates_monitor() {
    let cib = cib("", [""; 4]);
    let settings = Settings::at(&cib, now());
    assert_eq!(settings.operations("web:0"), [("monitor", Duration::from_secs(10))]);
    assert_eq!(settings.operation("web", "monitor", Duration::ZERO).get("timeout"), Some("7s"));
}

#[test]
fn a_groups_value_reaches_each_member_or_the_edit_names_the_obstacle() {
    let stop = |sets| {
        edited(&cib("", sets), |editor| editor.set(Scope::Resource("shop"), ROLE, "Stopped"))
    };
    let (plain, window) = (role("own", 0, None, "Started"), role("day", 5, Some(true), "Started"));
    for sets in [
        [&*plain, "", "", ""],
        ["", "", &plain, ""],
        ["", "", "<meta_attributes id-ref='own'/>", &plain],
    ] {
        assert_eq!(role_of_web(&stop(sets).unwrap()), Some("Stopped"), "{sets:?}");
    }
    assert_eq!(
        stop(["", "", &window, ""]).unwrap_err(),
        "the rule of the set day overrides target-role of web"
    );
}

#[test]
fn a_reset_overrides_defaults_but_neither_a_rule_nor_the_group() {
    let start = |sets| edited(&cib("", sets), |editor| editor.reset(WEB, ROLE, "Started"));
    let (plain, window) =
        (role("own", 0, None, "Stopped"), role("night", 0, Some(true), "Stopped"));
    assert_eq!(role_of_web(&start(["", "", &plain, ""]).unwrap()), None);
    assert_eq!(role_of_web(&start(["", "", "", &plain]).unwrap()), Some("Started"));
    assert_eq!(start(["", &plain, "", ""]).unwrap_err(), "target-role is inherited from shop");
    assert!(start(["", "", &window, ""]).unwrap_err().contains("night"));
}

#[test]
fn an_administrators_value_outlasts_a_hold() {
    for (schema, end) in [("3.9", None), ("3.9", Some("2037-01-01")), ("4.0", Some("2037-01-01"))] {
        let mut cib = cib("", [""; 4]);
        cib.set_attribute(cib.root_id(), "validate-with", &format!("pacemaker-{schema}"));
        let held =
            edited(&cib, |editor| editor.hold((Holder::Roll, ""), ANNA, ("standby", "on"), end))
                .unwrap();
        let refusal = edited(&held, |editor| editor.reset(ANNA, "standby", "off")).unwrap_err();
        assert!(refusal.contains("roll --abort"), "{refusal}");
        let released = edited(&held, |editor| {
            editor.set(ANNA, "standby", "true")?;
            assert!(editor.release(Holder::Roll, |_| true));
            Ok(())
        });
        assert!(Settings::at(&released.unwrap(), now()).node("anna").flag(NodeAttribute::Standby));
    }
}

#[test]
fn only_a_remote_node_gets_a_new_entry() {
    let standby =
        |node| edited(&cib("", [""; 4]), |editor| editor.set(Scope::Node(node), "standby", "on"));
    assert!(Settings::at(&standby("far").unwrap(), now()).node("far").flag(NodeAttribute::Standby));
    assert_eq!(standby("nobody").unwrap_err(), "node nobody is not configured");
}

#[test]
fn a_value_that_another_tool_has_added_to_a_hold_stays() {
    let held = cib("", ["", "", &role("understudy-hold-probe-web", 9, None, "Stopped"), ""]);
    let released = edited(&held, |editor| {
        assert!(editor.release(Holder::Probe, |_| true));
        Ok(())
    });
    assert_eq!(role_of_web(&released.unwrap()), Some("Stopped"));
}
