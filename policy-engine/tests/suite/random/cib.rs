//! A small random CIB: every kind of resource and constraint, nodes in every state, and histories
//! that need not make sense. Attributes and name/value pairs are written as words `NAME=VALUE`.

use super::dice::Dice;
use cib_model::{Document, ElementId};

/// Epoch seconds at which the clusters are planned for.
pub const NOW: i64 = 1_790_000_000;

const OPTIONS: &str = "symmetric-cluster=false no-quorum-policy=freeze no-quorum-policy=demote
    no-quorum-policy=ignore no-quorum-policy=fence placement-strategy=balanced
    placement-strategy=minimal shutdown-lock=true maintenance-mode=true stop-all-resources=true
    enable-startup-probes=false concurrent-fencing=false priority-fencing-delay=10
    node-health-strategy=only-green stop-removed-resources=false startup-fencing=false";
const META: &str = "target-role=Stopped is-managed=false maintenance=true allow-migrate=true
    allow-migrate=true priority=5 resource-stickiness=100 migration-threshold=1 failure-timeout=60
    multiple-active=block multiple-active=stop_only multiple-active=stop_unexpected
    requires=nothing requires=quorum critical=false";
const CLONE_META: &str = "promotable=true promotable=true notify=true interleave=true
    interleave=true ordered=true globally-unique=true clone-max=1 clone-min=2 promoted-max=2";
const MONITOR: &str = "role=Promoted role=Stopped enabled=false on-fail=block on-fail=fence
    on-fail=standby on-fail=ignore on-fail=stop on-fail=demote";
const MEMBERSHIP: &str =
    "in_ccm=false in_ccm=false crmd=offline join=pending join=banned expected=down node_fenced=1";
const NODE_ATTRIBUTES: &str =
    "standby=true maintenance=true shutdown=1 terminate=true #health-disk=red #node-unfenced=1";
const TASKS: &str = "start start start monitor monitor stop promote demote migrate_to migrate_from";
const MISHAPS: &str = "rc-code=1 rc-code=1 rc-code=5 rc-code=6 rc-code=7 rc-code=8 rc-code=9
    rc-code=190 rc-code=x op-status=-1 op-status=2 op-status=7 op-status=8 call-id=-1 op-digest=0
    op-restart-digest=0 transition-key= interval=5000";
const SCORES: &str = "score=INFINITY score=INFINITY score=-INFINITY score=100 score=-100";

const DUMMY: &str = "class=ocf provider=pacemaker type=Dummy";
const REMOTE: &str = "class=ocf provider=pacemaker type=remote";
/// The digest of no parameters.
const DIGEST: &str = "f2317cad3d54cec5d7d7aa7d0bf35cf8";

struct Maker {
    dice: Dice,
    cib: Document,
    nodes: Vec<String>,
    /// Ids that constraints can name.
    named: Vec<String>,
    /// Ids that history can name, with their agents.
    recorded: Vec<(String, &'static str)>,
}

pub fn random(seed: u64) -> Document {
    let mut dice = Dice(seed);
    let nodes = (0..=dice.below(3)).map(|i| format!("n{i}")).collect();
    let mut cib = Document::new("cib");
    let root = cib.root_id();
    cib.set_attribute(root, "have-quorum", dice.word("1 1 1 1 0"));
    cib.set_attribute(root, "dc-uuid", "n0");
    let mut maker = Maker { dice, cib, nodes, named: Vec::new(), recorded: Vec::new() };
    maker.configuration(root);
    maker.status(root);
    maker.cib
}

fn pairs(words: &str) -> impl Iterator<Item = (&str, &str)> {
    words.split_ascii_whitespace().filter_map(|word| word.split_once('='))
}

impl Maker {
    /// Adds an element. It gets an id unless it is given one; the last value of a name counts.
    fn add(&mut self, parent: ElementId, name: &str, attributes: &str) -> ElementId {
        let element = self.cib.append_element(parent, name);
        self.cib.set_attribute(element, "id", &format!("e{}", element.index()));
        for (name, value) in pairs(attributes) {
            self.cib.set_attribute(element, name, value);
        }
        element
    }

    fn block(&mut self, parent: ElementId, name: &str, words: &str) {
        let block = self.add(parent, name, "");
        for (name, value) in pairs(words) {
            self.add(block, "nvpair", &format!("name={name} value={value}"));
        }
    }

    fn meta(&mut self, resource: ElementId, most: usize, among: &str) {
        let words = self.dice.words(most, among);
        self.block(resource, "meta_attributes", &words);
    }

