//! Fail counts and recorded operations of each node.

use super::Display;
use crate::cluster::Cluster;
use crate::cluster::history::status::{lrm_resources, node_states};
use crate::model::ids::{NodeId, ResourceId};
use crate::report::monitor::{NodeHistory, PastOperation, ResourceHistory};
use crate::report::selection::Selection;
use crate::report::tables::{date, result_text};
use crate::report::text::Entry;
use cib_model::Element;

/// The section "Migration Summary" or "Operations".
pub fn section(cluster: &Cluster<'_>, display: &Display, selection: &Selection) -> Option<Entry> {
    let mut any = false;
    let mut lists = Vec::new();
    for state in node_states(cluster.document) {
        let node = cluster.find_node(state.attribute("id"), state.attribute("uname"));
        let Some(node) = node.filter(|n| cluster.node(*n).online && selection.has_node(*n)) else {
            continue;
        };
        any = true;
        let mut items = Vec::new();
        for entry in lrm_resources(state) {
            let r = entry.attribute("id").and_then(|id| cluster.find_resource(id));
            if let Some(r) = r.filter(|r| selection.has_history(cluster, *r)) {
                items.extend(entry_of(cluster, display, node, entry, r));
            }
        }
        if !items.is_empty() {
            let name = super::nodes::display_name(cluster, node, display);
            lists.push(Entry::list(format!("Node: {name}"), items));
        }
    }
    let title = if display.operations { "Operations" } else { "Migration Summary" };
    any.then(|| Entry::list(title, lists))
}

/// All recorded operations, as data.
pub(crate) fn recorded(cluster: &Cluster<'_>, selection: &Selection) -> Vec<NodeHistory> {
    let mut out = Vec::new();
    for state in node_states(cluster.document) {
        let node = cluster.find_node(state.attribute("id"), state.attribute("uname"));
        let shown = |n: &NodeId| cluster.node(*n).online && selection.has_node(*n);
        let Some(node) = node.filter(shown) else { continue };
        let mut resources = Vec::new();
        for entry in lrm_resources(state) {
            let r = entry.attribute("id").and_then(|id| cluster.find_resource(id));
            if let Some(r) = r.filter(|r| selection.has_history(cluster, *r)) {
                resources.push(of_resource(cluster, node, entry, r));
            }
        }
        resources.retain(|resource| !resource.operations.is_empty());
        if !resources.is_empty() {
            out.push(NodeHistory { node: cluster.node(node).name.to_string(), resources });
        }
    }
    out
}

fn of_resource(
    cluster: &Cluster<'_>,
    node: NodeId,
    entry: Element<'_>,
    r: ResourceId,
) -> ResourceHistory {
    // Fail counts are shown as long as they are recorded, whether expired or not.
    let counted = cluster.recorded_failures(r, node);
    let res = cluster.resource(r);
    let count = counted.count;
    let text = if count.value() >= 1_000_000 { "INFINITY".to_owned() } else { count.to_string() };
    ResourceHistory {
        id: res.printable_id().to_owned(),
        removed: res.flags.removed,
        migration_threshold: res.migration_threshold.value(),
        fail_count: (count.value() > 0).then_some(text),
        last_failure: (counted.last_failure > 0).then_some(counted.last_failure),
        operations: operations(entry),
    }
}

fn entry_of(
    cluster: &Cluster<'_>,
    display: &Display,
    node: NodeId,
    entry: Element<'_>,
    r: ResourceId,
) -> Option<Entry> {
    let history = of_resource(cluster, node, entry, r);
    let name = match display.operations {
        true => history.id.as_str(),
        false => entry.attribute("id").unwrap_or_default(),
    };
    let mut text = format!("{name}: migration-threshold={}", history.migration_threshold);
    if let Some(count) = &history.fail_count {
        text.push_str(&format!(" fail-count={count}"));
    }
    if let Some(at) = history.last_failure {
        text.push_str(&format!(" last-failure='{}'", date(at, cluster.now)));
    }
    if !display.operations {
        return history.fail_count.is_some().then(|| Entry::item(text));
    }
    let items: Vec<Entry> =
        history.operations.iter().map(|o| Entry::item(line(cluster, o, display))).collect();
    (!items.is_empty()).then(|| Entry::list(text, items))
}

