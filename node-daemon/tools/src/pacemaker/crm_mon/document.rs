//! Machine-readable status output: XML and JSON.

use cib_model::settings::ClusterOption;
use cib_model::{Document, ElementId};
use cib_text::without_number;
use cluster_cli::source;
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceStatus, Snapshot};
use policy_engine::report::tables::date;
use policy_engine::report::xml;
use understudy_policy::xml::details::{failures, histories, node_attributes};

use super::sections::Section;
use super::summary::attribute;
use super::{Look, View, fencing};
use crate::pacemaker::cluster_option;
use crate::pacemaker::crm_resource::leaves;
use crate::pacemaker::output::Output;

fn word(yes: bool) -> &'static str {
    if yes { "true" } else { "false" }
}

/// Writes the status as XML.
pub(super) fn write(view: &View, look: &Look, out: &mut Output) {
    let mut document = Document::new("crm_mon");
    let root = document.root_id();
    summary(view, look, &mut document, root);
    let mut status = Document::new("status");
    let top = status.root_id();
    let mut snapshot = look.monitored.snapshot.clone();
    if !view.display.description {
        snapshot.resources.iter_mut().for_each(ResourceStatus::leave_out_descriptions);
    }
    if view.display.by_node {
        by_node(&look.monitored.snapshot, &snapshot, &mut status, top);
    } else {
        xml::snapshot(&mut status, top, &snapshot);
    }
    if view.resource.is_some() {
        count_members(&look.cib, &mut status);
        if status.root().child("resources").is_none() && look.monitored.facts.instances > 0 {
            xml::element(&mut status, top, "resources", &[]);
        }
    }
    for (name, section) in [("nodes", Section::Nodes), ("resources", Section::Resources)] {
        if let Some(part) = status.root().child(name).filter(|_| view.sections.has(section)) {
            document.copy_subtree(root, part);
        }
    }
    details(view, look, &mut document, root);
    for part in document.root().children() {
        // A summary of nothing is left out.
        if part.name() != "summary" || part.children().next().is_some() {
            out.element(part);
        }
    }
}

/// A group of which a part is listed tells how many members it has from the first of these on.
fn count_members(cib: &Document, status: &mut Document) {
    let groups = |document: &'_ Document| -> Vec<ElementId> {
        let all = document.root().descendants().filter(|e| e.name() == "group");
        all.map(|group| group.id()).collect()
    };
    for listed in groups(status) {
        let group = status.element(listed);
        let id = group.xml_id().map(without_number);
        let first = group.child("resource").and_then(|resource| resource.xml_id());
        let configured = groups(cib).into_iter().map(|group| cib.element(group));
        let members = configured.filter(|group| group.xml_id() == id).flat_map(|group| {
            group.children_named("primitive").skip_while(|member| member.xml_id() != first)
        });
        match members.count() {
            0 => {}
            count => status.set_attribute(listed, "number_resources", &count.to_string()),
        }
    }
}

/// Nodes with what runs there, then what is not active in all its parts, which is `listed`.
fn by_node(snapshot: &Snapshot, listed: &Snapshot, out: &mut Document, parent: ElementId) {
    let primitives: Vec<&PrimitiveStatus> = snapshot.resources.iter().flat_map(leaves).collect();
    let nodes = xml::element(out, parent, "nodes", &[]);
    for node in &snapshot.nodes {
        let made = xml::node(out, nodes, node);
        for id in &node.running {
            if let Some(found) = primitives.iter().find(|p| p.facts.id == *id) {
                xml::resource(out, made, &ResourceStatus::Primitive((*found).clone()));
            }
        }
    }
    let mut inactive = Document::new("resources");
    let root = inactive.root_id();
    for resource in &listed.resources {
        if !leaves(resource).iter().all(|primitive| primitive.active) {
            xml::resource(&mut inactive, root, resource);
        }
    }
    if inactive.root().children().next().is_some() {
        out.copy_subtree(parent, inactive.root());
    }
}

