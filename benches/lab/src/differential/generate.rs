//! Random histories. They depend on the seed and the tables alone, never on what a cluster does.

use fastrand::Rng;

use super::tables::{Row, table};
use crate::node_name;
use crate::scenario::Scenario;

/// The tools, with the options that most of their commands need.
const TOOLS: &[(&str, &[&str])] = &[
    ("crm_resource", &["resource"]),
    ("crm_resource", &["resource", "node"]),
    ("crm_resource", &["resource", "node", "ban"]),
    ("crm_resource", &["resource", "node", "move"]),
    ("crm_resource", &["resource", "set-parameter", "parameter-value"]),
    ("crm_attribute", &["node", "name", "update"]),
    ("attrd_updater", &["node", "name"]),
    ("crm_standby", &["node"]),
    ("crm_failcount", &["resource"]),
    ("crm_ticket", &["ticket", "force"]),
    ("crm_node", &[]),
    ("crmadmin", &[]),
    ("cibadmin", &[]),
    ("stonith_admin", &[]),
];

/// Each adds one or more steps, and has a weight.
type Move = (usize, fn(&mut History));
const MOVES: &[Move] = &[
    (3, History::cluster_option),
    (4, History::meta_attribute),
    (4, History::definition),
    (2, History::operation),
    (3, History::constraint),
    (4, History::structure),
    (6, History::command),
    (4, History::resource_failure),
    (3, History::node_loss),
    (1, History::quorum_loss),
    (2, History::maintenance),
];

/// A history of at least `steps` steps after the first configuration.
pub fn generate(seed: u64, steps: usize) -> Scenario {
    let mut history = History::begin(seed);
    let end = history.lines.len() + steps;
    while history.lines.len() < end {
        let moves = MOVES.iter().flat_map(|(weight, add)| std::iter::repeat_n(*add, *weight));
        history.pick(&moves.collect::<Vec<_>>())(&mut history);
    }
    history.lines.join("\n").parse().expect("the generator writes valid scenarios")
}

/// A top-level resource. It is a guess: the cluster may have refused an edit, or a command may have made one.
#[derive(Debug, Clone)]
struct Resource {
    element: &'static str,
    id: String,
    primitives: Vec<String>,
}

struct History {
    rng: Rng,
    /// The cluster nodes, then the remote node if there is one.
    machines: Vec<String>,
    nodes: usize,
    resources: Vec<Resource>,
    serial: usize,
    lines: Vec<String>,
}

