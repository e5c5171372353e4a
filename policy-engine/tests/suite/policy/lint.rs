use super::*;
use policy_engine::lint::{Agent, AgentLookup, Agents, Code, Severity, lint, lint_all};

const REPLICA: &str = r#"<resource-agent><parameters>
    <parameter name="port"><content type="integer"/></parameter>
    <parameter name="delay"><content type="integer" default="1s"/></parameter>
    <parameter name="force"><content type="boolean"/></parameter>
    <parameter name="mode"><content type="select"><option value="sync"/></content></parameter>
    </parameters><actions><action name="promote"/><action name="notify"/></actions></resource-agent>"#;

const BOARD: &str = "<resource-agent><parameters><parameter name='port_as_ip'/>
    <parameter name='ip' obsoletes='ipaddr'/><parameter name='ipaddr' deprecated='1'/>
    <parameter name='username' required='1' obsoletes='login'/><parameter name='login' required='1' deprecated='1'/>
    <parameter name='plug' required='1'/><parameter name='action' required='1'/></parameters>
    <actions><action name='off'/></actions></resource-agent>";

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
            "ocf:test:IPaddr2" => found(metadata),
            "ocf:test:Replica" => found(REPLICA),
            "stonith:fence_board" => found(BOARD),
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
    let note = |id| {
        format!(
            "note[unknown-agent] {id}: {id} is not checked: its agent ocf:vendor:Service is not installed here"
        )
    };
    assert_eq!(findings(&elsewhere), ["vip", "web"].map(note));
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
        (with_meta("health-check", "80"), "error[invalid-value] shop", "set it on a primitive"),
        (
            with_meta("failure-threshold", "3"),
            "warning[ineffective-setting] shop",
            "of its monitor",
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
            "warning[unknown-agent] x",
            "is not installed here",
        ),
        (
            cib(&[], &primitive("x", "").replace("'test'", "'tset'"), ""),
            "warning[unknown-agent] x",
            "is not installed here",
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
            "--clear --resource x",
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

fn codes(cib: &Document) -> String {
    let all = lint(cib, now(), &Assumptions::default(), &Installed);
    Vec::from_iter(all.iter().map(|it| it.code.as_str())).join(" ")
}

#[test]
fn values_must_mean_what_they_look_like() {
    const PARAMS: &str = "instance_attributes";
    for (agent, kind, name, good, bad, code) in [
        (
            "Service",
            "utilization",
            "memory",
            "0|4096",
            "128G|0.5|lots|8589934592",
            "misread-number",
        ),
        ("Service", "meta_attributes", "priority", "-5|INFINITY", "1k|1.5", "misread-number"),
        (
            "Service",
            PARAMS,
            "ip",
            "pa$$|$6$x|echo ${A}",
            "${PW}|/a/${b}|$PW|{{ pw }}",
            "unexpanded-variable",
        ),
        ("Service", PARAMS, "ip", "db.example|10.0.0.0/8", "10.0.0.1000|10.0.1", "invalid-value"),
        (
            "IPaddr2",
            PARAMS,
            "ip",
            "fd00::1|lrm://",
            "10.0.0.1/24|fd00:::1|10.0.0,1",
            "invalid-value",
        ),
        ("Replica", PARAMS, "port", "80|(not set)|****", "8k|http", "parameter-type"),
        ("Replica", PARAMS, "delay", "5s", "", ""),
        ("Replica", PARAMS, "force", "yes|safe", "flase", "parameter-type"),
        ("Replica", PARAMS, "mode", "SYNC", "fast", "parameter-type"),
    ] {
        let with = |value| {
            cib(
                &[],
                &primitive("x", &block(kind, "x", &[(name, value)])).replace("Service", agent),
                "",
            )
        };
        good.split('|').for_each(|value| assert_eq!(codes(&with(value)), "", "{value}"));
        for value in bad.split_terminator('|') {
            assert_eq!(codes(&with(value)), code, "{value}");
            assert!(
                kind != PARAMS || !findings(&with(value))[0].contains(value),
                "{value} is quoted"
            );
        }
    }
}

#[test]
fn a_calendar_field_is_a_number_or_an_ascending_range() {
    for (field, good, bad) in [
        ("weekdays", "7 1-5", "mon-fri 6,7 0 0-4"),
        ("hours", "0 22- -6", "22-6 09:00-17:00 24 -"),
        ("years", "2030-", "30"),
    ] {
        let with = |value| {
            codes(&cib(&[], &shop(""), &format!(
"<rsc_location id='l' rsc='shop'><rule id='r' score='5'><date_expression id='d' operation='date_spec'>
                     <date_spec id='s' {field}='{value}'/></date_expression></rule></rsc_location>")))
        };
        good.split(' ').for_each(|value| assert_eq!(with(value), "", "{value}"));
        bad.split(' ').for_each(|value| assert_eq!(with(value), "invalid-calendar", "{value}"));
    }
}

#[test]
fn a_period_starts_before_it_ends() {
    for (end, wanted) in [("2030-04-01", ""), ("2030-02-01", "invalid-calendar")] {
        let rule = format!(
            "<rsc_location id='l' rsc='shop'><rule id='r' score='5'>
             <date_expression id='d' operation='in_range' start='2030-03-01' end='{end}'/></rule></rsc_location>"
        );
        assert_eq!(codes(&cib(&[], &shop(""), &rule)), wanted);
    }
}

#[test]
fn a_parameter_that_the_agent_would_refuse_is_found() {
    let (mount, board) =
        ("'ocf' provider='test' type='Filesystem'", "'stonith' type='fence_board'");
    for (agent, name, good, bad, code) in [
        (mount, "fstype", "gfs2", "ext4", "duplicate-resource"),
        (board, "pcmk_reboot_action", "off", "of", "unknown-operation"),
    ] {
        let is_found = |value| {
            let clone = format!(
                "<clone id='c'><primitive id='p' class={agent}><instance_attributes id='i'>
                 <nvpair id='v' name='{name}' value='{value}'/></instance_attributes></primitive></clone>"
            );
            codes(&cib(&[], &clone, "")).contains(code)
        };
        assert!(is_found(bad) && !is_found(good), "{name}");
    }
}

#[test]
fn a_dependent_follows_the_promoted_instance() {
    let with =
        |a, b| format!("<rsc_colocation id='{a}-{b}' rsc='{a}' with-rsc='{b}' score='INFINITY'/>");
    let order =
        |actions| format!("{WITH_PROMOTED}<rsc_order id='o' first='db' then='shop' {actions}/>");
    let set = "<rsc_colocation id='c' score='INFINITY'><resource_set id='s'>
        <resource_ref id='db'/><resource_ref id='x'/></resource_set></rsc_colocation>";
    let resources = shop("") + &database() + &primitive("x", "");
    for (constraints, code) in [
        (with("x", "db"), "any-instance"),
        (set.to_owned(), "any-instance"),
        (with("x", "db").replace("INFINITY", "-5"), ""),
        (with("x", "db") + &with("x", "shop") + WITH_PROMOTED, ""),
        (WITH_PROMOTED.replace("Promoted", "Unpromoted"), ""),
        (order(""), "any-instance"),
        (order("first-action='promote'"), "not-promotable"),
        (order("first-action='promote' then-action='start'"), ""),
    ] {
        assert_eq!(codes(&cib(&[], &resources, &constraints)), code, "{constraints}");
    }
}

#[test]
fn metadata_says_what_an_agent_needs() {
    let replica = database().replace("Service", "Replica");
    assert_eq!(codes(&cib(&[], &replica, "")), "no-notify");
    let notified = replica.replace("<nvpair", "<nvpair id='n' name='notify' value='true'/><nvpair");
    assert_eq!(codes(&cib(&[], &notified, "")), "");
    for (names, code) in [
        ("ip username", ""),
        ("ipaddr login", ""),
        ("port_as_ip login", ""),
        ("username", "missing-parameter"),
        ("ip", "missing-parameter"),
    ] {
        let pairs = Vec::from_iter(names.split(' ').map(|name| (name, "1")));
        let parameters = block("instance_attributes", "p", &pairs);
        let device = format!(
            "<primitive id='p' class='stonith' type='fence_board'>{parameters}</primitive>"
        );
        assert_eq!(codes(&cib(&[], &device, "")), code, "{names}");
    }
}

#[test]
fn a_floating_address_is_not_a_ring_address() {
    let cib = cib(&[], &address("192.0.2.1").replace("Service", "IPaddr2"), "");
    for (own, expected) in [("192.0.2.1", Some(Code::RingAddress)), ("192.0.2.2", None)] {
        let found =
            lint_all(&cib, now(), &Assumptions::default(), &Installed, &[own.parse().unwrap()]);
        assert_eq!(found.first().map(|it| it.code), expected);
    }
}

#[test]
fn a_cluster_option_suppresses_one_finding() {
    for (key, left) in [
        ("fencing-disabled:fencing-enabled", ""),
        ("fencing-disabled:fencing", ""),
        ("fencing-disabled:other", "fencing-disabled"),
        ("no-quorum:cluster", "unknown-option fencing-disabled"),
    ] {
        let options = [("fencing-enabled", "false"), (&format!("understudy-suppress:{key}"), "")];
        assert_eq!(codes(&cib(&options, "", "")), left, "{key}");
    }
}