fn summary(view: &View, look: &Look, out: &mut Document, root: ElementId) {
    let shows = |section| view.sections.has(section);
    let facts = &look.monitored.facts;
    let summary = xml::element(out, root, "summary", &[]);
    if shows(Section::Stack) {
        let stack = cluster_option(&look.cib, "cluster-infrastructure").unwrap_or("unknown");
        let mut attributes = vec![("type", stack)];
        attributes.extend(look.supervisor.as_deref().map(|state| ("pacemakerd-state", state)));
        xml::element(out, summary, "stack", &attributes);
    }
    if shows(Section::Dc) || facts.dc.is_none() {
        let version =
            cluster_option(&look.cib, ClusterOption::DcVersion.name()).unwrap_or_default();
        let attributes = match &facts.dc {
            Some(dc) => vec![
                ("present", "true"),
                ("version", version),
                ("name", dc.name.as_str()),
                ("id", &dc.id),
                ("with_quorum", word(facts.quorate)),
                ("mixed_version", word(facts.mixed_version)),
            ],
            None => vec![("present", "false")],
        };
        xml::element(out, summary, "current_dc", &attributes);
    }
    if shows(Section::Times) {
        let now = source::now();
        let time = date(now.epoch(), now);
        let mut attributes = vec![("time", time.as_str())];
        attributes.extend(look.local.as_deref().map(|node| ("origin", node)));
        xml::element(out, summary, "last_update", &attributes);
        let change = [
            ("time", attribute(&look.cib, "cib-last-written")),
            ("user", attribute(&look.cib, "update-user")),
            ("client", attribute(&look.cib, "update-client")),
            ("origin", attribute(&look.cib, "update-origin")),
        ];
        xml::element(out, summary, "last_change", &change);
    }
    if shows(Section::Counts) {
        xml::element(out, summary, "nodes_configured", &[("number", &facts.nodes.to_string())]);
        let counts =
            [facts.instances, facts.disabled, facts.blocked].map(|count| count.to_string());
        let [number, disabled, blocked] = &counts;
        let attributes =
            [("number", number.as_str()), ("disabled", disabled), ("blocked", blocked)];
        xml::element(out, summary, "resources_configured", &attributes);
    }
    if shows(Section::Options) {
        options(look, out, summary);
    }
}

fn options(look: &Look, out: &mut Document, summary: ElementId) {
    let facts = &look.monitored.facts;
    let timeout =
        cib_model::scalar::parse_interval_ms(&facts.fencing_timeout).unwrap_or(60_000).to_string();
    let delay = facts.priority_fencing_delay_ms.to_string();
    let fencing = word(facts.fencing_enabled);
    let attributes = [
        ("fencing-enabled", fencing),
        ("fencing-timeout-ms", timeout.as_str()),
        ("symmetric-cluster", word(facts.symmetric)),
        ("no-quorum-policy", facts.no_quorum_policy.as_str()),
        ("maintenance-mode", word(facts.maintenance_mode)),
        ("stop-all-resources", word(facts.stop_all_resources)),
        ("priority-fencing-delay-ms", &delay),
        ("stonith-enabled", fencing),
        ("stonith-timeout-ms", &timeout),
    ];
    xml::element(out, summary, "cluster_options", &attributes);
}

fn details(view: &View, look: &Look, out: &mut Document, root: ElementId) {
    let seen = &look.monitored;
    let shows = |section| view.sections.has(section);
    let details = &seen.details;
    if shows(Section::Attributes) {
        node_attributes(details, out, root);
    }
    let any_online = seen.snapshot.nodes.iter().any(|node| node.online);
    if any_online && (shows(Section::Operations) || shows(Section::FailCounts)) {
        let list = xml::element(out, root, "node_history", &[]);
        histories(details, shows(Section::Operations), out, list);
    }
    if shows(Section::Failures) {
        failures(details, out, root);
    }
    fencing::write(view, look, out, root);
    if shows(Section::Tickets) && !details.tickets.is_empty() {
        let list = xml::element(out, root, "tickets", &[]);
        for ticket in &details.tickets {
            let status = if ticket.granted { "granted" } else { "revoked" };
            let mut attributes = vec![
                ("id", ticket.id.as_str()),
                ("status", status),
                ("standby", word(ticket.standby)),
            ];
            let granted = date(ticket.last_granted, source::now());
            attributes
                .extend((ticket.last_granted >= 0).then_some(("last-granted", granted.as_str())));
            xml::element(out, list, "ticket", &attributes);
        }
    }
    if shows(Section::Bans) && !details.bans.is_empty() {
        let list = xml::element(out, root, "bans", &[]);
        for ban in &details.bans {
            let attributes = [
                ("id", ban.id.as_str()),
                ("resource", &ban.resource),
                ("node", &ban.node),
                ("weight", &ban.weight.to_string()),
                ("promoted-only", word(ban.promoted_only)),
                ("master_only", word(ban.promoted_only)),
            ];
            xml::element(out, list, "ban", &attributes);
        }
    }
}

/// The status as JSON.
pub(super) fn json(view: &View, look: &Look) -> String {
    let shows = |section| view.sections.has(section);
    let seen = &look.monitored;
    let mut status = serde_json::json!({
        "stack": cluster_option(&look.cib, "cluster-infrastructure").unwrap_or("unknown"),
        "supervisor": look.supervisor,
        "dc_version": cluster_option(&look.cib, ClusterOption::DcVersion.name()),
        "last_written": attribute(&look.cib, "cib-last-written"),
        "summary": seen.facts,
        "details": seen.details,
    });
    if let Some(status) = status.as_object_mut() {
        if look.supervisor.is_some() {
            status.insert("fencing".to_owned(), fencing::json(view, look));
        }
        if shows(Section::Nodes) {
            status.insert("nodes".to_owned(), serde_json::json!(seen.snapshot.nodes));
        }
        if shows(Section::Resources) {
            status.insert("resources".to_owned(), serde_json::json!(seen.snapshot.resources));
        }
    }
    format!("{status:#}\n")
}
