//! Puts scheduler inputs in order. No single key does: file numbers wrap around in each series of each node, clocks
//! differ and jump, and `num_updates` restarts with the cluster.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::Document;

use super::outcome::histories;

/// What is known of an input before it is parsed.
#[derive(Debug, Clone, Copy)]
pub struct Head<'n> {
    pub name: &'n str,
    /// Seconds since 1970.
    pub time: i64,
    /// `admin_epoch`, `epoch` and `num_updates`; all `None` for a damaged input.
    pub version: [Option<i64>; 3],
}

/// The series with its folder, such as `n1/pengine/pe-input`, and the number in it.
fn numbered(name: &str) -> Option<(&str, u64)> {
    let (series, rest) = name.rsplit_once('-')?;
    Some((series, rest.split('.').next()?.parse().ok()?))
}

/// The indices of `heads`, oldest first. `load` is called only where times and versions disagree.
pub fn order(heads: &[Head<'_>], load: &dyn Fn(usize) -> Option<Document>) -> Vec<usize> {
    let mut indices = Vec::from_iter(0..heads.len());
    indices.sort_by_key(|index| numbered(heads[*index].name));
    // A damaged input has only the time at which it was copied, so it stays with a neighbour in its series.
    let mut proxies = Vec::from_iter(0..heads.len());
    let series = |index: &usize| numbered(heads[*index].name).map(|(series, _)| series);
    let is_sound = |index: &&usize| heads[**index].version != [None; 3];
    for run in indices.chunk_by(|a, b| series(a) == series(b)) {
        let mut neighbour = run.iter().find(is_sound);
        for index in run {
            neighbour = Some(index).filter(is_sound).or(neighbour);
            proxies[*index] = *neighbour.unwrap_or(index);
        }
    }
    let operations = |index| -> BTreeSet<String> {
        let Some(cib) = load(index) else { return BTreeSet::new() };
        histories(&cib).values().flatten().filter_map(|it| it.key.map(str::to_owned)).collect()
    };
    merge_sort(&indices, &|a, b| {
        let (a, b) = (proxies[a], proxies[b]);
        let (time, version) =
            (heads[a].time.cmp(&heads[b].time), heads[a].version.cmp(&heads[b].version));
        // If both record the same operation, the cluster has not restarted between them, and the versions are right.
        let is_skewed =
            time.is_ne() && time == version.reverse() && !operations(a).is_disjoint(&operations(b));
        if is_skewed { version.is_lt() } else { time.then(version).is_lt() }
    })
}

/// The standard sorts may panic if `precedes` is not transitive.
fn merge_sort(items: &[usize], precedes: &dyn Fn(usize, usize) -> bool) -> Vec<usize> {
    if items.len() < 2 {
        return items.to_vec();
    }
    let (left, right) = items.split_at(items.len() / 2);
    let (mut right, mut out) = (merge_sort(right, precedes).into_iter().peekable(), Vec::new());
    for item in merge_sort(left, precedes) {
        out.extend(std::iter::from_fn(|| right.next_if(|other| precedes(*other, item))));
        out.push(item);
    }
    out.extend(right);
    out
}

/// Finds missing inputs by their numbers.
#[derive(Default)]
pub struct Gaps<'n>(BTreeMap<&'n str, u64>);

impl<'n> Gaps<'n> {
    /// Takes the name of the next input, and describes the gap in its series before it.
    pub fn before(&mut self, name: &'n str) -> Option<String> {
        let (series, number) = numbered(name)?;
        let last = self.0.insert(series, number)?;
        // A series wraps around to 0 or 1.
        (number > 1 && number - 1 != last)
            .then(|| format!("inputs are missing since {series}-{last}"))
    }
}
