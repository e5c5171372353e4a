//! A policy for the lab's agents, and random edits of it.

use std::collections::BTreeMap;

use fastrand::Rng;

use super::BASE;

/// Differs from the default, which a stop receives if its definition is lost.
pub const STOP_TIMEOUT_MS: &str = "77000";
const AGENTS: [&str; 3] = ["App", "Vm", "Service"];

#[derive(Clone)]
struct Name {
    id: String,
    renamed_from: Option<String>,
}

impl Name {
    fn new(kind: &str, serial: usize) -> Name {
        Name { id: format!("{kind}{serial}"), renamed_from: None }
    }

    fn rename(&mut self, serial: usize, is_declared: bool) {
        let old = std::mem::replace(self, Name::new(&self.id[..1], serial));
        self.renamed_from = is_declared.then_some(old.id);
    }

    fn table(&self) -> String {
        let from = self.renamed_from.as_ref().map(|old| format!("\nrenamed-from = '{old}'"));
        format!("[resource.{}]{}", self.id, from.unwrap_or_default())
    }
}

#[derive(Clone)]
struct Primitive {
    name: Name,
    /// Survives a rename, so that the agents detect an overlap of the two names.
    service: usize,
    agent: usize,
    port: usize,
    level: usize,
}

/// An outermost resource.
#[derive(Clone, Default)]
struct Unit {
    members: Vec<Primitive>,
    group: Option<Name>,
    clone: Option<Name>,
    /// The node on which a promotable clone prefers to be promoted.
    primary: Option<usize>,
    prefers: Option<usize>,
    avoids: Option<usize>,
    /// Keys of older units, so that there is no cycle.
    with: Option<usize>,
    after: Option<usize>,
}

impl Unit {
    fn inner(&self) -> &str {
        &self.group.as_ref().unwrap_or(&self.members[0].name).id
    }

    fn id(&self) -> &str {
        self.clone.as_ref().map_or(self.inner(), |name| &name.id)
    }
}

#[derive(Clone, Default)]
pub struct Policy {
    units: BTreeMap<usize, Unit>,
    stickiness: usize,
    serial: usize,
}

impl Policy {
    fn primitive(&mut self, random: &mut Rng) -> Primitive {
        self.serial += 1;
        let (name, agent) = (Name::new("p", self.serial), random.usize(..AGENTS.len()));
        Primitive { name, service: self.serial, agent, port: 0, level: 0 }
    }

    fn older(&self, key: usize, random: &mut Rng) -> Option<usize> {
        let keys = Vec::from_iter(self.units.range(..key).map(|(key, _)| *key));
        random.choice(keys).filter(|_| random.bool())
    }

    fn add(&mut self, random: &mut Rng) {
        let members = Vec::from_iter((0..random.usize(1..=3)).map(|_| self.primitive(random)));
        let key = self.serial;
        let unit = Unit {
            group: (members.len() > 1).then(|| Name::new("g", key)),
            clone: (random.u8(..5) < 2).then(|| Name::new("c", key)),
            primary: random.bool().then(|| random.usize(1..=3)),
            after: self.older(key, random),
            members,
            ..Unit::default()
        };
        self.units.insert(key, unit);
    }

    /// Makes one change, which may have no effect.
    pub fn edit(&mut self, random: &mut Rng) {
        if self.units.len() < random.usize(3..=5) {
            return self.add(random);
        }
        let key = *random.choice(self.units.keys()).unwrap();
        let (new, older, serial) = (self.primitive(random), self.older(key, random), self.serial);
        let unit = self.units.get_mut(&key).unwrap();
        let (at, node) = (random.usize(..unit.members.len()), random.usize(1..=3));
        match random.u8(..22) {
            0..=1 => unit.members.clear(),
            2..=3 => drop(unit.members.remove(at)),
            4..=5 => {
                unit.group.get_or_insert(Name::new("g", serial));
                unit.members.insert(random.usize(..=unit.members.len()), new);
            }
            6..=9 => unit.members[at].name.rename(serial, random.bool()),
            10 => {
                let parents = unit.group.iter_mut().chain(&mut unit.clone);
                parents.for_each(|name| name.rename(serial, random.bool()));
            }
            11..=13 => unit.members[at].agent += random.usize(1..AGENTS.len()),
            14 => unit.members[at].port = serial,
            15 => unit.members[at].level = serial,
            16 => (unit.prefers, unit.primary) = (Some(node), unit.primary.and(Some(node))),
            17 => unit.avoids = unit.avoids.xor(Some(node)),
            18 => unit.with = older,
            19 => unit.after = older,
            20 => unit.clone = unit.clone.take().xor(Some(Name::new("c", serial))),
            _ => self.stickiness = 50 - self.stickiness,
        }
        self.units.retain(|_, unit| !unit.members.is_empty());
    }