impl History {
    fn begin(seed: u64) -> History {
        let mut rng = Rng::with_seed(seed);
        let [two_nodes, remote, nameless] = [4, 4, 5].map(|odds| rng.u8(..odds) == 0);
        let nodes = if two_nodes { 2 } else { 3 };
        let words =
            [(two_nodes, " quorum.two_node=1"), (remote, " remote"), (nameless, " nameless")];
        let words: String =
            words.iter().filter(|(given, _)| *given).map(|(_, word)| *word).collect();
        let machines = (1..=nodes + usize::from(remote)).map(node_name).collect();
        let lines = vec![format!("cluster {nodes}{words}")];
        let mut history = History { rng, machines, nodes, resources: Vec::new(), serial: 0, lines };

        let policy = history.setting(row("cluster-option", "no-quorum-policy"));
        let fencing = history.pick(&[true, true, false]);
        let mut edits = vec![format!("option {policy}; option stonith-enabled={fencing}")];
        if remote {
            history.lines.push(format!("connect {}", node_name(nodes + 1)));
        }
        edits.extend([history.create(), history.create(), history.create()]);
        edits.extend(history.wrap());
        history.lines.push(edits.join("; "));
        history
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.rng.u32(..items.len() as u32) as usize].clone()
    }

    fn id(&mut self, prefix: &str) -> String {
        self.serial += 1;
        format!("{prefix}{}", self.serial)
    }

    fn machine(&mut self) -> String {
        self.pick(&self.machines.clone())
    }

    fn resource(&mut self) -> Resource {
        self.pick(&self.resources.clone())
    }

    fn primitive(&mut self) -> String {
        let resource = self.resource();
        self.pick(&resource.primitives)
    }

    /// `NAME=VALUE`, or the name of a flag.
    fn setting(&mut self, row: Row) -> String {
        let value = match self.pick(&row.values()) {
            _ if row.kind == "flag" => return row.name.into(),
            // In turn, so that a constraint names different ones.
            "RESOURCE" => {
                self.resources.rotate_left(1);
                self.resources[0].id.clone()
            }
            "NODE" => self.machine(),
            value => value.into(),
        };
        format!("{}={value}", row.name)
    }

    /// The `required` settings of a table, and up to `more` others.
    fn settings(&mut self, name: &str, required: &[&str], more: usize) -> Vec<String> {
        let (mut rows, mut others): (Vec<_>, Vec<_>) =
            table(name).into_iter().partition(|row| required.contains(&row.name));
        self.rng.shuffle(&mut others);
        rows.extend(others.into_iter().take(more));
        rows.into_iter().map(|row| self.setting(row)).collect()
    }

    fn any_setting(&mut self, name: &str) -> String {
        self.settings(name, &[], 1).concat()
    }

    fn cluster_option(&mut self) {
        let line = match self.rng.u8(..6) {
            0 => {
                // The change may unfence the device's node, which must therefore be the same in both stacks.
                self.lines.push(format!("prefer power {}", self.machines[..self.nodes].join(" ")));
                format!("param power {}", self.any_setting("fence-parameter"))
            }
            _ => format!("option {}", self.any_setting("cluster-option")),
        };
        self.lines.push(line);
    }

    fn meta_attribute(&mut self) {
        let Resource { element, id, .. } = self.resource();
        let table = self.pick(&[element, element, "primitive"]);
        let setting = self.any_setting(&format!("{table}-meta"));
        self.lines.push(format!("meta {id} {setting}"));
    }

    fn definition(&mut self) {
        let id = self.primitive();
        let line = match self.rng.u8(..3) {
            0 => format!("param {id} {}={}", self.pick(&["port", "level"]), self.rng.u8(1..)),
            // Most other attributes alone make a primitive invalid.
            1 => format!("set {id} {}", self.setting(row("primitive", "type"))),
            _ => format!("set {id} {}", self.any_setting("primitive")),
        };
        self.lines.push(line);
    }

    fn operation(&mut self) {
        let (id, action) = (self.primitive(), self.pick(&["monitor", "monitor", "start", "stop"]));
        let setting = self.any_setting("op");
        self.lines.push(format!("op {id} {action} {setting}"));
    }

    fn constraint(&mut self) {
        let (element, required) = self.pick::<(_, &[_])>(&[
            ("rsc_location", &["rsc", "node", "score"]),
            ("rsc_colocation", &["rsc", "with-rsc", "score"]),
            ("rsc_order", &["first", "then"]),
            ("rsc_ticket", &["rsc", "ticket"]),
        ]);
        let (id, more) = (self.id("rule"), self.pick(&[0, 1, 2]));
        let attributes = self.settings(element, required, more).join(" ");
        self.lines.push(format!("{element} {id} {attributes}"));
    }

    fn create(&mut self) -> String {
        let (id, agent) = (self.id("r"), self.pick(&["App", "Vm"]));
        let mut nodes = self.machines.clone();
        self.rng.shuffle(&mut nodes);
        self.add_primitive(&id);
        let migrate =
            if agent == "Vm" { format!("; meta {id} allow-migrate=true") } else { String::new() };
        format!("primitive {id} {agent}; prefer {id} {}{migrate}", nodes.join(" "))
    }

    fn add_primitive(&mut self, id: &str) {
        self.resources.push(Resource {
            element: "primitive",
            id: id.into(),
            primitives: vec![id.into()],
        });
    }

    /// Puts top-level primitives into a group or a clone, if there are any.
    fn wrap(&mut self) -> Option<String> {
        let (element, size) = self.pick(&[("group", 2), ("clone", 1), ("clone", 1)]);
        let free = self.resources.iter().filter(|resource| resource.element == "primitive");
        let primitives: Vec<String> = free.take(size).map(|resource| resource.id.clone()).collect();
        let (first, id) = (primitives.first()?.clone(), self.id(element));
        let mut line = format!("{element} {id} {}", primitives.join(" "));
        if element == "clone" {
            line += &format!(
                "; meta {first} allow-migrate=; meta {id} notify={}",
                self.pick(&[true, true, false])
            );
        }
        if element == "clone" && self.rng.bool() {
            line += &format!(
                "; meta {id} promotable=true; op {first} monitor role=Promoted interval=1100ms"
            );
            for number in 1..=self.nodes {
                line += &format!("; param {} master-{first}={number}000", node_name(number));
            }
        }
        self.resources.retain(|resource| !primitives.contains(&resource.id));
        self.resources.push(Resource { element, id, primitives });
        Some(line)
    }

    fn structure(&mut self) {
        let Resource { element, id, primitives } = self.resource();
        let line = match self.rng.u8(..5) {
            0 if self.resources.len() > 1 => {
                self.resources.retain(|resource| resource.id != id);
                format!("delete {id}")
            }
            1 if element != "primitive" => {
                self.resources.retain(|resource| resource.id != id);
                primitives.iter().for_each(|member| self.add_primitive(member));
                format!("dissolve {id}")
            }
            1 | 2 => {
                let (old, new) = (self.pick(&[vec![id], primitives].concat()), self.id("r"));
                let ids = self
                    .resources
                    .iter_mut()
                    .flat_map(|r| r.primitives.iter_mut().chain([&mut r.id]));
                ids.filter(|id| **id == old).for_each(|id| id.clone_from(&new));
                format!("rename {old} {new}")
            }
            3 => self.wrap().unwrap_or_else(|| self.create()),
            _ => self.create(),
        };
        self.lines.push(line);
    }

    fn command(&mut self) {
        let (tool, required) = self.pick(TOOLS);
        let more = if required.len() < 3 { 1 } else { self.pick(&[0, 0, 1]) };
        let options = self.settings(tool, required, more).join(" --");
        self.lines.push(format!("run {tool} --{options}"));
    }

    /// Something that an administrator does while the cluster is in an unusual state.
    fn administer(&mut self) {
        let moves = [
            History::command,
            History::command,
            History::definition,
            History::structure,
            History::meta_attribute,
        ];
        self.pick(&moves)(self);
    }

    fn resource_failure(&mut self) {
        let resource = self.resource();
        let id = self.pick(&resource.primitives);
        // Instances that fail together are recovered in one transition or in two, by chance.
        let node = if resource.element == "clone" {
            format!("@{}", self.machine())
        } else {
            String::new()
        };
        let (action, status) =
            (self.pick(&["monitor", "start", "stop"]), self.pick(&[1, 1, 1, 2, 5, 6]));
        if self.rng.bool() {
            let reaction = self.setting(row("op", "on-fail"));
            self.lines.push(format!("op {id} {action} {reaction}"));
        }
        let crash = if action == "monitor" { String::new() } else { format!("; crash {id}{node}") };
        self.lines.push(format!("fail {id}.{action}{node} {status}{crash}"));
        let scope = self.pick(&[String::new(), format!(" --resource={id}")]);
        let remedy = self.pick(&["cleanup", "cleanup", "refresh"]);
        self.lines.push(format!("repair; run crm_resource --{remedy}{scope}"));
    }

    fn node_loss(&mut self) {
        let node = self.machine();
        let is_remote = node == node_name(self.nodes + 1);
        match self.rng.u8(..if is_remote { 1 } else { 5 }) {
            0 => self.lines.push(format!("off {node}")),
            1 => self.lines.extend([format!("partition {node}"), format!("off {node}; heal")]),
            2 => self.lines.extend([
                format!("fencing fails; off {node}"),
                format!("run stonith_admin --confirm={node}; fencing works"),
            ]),
            _ => self.lines.push(format!("stop {node}")),
        }
        if self.rng.bool() {
            self.administer();
        }
        self.lines.push(format!("start {node}"));
    }

    /// Nodes come and go one at a time, because the order of concurrent joins is a race.
    fn quorum_loss(&mut self) {
        let mut nodes = self.machines[..self.nodes].to_vec();
        self.rng.shuffle(&mut nodes);
        match self.pick(&["stop", "off", "all"]) {
            "all" => self.lines.push(format!("off {}; start {}", nodes.join(" "), nodes[0])),
            how => self.lines.extend(nodes[1..].iter().map(|node| format!("{how} {node}"))),
        }
        self.administer();
        self.lines.extend(nodes[1..].iter().map(|node| format!("start {node}")));
    }

    fn maintenance(&mut self) {
        let (id, node) = (self.resource().id, self.machine());
        let (setting, during) = self.pick(&[
            ("option maintenance-mode".to_owned(), true),
            (format!("meta {id} is-managed"), false),
            (format!("run crm_attribute --node={node} --name=maintenance --update"), true),
            (format!("run crm_standby --node={node} --update"), true),
        ]);
        self.lines.push(format!("{setting}={during}"));
        self.administer();
        self.lines.push(format!("{setting}={}", !during));
    }
}

fn row(table_name: &str, name: &str) -> Row {
    table(table_name).into_iter().find(|row| row.name == name).expect("the table has this row")
}