    fn configuration(&mut self, root: ElementId) {
        let configuration = self.add(root, "configuration", "");
        let [options, nodes, resources, constraints, tags] =
            ["crm_config", "nodes", "resources", "constraints", "tags"]
                .map(|section| self.add(configuration, section, ""));
        let fencing = self.dice.one_in(2);
        let words = format!("fencing-enabled={fencing}{}", self.dice.words(2, OPTIONS));
        self.block(options, "cluster_property_set", &words);
        for name in self.nodes.clone() {
            let node = self.add(nodes, "node", &format!("id={name} uname={name}"));
            self.block(node, "utilization", "cpu=2");
        }
        if fencing && !self.dice.one_in(10) {
            let device = self.primitive(resources, "fence", "class=stonith type=fence_dummy");
            self.meta(device, 1, "provides=unfencing");
        }
        for i in 0..=self.dice.below(3) {
            self.resource(resources, &format!("r{i}"));
        }
        let tag = self.add(tags, "tag", "id=tag");
        self.references(tag, "obj_ref");
        self.named.push("tag".to_owned());
        for _ in 0..self.dice.below(5) {
            self.constraint(constraints);
        }
    }

    fn resource(&mut self, parent: ElementId, id: &str) {
        let inner = format!("{id}i");
        self.named.push(id.to_owned());
        match self.dice.word("primitive primitive template group clone clone bundle remote guest") {
            "group" => self.group(parent, id),
            "clone" => {
                let clone = self.add(parent, "clone", &format!("id={id}"));
                self.meta(clone, 3, CLONE_META);
                if self.dice.one_in(4) {
                    self.group(clone, &inner);
                } else {
                    self.primitive(clone, &inner, DUMMY);
                }
            }
            "bundle" => self.bundle(parent, id, &inner),
            "remote" => {
                let connection = self.primitive(parent, id, REMOTE);
                let words = self.dice.words(1, "reconnect_interval=60");
                self.block(connection, "instance_attributes", &words);
                self.nodes.push(id.to_owned());
            }
            "guest" => {
                let launcher = self.primitive(parent, id, DUMMY);
                self.block(launcher, "meta_attributes", &format!("remote-node={inner}"));
                self.guest(inner);
            }
            "template" => {
                self.add(parent, "template", &format!("id={inner} {DUMMY}"));
                self.add(parent, "primitive", &format!("id={id} template={inner}"));
                self.recorded.push((id.to_owned(), DUMMY));
                self.named.push(inner);
            }
            _ => {
                self.primitive(parent, id, DUMMY);
            }
        }
    }

    fn primitive(&mut self, parent: ElementId, id: &str, agent: &'static str) -> ElementId {
        let primitive = self.add(parent, "primitive", &format!("id={id} {agent}"));
        self.meta(primitive, 2, META);
        self.block(primitive, "utilization", "cpu=1");
        let operations = self.add(primitive, "operations", "");
        let words = format!("name=monitor interval=10s{}", self.dice.words(2, MONITOR));
        self.add(operations, "op", &words);
        self.recorded.push((id.to_owned(), agent));
        primitive
    }

    fn group(&mut self, parent: ElementId, id: &str) {
        let group = self.add(parent, "group", &format!("id={id}"));
        self.meta(group, 1, "ordered=false collocated=false priority=1");
        for member in ["a", "b"] {
            self.primitive(group, &format!("{id}{member}"), DUMMY);
        }
        self.named.push(format!("{id}b"));
    }

    fn bundle(&mut self, parent: ElementId, id: &str, inner: &str) {
        let bundle = self.add(parent, "bundle", &format!("id={id}"));
        let words = format!("image=i{}", self.dice.words(2, "replicas=2 promoted-max=1"));
        self.add(bundle, "podman", &words);
        let network = self.dice.word("control-port=3121 ip-range-start=192.0.2.1");
        self.add(bundle, "network", network);
        self.recorded.push((format!("{id}-podman-0"), "class=ocf provider=heartbeat type=podman"));
        if !self.dice.one_in(3) {
            self.primitive(bundle, inner, DUMMY);
            self.guest(format!("{id}-0"));
        }
    }

    fn guest(&mut self, name: String) {
        self.recorded.push((name.clone(), REMOTE));
        self.nodes.push(name);
    }

    fn references(&mut self, parent: ElementId, name: &str) {
        for _ in 0..=self.dice.below(2) {
            let id = self.dice.pick(&self.named);
            self.add(parent, name, &format!("id={id}"));
        }
    }

