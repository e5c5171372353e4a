use super::*;
use policy_engine::lint::{NoAgents, lint};
use policy_engine::simulate::{Bounds, Event, simulate};
use policy_engine::survey::{Outcome, Survey, Surveyor, survey};

#[test]
fn a_configuration_without_status_is_surveyed_with_all_nodes_up() {
    let report = survey(&cib(&[], &shop(""), ""), now(), &Survey::default());
    let harmless = report.outcomes.iter().filter(|outcome| outcome.is_harmless()).count();
    assert_eq!((report.outcomes.len(), harmless), (6, 3));
}

#[test]
fn a_resource_that_never_starts_is_harm() {
    let cib = cib(&[], &(shop("") + &database()), WITH_PROMOTED);
    let surveyor = Surveyor::prepare(&cib, now(), &Survey::default());
    let idle: Vec<_> =
        surveyor.idle().iter().map(|idle| (&*idle.resource, idle.unpromoted)).collect();
    assert_eq!(idle, [("sql", true), ("vip", false), ("web", false)]);
    assert!(!survey(&cib, now(), &Survey::default()).outcomes.iter().any(Outcome::is_harmless));

    let disabled = super::cib(&[], &shop(&meta("shop", &[("target-role", "Stopped")])), "");
    assert_eq!(Surveyor::prepare(&disabled, now(), &Survey::default()).idle(), []);
}

#[test]
fn more_replicas_than_nodes_are_no_mistake() {
    let bundle = format!(
        "<bundle id='many'><podman image='web' replicas='4'/><network control-port='3121'/>{}</bundle>",
        primitive("web", "")
    );
    let cib = cib(&[], &bundle, "");
    assert_eq!(Surveyor::prepare(&cib, now(), &Survey::default()).idle(), []);
    assert_eq!(lint(&cib, now(), &Assumptions::default(), &NoAgents), []);
}

#[test]
fn a_misspelt_domain_or_operation_is_reported() {
    let cib = cib(&[], &shop(""), "");
    let domains = Survey { domains: vec!["rack".into(), "rakc".into()], ..Survey::default() };
    let surveyor = Surveyor::prepare(&cib, now(), &domains);
    let [unknown] = surveyor.unknown_domains() else { panic!("one is unknown") };
    assert_eq!(unknown.nearest.as_deref(), Some("rack"));

    let specs = [
        "wbe_start_0@a=1",
        "web_strat_0@a=1",
        "web_monitor_10@a=1",
        "web_start_0@z=1",
        "web_start_0@a=1",
    ];
    let events = specs.map(|spec| Event::Fails(spec.to_owned()));
    let skipped = simulate(settled(&cib).cib(), &events, now(), &Bounds::default()).skipped;
    assert_eq!(skipped.len(), 4, "{skipped:#?}");
}

#[test]
fn simulate_and_survey_agree_about_quorum() {
    let at_rest = settled(&cib(&[], &shop(""), &location("shop", "c", "50")));
    for outcome in survey(at_rest.cib(), now(), &Survey::default()).outcomes {
        let events: Vec<Event> =
            outcome.scenario.nodes().into_iter().map(|n| Event::NodeFails(n.into())).collect();
        let after = simulate(at_rest.cib(), &events, now(), &Bounds::default()).after;
        assert_eq!(
            after.nodes_of("web").is_empty(),
            outcome.scenario.quorum_lost,
            "{}",
            outcome.scenario
        );
    }
}
