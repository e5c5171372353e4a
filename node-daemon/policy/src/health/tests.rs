//! Each case changes the facts of a healthy three-node cluster, and names the findings that must result.

#[cfg(target_os = "linux")]
mod states;

use cib_model::{DateTime, Document};
use cluster_incident::report::{NearMiss, Timeout};

use crate::health::Code::*;
use crate::health::Severity::{Critical, Note, Unknown, Warning};
use crate::health::*;

const NODES: [&str; 3] = ["anna", "bert", "cleo"];
const ONLINE: &str = r#"in_ccm="true" crmd="online" join="member" expected="member""#;
const DOWN: &str = r#"in_ccm="false" crmd="offline" join="down" expected="down""#;
const LOST: &str = r#"in_ccm="false" crmd="offline" join="down" expected="member""#;
const DUMMY: &str = r#"class="ocf" provider="pacemaker" type="Dummy""#;
const DEVICE: &str = r#"class="stonith" type="fence_dummy""#;
/// The exit code of an operation in flight.
const PENDING: u8 = 193;

/// `power` runs on anna, `web` on bert, and `db` everywhere, promoted on anna.
struct Case {
    root: &'static str,
    options: Vec<(&'static str, &'static str)>,
    /// Resource, block, name and value.
    settings: Vec<(&'static str, &'static str, &'static str, &'static str)>,
    /// Those of `web`.
    operations: &'static str,
    has_device: bool,
    constraints: String,
    states: [&'static str; 3],
    /// Node, name and value.
    attributes: Vec<(&'static str, &'static str, &'static str)>,
    /// Node, resource, operation and exit code, oldest first.
    history: Vec<(&'static str, &'static str, &'static str, u8)>,
    /// The nodes without any history.
    unprobed: &'static [&'static str],
    facts: Facts,
}

fn pairs<'p>(block: &str, id: &str, all: impl Iterator<Item = (&'p str, &'p str)>) -> String {
    let pair = |(number, (name, value))| {
        format!(r#"<nvpair id="{id}-{block}-{number}" name="{name}" value="{value}"/>"#)
    };
    format!(
        r#"<{block} id="{id}-{block}">{}</{block}>"#,
        all.enumerate().map(pair).collect::<String>()
    )
}

impl Case {
    fn healthy() -> Case {
        let link = |node: &str, number| Link {
            node: node.into(),
            number,
            address: "192.0.2.2".into(),
            connected: true,
        };
        let membership = Membership {
            local: "anna".into(),
            cluster: Some("shop".into()),
            forming: false,
            nodes: NODES.map(|name| Voter { name: name.into(), votes: Some(1) }).into(),
            links: vec![link("bert", 0), link("bert", 1), link("cleo", 0), link("cleo", 1)],
            quorate: true,
            votes: 3,
            needed: 2,
            expected: 3,
            wait_for_all: false,
            tie_breaker: false,
            device: None,
        };
        let mut history = vec![("anna", "power", "start", 0), ("bert", "web", "start", 0)];
        history.extend(NODES.map(|node| (node, "db", "start", 0)));
        history.push(("anna", "db", "promote", 0));
        Case {
            root: r#"have-quorum="1" dc-uuid="1""#,
            options: Vec::new(),
            settings: vec![("dbs", "meta_attributes", "promotable", "true")],
            operations: "",
            has_device: true,
            constraints: String::new(),
            states: [ONLINE; 3],
            attributes: vec![
                ("anna", "master-db", "10"),
                ("bert", "master-db", "5"),
                ("cleo", "master-db", "5"),
            ],
            history,
            unprobed: &[],
            facts: Facts {
                membership: Probe::Known(membership),
                fencing: Probe::Known(Vec::new()),
                watchdog: Probe::Known(crate::health::Watchdog::Unused),
                replaced_binary: Probe::Known(None),
                drift: Probe::Known(Drift::default()),
                suppressions: ["no-monitor:web", "no-monitor:db"]
                    .map(|it| it.parse().unwrap())
                    .into(),
                ..Facts::of_cib(
                    Probe::Known(Document::new("cib")),
                    DateTime::from_epoch(1_790_000_000, 0),
                    "understudy",
                )
            },
        }
    }

    fn ring(&mut self) -> &mut Membership {
        let Probe::Known(membership) = &mut self.facts.membership else { panic!() };
        membership
    }

    fn leave(&mut self, index: usize, state: &'static str) {
        self.states[index] = state;
        self.history.retain(|(node, ..)| *node != NODES[index] || state == LOST);
        let ring = self.ring();
        ring.nodes[index].votes = None;
        ring.links.iter_mut().for_each(|link| link.connected &= link.node != NODES[index]);
        ring.votes -= 1;
        ring.quorate = ring.votes >= ring.needed;
    }

    fn stop(&mut self, id: &str) {
        self.history.retain(|(_, resource, ..)| *resource != id);
    }

    fn meta(&mut self, id: &'static str, name: &'static str, value: &'static str) {
        self.settings.push((id, "meta_attributes", name, value));
    }

    fn ban(&mut self, prefix: &str, resource: &str, nodes: &[&str]) {
        self.constraints.extend(nodes.iter().map(|node| {
            format!(r#"<rsc_location id="{prefix}-{resource}-on-{node}" rsc="{resource}" node="{node}" score="-INFINITY"/>"#)
        }));
    }

    /// Leaves messaging with two nodes, and skips the CIB.
    fn pair(&mut self) -> &mut Membership {
        self.facts.cib = Probe::Skipped;
        let ring = self.ring();
        ring.nodes.truncate(2);
        (ring.votes, ring.expected) = (2, 2);
        ring
    }

    fn blocks(&self, id: &str) -> String {
        let block = |block| {
            let own = self.settings.iter().filter(|one| (one.0, one.1) == (id, block));
            pairs(block, id, own.map(|one| (one.2, one.3)))
        };
        ["meta_attributes", "instance_attributes"].map(block).concat()
    }

    fn state(&self, index: usize) -> String {
        let node = NODES[index];
        let history = |(id, agent): (&str, &str)| {
            if self.unprobed.contains(&node) {
                return String::new();
            }
            let own = self.history.iter().filter(|one| (one.0, one.1) == (node, id));
            let probe = (node, "", "monitor", 7);
            let operations = [&probe].into_iter().chain(own).zip(1..).map(|((_, _, task, rc), call)| {
                let (interval, expected) = match (*task, call) {
                    (_, 1) => (0, 7),
                    ("monitor", _) => (10_000, 0),
                    _ => (0, 0),
                };
                let key = format!("{call}:1:{expected}:11111111-1111-1111-1111-111111111111");
                let reason = if *rc == expected { "" } else { "disk full" };
                let status = if *rc == PENDING { -1 } else { 0 };
                format!(
                    r#"<lrm_rsc_op id="{id}_{task}_{interval}" operation_key="{id}_{task}_{interval}" operation="{task}"
                    interval="{interval}" call-id="{call}" rc-code="{rc}" op-status="{status}" transition-key="{key}"
                    transition-magic="{status}:{rc};{key}" exit-reason="{reason}" last-rc-change="178999999{call}"
                    op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>"#
                )
            });
            format!(
                r#"<lrm_resource id="{id}" {agent}>{}</lrm_resource>"#,
                operations.collect::<String>()
            )
        };
        let own = self.attributes.iter().filter(|one| one.0 == node).map(|one| (one.1, one.2));
        format!(
            r#"<node_state id="{}" uname="{node}" {}><transient_attributes id="t-{node}">{}</transient_attributes>
            <lrm id="l-{node}"><lrm_resources>{}</lrm_resources></lrm></node_state>"#,
            index + 1,
            self.states[index],
            pairs("instance_attributes", node, own),
            [("power", DEVICE), ("web", DUMMY), ("db", DUMMY)].map(history).concat(),
        )
    }

    fn cib(&self) -> Document {
        let primitive = |id, agent| {
            format!(
                r#"<primitive id="{id}" {agent}>{}{}</primitive>"#,
                self.blocks(id),
                if id == "web" { self.operations } else { "" }
            )
        };
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" epoch="1" admin_epoch="0" num_updates="0" {}>
            <configuration><crm_config>{}</crm_config>
            <nodes><node id="1" uname="anna"/><node id="2" uname="bert"/><node id="3" uname="cleo"/></nodes>
            <resources>{}{}<clone id="dbs">{}{}</clone></resources><constraints>{}</constraints>
            </configuration><status>{}</status></cib>"#,
            self.root,
            pairs("cluster_property_set", "options", self.options.iter().copied()),
            if self.has_device { primitive("power", DEVICE) } else { String::new() },
            primitive("web", DUMMY),
            self.blocks("dbs"),
            primitive("db", DUMMY),
            self.constraints,
            [0, 1, 2].map(|index| self.state(index)).concat(),
        );
        Document::parse(&xml).unwrap()
    }

    fn assess(mut self) -> Assessment {
        if self.facts.cib.known().is_some() {
            self.facts.cib = Probe::Known(self.cib());
        }
        assess(&self.facts)
    }
}

fn fenced(target: &str, state: FenceState) -> FenceOperation {
    FenceOperation { target: target.into(), action: "reboot".into(), state }
}

/// A title, the change, the findings that are no notes, and texts that the findings must contain.
type Row = (&'static str, fn(&mut Case), &'static [(Severity, Code)], &'static [&'static str]);

fn check(rows: &[Row]) {
    let mut errors = Vec::new();
    for (title, change, expected, texts) in rows {
        let mut case = Case::healthy();
        change(&mut case);
        let Assessment { health, findings, .. } = case.assess();
        let found: Vec<_> = findings
            .iter()
            .map(|one| (one.severity, one.code))
            .filter(|one| one.0 != Note)
            .collect();
        let line = |one: &Finding| {
            let command = one.fix.as_ref().map_or("", |fix| &fix.command);
            format!(
                "{:?} {:?}: {}. {} $ {command}\n",
                one.severity, one.code, one.title, one.reason
            )
        };
        let text: String = findings.iter().map(line).collect();
        let worst = expected.first().map_or(Health::Ok, |(severity, _)| severity.health());
        if found != *expected
            || health != worst
            || !texts.iter().all(|wanted| text.contains(wanted))
        {
            errors.push(format!("{title}:\n{text}"));
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[test]
fn a_healthy_cluster_has_no_findings_and_nothing_unchecked() {
    let Assessment { health, findings, not_checked, summary, .. } = Case::healthy().assess();
    assert_eq!((health, findings, not_checked), (Health::Ok, vec![], vec![]));
    assert_eq!(
        summary.iter().map(|line| line.text.as_str()).collect::<Vec<_>>(),
        [
            "shop, 3 of 3 nodes online, DC anna, seen from anna",
            "yes, 3 of 3 votes, 2 needed; 4 of 4 links up",
            "enabled, 1 device; no watchdog",
            "5 of 5 instances running"
        ]
    );
}

#[test]
#[rustfmt::skip]
fn missing_facts_are_never_healthy() {
    const FAILED: &[(Severity, Code)] = &[(Unknown, CheckFailed)];
    check(&[
        ("nothing runs", |c| (c.facts.cib, c.facts.membership) = (Probe::NotRunning, Probe::NotRunning),
            &[(Critical, NotRunning)], &["Understudy is not running", "$ systemctl start understudy"]),
        ("only messaging runs", |c| c.facts.cib = Probe::NotRunning, &[(Critical, NotRunning)], &["resource manager"]),
        ("only messaging is meant to run", |c| c.facts.cib = Probe::Skipped, &[], &[]),
        ("nothing was asked", |c| (c.facts.cib, c.facts.membership) = (Probe::Skipped, Probe::Skipped), FAILED, &[]),
        ("CIB", |c| c.facts.cib = Probe::Failed("timed out".into()), FAILED, &["timed out"]),
        ("membership", |c| c.facts.membership = Probe::Failed("denied".into()), FAILED, &[]),
        ("remote node", |c| c.facts.membership = Probe::NotRunning, FAILED, &["remote node"]),
        ("fencer", |c| c.facts.fencing = Probe::NotRunning, FAILED, &[]),
        ("watchdog", |c| c.facts.watchdog = Probe::Failed("denied".into()), FAILED, &[]),
        ("binary", |c| c.facts.replaced_binary = Probe::Failed("denied".into()), FAILED, &[]),
        ("corosync.conf", |c| c.facts.drift = Probe::Failed("denied".into()), FAILED, &[]),
        ("no DC", |c| (c.root, c.states) = ("", [LOST; 3]), &[(Unknown, NoDc)], &[]),
        ("forming", |c| c.ring().forming = true, &[(Unknown, MembershipForming)], &[]),
    ]);
}

#[test]
#[rustfmt::skip]
fn nodes_votes_and_links() {
    check(&[
        ("shut down", |c| c.leave(2, DOWN), &[(Warning, NodeOffline), (Warning, QuorumAtRisk)],
            &["Node cleo is offline", "The next failure loses quorum", "anna, bert"]),
        ("lost, and fencing fails", |c| {
            c.leave(1, LOST);
            c.facts.fencing = Probe::Known(vec![fenced("bert", FenceState::Failed(Some("no route".into())))]);
        }, &[(Critical, NodeUnclean), (Critical, ResourceStopped), (Warning, QuorumAtRisk)],
            &["no route", "$ understudy node confirm-down bert", "web was running on the lost node bert", "once bert is fenced. $ \n"]),
        ("being fenced", |c| { c.leave(2, LOST); c.facts.fencing = Probe::Known(vec![fenced("cleo", FenceState::Pending)]) },
            &[(Critical, NodeUnclean), (Warning, QuorumAtRisk)], &["in progress. $ stonith_admin --history cleo --verbose"]),
        ("lost, and fencing has not begun", |c| c.leave(2, LOST),
            &[(Critical, NodeUnclean), (Warning, QuorumAtRisk)], &["is fenced. $ stonith_admin --history cleo --verbose"]),
        ("lost, and no quorum", |c| { c.root = r#"have-quorum="0" dc-uuid="1""#; c.leave(1, DOWN); c.leave(2, LOST) },
            &[(Critical, NoQuorum), (Critical, NodeUnclean), (Critical, ResourceStopped), (Warning, NodeOffline)],
            &["run `understudy node confirm-down bert cleo`", "no quorum. $ understudy ring status"]),
        ("a device has left the lost node", |c| { c.history.push(("cleo", "power", "start", 0)); c.leave(2, LOST) },
            &[(Critical, NodeUnclean), (Warning, QuorumAtRisk)], &[]),
        ("fencing fails without quorum", |c| {
            c.leave(2, LOST);
            c.ring().quorate = false;
            c.facts.fencing = Probe::Known(vec![fenced("cleo", FenceState::Pending), fenced("cleo", FenceState::Failed(None))]);
        }, &[(Critical, NoQuorum), (Critical, NodeUnclean)], &["attempt failed. `why` shows the fence agent's error. $ understudy ring status"]),
        ("controller lost without fencing", |c| {
            c.options.push(("stonith-enabled", "false"));
            c.states[2] = r#"in_ccm="true" crmd="offline" join="down" expected="member""#;
        }, &[(Critical, NodeUnclean), (Warning, FencingDisabled)], &["may still be running resources. $ journalctl"]),
        ("no quorum", |c| { c.root = r#"have-quorum="0" dc-uuid="1""#; c.leave(1, DOWN); c.leave(2, DOWN) },
            &[(Critical, NoQuorum), (Critical, ResourceStopped), (Warning, NodeOffline), (Warning, NodeOffline)],
            &["1 of 3 votes, and needs 2. Absent: bert, cleo", "the partition has no quorum"]),
        ("no quorum in a file", |c| (c.root, c.facts.membership) = (r#"have-quorum="0" dc-uuid="1""#, Probe::Skipped),
            &[(Critical, NoQuorum)], &[]),
        ("wait_for_all", |c| { c.pair().needed = 1; c.leave(1, DOWN); c.ring().quorate = false; c.ring().wait_for_all = true },
            &[(Critical, NoQuorum), (Warning, NodeOffline)],
            &["wait_for_all", "run `understudy node confirm-down bert`."]),
        ("two nodes", |c| { c.pair(); }, &[(Warning, QuorumAtRisk)], &[]),
        ("two_node", |c| c.pair().needed = 1, &[], &[]),
        ("tie-breaker", |c| c.pair().tie_breaker = true, &[], &["may lose quorum", "the votes of anna."]),
        ("nameless", |c| c.pair().nodes[1].name = "2".into(), &[(Warning, QuorumAtRisk)], &["each of: anna, 2."]),
        ("alone with the device", |c| {
            let r = c.pair();
            (r.nodes[1].votes, r.expected, r.device) = (None, 3, Some(crate::health::QuorumDevice { votes: 1, casts: true }));
        }, &[(Warning, NodeOffline), (Warning, QuorumAtRisk)], &["the votes of the quorum device."]),
        ("device", |c| { let r = c.pair(); (r.votes, r.expected, r.device) = (3, 3, Some(crate::health::QuorumDevice { votes: 1, casts: true })) },
            &[], &[]),
        ("silent device", |c| { let r = c.pair(); (r.expected, r.device) = (3, Some(crate::health::QuorumDevice { votes: 1, casts: false })) },
            &[(Warning, Code::QuorumDevice), (Warning, QuorumAtRisk)], &[]),
        ("one heavy node", |c| { let r = c.ring(); (r.nodes[1].votes, r.votes, r.expected, r.needed) = (Some(3), 5, 5, 3) },
            &[(Warning, QuorumAtRisk)], &["the votes of bert."]),
        ("link", |c| c.ring().links[1].connected = false, &[(Warning, LinkDown)], &["Link 1 to bert is down"]),
        ("peer runs messaging only", |c| { c.states[2] = DOWN; c.history.retain(|one| one.0 != "cleo") },
            &[(Warning, NodeOffline)], &["its resource manager does not"]),
        ("standby", |c| c.attributes.push(("cleo", "standby", "on")), &[(Warning, NodeStandby)],
            &["$ understudy node online cleo"]),
        ("node maintenance", |c| c.attributes.push(("bert", "maintenance", "true")), &[(Warning, Maintenance)], &[]),
        ("health", |c| { c.options.push(("node-health-strategy", "migrate-on-red")); c.attributes.push(("cleo", "#health-disk", "red")) },
            &[(Warning, NodeUnhealthy)], &[]),
    ]);
}

#[test]
#[rustfmt::skip]
fn fencing_and_the_watchdog() {
    fn by_watchdog(case: &mut Case) {
        case.options.extend([("have-watchdog", "true"), ("stonith-watchdog-timeout", "10s")]);
        case.has_device = false;
        case.stop("power");
    }
    fn armed(case: &mut Case) {
        case.options.extend([("have-watchdog", "true"), ("stonith-watchdog-timeout", "10s")]);
        case.facts.watchdog = Probe::Known(crate::health::Watchdog::Own("/dev/watchdog".into()));
    }
    check(&[
        ("disabled", |c| c.options.push(("stonith-enabled", "false")), &[(Warning, FencingDisabled)],
            &["--name stonith-enabled --update true"]),
        ("no device", |c| { c.has_device = false; c.stop("power") }, &[(Critical, NoFencing)], &[]),
        ("not all nodes", |c| c.settings.push(("power", "instance_attributes", "pcmk_host_list", "anna bert")),
            &[(Critical, UnfenceableNode)], &["Node cleo cannot be fenced"]),
        ("device stopped", |c| c.stop("power"), &[(Warning, FenceDevice)], &[]),
        ("the only device has failed", |c| { c.stop("power"); c.history.extend([("anna", "power", "start", 1), ("anna", "power", "stop", 0)]) },
            &[(Critical, UnfenceableNode), (Critical, UnfenceableNode), (Critical, UnfenceableNode), (Warning, FenceDevice), (Warning, OperationFailed)],
            &["Node bert cannot be fenced", "the start of power on anna failed: Error occurred (disk full). $ understudy drill"]),
        ("the device works elsewhere", |c| c.history.extend([("bert", "power", "start", 1), ("bert", "power", "stop", 0)]),
            &[(Warning, OperationFailed)], &[]),
        ("device disabled", |c| { c.stop("power"); c.meta("power", "target-role", "Stopped") },
            &[(Critical, UnfenceableNode), (Critical, UnfenceableNode), (Critical, UnfenceableNode), (Warning, FenceDevice)], &["cannot fence"]),
        ("failed attempt", |c| c.facts.fencing = Probe::Known(vec![fenced("bert", FenceState::Failed(None))]),
            &[(Warning, FencingFailed)], &[]),
        ("failed, then succeeded", |c| c.facts.fencing =
            Probe::Known(vec![fenced("bert", FenceState::Succeeded), fenced("bert", FenceState::Failed(None))]), &[], &[]),
        ("sbd", |c| { by_watchdog(c); c.facts.watchdog = Probe::Known(crate::health::Watchdog::Sbd("/dev/watchdog".into())) }, &[], &[]),
        ("watchdog not armed", by_watchdog, &[(Critical, Code::Watchdog)], &[]),
        ("another watchdog not armed", |c| { armed(c); c.attributes.push(("bert", "#watchdog-unarmed", "true")) },
            &[(Warning, Code::Watchdog)], &["The watchdog of bert is not armed"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn resources_and_settings() {
    check(&[
        ("banned everywhere", |c| { c.stop("web"); c.ban("cli-ban", "web", &NODES[..1]); c.ban("never", "web", &NODES[1..]) },
            &[(Critical, ResourceStopped), (Warning, LeftoverConstraint), (Warning, NoNode)],
            &["web runs nowhere because", "never-web-on-bert", "$ understudy resource clear web --node anna"]),
        ("failed monitor", |c| c.history.push(("bert", "web", "monitor", 7)), &[(Critical, ResourceFailed)],
            &["web has failed on bert", "disk full", "$ understudy resource cleanup web"]),
        ("one failed instance", |c| c.history.push(("bert", "db", "monitor", 1)), &[(Warning, ResourceFailed)], &[]),
        ("recovered", |c| { c.history.push(("cleo", "web", "stop", 0)); c.attributes.push(("cleo", "fail-count-web#monitor_10000", "2")) },
            &[(Warning, OperationFailed)], &["2 on cleo"]),
        ("fail counts", |c| { c.unprobed = &["cleo"]; c.attributes.extend(NODES.map(|n| (n, "fail-count-db#start_0", "INFINITY"))) },
            &[(Warning, OperationFailed)], &["INFINITY on anna, INFINITY on bert, INFINITY on cleo"]),
        ("not probed", |c| c.unprobed = &["bert"], &[(Critical, ResourceStopped)],
            &["web is not known to be running. It has not been probed on bert yet"]),
        ("about to start", |c| c.stop("web"), &[(Critical, ResourceStopped)], &["is pending. $ crm_resource --wait"]),
        ("starting", |c| c.history[1].3 = PENDING, &[(Warning, ResourceStopped)], &["web is starting"]),
        ("starting after a failure", |c| { c.history[1].3 = PENDING; c.history.extend([("cleo", "web", "start", 1), ("cleo", "web", "stop", 0)]) },
            &[(Critical, ResourceStopped), (Warning, OperationFailed)], &["web is starting"]),
        ("failed everywhere", |c| {
            c.stop("web");
            c.history.extend(NODES.iter().flat_map(|n| [(*n, "web", "start", 1), (*n, "web", "stop", 0)]));
            c.attributes.extend(NODES.map(|n| (n, "fail-count-web#start_0", "INFINITY")));
        },
            &[(Critical, ResourceStopped), (Warning, OperationFailed)], &["(its fail count is INFINITY). $ understudy resource cleanup web"]),
        ("failed stop", |c| { c.options.push(("fencing-enabled", "false")); c.history.push(("bert", "web", "stop", 1)) },
            &[(Critical, ResourceBlocked), (Warning, FencingDisabled)], &["Its stop on bert failed"]),
        ("active twice", |c| c.history.push(("cleo", "web", "start", 0)), &[(Critical, ResourceMultipleActive)], &["on bert, cleo"]),
        ("not promoted", |c| { c.history.pop(); c.attributes.clear() }, &[(Critical, ResourceNotPromoted)], &["promotion score"]),
        ("meant to be unpromoted", |c| { c.history.pop(); c.meta("dbs", "target-role", "Unpromoted") }, &[], &[]),
        ("clone banned from a node", |c| { c.ban("never", "dbs", &NODES[2..]); c.history.retain(|one| one.0 != "cleo") },
            &[], &["runs 2 of 3 instances", "never-dbs-on-cleo"]),
        ("disabled", |c| { c.stop("db"); c.meta("dbs", "target-role", "Stopped") }, &[],
            &["$ understudy resource start dbs"]),
        ("unmanaged", |c| c.meta("web", "is-managed", "false"), &[(Warning, ResourceUnmanaged)], &["$ understudy maintenance off web"]),
        ("maintenance mode", |c| c.options.push(("maintenance-mode", "true")), &[(Warning, Maintenance)], &[]),
        ("stop all", |c| { c.history.clear(); c.options.push(("stop-all-resources", "true")) }, &[(Warning, StopAllResources)], &[]),
        ("move", |c| c.constraints = r#"<rsc_location id="cli-prefer-web" rsc="web" node="cleo" score="INFINITY"/>"#.into(),
            &[(Warning, LeftoverConstraint)], &["moves web back to cleo", "Move web"]),
        ("expired ban", |c| c.constraints = r#"<rsc_location id="cli-ban-web-on-bert" rsc="web"><rule id="r" score="-INFINITY">
            <date_expression id="d" operation="lt" end="2020-01-01"/></rule></rsc_location>"#.into(), &[], &["has expired"]),
        ("invalid setting", |c| c.meta("web", "requires", "luck"), &[(Warning, ConfigurationError), (Warning, InvalidValue)], &["luck"]),
        ("late token", |c| c.facts.late_tokens = late(2, 1500), &[], &["Note LateToken", "1500 of 2000 ms"]),
        ("short wait", |c| {
            c.options.extend([("have-watchdog", "true"), ("stonith-watchdog-timeout", "7s")]);
            c.facts.watchdog = Probe::Known(crate::health::Watchdog::Own("/dev/watchdog".into()));
            c.facts.least_watchdog_wait = Some(std::time::Duration::from_secs(10));
        }, &[(Warning, Code::Watchdog)], &["--update 10s"]),
        ("often late", |c| c.facts.late_tokens = late(3, 1001), &[(Warning, LateToken)], &["ring set-token 4s"]),
        ("very late", |c| c.facts.late_tokens = late(1, 1501), &[(Warning, LateToken)], &["ring set-token 5s"]),
        ("drilled", |c| c.facts.drill_alarm = Some(1_789_990_000), &[(Warning, DrillAlarm)], &[]),
        ("upgraded", |c| c.facts.replaced_binary = Probe::Known(Some("/usr/sbin/node-daemon".into())), &[(Warning, RestartDue)], &[]),
        ("edited", |c| c.facts.drift = Probe::Known(Drift { reload: vec!["totem.token".into()], restart: vec!["totem.transport".into()] }),
            &[(Warning, RestartDue), (Warning, ReloadDue)], &["totem.token. $ understudy ring reload"]),
    ]);
}

#[test]
fn a_stop_stage_is_one_finding_with_the_command_that_ends_it() {
    use cib_model::configuration::stage::Stage;
    use cib_model::configuration::trial::{RunningCounts, Trial};

    let again = "understudy apply '/root/a b.toml'";
    for (command, is_trial, fix) in [
        (again, false, Some(again)),
        ("", false, Some("understudy rollback --unfinished")),
        ("", true, None),
    ] {
        let mut case = Case::healthy();
        case.meta("web", "target-role", "Started");
        ["web", "db"].iter().for_each(|id| case.stop(id));
        let (mut cib, resources) = (case.cib(), ["web".into(), "db".into()].into());
        Stage { resources, node: "bert".into(), command: command.into() }.write(&mut cib);
        if is_trial {
            Trial::new(&cib, &cib, 0, RunningCounts::default()).write(&mut cib);
        }
        let findings = assess(&Facts { cib: Probe::Known(cib), ..case.facts }).findings;
        let usual = Case::healthy().assess().findings;
        let new = Vec::from_iter(findings.iter().filter(|it| !usual.contains(it)));
        let [only] = new[..] else { panic!("{new:#?}") };
        assert_eq!((only.severity, only.code), (Warning, ApplyUnfinished));
        assert!(only.reason.contains("db, web"), "{only:?}");
        assert_eq!(only.fix.as_ref().map(|it| &*it.command), fix);
    }
}

fn late(count: usize, worst_ms: u64) -> Option<NearMiss> {
    Some(NearMiss { of: Timeout::Token, node: "anna".into(), count, worst_ms, timeout_ms: 2000 })
}
