//! Calls of concurrent clients and their results, checked for linearizability.

use std::collections::{BTreeMap, BTreeSet};

use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{self, Action};
use todc_utils::specifications::Specification;

/// The checker's time is quadratic in the calls of one register, so clients move on to the next.
const CALLS_PER_KEY: usize = 100;

#[derive(Debug, Clone, Copy)]
pub struct Call {
    pub key: u64,
    /// The value to swap in, unique and not 0. `None` for a read.
    pub write: Option<u64>,
    /// `None` if the outcome is unknown.
    seen: Option<u64>,
}

struct Register;

impl Specification for Register {
    type State = u64;
    type Operation = Call;

    fn init() -> u64 {
        0
    }

    fn apply(call: &Call, state: &u64) -> (bool, u64) {
        (call.seen.is_none_or(|seen| seen == *state), call.write.unwrap_or(*state))
    }
}

#[derive(Default)]
pub struct History {
    calls: Vec<Call>,
    /// A call's number when it begins, and again when it returns.
    order: Vec<usize>,
}

impl History {
    pub fn begin(&mut self, is_write: bool) -> (usize, Call) {
        self.begin_on((self.calls.len() / CALLS_PER_KEY) as u64, is_write)
    }

    pub fn begin_on(&mut self, key: u64, is_write: bool) -> (usize, Call) {
        let number = self.calls.len();
        self.calls.push(Call { key, write: is_write.then_some(number as u64 + 1), seen: None });
        self.order.push(number);
        (number, self.calls[number])
    }

    pub fn end(&mut self, number: usize, seen: u64) {
        self.calls[number].seen = Some(seen);
        self.order.push(number);
    }

    pub fn keys(&self) -> BTreeSet<u64> {
        self.calls.iter().map(|call| call.key).collect()
    }

    pub fn completed(&self) -> usize {
        self.calls.iter().filter(|call| call.seen.is_some()).count()
    }

    pub fn completed_writes(&self) -> usize {
        self.calls.iter().filter(|call| call.seen.and(call.write).is_some()).count()
    }

    pub fn has_result(&self, number: usize) -> bool {
        self.calls[number].seen.is_some()
    }

    pub fn is_linearizable(&self) -> bool {
        // A call without a result matters only if its value was seen. It may take effect at any later time.
        let seen: BTreeSet<u64> = self.calls.iter().filter_map(|call| call.seen).collect();
        let unfinished = (0..self.calls.len()).filter(|at| self.calls[*at].seen.is_none());
        let mut by_key: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        let mut begun = BTreeSet::new();
        for number in self.order.iter().copied().chain(unfinished) {
            let call = self.calls[number];
            if call.seen.is_some() || call.write.is_some_and(|value| seen.contains(&value)) {
                let action = if begun.insert(number) { Action::Call } else { Action::Response };
                by_key.entry(call.key).or_default().push((number, action(call)));
            }
        }
        by_key.into_values().all(|mut actions| {
            let mut clients = BTreeMap::new();
            for (number, _) in &mut actions {
                let next = clients.len();
                *number = *clients.entry(*number).or_insert(next);
            }
            WGLChecker::<Register>::is_linearizable(history::History::from_actions(actions))
        })
    }
}
