//! Decides whether a load balancer may send a resource's clients to a node.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_client::{NodeState, Resource, Role, Status, without_number};

const CONTAINER_AGENTS: [&str; 3] =
    ["ocf:heartbeat:docker", "ocf:heartbeat:podman", "ocf:heartbeat:rkt"];

/// Whether `node` is a member of a quorate partition and runs every primitive of `resource`, in the given role if
/// there is one. An instance that has failed, or is changing its role, does not count.
pub fn serves(status: &Status, node: &str, resource: &str, promoted: Option<bool>) -> bool {
    // Members are pending while they join a new DC.
    let is_member = |state| matches!(state, NodeState::Online | NodeState::Pending);
    let Some(node) = status.node(node).filter(|node| is_member(node.state)) else { return false };
    let replicas: Vec<_> = status.resources().iter().filter_map(replica).collect();
    let mut places = vec![node.name.clone()];
    let local = replicas.iter().filter(|(_, container)| runs(container, &places, None));
    places.extend(local.map(|(guest, _)| guest.clone()).collect::<Vec<_>>());

    let mut running = BTreeMap::<&str, bool>::new();
    for part in status.instances(resource) {
        let is_container = replica(part).is_some();
        let bundle = part.parents.first().filter(|outer| {
            replicas.iter().any(|(_, container)| container.parents.first() == Some(outer))
        });
        // A bundle is its primitive, or else its containers. The rest of a replica is plumbing.
        let counts = bundle.is_none_or(|bundle| {
            let inner = |part: &Resource| !is_implicit(bundle, part);
            let has_primitive = status.instances(bundle).any(inner);
            part.id == resource || if has_primitive { inner(part) } else { is_container }
        });
        if counts {
            let kind = if is_container { "" } else { without_number(&part.id) };
            *running.entry(kind).or_default() |= runs(part, &places, promoted);
        }
    }
    status.has_quorum() && !running.is_empty() && running.into_values().all(|runs| runs)
}

fn runs(part: &Resource, places: &[String], promoted: Option<bool>) -> bool {
    let has_role = match promoted {
        None => matches!(part.role, Role::Started | Role::Unpromoted | Role::Promoted),
        Some(true) => part.role == Role::Promoted,
        Some(false) => part.role == Role::Unpromoted,
    };
    has_role && !part.failed && matches!(&part.nodes[..], [only] if places.contains(only))
}

/// For the container of a bundle's replica, `BUNDLE-RUNTIME-N`: the name of its guest node, `BUNDLE-N`.
fn replica(part: &Resource) -> Option<(String, &Resource)> {
    let agent = CONTAINER_AGENTS.iter().find(|agent| **agent == part.agent)?;
    let (bundle, runtime) = (part.parents.first()?, agent.rsplit(':').next()?);
    let number: u32 = part.id.strip_prefix(&format!("{bundle}-{runtime}-"))?.parse().ok()?;
    Some((format!("{bundle}-{number}"), part))
}

/// Whether the scheduler made this part of a bundle: a container, an address or a connection.
fn is_implicit(bundle: &str, part: &Resource) -> bool {
    replica(part).is_some()
        || part.agent == "ocf:pacemaker:remote"
        || part.agent == "ocf:heartbeat:IPaddr2" && part.id.starts_with(&format!("{bundle}-ip-"))
}

/// Bounds how long a node relies on the quorum of its last membership while the next one is being formed. Without
/// such a grace period, the loss of any node would take all others out of service for a moment.
#[derive(Debug, Default)]
pub struct QuorumGrace {
    confirmed_at: Option<Duration>,
}

impl QuorumGrace {
    /// Takes a sample at time `now`, and returns whether the node counts as quorate. `is_settled` means that the ring
    /// is operational and `quorate` applies to it.
    pub fn sample(
        &mut self,
        now: Duration,
        quorate: bool,
        is_settled: bool,
        grace: Duration,
    ) -> bool {
        if !quorate || is_settled {
            self.confirmed_at = quorate.then_some(now);
        }
        self.confirmed_at.is_some_and(|at| now.saturating_sub(at) <= grace)
    }
}

#[cfg(test)]
mod tests {
    use cib_model::Document;

    use super::*;

    const RESOURCES: &str = r#"
        <group id="shop"><primitive id="ip" {DUMMY}/><primitive id="web" {DUMMY}/></group>
        <clone id="db-clone"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/>
        </meta_attributes><primitive id="db" {DUMMY}/></clone>
        <bundle id="box"><podman image="i" replicas="2"/><network control-port="3121"/>
        <primitive id="app" {DUMMY}/></bundle>
        <bundle id="bare"><podman image="i" replicas="2"/></bundle>"#;