    /// Undeclares renames from ids that were never applied, which `apply` may take for typing errors.
    pub fn rebase(&mut self, applied: &Policy) {
        let file = applied.to_toml();
        let exists = |id: &str| file.contains(&format!("[resource.{id}]"));
        for Unit { members, group, clone, .. } in self.units.values_mut() {
            for name in members.iter_mut().map(|it| &mut it.name).chain(group).chain(clone) {
                name.renamed_from.take_if(|old| !exists(old) && !exists(&name.id));
            }
        }
    }

    pub fn primitives(&self) -> impl Iterator<Item = &str> {
        self.units.values().flat_map(|unit| &unit.members).map(|it| &*it.name.id)
    }

    /// The key of a primitive's unit, and its position there.
    fn find(&self, id: &str) -> Option<(usize, usize)> {
        let position = |unit: &Unit| unit.members.iter().position(|it| it.name.id == id);
        self.units.iter().find_map(|(key, unit)| Some((*key, position(unit)?)))
    }

    /// Whether a group or an order constraint starts `first` before `then`.
    pub fn orders(&self, first: &str, then: &str, is_same_node: bool) -> bool {
        self.find(first).zip(self.find(then)).is_some_and(|(first, then)| {
            let unit = &self.units[&then.0];
            unit.after == Some(first.0)
                || first.0 == then.0 && first.1 < then.1 && (is_same_node || unit.clone.is_none())
        })
    }

    pub fn to_toml(&self) -> String {
        let mut lines =
            vec![format!("{BASE}resource-defaults.resource-stickiness = {}", self.stickiness)];
        let (mut assumed, mut scores) = (String::new(), String::new());
        for unit in self.units.values() {
            let primary = unit.clone.as_ref().and(unit.primary);
            for Primitive { name, service, agent, port, level } in &unit.members {
                let agent = AGENTS[agent % AGENTS.len()];
                lines.extend([
                    name.table(),
                    format!("agent = 'ocf:lab:{agent}'\nmonitor = '1m'"),
                    format!(
                        "params = {{ service = 's{service}', port = {port}, level = {level} }}"
                    ),
                    format!("op.stop.timeout = '{STOP_TIMEOUT_MS}ms'"),
                ]);
                // Only `Service` sets its own promotion score.
                match (primary, agent) {
                    (None, _) => {}
                    (_, "Service") => assumed += &format!("\n{}.'*' = 5", name.id),
                    _ => scores += &format!("\nmaster-{} = 5", name.id),
                }
            }
            if let Some(name) = &unit.group {
                let members = Vec::from_iter(unit.members.iter().map(|it| &it.name.id));
                lines.push(format!("{}\ngroup = {members:?}", name.table()));
            }
            if let Some(name) = &unit.clone {
                lines.push(format!("{}\nclone = '{}'", name.table(), unit.inner()));
                lines.push(format!("meta.promotable = {}", primary.is_some()));
            }
            lines.extend(unit.prefers.map(|node| format!("prefers.node{node} = 100")));
            lines.extend(unit.avoids.map(|node| format!("avoids = 'node{node}'")));
            for (word, key) in [("with", unit.with), ("after", unit.after)] {
                let other = key.and_then(|key| self.units.get(&key));
                lines.extend(other.map(|other| format!("{word} = '{}'", other.id())));
            }
            if let Some(node) = primary {
                lines.push(format!("[[location]]\nresource = '{}'", unit.id()));
                lines.push(format!("role = 'promoted'\nnode = 'node{node}'\nscore = 1000"));
            }
        }
        lines.extend((1..=3).map(|node| format!("[node.node{node}.attributes]{scores}")));
        format!("{}\n[assume.promotion]{assumed}\n", lines.join("\n"))
    }
}
