use super::*;
use policy_engine::lint::{Agent, AgentLookup, Agents, Code, Severity, lint};

struct Installed;

impl Agents for Installed {
    fn lookup(&self, agent: &str) -> AgentLookup {
        let metadata = "<resource-agent><parameters><parameter name='ip'/></parameters>
            <actions><action name='promote'/></actions></resource-agent>";
        let strict = metadata.replace("name='ip'", "name='ip' required='1' unique='1'");
        let found =
            |text| AgentLookup::Found(Agent::from_metadata(&Document::parse(text).unwrap()));
        match agent {
            "ocf:test:Service" => found(metadata),
            "ocf:test:Address" => found(&strict),
            "stonith:fence_dummy" => AgentLookup::Unknown,
            _ => AgentLookup::Missing { installed: vec!["ocf:test:Service".to_owned()] },
        }
    }
}

fn findings(cib: &Document) -> Vec<String> {
    let all = lint(cib, now(), &Assumptions::default(), &Installed);
    all.iter().map(ToString::to_string).collect()
}

#[test]
fn what_depends_on_run_time_state_is_no_mistake() {
    let weekend = "<rsc_location id='weekend' rsc='shop'><rule id='r' score='-INFINITY'>
        <date_expression id='d' operation='date_spec'><date_spec id='s' weekdays='1-7'/></date_expression>
        </rule></rsc_location>";
    let ticket = "<rsc_ticket id='t' rsc='shop' ticket='site'/>";
    for constraints in ["", NEEDS_PING, WITH_PROMOTED, weekend, ticket] {
        let cib = cib(&[("stonith-enabled", "true")], &(shop("") + &database()), constraints);
        assert_eq!(findings(&cib), [""; 0], "{constraints}");
    }
    let elsewhere = edited(&cib(&[], &shop(""), ""), "provider=\"test\"", "provider=\"vendor\"");
    assert_eq!(
        findings(&elsewhere),
        [""; 0],
        "nothing is known of a provider that is not installed"
    );
}

#[test]
fn each_mistake_is_one_finding() {
    let plain = cib(&[], &shop(""), "");
    let with_meta = |name, value| cib(&[], &shop(&meta("shop", &[(name, value)])), "");
    let with_option = |name, value| cib(&[(name, value)], &shop(""), "");
    let constrained = |text: &str| cib(&[], &(shop("") + &primitive("x", "")), text);
    let strict = |resources: &str| cib(&[], &resources.replace("Service", "Address"), "");
    let twin = address("192.0.2.1").replace("vip", "twin");
    let banned = ["a", "b", "c"].map(|node| location("shop", node, "-INFINITY")).concat();
    let by_rack = NEEDS_PING.replace("pingd", "rakc");
    let bare = "<primitive id='x' class='ocf' provider='test' type='Service'/>";
    let level = |target, device| {
        let level =
            format!("<fencing-level id='l' target='{target}' index='1' devices='{device}'/>");
        edited(
            &plain,
            "</configuration>",
            &format!("<fencing-topology>{level}</fencing-topology></configuration>"),
        )
    };
    let any_role = WITH_PROMOTED.replace("with-rsc-role='Promoted'", "")
        + "<rsc_order id='o' first='db' first-action='promote' then='shop' then-action='start'/>";
    let single = |from, to| cib(&[], &primitive("x", "").replace(from, to), "");
    for (cib, start, end) in [
        (level("a", "vip"), "error[invalid-fencing-level] l", "not a fence device"),
        (level("d", "fence"), "warning[unknown-node] l", ""),
        (single("11s", "10s"), "error[duplicate-operation] x", "another interval"),
        (
            single("'monitor' interval='11s'", "'start' interval='11s'"),
            "warning[ineffective-setting] x",
            "recur",
        ),
        (
            cib(&[], &(shop("") + &database()), &any_role),
            "warning[order-without-colocation] with-db",
            "instance",
        ),
        (
            with_option("no-qourum-policy", "stop"),
            "error[unknown-option] no-qourum-policy",
            "no-quorum-policy?",
        ),
        (with_option("resource-stickiness", "1"), "warning[unknown-option]", "resource defaults"),
        (
            with_option("no-quorum-policy", "freez"),
            "error[invalid-value] no-quorum-policy",
            "freeze?",
        ),
        (with_option("no-quorum-policy", "ignore"), "warning[quorum-ignored]", ""),
        (with_option("fencing-enabled", "false"), "warning[fencing-disabled]", ""),
        (
            with_meta("resource-stickyness", "1"),
            "error[unknown-meta-attribute] shop",
            "resource-stickiness?",
        ),
        (with_meta("is-managed", "flase"), "error[invalid-value] shop", "true or false"),
        (
            with_meta("monitor-watch", "run/shop.pid"),
            "error[invalid-value] shop",
            "an absolute path",
        ),
        (with_meta("clone-max", "2"), "warning[ineffective-setting] shop", "not a clone"),
        (edited(&plain, "name=\"ip\"", "name=\"ipp\""), "error[unknown-parameter] vip", "ip?"),
        (
            edited(&plain, "name=\"ip\"", "name=\"target-role\""),
            "warning[unknown-parameter] vip",
            "meta attribute",
        ),
        (
            cib(&[], &primitive("x", "").replace("Service", "Servce"), ""),
            "error[unknown-agent] x",
            "ocf:test:Service?",
        ),
        (
            cib(&[], &primitive("x", "").replace("'test'", "'tset'"), ""),
            "error[unknown-agent] x",
            "ocf:test:Service?",
        ),
        (
            edited(&plain, "\"web-promoted\" name=\"monitor\"", "\"o\" name=\"moniter\""),
            "error[unknown-operation] web",
            "monitor?",
        ),
        (strict(&primitive("x", "")), "error[missing-parameter] x", "requires"),
        (
            strict(&(address("192.0.2.1") + &twin)),
            "warning[duplicate-resource] twin",
            "same ip as vip",
        ),
        (cib(&[], bare, ""), "warning[no-monitor] x", ""),
        (
            constrained(&location("x", "a", "5").replace("x-a", "cli-prefer-x")),
            "warning[leftover-constraint] cli-prefer-x",
            "-r x",
        ),
        (
            constrained("<rsc_order id='o' first='x' then='shop'/>"),
            "warning[order-without-colocation] o",
            "without x",
        ),
        (constrained(&WITH_PROMOTED.replace("'db'", "'x'")), "warning[not-promotable] with-db", ""),
        (constrained(&by_rack), "warning[unknown-attribute] connected", "rack?"),
        (constrained(&banned), "error[no-node] vip", ""),
    ] {
        let found = findings(&cib);
        let fits = |text: &String| text.starts_with(start) && text.ends_with(end);
        let others = found.iter().filter(|text| !text.starts_with("error[no-node] web"));
        assert!(found.iter().any(fits) && others.count() == 1, "{start} … {end}: {found:#?}");
    }
}

#[test]
fn the_scheduler_adds_its_errors() {
    let cib = cib(&[], &shop(""), &location("shpo", "a", "5"));
    let found = lint(&cib, now(), &Assumptions::default(), &Installed);
    let [only] = found.as_slice() else { panic!("{found:#?}") };
    assert_eq!(
        (only.code, only.severity, &*only.subject),
        (Code::Scheduler, Severity::Error, "shpo-a")
    );
}

#[test]
fn codes_are_read_back() {
    for code in Code::ALL {
        assert_eq!(code.as_str().parse(), Ok(*code));
    }
    assert!("no-monitr".parse::<Code>().unwrap_err().to_string().ends_with("no-monitor?"));
}