    fn constraint(&mut self, section: ElementId) {
        let [a, b] = [(); 2].map(|()| self.dice.pick(&self.named));
        let (node, score) = (self.dice.pick(&self.nodes), self.dice.word(SCORES));
        let kind = self.dice.word("location rule colocation colocation order order ticket");
        let (name, own, resources, optional) = match kind {
            "location" => (
                "rsc_location",
                format!("node={node} {score}"),
                format!("rsc={a}"),
                "role=Promoted resource-discovery=never resource-discovery=exclusive",
            ),
            "rule" => {
                ("rsc_location", String::new(), "rsc-pattern=r[01]".to_owned(), "role=Started")
            }
            "colocation" => (
                "rsc_colocation",
                score.to_owned(),
                format!("rsc={a} with-rsc={b}"),
                "rsc-role=Promoted with-rsc-role=Promoted influence=false node-attribute=#kind",
            ),
            "order" => (
                "rsc_order",
                String::new(),
                format!("first={a} then={b}"),
                "kind=Optional kind=Serialize symmetrical=false first-action=promote then-action=stop",
            ),
            _ => (
                "rsc_ticket",
                "ticket=site".to_owned(),
                format!("rsc={a}"),
                "loss-policy=fence loss-policy=freeze loss-policy=demote rsc-role=Promoted",
            ),
        };
        let sets = self.dice.pick(&[0, 0, 0, 1, 2]);
        let resources = if sets == 0 { &resources } else { "" };
        let words = format!("{own} {resources}{}", self.dice.words(2, optional));
        let constraint = self.add(section, name, &words);
        for _ in 0..sets {
            let words = self.dice.words(2, "sequential=false sequential=true require-all=false");
            let set = self.add(constraint, "resource_set", &words);
            self.references(set, "resource_ref");
        }
        if kind == "rule" {
            let rule = self.add(constraint, "rule", score);
            self.add(rule, "expression", &format!("attribute=#uname operation=ne value={node}"));
        }
    }

    fn status(&mut self, root: ElementId) {
        let status = self.add(root, "status", "");
        let tickets = self.add(status, "tickets", "");
        let words = format!("id=site{}", self.dice.words(2, "granted=true standby=true"));
        self.add(tickets, "ticket_state", &words);
        if self.dice.one_in(5) {
            self.recorded.push(("removed".to_owned(), self.dice.pick(&[DUMMY, REMOTE])));
        }
        for node in self.nodes.clone() {
            if !self.dice.one_in(12) {
                self.node_state(status, &node);
            }
        }
    }

    fn node_state(&mut self, status: ElementId, node: &str) {
        let trouble = self.dice.pick(&[0, 0, 2]);
        let well = "in_ccm=true crmd=online join=member expected=member";
        let words =
            format!("id={node} uname={node} {well}{}", self.dice.words(trouble, MEMBERSHIP));
        let state = self.add(status, "node_state", &words);
        let mut attributes = self.dice.words(trouble, NODE_ATTRIBUTES);
        let lrm = self.add(state, "lrm", "");
        let resources = self.add(lrm, "lrm_resources", "");
        for (id, agent) in self.recorded.clone() {
            attributes += &format!(" master-{id}={}", self.dice.below(3));
            if self.dice.one_in(8) {
                attributes += &format!(" fail-count-{id}#start_0=1 last-failure-{id}#start_0=1");
            }
            if self.dice.one_in(3) {
                let odd = self.dice.words(trouble, "type=Other shutdown-lock=1");
                let history = self.add(resources, "lrm_resource", &format!("id={id} {agent}{odd}"));
                for call in 0..=self.dice.below(3) {
                    self.operation(history, &id, node, call);
                }
            }
        }
        let transient = self.add(state, "transient_attributes", "");
        self.block(transient, "instance_attributes", &attributes);
    }

    fn operation(&mut self, history: ElementId, id: &str, node: &str, call: usize) {
        let task = self.dice.word(TASKS);
        let interval = if task == "monitor" { self.dice.pick(&[0, 10_000]) } else { 0 };
        let key = format!("{id}_{task}_{interval}");
        let other = self.dice.pick(&self.nodes);
        let (source, target) = if task == "migrate_to" { (node, &*other) } else { (&*other, node) };
        let at = NOW - self.dice.pick(&[10, 1000]);
        let mut words = format!(
            "id={key} operation_key={key} operation={task} interval={interval} call-id={call} \
             rc-code=0 op-status=0 transition-key=1:1:0:dc on_node={node} last-rc-change={at} \
             op-digest={DIGEST} op-restart-digest={DIGEST} \
             migrate_source={source} migrate_target={target}"
        );
        if self.dice.one_in(2) {
            words += &format!(" id={id}_last_failure_0{}", self.dice.words(2, MISHAPS));
        }
        self.add(history, "lrm_rsc_op", &words);
    }
}
