//! The attributes and scores of agents in forecasts.

use cluster_policy::{Edit, Policy, Verdict};
use policy_engine::expect::{Expectation, Failures};

use crate::simulation::{BASE, changes, cluster};

const NEEDS: &str =
    "location = [{ resource = 'web', score = -inf, rule = 'not defined ready or ready < 1' }]\n";

fn sensor(agent: &str, parameters: &str) -> String {
    format!(
        "{NEEDS}resource.sensors.clone = 'sensor'\nresource.sensor = {{ agent = 'ocf:{agent}', params = {{ name = 'ready', {parameters} }} }}\n"
    )
}

/// The changes to `web` when `old` becomes `new` in the policy.
fn planned(lines: &str, old: &str, new: &str) -> Vec<String> {
    let policy = Policy::parse(format!("{BASE}{}", lines.replace(old, new)).as_bytes()).unwrap();
    let changes = cluster(lines).plan(&policy).unwrap().forecast.unwrap().changes;
    changes
        .iter()
        .filter(|change| change.resource == "web")
        .map(|change| change.kind.to_string())
        .collect()
}

#[test]
fn the_attribute_agent_takes_its_attribute_along() {
    let lines = &format!(
        "{NEEDS}resource.flag = {{ agent = 'ocf:pacemaker:attribute', params = {{ name = 'ready', state = 'old' }}, prefers = {{ a = 9, c = 5 }} }}"
    );
    let failure = cluster(lines).fail_node("a").unwrap();
    assert_eq!((failure.verdict(), failure.nodes_of("web")), (Verdict::Survives, vec!["c"]));
    assert_eq!(planned(lines, "'old'", "'new'"), ["stop", "start"]);
    assert_eq!(planned(lines, "'ready'", "'renamed'"), ["stop"]);
}

#[test]
fn the_dampening_of_ping_hides_a_restart_but_not_a_stop() {
    let ping =
        |dampen| sensor("pacemaker:ping", &format!("host_list = 'old', dampen = '{dampen}'"));
    assert_eq!(planned(&ping("5s"), "'old'", "'new'"), [""; 0]);
    assert_eq!(planned(&ping("0"), "'old'", "'new'"), ["stop", "start"]);
    assert_eq!(planned(&ping("5s"), "'old'", "''"), ["stop"]);
    let ordered = ping("5s").replace("'old'", "'gateway'")
        + "resource.sensors.after = 'net'\nresource.net = { agent = 'ocf:x:net', params.mode = 'old' }";
    assert_eq!(planned(&ordered, "'old'", "'new'"), ["stop", "start"]);
    assert_eq!(
        planned(&(ping("5s") + "assume.attributes.b.ready = 0"), "'old'", "'old', multiplier = 9"),
        [""; 0]
    );
    let banned = cluster(&ping("5s")).edit([Edit::ban("sensor", "b")]).unwrap();
    assert_eq!(changes(&banned), ["stop sensor on b", "move web from b to a"]);
    let cut_off = cluster(&(ping("5s") + "assume.attributes.a.ready = 0"));
    assert_eq!(cut_off.fail_node("b").unwrap().nodes_of("web"), ["c"]);
}

#[test]
fn a_verdict_names_the_values_of_other_agents_that_it_depends_on() {
    let database = |agent| {
        format!(
            "resource.dbs = {{ clone = 'db', meta.promotable = true }}\nresource.db.agent = 'ocf:{agent}'\n"
        )
    };
    let (foreign, link) =
        (database("heartbeat:redis"), sensor("heartbeat:ethmonitor", "interface = 'eth0'"));
    for (lines, subject, verdict, named) in [
        (foreign.clone(), "dbs", "conditional", "assume.promotion"),
        (foreign.clone(), "web", "ok", ""),
        (foreign + "assume.promotion.db.'*' = 1", "dbs", "ok", "dbs keeps its promotion scores"),
        (database("understudy:postgresql"), "dbs", "ok", "enough copies of db"),
        (database("understudy:postgresql") + "assume.promotion.db.a = 1000", "dbs", "broken", ""),
        (
            database("understudy:postgresql").replace("true", "true, meta.clone-max = 1"),
            "dbs",
            "broken",
            "",
        ),
        (link, "web", "conditional", "sensor reports a healthy ready"),
        (
            format!("{NEEDS}assume.attributes.'*'.ready = 1"),
            "web",
            "ok",
            "no agent changes the node attribute ready",
        ),
        (NEEDS.to_owned(), "web", "broken", "assume.attributes"),
    ] {
        let result = cluster(&lines)
            .check(&[Expectation::survives(subject, Failures::Nodes(1))])
            .unwrap()
            .remove(0);
        let text = format!("{result} {:?}", result.assumed);
        assert!(text.starts_with(verdict) && text.contains(named), "{lines}\n{text}");
    }
}
