//! Histories of any cluster with any fault. One that reaches something new is varied further; one that fails is
//! shortened, and printed with the command that replays it. `CLUSTER_SHORTEN=0` turns shortening off, and
//! `CLUSTER_SHORTEN=1` shortens the history in `CLUSTER_STORY`.

mod draw;
pub mod mended;
mod play;
mod settings;
mod shape;
mod story;

use std::collections::BTreeSet;

use crate::{chronicle, failure_of, variable};
pub use story::Story;

/// How many variations are played of a history that has reached something new.
const VARIATIONS: usize = 2;

pub fn play(story: &Story) {
    chronicle::listen();
    play::play(story, &mut story.shape.started(story.seed));
}

/// The first words of a failure, by which a shorter story is known to fail in the same way.
fn kind(failure: &str) -> Vec<&str> {
    failure.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty()).take(2).collect()
}

fn report(story: Story, failure: &str) {
    let mut last = failure.to_owned();
    let short = story.shortened(|story| {
        let same = failure_of(|| play(story)).filter(|other| kind(other) == kind(failure));
        same.map(|text| last = text).is_some()
    });
    let command = "cargo test -p node-daemon --test cluster of_any_cluster";
    eprintln!("{last:.600}\nCLUSTER_STORY='{short}' {command}\n");
}

fn replay(story: &Story) {
    chronicle::start();
    let mut world = story.shape.started(story.seed);
    let failure = failure_of(|| play::play(story, &mut world));
    if let Some(sim) = world.nodes.values().find(|sim| sim.controller.leads()) {
        println!("{}", sim.cib.document().to_xml());
    }
    assert_eq!(failure, None, "{story}");
}

#[test]
fn random_histories_of_any_cluster_end_in_order() {
    if let Ok(text) = std::env::var("CLUSTER_STORY") {
        let story: Story = serde_json::from_str(&text).expect("a story in CLUSTER_STORY");
        if variable("CLUSTER_SHORTEN") == Some(1) {
            let failure = failure_of(|| play(&story)).expect("a story that fails");
            return report(story, &failure);
        }
        return replay(&story);
    }
    if let Some(seed) = variable("CLUSTER_SEED") {
        return replay(&Story::drawn(seed));
    }
    let first = variable("CLUSTER_FIRST").unwrap_or(1);
    let count = variable("CLUSTER_SEEDS").unwrap_or(if cfg!(debug_assertions) { 15 } else { 100 });
    let mut random = fastrand::Rng::with_seed(first);
    let (mut reached, mut variations, mut failures) =
        (BTreeSet::new(), Vec::new(), Vec::<String>::new());
    for seed in first..first + count {
        let story = variations.pop_if(|_| seed % 3 == 0).unwrap_or_else(|| Story::drawn(seed));
        let (failure, steps) = chronicle::steps_of(|| failure_of(|| play(&story)));
        if let Some(failure) = failure {
            // Shortening plays a story dozens of times.
            let is_known = failures.iter().any(|known| kind(known) == kind(&failure));
            if is_known || variable("CLUSTER_SHORTEN") == Some(0) {
                eprintln!("{failure:.600}\nCLUSTER_STORY='{story}'\n");
            } else {
                report(story, &failure);
            }
            failures.push(failure);
        } else if !steps.is_subset(&reached) {
            reached.extend(steps);
            variations.extend((0..VARIATIONS).map(|_| story.varied(&mut random)));
        }
    }
    assert!(failures.is_empty(), "{} of {count} histories fail", failures.len());
}
