use super::*;
use policy_engine::{Options, plan};

fn first_line(forecast: &Forecast, id: &str) -> String {
    let plan = plan(forecast.cib(), now(), &Options { explain: true, ..Options::default() });
    plan.explain(id).unwrap().to_string().lines().next().unwrap().to_owned()
}

#[test]
fn an_explanation_opens_with_the_deciding_reason() {
    let both = shop("") + &database();
    let prefers_b = location("shop", "b", "50");
    let disabled = shop(&meta("shop", &[("target-role", "Stopped")]));
    let after_x = "<rsc_order id='x-first' first='x' then='shop'/>".to_owned() + &prefers_b;
    let stopped_x = shop("") + &primitive("x", &meta("x", &[("target-role", "Stopped")]));
    let ping = |value| Assumptions::default().attribute(None, "pingd", value);
    let none = Assumptions::default;
    for (resources, constraints, assumed, id, sentence) in [
        (
            &both,
            prefers_b.clone(),
            none(),
            "shop",
            "shop runs on b because constraint shop-b prefers b with the score 50.",
        ),
        (
            &both,
            prefers_b.clone() + WITH_PROMOTED,
            scores(),
            "shop",
            "shop runs on c because it is colocated with the promoted instance of db, by constraint with-db.",
        ),
        (
            &both,
            WITH_PROMOTED.to_owned(),
            scores(),
            "web",
            "web runs on c because group shop is colocated with the promoted instance of db, by constraint with-db.",
        ),
        (
            &both,
            WITH_PROMOTED.to_owned(),
            none(),
            "shop",
            "shop runs nowhere because it is colocated with the promoted instance of db, by constraint with-db, and db is promoted nowhere because the promotion score master-sql is not set on ",
        ),
        (
            &both,
            String::new(),
            scores(),
            "sql",
            "db is promoted on c because the promotion score master-sql is 400 on c, and",
        ),
        (
            &disabled,
            String::new(),
            none(),
            "web",
            "web runs nowhere because target-role=Stopped is set on group shop.",
        ),
        (
            &both,
            NEEDS_PING.to_owned(),
            ping("0"),
            "shop",
            "shop runs nowhere because constraint connected bans it from a, b and c, where pingd is 0.",
        ),
        (
            &stopped_x,
            after_x,
            none(),
            "shop",
            "shop cannot run on b because it waits for x, by constraint x-first, and x runs nowhere because target-role=Stopped is set on primitive x.",
        ),
        (&both, prefers_b, none(), "web_start_0", "web_start_0 on b is not needed because"),
    ] {
        let forecast = settle(&cib(&[], resources, &constraints), now(), &assumed).unwrap();
        let line = first_line(&forecast, id);
        assert!(line.starts_with(sentence), "{line}");
    }
}

#[test]
fn maintenance_mode_is_the_reason_that_no_instance_is_promoted() {
    let managed = cib(&[("maintenance-mode", "off")], &database(), "");
    let started = settle(&managed, now(), &Assumptions::default()).unwrap();
    let operation = |name| format!(r#"sql_{name}_0" operation="{name}""#);
    let demoted = edited(started.cib(), &operation("start"), &operation("demote"));
    let line = first_line(&settled(&edited(&demoted, r#""off""#, r#""on""#)), "db");
    assert_eq!(line, "db is promoted nowhere because the cluster option maintenance-mode is true.");
}
