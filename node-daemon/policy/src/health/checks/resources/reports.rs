//! What agents report in the node attributes `RESOURCE-summary`, `RESOURCE-waiting` and `RESOURCE-outage`.

use std::collections::BTreeMap;

use cib_model::{Document, Element};
use cluster_incident::event::agent_text;
use policy_engine::status::Resource;

use crate::health::Severity::{Critical, Note};
use crate::health::checks::Cluster;
use crate::health::{Code, Finding};

/// The transient attributes, by node and name.
pub(super) struct Reports<'c>(BTreeMap<(&'c str, &'c str), &'c str>);

impl<'c> Reports<'c> {
    pub fn read(cib: &'c Document) -> Self {
        let states = cib.root().child("status").into_iter().flat_map(Element::children);
        let pairs = states.flat_map(|state| {
            let all = state.children_named("transient_attributes").flat_map(Element::descendants);
            all.filter_map(move |pair| {
                Some((
                    (state.attribute("uname")?, pair.attribute("name")?),
                    pair.attribute("value")?,
                ))
            })
        });
        Reports(pairs.collect())
    }

    /// The primitive, node and text of each report. In maintenance no monitor updates them, so they are left out.
    pub fn of<'r>(&self, resource: &'r Resource, kind: &str) -> Vec<(&'r str, &'r str, String)> {
        let monitored =
            resource.instances().filter(|instance| instance.is_running() && !instance.maintenance);
        let reports = monitored.filter_map(|instance| {
            let (id, node) = (instance.primitive.as_str(), instance.nodes.first()?.as_str());
            Some((id, node, agent_text(self.0.get(&(node, &format!("{id}-{kind}")))?)?))
        });
        reports.collect()
    }
}

pub(super) fn findings(cluster: &Cluster<'_>) -> Vec<Finding> {
    let (reports, mut findings) = (Reports::read(cluster.cib), Vec::new());
    for (kind, severity, code, state) in [
        ("outage", Critical, Code::AgentOutage, "runs, but does not serve"),
        ("waiting", Note, Code::AgentWaiting, "is not ready"),
    ] {
        for (id, node, text) in
            cluster.typed.resources().flat_map(|resource| reports.of(resource, kind))
        {
            let reason = format!("Its agent reports: {}.", text.trim_end_matches('.'));
            let finding = Finding::new(
                severity,
                code,
                id,
                format!("Resource {id} on {node} {state}"),
                reason,
            );
            findings.push(finding.fix(
                "Show what its agent reports on each node",
                &["crm_mon", "-1", "--show-node-attributes"],
            ));
        }
    }
    findings
}
