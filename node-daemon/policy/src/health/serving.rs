//! Decides whether a load balancer may send a resource's clients to a node.

use std::collections::BTreeMap;
use std::time::Duration;

use policy_engine::status::{Instance, InstanceKind, NodeState, Role, State, Status};

/// How long a positive answer is repeated while a probe is missing.
const PROBE_GRACE: Duration = Duration::from_secs(120);
/// The same while the node is away in maintenance mode, whose end it would not notice.
const RESTART_GRACE: Duration = Duration::from_secs(300);

/// Whether `node` is a member of a quorate partition and runs every primitive of `resource`, in the given role if
/// there is one. `None` if that is not known, and the cluster moves nothing until it is.
pub(crate) fn serves(
    status: &Status,
    node: &str,
    resource: &str,
    promoted: Option<bool>,
) -> Option<bool> {
    let (Some(node), Some(resource)) = (status.node(node), status.resource(resource)) else {
        return Some(false);
    };
    match node.state {
        _ if status.is_known() && !status.has_quorum() => return Some(false),
        NodeState::Online | NodeState::Pending => {}
        NodeState::Offline | NodeState::Unknown if status.in_maintenance() => return None,
        _ => return Some(false),
    }
    let role = promoted.map(|promoted| if promoted { Role::Promoted } else { Role::Unpromoted });
    let state = |part: &Instance| {
        let is_here = |name: &String| {
            let guest = part.bundle.as_ref().and_then(|_| status.node(name));
            *name == node.name || guest.is_some_and(|it| it.host.as_ref() == Some(&node.name))
        };
        match (part.state, &part.nodes[..]) {
            (State::Running, [only]) if is_here(only) && role.is_none_or(|it| part.runs_as(it)) => {
                State::Running
            }
            (State::Unknown, _) if part.unprobed_on.iter().any(is_here) => State::Unknown,
            _ => State::Stopped,
        }
    };
    // A bundle is its primitive, or else its containers.
    let kinds = [InstanceKind::Ordinary, InstanceKind::Container];
    let main = kinds.into_iter().find(|kind| resource.instances().any(|it| it.kind == *kind));
    let mut best = BTreeMap::new();
    for part in resource.instances() {
        if part.bundle.is_none() || main.is_none_or(|kind| kind == part.kind) {
            let key = part.bundle.as_ref().unwrap_or(&part.primitive);
            let best = best.entry(key).or_insert(State::Stopped);
            *best = state(part).min(*best);
        }
    }
    let worst = best.into_values().max();
    (worst != Some(State::Unknown)).then_some(worst == Some(State::Running))
}

/// Answers health checks. An unknown state repeats a recent positive answer, and never causes one.
#[derive(Debug, Default)]
pub struct Answers {
    node: String,
    /// The time of the last positive answer that rested on a known state, by resource and role.
    confirmed: BTreeMap<(String, Option<bool>), Duration>,
}

impl Answers {
    /// `node` is the local node, if it is running and quorate. Otherwise `status` is the last one that it reported.
    pub fn answer(
        &mut self,
        now: Duration,
        status: &Status,
        node: Option<&str>,
        resource: &str,
        promoted: Option<bool>,
    ) -> bool {
        if let Some(node) = node {
            node.clone_into(&mut self.node);
        }
        let key = (resource.to_owned(), promoted);
        let grace = match (serves(status, &self.node, resource, promoted), node) {
            (Some(true), Some(_)) => {
                self.confirmed.insert(key, now);
                return true;
            }
            (Some(true) | None, _) if status.in_maintenance() => RESTART_GRACE,
            (None, Some(_)) => PROBE_GRACE,
            _ => {
                self.confirmed.remove(&key);
                return false;
            }
        };
        self.confirmed.get(&key).is_some_and(|at| now.saturating_sub(*at) <= grace)
    }

    /// Forgets the answers that a status contradicts, so that a stop between two requests is not missed.
    pub fn review(&mut self, status: &Status) {
        self.confirmed.retain(|(id, role), _| serves(status, &self.node, id, *role) != Some(false));
    }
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
    use cib_model::{DateTime, Document};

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
        Status::of(&Document::parse(&text).unwrap(), DateTime::from_epoch(100, 0))
    }

    fn serving(history: &[Operation], resource: &str, promoted: Option<bool>) -> String {
        let status = status(1, history);
        let nodes = ["anna", "bert", "nobody"].into_iter();
        nodes
            .filter(|node| serves(&status, node, resource, promoted) == Some(true))
            .collect::<Vec<_>>()
            .join(" ")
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
        assert_eq!(serves(&status(0, &[ip, web]), "anna", "shop", None), Some(false));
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