fn operations(entry: Element<'_>) -> Vec<PastOperation> {
    let number = |e: Element<'_>, name: &str| e.attribute(name).and_then(|v| v.parse::<i64>().ok());
    let mut elements: Vec<Element<'_>> = entry.children_named("lrm_rsc_op").collect();
    elements.sort_by_key(|e| (number(*e, "call-id"), number(*e, "last-rc-change")));
    let mut out = Vec::new();
    for e in elements {
        let task = e.attribute("operation").unwrap_or_default();
        let interval = number(e, "interval").unwrap_or(0);
        let exit_code = number(e, "rc-code").unwrap_or(0) as i32;
        let probe = task == "monitor" && interval == 0;
        if task == "notify" || (probe && exit_code == 7) {
            continue;
        }
        let text = |name| e.attribute(name).map(str::to_owned);
        out.push(PastOperation {
            call: text("call-id").unwrap_or_default(),
            task: if probe { "probe" } else { task }.to_owned(),
            exit_code,
            interval_ms: (interval > 0).then_some(interval),
            last_rc_change: number(e, "last-rc-change"),
            exec_ms: text("exec-time"),
            queue_ms: text("queue-time"),
        });
    }
    out
}

fn line(cluster: &Cluster<'_>, operation: &PastOperation, display: &Display) -> String {
    let mut text = format!("({}) {}", operation.call, operation.task);
    let interval = operation.interval_ms.map(|ms| format!(" interval=\"{ms}ms\""));
    if !display.timing {
        return text + &interval.map(|interval| format!(":{interval}")).unwrap_or_default();
    }
    text.push(':');
    text.push_str(&interval.unwrap_or_default());
    if let Some(at) = operation.last_rc_change {
        text.push_str(&format!(" last-rc-change=\"{}\"", date(at, cluster.now)));
    }
    for (name, ms) in [("exec-time", &operation.exec_ms), ("queue-time", &operation.queue_ms)] {
        if let Some(ms) = ms {
            text.push_str(&format!(" {name}=\"{ms}ms\""));
        }
    }
    let rc = operation.exit_code;
    text + &format!(" rc={rc} ({})", result_text(rc))
}

#[cfg(test)]
mod tests {
    use crate::simulate::{Request, run};
    use cib_model::{DateTime, Document};

    #[test]
    fn failures_are_told_even_when_they_have_expired() {
        let cib = Document::parse(
            r#"<cib have-quorum="1"><configuration>
              <crm_config><cluster_property_set id="o">
                <nvpair id="o1" name="fencing-enabled" value="false"/>
              </cluster_property_set></crm_config>
              <nodes><node id="1" uname="alpha"/></nodes>
              <resources><primitive id="web" class="ocf" provider="pacemaker" type="Dummy">
                <meta_attributes id="m">
                  <nvpair id="m1" name="failure-timeout" value="60s"/>
                  <nvpair id="m2" name="migration-threshold" value="3"/>
                </meta_attributes>
              </primitive></resources><constraints/>
            </configuration><status>
              <node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member"
                          expected="member">
                <transient_attributes id="1"><instance_attributes id="t">
                  <nvpair id="t1" name="fail-count-web#monitor_10000" value="2"/>
                  <nvpair id="t2" name="last-failure-web#monitor_10000" value="1700000000"/>
                </instance_attributes></transient_attributes>
                <lrm id="1"><lrm_resources>
                  <lrm_resource id="web" class="ocf" provider="pacemaker" type="Dummy">
                    <lrm_rsc_op id="web_last_0" operation="monitor" interval="0" call-id="1"
                                rc-code="7" op-status="0" on_node="alpha"/>
                  </lrm_resource>
                </lrm_resources></lrm>
              </node_state>
            </status></cib>"#,
        )
        .unwrap();
        let now = Some(DateTime::from_epoch(1_700_100_000, 0));
        let report = run(cib, &Request { show_failcounts: true, now, ..Request::default() });
        let told = "* web: migration-threshold=3 fail-count=2 last-failure=";
        assert!(report.text.contains(told), "{}", report.text);
    }
}
