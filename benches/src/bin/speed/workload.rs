//! The policy of a measured cluster, drawn from a seed.

use fastrand::Rng;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct Workload {
    pub nodes: Vec<String>,
    pub policy: String,
    /// Without `power`, `storage` and `web`, which every policy has.
    pub primitives: Vec<String>,
    /// The primitives that cannot start on any node.
    pub broken: Vec<String>,
}

/// So seldom that the monitors do not disturb the measurements.
const AGENT: &str = "agent = 'ocf:lab:App'\nmonitor = '30m'";
const DATABASE: &str =
    "agent = 'ocf:lab:App'\nmonitor = ['30m', { interval = '29m', role = 'promoted' }]";

impl Workload {
    /// Groups, replicated databases with an address, colocation chains, and pairs of VMs. Half of them need a clone.
    pub fn new(nodes: usize, resources: usize, random: &mut Rng) -> Workload {
        let nodes = Vec::from_iter((1..=nodes).map(cluster_lab::node_name));
        let hosts = nodes.join(" ");
        let policy = format!(
            "nodes = {nodes:?}
            options = {{ placement-strategy = 'balanced', load-threshold = '9000%', dc-deadtime = '5s' }}
            op-defaults.timeout = '2m'
            expect = [{{ survives = 'web' }}]
            alert.quiet = {{ path = '/bin/true', select.fencing = true }}
            resource.power = {{ agent = 'stonith:fence_lab', params = {{ pcmk_host_list = '{hosts}', password = 'hush' }} }}
            resource.storage-clone = {{ clone = 'storage', meta.interleave = true }}
            [resource.storage]\n{AGENT}\n[resource.web]\n{AGENT}
            [[location]]\nresource = 'web'\nscore = 1\nrule = {{ id = 'night', date.after = '2020-01-01' }}\n"
        );
        let mut workload = Workload { nodes, policy, primitives: Vec::new(), broken: Vec::new() };
        let mut scores = vec![String::new(); workload.nodes.len()];
        while workload.primitives.len() < resources {
            workload.add_service(random, &mut scores);
        }
        for (number, (node, scores)) in workload.nodes.iter().zip(scores).enumerate() {
            workload.policy += &format!(
                "[node.{node}]\nutilization.memory = {}\nattributes = {{ rack = 'r{}'{scores} }}\n",
                4 * resources,
                number % 3
            );
        }
        workload
    }

    pub fn break_a_tenth(&mut self, random: &mut Rng) {
        self.broken = random.choose_multiple(self.primitives.clone(), self.primitives.len() / 10);
    }

    /// `scores` collects the promotion scores of each node.
    fn add_service(&mut self, random: &mut Rng, scores: &mut [String]) {
        let number = self.primitives.len();
        let base =
            if random.bool() { "with = 'storage-clone'\nafter = 'storage-clone'" } else { "" };
        let home = random.usize(..self.nodes.len());
        let place = format!("{base}\nprefers.{} = {}", self.nodes[home], random.u8(1..));
        match random.u8(..4) {
            0 => {
                let members = Vec::from_iter((0..random.u8(2..=5)).map(|_| self.add("part", "")));
                self.policy += &format!("[resource.group{number}]\ngroup = {members:?}\n{place}\n");
            }
            1 => {
                let (db, address) = (self.add("db", ""), self.add("address", ""));
                for (rank, score) in [30, 20, 10].into_iter().enumerate() {
                    scores[(home + rank) % scores.len()] += &format!(", master-{db} = {score}");
                }
                self.policy += &format!(
                    "[resource.{db}-clone]\nclone = '{db}'\nmeta = {{ promotable = true, clone-max = 3 }}
                    [[colocation]]\nresource = '{address}'\nwith = '{db}-clone'\nwith-role = 'promoted'
                    [[order]]\nfirst = '{db}-clone'\nfirst-action = 'promote'\nthen = '{address}'\nthen-action = 'start'\n"
                );
            }
            2 => {
                let mut last = self.add("link", &place);
                for _ in 0..random.u8(1..=3) {
                    last = self.add("link", &format!("with = '{last}'\nafter = '{last}'"));
                }
            }
            _ => {
                let keys = format!("{base}\nutilization.memory = {}", random.u8(1..=8));
                let (one, other) = (self.add("vm", &keys), self.add("vm", &keys));
                self.policy += &format!(
                    "[[colocation]]\nresource = '{one}'\nwith = '{other}'\nscore = -100
                    [[location]]\nresource = '{one}'\nrule = 'rack == r{}'\nscore = 50\n",
                    home % 3
                );
            }
        }
    }

    /// Adds a primitive with further keys, and returns its id.
    fn add(&mut self, kind: &str, keys: &str) -> String {
        let id = format!("{kind}{}", self.primitives.len());
        let agent = if kind == "db" { DATABASE } else { AGENT };
        self.policy += &format!("[resource.{id}]\n{agent}\n{keys}\n");
        self.primitives.push(id.clone());
        id
    }
}
