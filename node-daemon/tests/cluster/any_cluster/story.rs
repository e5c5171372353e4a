//! A history as data: drawn from a seed, varied, shortened, and written as text.

use std::fmt;
use std::time::Duration;

use fastrand::Rng;
use node_daemon::subsystem::NodeId;
use serde::{Deserialize, Serialize};

use super::shape::{Feature, REMOTE, Shape};
use crate::world::{Fault, ROOMS, id};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Story {
    /// Decides delays and the order of events.
    pub seed: u64,
    #[serde(flatten)]
    pub shape: Shape,
    /// Each fault with its time in milliseconds, the earliest first.
    pub faults: Vec<(u64, Fault)>,
}

impl Story {
    pub fn drawn(seed: u64) -> Story {
        let mut random = Rng::with_seed(seed);
        let shape = Shape::drawn(&mut random);
        // Half of the stories leave a majority alone, of which more is demanded.
        let mut victims: Vec<NodeId> = (1..=shape.nodes).map(id).collect();
        random.shuffle(&mut victims);
        if random.bool() {
            victims.truncate(((victims.len() - 1) / 2).max(1));
        }
        let longest = random.choice([60, 400, 2000, 9000]).unwrap();
        let mut at = random.u64(1000..9000);
        let mut faults = Vec::new();
        for _ in 0..random.usize(1..12) {
            faults.push((at, fault(&shape, &victims, &mut random)));
            at += random.u64(1..longest);
        }
        Story { seed, shape, faults }
    }

    /// The same with one fault moved in time, or with another one close behind it.
    pub fn varied(&self, random: &mut Rng) -> Story {
        let mut story = self.clone();
        let at = &mut story.faults[random.usize(0..self.faults.len())].0;
        let span = random.choice([10, 200, 3000]).unwrap();
        let later = *at + random.u64(0..span);
        if random.u8(0..3) == 0 {
            *at = later;
        } else {
            let nodes: Vec<NodeId> = (1..=self.shape.nodes).map(id).collect();
            story.faults.push((later, fault(&self.shape, &nodes, random)));
        }
        story.faults.sort_by_key(|(at, _)| *at);
        story
    }

    /// Leaves out faults, features and nodes for as long as the rest still `fails`.
    pub fn shortened(mut self, mut fails: impl FnMut(&Story) -> bool) -> Story {
        let (mut next, mut in_vain) = (0, 0);
        loop {
            let mut simpler = self.simpler();
            if in_vain >= simpler.len() {
                return self;
            }
            next %= simpler.len();
            if fails(&simpler[next]) {
                (self, in_vain) = (simpler.swap_remove(next), 0);
            } else {
                (next, in_vain) = (next + 1, in_vain + 1);
            }
        }
    }

    fn simpler(&self) -> Vec<Story> {
        let mut all = Vec::new();
        let mut add = |change: &dyn Fn(&mut Story)| {
            let mut story = self.clone();
            change(&mut story);
            all.push(story);
        };
        for index in (0..self.faults.len()).rev() {
            add(&|story| drop(story.faults.remove(index)));
        }
        for feature in &self.shape.features {
            add(&|story| story.shape.features.retain(|other| other != feature));
        }
        add(&|story| story.shape.nodes -= 1);
        all.retain(Story::is_sensible);
        all
    }

    fn is_sensible(&self) -> bool {
        let exists = |node: NodeId| {
            node.get() <= self.shape.nodes || node == id(REMOTE) && self.shape.has(Feature::Remote)
        };
        self.shape.is_sensible()
            && self.faults.iter().flat_map(|(_, fault)| fault.nodes()).all(exists)
    }
}

/// JSON, with a line for each fault.
impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = serde_json::to_string(self).unwrap();
        f.write_str(&text.replace(":[[", ":[\n  [").replace("],[", "],\n  ["))
    }
}

fn fault(shape: &Shape, victims: &[NodeId], random: &mut Rng) -> Fault {
    let node = *random.choice(victims).unwrap();
    let other = id((node.get() + random.u32(0..shape.nodes - 1)) % shape.nodes + 1);
    let service = random.choice(shape.services()).unwrap().to_owned();
    let action = random.choice(["start", "stop", "monitor"]).unwrap().to_owned();
    let subsystem = random.choice(ROOMS).unwrap();
    match random.u32(0..51) {
        0..=4 => Fault::Kill(node),
        5..=7 => Fault::Start(node),
        8..=10 => Fault::Cut(
            victims
                .iter()
                .copied()
                .filter(|one| *one == node || *one != other && random.bool())
                .collect(),
        ),
        11..=13 => Fault::Heal,
        14..=15 => Fault::Fail(node, service),
        16..=17 => Fault::Shutdown(node),
        18..=20 => Fault::Crash(node, subsystem),
        21 => Fault::Hang(node, subsystem),
        22..=23 => Fault::Standby(node, random.bool()),
        24..=25 => Fault::Fencing(random.bool()),
        26 if random.u8(0..4) == 0 => Fault::FencingLies,
        27 => Fault::Full(node, random.bool()),
        28 => Fault::DiskErrors(node),
        29 => Fault::OneWay(node, other),
        30 => Fault::SlowLink(node, other, random.u64(1..400)),
        31..=32 => Fault::Pause(node, Duration::from_millis(random.u64(100..8000))),
        33 => Fault::Clock(node, random.i64(-200_000..200_000)),
        34 => Fault::Break(node, service, action),
        35 => Fault::Endless(node, service, action),
        36..=37 => {
            Fault::Define(node, random.choice(["a", "x"]).unwrap().to_owned(), random.u8(..))
        }
        38 => Fault::Delete(node, "x".to_owned()),
        39 => Fault::CleanUp(node, service),
        40 => Fault::Latecomers,
        41 if shape.has(Feature::Ticket) => Fault::Ticket(node, random.bool()),
        42 if shape.has(Feature::Remote) => Fault::Kill(id(REMOTE)),
        43 if shape.has(Feature::Remote) => Fault::Start(id(REMOTE)),
        44 if shape.has(Feature::Remote) => Fault::CutLine(node, id(REMOTE)),
        45 => Fault::FencingLingers(random.u64(1..40)),
        46 => Fault::Reboot(other, node),
        47 if shape.has(Feature::Remote) => Fault::Reboot(node, id(REMOTE)),
        _ => Fault::Write(node, format!("{:08x}", random.u32(..))),
    }
}

#[test]
fn a_story_is_shortened_to_what_makes_it_fail_and_read_from_its_text() {
    let kills = |story: &Story| story.faults.iter().any(|(_, fault)| *fault == Fault::Kill(id(2)));
    let long =
        (1..).map(Story::drawn).find(|story| kills(story) && story.faults.len() > 8).unwrap();
    assert_eq!(serde_json::from_str::<Story>(&long.to_string()).unwrap(), long);
    let short = long.shortened(kills);
    assert_eq!((short.faults.len(), short.shape.nodes, short.shape.features.len()), (1, 2, 0));
}
