//! Finds actions that can never run because they wait on an ordering cycle.

use super::{ActionStory, Wait};
use std::collections::{BTreeMap, BTreeSet};

/// For each resource whose change of role waits for ever: which action waits, and for what.
pub(super) fn by_resource(actions: &[ActionStory]) -> BTreeMap<String, String> {
    let stuck = stuck(actions);
    let changes_role = |key: &str| {
        ["_start_0", "_stop_0", "_promote_0", "_demote_0"].iter().any(|end| key.ends_with(end))
    };
    let mut out = BTreeMap::new();
    for action in stuck.values().filter(|action| changes_role(&action.key)) {
        let Some(resource) = &action.resource else { continue };
        out.entry(resource.clone()).or_insert_with(|| {
            let cycle = cycle(&stuck, action.number);
            let mut names: BTreeSet<&str> =
                cycle.iter().filter_map(|wait| wait.constraint.as_deref()).collect();
            if names.is_empty() {
                names.extend(cycle.iter().map(|wait| wait.key.as_str()));
            }
            let names = Vec::from_iter(names).join(", ");
            format!("{} is blocked by an ordering cycle: {names}", action.key)
        });
    }
    out
}

/// What a topological sort leaves over, by number. Each of these waits for another of them.
fn stuck(actions: &[ActionStory]) -> BTreeMap<u32, &ActionStory> {
    let waiting = actions.iter().filter(|action| !action.waits_for.is_empty());
    let mut left: BTreeMap<u32, _> =
        waiting.clone().map(|a| (a.number, (a, a.waits_for.len()))).collect();
    let mut followers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for action in waiting {
        for wait in &action.waits_for {
            followers.entry(wait.action).or_default().push(action.number);
        }
    }
    let mut done: Vec<u32> =
        followers.keys().copied().filter(|number| !left.contains_key(number)).collect();
    while let Some(number) = done.pop() {
        left.remove(&number);
        for follower in followers.remove(&number).unwrap_or_default() {
            if let Some((_, inputs)) = left.get_mut(&follower) {
                *inputs -= 1;
                done.extend((*inputs == 0).then_some(follower));
            }
        }
    }
    left.into_iter().map(|(number, (action, _))| (number, action)).collect()
}

/// Follows stuck inputs until one repeats.
fn cycle<'a>(stuck: &BTreeMap<u32, &'a ActionStory>, mut at: u32) -> Vec<&'a Wait> {
    let (mut path, mut seen) = (Vec::new(), BTreeMap::new());
    while let Some(wait) = stuck[&at].waits_for.iter().find(|wait| stuck.contains_key(&wait.action))
    {
        if let Some(start) = seen.insert(at, path.len()) {
            return path.split_off(start);
        }
        path.push(wait);
        at = wait.action;
    }
    path
}
