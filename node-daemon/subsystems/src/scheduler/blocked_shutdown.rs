//! Names the resources that keep a node from shutting down.

use cib_model::{DateTime, Document};
use policy_engine::Plan;
use policy_engine::report::monitor::monitor;
use policy_engine::report::snapshot::PrimitiveStatus;
use policy_engine::report::snapshot::leaves;
use policy_engine::report::status::Display;
use policy_engine::transition::Transition;

use super::parting::disconnected;

/// One warning for each node that wants to shut down and has to wait for a resource that cannot be stopped.
pub(super) fn warnings(cib: &Document, now: DateTime, plan: &Plan) -> Vec<String> {
    let leaving: Vec<&str> = leaving(cib).collect();
    let is_released = |node: &str| releases(&plan.transition, node);
    // The stop of a connection stays in a transition even if it waits for a stop that cannot run.
    let disconnects =
        || plan.transition.synapses().iter().any(|step| disconnected(&step.action).is_some());
    if leaving.iter().all(|node| is_released(node) && !disconnects()) {
        return Vec::new();
    }
    let resources = monitor(cib, now, &Display::monitor()).snapshot.resources;
    let primitives: Vec<&PrimitiveStatus> = resources.iter().flat_map(leaves).collect();
    let warn = |node: &str| {
        // A remote node whose connection has nowhere to move must be emptied too. It has that resource's name.
        let stops = plan
            .summary
            .resources
            .iter()
            .filter(|line| line.verb == "Stop" && line.origin.as_deref() == Some(node));
        let mut places: Vec<&str> = stops.map(|line| line.resource.as_str()).collect();
        places.extend((!is_released(node)).then_some(node));
        let is_there = |it: &&PrimitiveStatus| {
            it.nodes.iter().any(|(name, ..)| places.contains(&name.as_str()))
        };
        let causes = causes(&primitives.iter().copied().filter(is_there).collect::<Vec<_>>(), plan);
        (!causes.is_empty())
            .then(|| format!("the shutdown of {node} is blocked: {}", causes.join("; ")))
    };
    leaving.into_iter().filter_map(warn).collect()
}

/// The nodes whose attribute `shutdown` is set.
fn leaving(cib: &Document) -> impl Iterator<Item = &str> {
    let states = cib.root().children_named("status").flat_map(|it| it.children_named("node_state"));
    states.filter_map(|state| {
        let mut pairs = state.child("transient_attributes")?.descendants();
        let pair = pairs.find(|pair| pair.attribute("name") == Some("shutdown"))?;
        state.attribute("uname").filter(|_| pair.attribute("value") != Some("0"))
    })
}

/// Whether the transition shuts a cluster node down, or fences the node.
fn releases(transition: &Transition, node: &str) -> bool {
    transition.synapses().iter().map(|step| &step.action.head).any(|action| {
        matches!(&*action.operation, "do_shutdown" | "stonith")
            && action.node.as_deref().is_some_and(|(name, _)| name == node)
    })
}

fn causes(active: &[&PrimitiveStatus], plan: &Plan) -> Vec<String> {
    let cause = |primitive: &&PrimitiveStatus| {
        let id = &primitive.facts.id;
        let cannot_stop =
            plan.summary.resources.iter().any(|line| line.blocked && line.resource == *id);
        match () {
            () if primitive.blocked && primitive.facts.failed => {
                Some(format!("{id} has failed and is blocked"))
            }
            () if primitive.blocked || cannot_stop => Some(format!("{id} cannot be stopped")),
            () => None,
        }
    };
    let mut causes: Vec<String> = active.iter().filter_map(cause).collect();
    // An unmanaged resource blocks a shutdown only through resources whose stop has to wait for it.
    if !causes.is_empty() {
        let unmanaged = active.iter().filter(|it| !it.facts.managed && !it.facts.failed);
        causes.extend(unmanaged.map(|primitive| format!("{} is unmanaged", primitive.facts.id)));
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: &str = "<primitive id='a' class='ocf' provider='p' type='Dummy'/>";
    const UNMANAGED_B: &str = "<primitive id='b' class='ocf' provider='p' type='Dummy'><meta_attributes id='m'>\
                               <nvpair id='m1' name='is-managed' value='false'/></meta_attributes></primitive>";
    const REMOTE: &str = "class='ocf' provider='pacemaker' type='remote'";

    /// The history of a resource whose last operation had this exit code.
    fn history(id: &str, task: &str, rc: u8) -> String {
        let agent = if id == "far" { REMOTE } else { "class='ocf' provider='p' type='Dummy'" };
        format!(
            "<lrm_resource id='{id}' {agent}><lrm_rsc_op id='{id}_last_0' operation='{task}' \
             operation_key='{id}_{task}_0' interval='0' call-id='1' rc-code='{rc}' op-status='0' \
             op-digest='f2317cad3d54cec5d7d7aa7d0bf35cf8' transition-key='1:1:0:x' \
             transition-magic='0:{rc};1:1:0:x'/></lrm_resource>"
        )
    }

    /// The warnings when a node leaves, given the histories of the cluster node `n1` and the remote node `far`.
    fn warned(leaving: &str, resources: &str, [near, far]: [&str; 2]) -> Vec<String> {
        let state = |name: &str, attributes: &str, history: &str| {
            let since = u8::from(name == leaving);
            format!(
                "<node_state id='{name}' uname='{name}' in_ccm='true' {attributes}><transient_attributes id='{name}'>\
                 <instance_attributes id='t-{name}'><nvpair id='s-{name}' name='shutdown' value='{since}'/>\
                 </instance_attributes></transient_attributes><lrm id='{name}'><lrm_resources>{history}\
                 </lrm_resources></lrm></node_state>"
            )
        };
        let near = history("far", "start", 0) + near;
        let status = state("n1", "crmd='online' join='member' expected='member'", &near)
            + &state("far", "remote_node='true'", far);
        let cib = Document::parse(&format!(
            "<cib validate-with='pacemaker-4.0' have-quorum='1' dc-uuid='n1'><configuration><crm_config>\
             <cluster_property_set id='o'><nvpair id='o1' name='stonith-enabled' value='false'/>\
             </cluster_property_set></crm_config><nodes><node id='n1' uname='n1'/></nodes><resources>\
             <primitive id='far' {REMOTE}/>{resources}</resources><constraints/></configuration>\
             <status>{status}</status></cib>"
        ))
        .unwrap();
        let now = DateTime::from_epoch(1_800_000_000, 0);
        warnings(&cib, now, &policy_engine::plan(&cib, now, &policy_engine::Options::default()))
    }

    #[test]
    fn the_resources_that_block_a_shutdown_are_named() {
        let group = format!("<group id='g'>{A}{UNMANAGED_B}</group>");
        let started = history("a", "start", 0) + &history("b", "start", 0);
        let failed = history("a", "stop", 1);
        for (resources, history, causes) in [
            (group.as_str(), started.as_str(), Some("a cannot be stopped; b is unmanaged")),
            (A, &failed, Some("a has failed and is blocked")),
            (&format!("{A}{UNMANAGED_B}"), &started, None),
        ] {
            for (node, histories) in
                [("n1", [history, ""]), ("far", ["", history]), ("n1", ["", history])]
            {
                let found = warned(node, resources, histories);
                assert_eq!(found.len(), causes.iter().len(), "{found:?}");
                for (warning, causes) in found.iter().zip(causes) {
                    assert!(warning.starts_with(&format!("the shutdown of {node} is blocked: ")));
                    assert!(warning.ends_with(causes), "{warning}");
                }
            }
        }
    }
}
