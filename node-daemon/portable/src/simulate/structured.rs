//! Structured output: XML as `crm_simulate` writes it, and JSON.

use super::Arguments;
use crate::exit;
use crate::xml::{details, result};
use cib_model::{Document, ElementId};
use policy_engine::report::monitor::Details;
use policy_engine::report::snapshot::{ResourceStatus, Snapshot};
use policy_engine::report::xml::{self, element};
use policy_engine::simulate::{End, SimulationReport};

/// The run as one XML document.
pub fn xml(tool: &str, arguments: &Arguments, report: &SimulationReport) -> String {
    let mut out = Document::new("pacemaker-result");
    let root = out.root_id();
    let request: Vec<String> = std::iter::once(tool.to_owned())
        .chain(std::env::args().skip(1).skip_while(|a| a == "simulate"))
        .collect();
    let data = &report.data;
    if let Some(status) = &data.cluster_status {
        let list = element(&mut out, root, "cluster_status", &[]);
        snapshot(&mut out, list, status);
        details(arguments, data.cluster_details.as_ref(), &mut out, list);
    }
    if !data.modifications.is_empty() {
        xml::modifications(&mut out, root, &data.modifications);
    }
    let title = match (arguments.show_scores, arguments.show_utilization) {
        (true, true) => Some("allocations_utilizations"),
        (true, false) => Some("allocations"),
        (false, true) => Some("utilizations"),
        (false, false) => None,
    };
    if let Some(title) = title {
        xml::scores(&mut out, root, title, &data.scores);
    }
    if let Some(summary) = &data.summary {
        xml::summary(&mut out, root, summary);
    }
    if data.revised_cluster_status.is_some() {
        xml::steps(&mut out, root, &data.executed);
    }
    if let Some(status) = &data.revised_cluster_status {
        let list = element(&mut out, root, "revised_cluster_status", &[]);
        snapshot(&mut out, list, status);
        details(arguments, data.revised_cluster_details.as_ref(), &mut out, list);
    }
    let code = match report.end {
        End::Ok => exit::OK,
        End::InvalidTransition => exit::ERROR,
        End::Inconsistent(_) => exit::SOFTWARE,
    };
    let body: String = out.root().children().map(|part| part.to_xml_at(1)).collect();
    result(&request.join(" "), &body, &report.errors, code)
}

/// Nodes and resources, without descriptions.
fn snapshot(out: &mut Document, parent: ElementId, status: &Snapshot) {
    let mut status = status.clone();
    status.resources.iter_mut().for_each(ResourceStatus::leave_out_descriptions);
    xml::snapshot(out, parent, &status);
}

/// Node attributes, fail counts and failures, as far as they were asked for.
fn details(a: &Arguments, details: Option<&Details>, out: &mut Document, list: ElementId) {
    let Some(details) = details else { return };
    if a.show_attrs {
        details::node_attributes(details, out, list);
    }
    if a.show_failcounts {
        if !details.histories.is_empty() {
            let history = element(out, list, "node_history", &[]);
            details::histories(details, false, out, history);
        }
        details::failures(details, out, list);
    }
}

/// The run as one JSON object.
pub fn json(report: &SimulationReport) -> String {
    let mut text = serde_json::to_string_pretty(&report.data).unwrap_or_default();
    text.push('\n');
    text
}
