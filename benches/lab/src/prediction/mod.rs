//! Generated policies whose predicted survival is compared with the outcome, in the simulation and in the lab.

mod generate;

use std::fmt;

use crate::node_name;
pub use generate::{Mistake, generate};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    PowerLoss,
    Split,
    /// The service dies, and this action fails on its node.
    Action(&'static str),
}

/// A cluster with one expectation. Nodes are given by their numbers.
#[derive(Debug)]
pub struct Case {
    pub seed: u64,
    /// The policy file.
    pub policy: String,
    pub mistake: Option<Mistake>,
    /// The votes of each cluster node.
    pub votes: Vec<u32>,
    /// The `quorum` section of `corosync.conf`.
    pub quorum: Vec<(&'static str, &'static str)>,
    pub remote: Option<usize>,
    pub watchdog: bool,
    /// The primitives that must run once; [`PROMOTABLE`] must be promoted once.
    pub services: &'static [&'static str],
    pub failure: Failure,
    /// The sets of nodes that the expectation lets fail, the most dangerous first.
    pub scenarios: Vec<Vec<usize>>,
}

pub const PROMOTABLE: &str = "s";

fn rack(node: usize) -> usize {
    node % 3
}

impl Case {
    pub fn quorum_device(&self) -> Option<&str> {
        self.quorum.iter().find(|(key, _)| *key == "device.net.algorithm").map(|(_, name)| *name)
    }

    /// The nodes to fail, and the primitive for a failed action. `when` is the counterexample that `verify` prints.
    pub fn scenario<'w>(&self, verdict: Verdict, when: &'w str) -> (Vec<usize>, &'w str) {
        if verdict != Verdict::Broken {
            return (self.scenarios[0].clone(), self.services[0]);
        }
        let is_named = |node: &usize| {
            when.contains(&node_name(*node)) || when.contains(&format!("rack={}", rack(*node)))
        };
        match when.split(' ').find_map(|word| word.split_once('@')) {
            Some((resource, node)) => (vec![node["node".len()..].parse().unwrap()], resource),
            None => ((1..=self.remote.unwrap_or(self.votes.len())).filter(is_named).collect(), ""),
        }
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Case { seed, votes, mistake, failure, .. } = self;
        write!(f, "seed {seed} (votes {votes:?}, {mistake:?}, {failure:?})")
    }
}

/// From best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Holds,
    NotChecked,
    Broken,
}

impl Verdict {
    pub fn of(is_broken: bool, is_unknown: bool) -> Verdict {
        match (is_broken, is_unknown) {
            (true, _) => Verdict::Broken,
            (_, true) => Verdict::NotChecked,
            _ => Verdict::Holds,
        }
    }
}

/// Takes each verdict with whether the service survived. Prints the counts, and panics on a false "holds".
pub fn judge(results: &[(Verdict, bool)]) {
    let count = |verdict, survived| results.iter().filter(|it| **it == (verdict, survived)).count();
    for verdict in [Verdict::Holds, Verdict::Broken, Verdict::NotChecked] {
        let (survived, failed) = (count(verdict, true), count(verdict, false));
        println!("{verdict:?}: {} ({survived} survived, {failed} did not)", survived + failed);
    }
    println!("false \"broken\": {} of {}", count(Verdict::Broken, true), results.len());
    assert_eq!(count(Verdict::Holds, false), 0, "false \"holds\"");
}