    /// Node, resource, operation and exit code; 193 is an operation in flight.
    type Operation = (&'static str, &'static str, &'static str, u8);

    fn status(quorum: u8, history: &[Operation]) -> Status {
        let dummy = r#"class="ocf" provider="heartbeat" type="Dummy""#;
        let resource = |node: &str, id: &str| {
            let own = history.iter().enumerate().filter(|(_, it)| (it.0, it.1) == (node, id));
            let operations: String = own
                .map(|(call, (_, _, name, code))| {
                    let key = format!("{call}:1:0:00000000-0000-0000-0000-000000000000");
                    let (state, call) = if *code == 193 { (-1, -1) } else { (0, call as i32 + 1) };
                    format!(
                        r#"<lrm_rsc_op id="{id}_{name}_0" operation="{name}" call-id="{call}" rc-code="{code}"
                        op-status="{state}" interval="0" transition-key="{key}" last-rc-change="{}"
                        transition-magic="{state}:{code};{key}"/>"#,
                        if call < 0 { 99 } else { call }
                    )
                })
                .collect();
            format!(r#"<lrm_resource id="{id}" {dummy}>{operations}</lrm_resource>"#)
        };
        let state = |(id, node): (&str, &str)| {
            let mut ids: Vec<_> = history.iter().filter(|it| it.0 == node).map(|it| it.1).collect();
            ids.dedup();
            let resources: String = ids.into_iter().map(|id| resource(node, id)).collect();
            format!(
                r#"<node_state id="{id}" uname="{node}" remote_node="{}" in_ccm="true" crmd="online" join="member"
                expected="member"><lrm id="{id}"><lrm_resources>{resources}</lrm_resources></lrm></node_state>"#,
                id == node
            )
        };
        let states = [("1", "anna"), ("2", "bert"), ("box-0", "box-0")].map(state).concat();
        let text = format!(
            r#"<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" dc-uuid="1"
            have-quorum="{quorum}"><configuration><crm_config/><nodes><node id="1" uname="anna"/>
            <node id="2" uname="bert"/></nodes><resources>{}</resources><constraints/></configuration>
            <status>{states}</status></cib>"#,
            RESOURCES.replace("{DUMMY}", dummy)
        );
        Status::from_cib(Document::parse(&text).unwrap()).unwrap()
    }

    fn serving(history: &[Operation], resource: &str, promoted: Option<bool>) -> String {
        let status = status(1, history);
        let nodes = ["anna", "bert", "nobody"].into_iter();
        nodes.filter(|node| serves(&status, node, resource, promoted)).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_group_is_served_only_while_all_members_run() {
        let (ip, web) = (("anna", "ip", "start", 0), ("anna", "web", "start", 0));
        for (history, resource, nodes) in [
            (&[ip, web][..], "shop", "anna"),
            (&[ip, web], "unknown", ""),
            (&[ip, web], "", ""),
            (&[ip], "ip", "anna"),
            (&[ip], "shop", ""),
            (&[ip, ("anna", "web", "start", 193)], "shop", ""),
            (&[ip, ("anna", "web", "start", 1)], "shop", ""),
            (&[ip, web, ("anna", "web", "stop", 193)], "shop", ""),
            (&[ip, ("bert", "ip", "start", 0)], "ip", ""),
        ] {
            assert_eq!(serving(history, resource, None), nodes, "{resource} after {history:?}");
        }
        assert!(!serves(&status(0, &[ip, web]), "anna", "shop", None));
        assert_eq!(serving(&[ip, web], "shop", Some(true)), "");
    }

    #[test]
    fn a_role_selects_instances_of_a_clone() {
        let history =
            [("anna", "db", "start", 0), ("bert", "db", "start", 0), ("bert", "db", "promote", 0)];
        for resource in ["db", "db-clone"] {
            assert_eq!(serving(&history, resource, None), "anna bert");
            assert_eq!(serving(&history, resource, Some(true)), "bert");
            assert_eq!(serving(&history, resource, Some(false)), "anna");
        }
    }

    #[test]
    fn a_bundle_is_served_by_the_host_of_a_running_replica() {
        let history = [
            ("anna", "bare-podman-1", "start", 0),
            ("anna", "box-podman-1", "start", 0),
            ("bert", "box-podman-0", "start", 0),
            ("bert", "box-0", "start", 0),
            ("box-0", "app", "start", 0),
        ];
        for (resource, nodes) in
            [("box", "bert"), ("app", "bert"), ("bare", "anna"), ("box-podman-1", "anna")]
        {
            assert_eq!(serving(&history, resource, None), nodes, "{resource}");
        }
    }

    #[test]
    fn quorum_outlasts_a_membership_change_by_the_grace_period_only() {
        let mut grace = QuorumGrace::default();
        for (second, quorate, is_settled, counts) in [
            (0, true, false, false),
            (1, true, true, true),
            (6, true, false, true),
            (7, true, false, false),
            (8, true, true, true),
            (9, false, false, false),
            (10, true, false, false),
        ] {
            let now = Duration::from_secs(second);
            assert_eq!(
                grace.sample(now, quorate, is_settled, Duration::from_secs(5)),
                counts,
                "{now:?}"
            );
        }
    }
}
