use super::*;
use policy_engine::lint::{NoAgents, lint};
use policy_engine::simulate::{Bounds, Event};
use policy_engine::survey::{Outcome, Survey, Surveyor};

fn prepare(cib: &Document, survey: &Survey) -> Surveyor {
    Surveyor::prepare(cib, now(), survey, &Assumptions::default())
}

fn outcomes(cib: &Document) -> Vec<Outcome> {
    let surveyor = prepare(cib, &Survey::default());
    surveyor.scenarios().iter().map(|scenario| surveyor.run(scenario).0).collect()
}

#[test]
fn a_configuration_without_status_is_surveyed_with_all_nodes_up() {
    let outcomes = outcomes(&cib(&[], &shop(""), ""));
    let harmless = outcomes.iter().filter(|outcome| outcome.is_harmless()).count();
    assert_eq!((outcomes.len(), harmless), (6, 3));
}

#[test]
fn a_resource_that_never_starts_is_idle() {
    let cib = cib(&[], &(shop("") + &database()), WITH_PROMOTED);
    let surveyor = prepare(&cib, &Survey::default());
    let idle: Vec<_> =
        surveyor.idle().iter().map(|idle| (&*idle.resource, idle.unpromoted)).collect();
    assert_eq!(idle, [("sql", true), ("vip", false), ("web", false)]);

    let disabled = super::cib(&[], &shop(&meta("shop", &[("target-role", "Stopped")])), "");
    assert_eq!(prepare(&disabled, &Survey::default()).idle(), []);
}

#[test]
fn more_replicas_than_nodes_are_no_mistake() {
    let bundle = format!(
        "<bundle id='many'><podman image='web' replicas='4'/><network control-port='3121'/>{}</bundle>",
        primitive("web", "")
    );
    let cib = cib(&[], &bundle, "");
    assert_eq!(prepare(&cib, &Survey::default()).idle(), []);
    assert_eq!(lint(&cib, now(), &Assumptions::default(), &NoAgents), []);
}

#[test]
fn a_misspelt_domain_or_operation_is_reported() {
    let cib = cib(&[], &shop(""), "");
    let domains = Survey { domains: vec!["rack".into(), "rakc".into()], ..Survey::default() };
    let surveyor = prepare(&cib, &domains);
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
    let end = crate::simulate(settled(&cib).cib(), &events, now(), Bounds::default()).unwrap();
    let skipped = &end.execution().skipped;
    assert_eq!(skipped.len(), 4, "{skipped:#?}");
}

#[test]
fn forecast_and_survey_agree_about_quorum() {
    let at_rest = settled(&cib(&[], &shop(""), &location("shop", "c", "50")));
    for outcome in outcomes(at_rest.cib()) {
        let events: Vec<Event> =
            outcome.scenario.nodes().into_iter().map(|n| Event::NodeFails(n.into())).collect();
        let after =
            crate::simulate(at_rest.cib(), &events, now(), Bounds::default()).unwrap().after;
        assert_eq!(
            after.nodes_of("web").is_empty(),
            outcome.scenario.quorum_lost,
            "{}",
            outcome.scenario
        );
    }
}

/// A survey folds the probes that found nothing, and a forecast does not. A later node's probe resets `on-fail=stop`.
#[test]
fn a_survey_has_the_results_of_single_forecasts() {
    use policy_engine::forecast::Event;
    use policy_engine::survey::{Depth, Fault};

    let stopping = |id: &str| {
        format!(
            "<primitive id='{id}' class='lsb' type='x'><operations>
             <op id='{id}-m' name='monitor' interval='10s' on-fail='stop'/></operations></primitive>"
        )
    };
    let disabled = primitive("off", &meta("off", &[("target-role", "Stopped")]));
    let start =
        settled(&cib(&[], &(["a", "b", "c"].map(stopping).concat() + &shop("") + &disabled), ""));
    let surveyor = prepare(
        start.cib(),
        &Survey { nodes: Depth::Single, resources: Depth::Single, ..Survey::default() },
    );
    assert!(surveyor.scenarios().len() >= 8);
    for scenario in surveyor.scenarios() {
        let event = match scenario.faults[0].clone() {
            Fault::Node(node) => Event::NodeFails(node),
            Fault::Resource { interval_ms: 0, .. } => continue,
            Fault::Resource { shown: resource, node, .. } => {
                Event::ResourceFails { resource, node }
            }
            other => panic!("{other}"),
        };
        let (outcome, forecast) = (surveyor.run(scenario).0, start.then(&[event]).unwrap());
        let actions: usize = forecast.execution().rounds.iter().map(|round| round.actions).sum();
        assert_eq!(
            (outcome.actions, &outcome.lost),
            (actions, &forecast.assess().lost),
            "{scenario}"
        );
    }
}
