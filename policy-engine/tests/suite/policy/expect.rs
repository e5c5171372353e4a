use super::*;
use policy_engine::expect::{Expectation, Failures, Status, check};
use policy_engine::forecast::predict;
use std::cell::RefCell;

fn checked(forecast: &Forecast, expectation: Expectation) -> String {
    check(forecast, &[expectation], &|_, _| {})[0].to_string()
}

fn survives(resource: &str, nodes: usize) -> Expectation {
    Expectation::survives(resource, Failures::Nodes(nodes))
}

#[test]
fn a_broken_expectation_has_the_shortest_scenario_and_the_reason() {
    let free = settled(&cib(&[], &shop(""), ""));
    assert_eq!(
        checked(&free, survives("shop", 1)),
        "ok: shop survives any 1 node failure (4 scenarios)"
    );
    let text = checked(&free, survives("shop", 2));
    assert!(
        text.contains("when a and b fail, vip does not run") && text.contains("no quorum"),
        "{text}"
    );
    let text = checked(&free, Expectation::survives("web", Failures::Domain("rack".into())));
    assert!(text.contains("when rack=1 fails, web does not run"), "{text}");

    let bans = location("shop", "a", "-INFINITY") + &location("shop", "b", "-INFINITY");
    let text = checked(&settled(&cib(&[], &shop(""), &bans)), survives("shop", 2));
    assert!(
        text.contains("when c fails,") && text.contains("constraint shop-a bans it from a"),
        "{text}"
    );
}

#[test]
fn nothing_survives_the_loss_of_a_node_that_cannot_be_fenced() {
    let hosts = block("instance_attributes", "fence", &[("pcmk_host_list", "a c")]);
    let plain = cib(&[], &shop(""), &location("shop", "b", "50"));
    let cib = edited(&plain, "fence_dummy\"/>", &format!("fence_dummy\">{hosts}</primitive>"));
    let text = checked(&settled(&cib), survives("shop", 1));
    assert!(text.contains("when b fails") && text.contains("fencing of b"), "{text}");
}

#[test]
fn a_promotable_clone_runs_only_if_it_is_promoted() {
    let cib = cib(&[], &(shop("") + &database()), WITH_PROMOTED);
    let text = checked(&settled(&cib), survives("db", 1));
    assert!(
        text.contains("\n  sql is not promoted") && text.contains("master-sql is not set"),
        "{text}"
    );
    let scored = settle(&cib, now(), &scores()).unwrap();
    for holding in
        [survives("db", 1), Expectation::together("shop", "db"), Expectation::runs_on("web", ["c"])]
    {
        assert!(checked(&scored, holding).starts_with("ok"));
    }
    let text = checked(&scored, Expectation::runs_on("web", ["c"]).under(Failures::Nodes(1)));
    assert!(text.contains("when c fails, web runs on"), "{text}");
}

#[test]
fn preferences_keep_resources_apart_only_until_a_node_fails() {
    let resources = primitive("x", "") + &primitive("y", "");
    let constraints = location("x", "a", "9") + &location("x", "b", "5") + &location("y", "b", "9");
    let at_rest = settled(&cib(&[], &resources, &constraints));
    let text = checked(&at_rest, Expectation::apart("x", "y"));
    assert!(text.contains("when a fails, x is on b and y is on b"), "{text}");
    let text = checked(&at_rest, Expectation::together("x", "y"));
    assert!(text.contains("\n  x is on a and y is on b"), "{text}");
}

#[test]
fn an_expectation_that_nothing_was_checked_against_does_not_hold() {
    let stopped = primitive("x", &meta("x", &[("target-role", "Stopped")]));
    let at_rest = settled(&cib(&[], &(shop("") + &stopped), ""));
    for (expectation, cause) in [
        (survives("shpo", 1), "did you mean shop?"),
        (Expectation::survives("shop", Failures::Domain("rakc".into())), "did you mean rack?"),
        (Expectation::runs_on("shop", ["z"]), "there is no node z"),
        (Expectation::apart("shop", "x"), "in no scenario do both resources run"),
    ] {
        let result = check(&at_rest, &[expectation], &|_, _| {}).remove(0);
        assert!(!result.holds() && result.to_string().ends_with(cause), "{result}");
    }
}

#[test]
fn a_change_restarts_only_what_is_listed() {
    let old = cib(&[], &(shop("") + &primitive("x", "")), &location("shop", "b", "50"));
    let new = edited(&cib(&[], &shop(""), &location("shop", "b", "50")), "192.0.2.1", "192.0.2.2");
    let forecast = predict(&old, &new, now(), &Assumptions::default()).unwrap();
    assert!(checked(&forecast, Expectation::restarts_only(["shop", "x"])).starts_with("ok"));
    let text = checked(&forecast, Expectation::restarts_only(["vip", "x"]));
    assert!(
        text.ends_with("It will restart web on b because the definition of vip changed."),
        "{text}"
    );
    let unchanged = check(&settled(&old), &[Expectation::restarts_only(["x"])], &|_, _| {});
    assert_eq!(unchanged[0].status, Status::NoChange);
}

#[test]
fn expectations_share_their_scenarios() {
    let calls = RefCell::new(Vec::new());
    let all = [survives("vip", 1), survives("web", 2)];
    check(&settled(&cib(&[], &shop(""), "")), &all, &|done, of| {
        calls.borrow_mut().push((done, of))
    });
    assert_eq!(calls.into_inner(), [1, 2, 3, 4, 5, 6].map(|done| (done, 6)));
}

#[test]
fn a_node_outside_all_domains_leaves_the_expectation_unchecked() {
    let cib = edited(&cib(&[], &shop(""), ""), "b-rack\" name=\"rack", "b-rack\" name=\"rakc");
    let text =
        checked(&settled(&cib), Expectation::survives("shop", Failures::Domain("rack".into())));
    assert!(text.contains("node b has no attribute rack"), "{text}");
}
