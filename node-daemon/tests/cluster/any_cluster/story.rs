//! A history as data: drawn from a seed, varied, shortened, and written as text.

use std::fmt;

use cluster_messages::NodeId;
use fastrand::Rng;
use serde::{Deserialize, Serialize};

use super::draw::{self, Mix};
use super::shape::{Feature, REMOTE, Shape};
use crate::world::{Fault, id};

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
        let mix = if random.bool() { Mix::Burst } else { Mix::General };
        let longest = match mix {
            Mix::Burst => random.choice([30, 60, 150, 400, 2000]).unwrap(),
            Mix::General => random.choice([60, 400, 2000, 9000]).unwrap(),
        };
        let mut at = random.u64(1000..9000);
        let mut faults = Vec::new();
        // Otherwise few faults would meet a long operation or a migration in flight.
        if random.u8(0..3) > 0 {
            at += 3000;
            faults = draw::operation(&shape, at, victims[0], longest, &mut random);
            at += random.u64(1..longest);
        }
        for _ in 0..random.usize(1..12) {
            faults.push((at, draw::fault(mix, &shape, &victims, &mut random)));
            at += random.u64(1..longest);
        }
        if random.u8(0..3) == 0 {
            faults.extend(draw::overtaking(&shape, faults[0].0, victims[0], &mut random));
        }
        faults.sort_by_key(|(at, _)| *at);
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
            story.faults.push((later, draw::fault(Mix::General, &self.shape, &nodes, random)));
        }
        story.faults.sort_by_key(|(at, _)| *at);
        story
    }

    /// Leaves out faults, features, settings and nodes for as long as the rest still `fails`.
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
        for setting in self.shape.settings.0.keys() {
            add(&|story| story.shape.settings.0.retain(|other, _| other != setting));
        }
        add(&|story| story.shape.nodes -= 1);
        all.retain(Story::is_sensible);
        all
    }

    fn is_sensible(&self) -> bool {
        let exists = |node: NodeId| {
            node.get() <= self.shape.nodes || node == id(REMOTE) && self.shape.has(Feature::Remote)
        };
        let is_in_time = |(_, fault): &(u64, Fault)| match fault {
            Fault::Slow(resource, action, delay) => {
                delay.before_ms + delay.after_ms <= draw::longest_ms(&self.shape, resource, action)
            }
            _ => true,
        };
        self.shape.is_sensible()
            && self.faults.iter().all(is_in_time)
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

#[test]
fn a_story_is_shortened_to_what_makes_it_fail_and_read_from_its_text() {
    let kills = |story: &Story| story.faults.iter().any(|(_, fault)| *fault == Fault::Kill(id(2)));
    let long =
        (1..).map(Story::drawn).find(|story| kills(story) && story.faults.len() > 8).unwrap();
    assert_eq!(serde_json::from_str::<Story>(&long.to_string()).unwrap(), long);
    let short = long.shortened(kills);
    assert_eq!((short.faults.len(), short.shape.nodes, short.shape.features.len()), (1, 2, 0));
}
