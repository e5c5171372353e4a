//! Lint findings, forecasts, expectations and deciding reasons for small configurations.

mod expect;
mod forecast;
mod lint;
mod reasons;
mod survey;

use cib_model::{DateTime, Document, Score};
use policy_engine::forecast::{Assumptions, Forecast, settle};

fn now() -> DateTime {
    DateTime::from_epoch(1_798_000_000, 0)
}

/// Nodes `a` and `b` in rack 1 and `c` in rack 2, with a fence device and no status.
fn cib(options: &[(&str, &str)], resources: &str, constraints: &str) -> Document {
    let node = |id, name: &str, rack| {
        let attributes = block("instance_attributes", name, &[("rack", rack)]);
        format!("<node id='{id}' uname='{name}'>{attributes}</node>")
    };
    let nodes = node(1, "a", "1") + &node(2, "b", "1") + &node(3, "c", "2");
    let options = block("cluster_property_set", "options", options);
    let text = format!(
        "<cib><configuration><crm_config>{options}</crm_config><nodes>{nodes}</nodes><resources>
         <primitive id='fence' class='stonith' type='fence_dummy'/>{resources}</resources>
         <constraints>{constraints}</constraints></configuration></cib>"
    );
    Document::parse(&text).expect("a fixture is XML")
}

fn edited(cib: &Document, from: &str, to: &str) -> Document {
    let text = cib.to_xml();
    assert!(text.contains(from), "no {from} in {text}");
    Document::parse(&text.replace(from, to)).expect("a fixture is XML")
}

fn block(kind: &str, owner: &str, pairs: &[(&str, &str)]) -> String {
    let pair = |(name, value): &(&str, &str)| {
        format!("<nvpair id='{owner}-{name}' name='{name}' value='{value}'/>")
    };
    format!("<{kind} id='{owner}-{kind}'>{}</{kind}>", pairs.iter().map(pair).collect::<String>())
}

fn meta(owner: &str, pairs: &[(&str, &str)]) -> String {
    block("meta_attributes", owner, pairs)
}

/// A monitored primitive with further children.
fn primitive(id: &str, inside: &str) -> String {
    format!(
        "<primitive id='{id}' class='ocf' provider='test' type='Service'>{inside}<operations>
         <op id='{id}-monitor' name='monitor' interval='10s'/>
         <op id='{id}-promoted' name='monitor' interval='11s' role='Promoted'/></operations></primitive>"
    )
}

fn address(ip: &str) -> String {
    primitive("vip", &block("instance_attributes", "vip", &[("ip", ip)]))
}

/// The group `shop` of `vip` and `web`.
fn shop(inside: &str) -> String {
    format!("<group id='shop'>{inside}{}{}</group>", address("192.0.2.1"), primitive("web", ""))
}

/// The promotable clone `db` of `sql`.
fn database() -> String {
    format!(
        "<clone id='db'>{}{}</clone>",
        meta("db", &[("promotable", "true")]),
        primitive("sql", "")
    )
}

const WITH_PROMOTED: &str = "<rsc_colocation id='with-db' rsc='shop' with-rsc='db' with-rsc-role='Promoted' score='INFINITY'/>";

const NEEDS_PING: &str = "<rsc_location id='connected' rsc='shop'>
    <rule id='no-ping' score='-INFINITY' boolean-op='or'>
    <expression id='unset' attribute='pingd' operation='not_defined'/>
    <expression id='zero' attribute='pingd' operation='lte' value='0'/></rule></rsc_location>";

fn location(resource: &str, node: &str, score: &str) -> String {
    format!("<rsc_location id='{resource}-{node}' rsc='{resource}' node='{node}' score='{score}'/>")
}

/// `db` is best promoted on `c`.
fn scores() -> Assumptions {
    let everywhere = Assumptions::default().promotion_score("db", None, Score::from(5));
    everywhere.promotion_score("sql", Some("c"), Score::from(400))
}

fn settled(cib: &Document) -> Forecast {
    settle(cib, now(), &Assumptions::default()).expect("nothing is assumed")
}

fn changes(forecast: &Forecast) -> Vec<String> {
    let others = forecast.changes.iter().filter(|change| change.resource != "fence");
    others.map(ToString::to_string).collect()
}
