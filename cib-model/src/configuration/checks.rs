//! The parts of a configuration that control its checks: expectations, lint suppressions and assumed status.

use indexmap::IndexMap;

use super::write::exactly_one;
use super::{Error, FailureKind, KeyPath, OneOrMany, QuorumAlgorithm, ScoreValue, Text};

record! {
    /// An assertion that the configuration must satisfy, checked by simulation. Set exactly one of `survives`,
    /// `untouched`, `untouched-by-others`, `together`, `apart`, `runs-on` and `restarts-only`.
    Expectation {
        values {
            /// Resources that must still be running after the simulated node failures.
            survives: OneOrMany<String>,
            /// Resources that must serve without interruption through the simulated failures.
            untouched: OneOrMany<String>,
            /// Resources that must survive, and that only their own failure or that of their node may interrupt.
            untouched_by_others: OneOrMany<String>,
            /// Two resources that must run on the same node.
            together: Vec<String>,
            /// Two resources that must never run on the same node.
            apart: Vec<String>,
            /// The resource that `runs-on` applies to.
            resource: String,
            /// The only nodes on which `resource` may run.
            runs_on: OneOrMany<String>,
            /// The only resources that applying the configuration may stop, restart, move or demote.
            restarts_only: Vec<String>,
            /// The maximum number of simultaneous node failures to simulate: 1 by default, and 0 for `runs-on`.
            node_failures: u8,
            /// A node attribute that defines failure domains: all nodes with the same value fail together. Replaces
            /// `node-failures`.
            domain: String,
            /// What fails: a `node` by default; the network, in a `split` that cuts off the nodes or a domain; or the
            /// `start` or `stop` in the recovery of a resource.
            failure: FailureKind,
            /// Checks also at the times within this many days at which date rules change.
            days: u16,
        }
    }
}

record! {
    /// Suppresses a lint finding that the administrator has accepted.
    Suppression {
        values {
            /// The code of the finding.
            code: String,
            /// The resource, constraint, node or option that the finding is about.
            subject: String,
            /// The reason for suppressing the finding.
            reason: String,
        }
    }
}

record! {
    /// Cluster status to assume in simulations when the CIB records none. The node name `*` means every node.
    Assumptions {
        values {
            /// Whether either of two nodes has quorum alone (`two_node`).
            two_node: bool,
            /// The algorithm of the quorum device, if there is one.
            quorum_device: QuorumAlgorithm,
            /// The node whose half keeps quorum in an even split.
            tie_breaker: String,
            /// Whether every node has a watchdog.
            watchdog: bool,
            /// Whether `understudy watchdog on` was run.
            watchdog_fencing: bool,
            /// The version of Pacemaker that the cluster runs, such as `2.1.5`. Without it, the cluster runs Understudy.
            pacemaker: String,
        }
        lists {
            /// Tickets to treat as granted.
            tickets: String,
        }
        maps {
            /// For each node, the node attributes that resource agents would set at run time.
            attributes: IndexMap<String, Text>,
            /// For each promotable resource, its promotion score on each node.
            promotion: IndexMap<String, ScoreValue>,
            /// The votes of each node; 1 by default.
            votes: u32,
        }
    }
}

impl Expectation {
    pub(super) fn check(&self, path: &KeyPath) -> Result<(), Error> {
        let names_any =
            |list: &Option<OneOrMany<String>>| list.as_ref().is_some_and(|it| !it.0.is_empty());
        let forms = [
            ("survives", names_any(&self.survives)),
            ("untouched", names_any(&self.untouched)),
            ("untouched-by-others", names_any(&self.untouched_by_others)),
            ("together", self.together.is_some()),
            ("apart", self.apart.is_some()),
            ("runs-on", self.runs_on.is_some()),
            ("restarts-only", self.restarts_only.is_some()),
        ];
        exactly_one(&forms, path)?;
        for (key, pair) in [("together", &self.together), ("apart", &self.apart)] {
            if pair.as_ref().is_some_and(|pair| pair.len() != 2) {
                return Err(path.key(key).error("name exactly two resources"));
            }
        }
        if self.resource.is_some() != self.runs_on.is_some() {
            return Err(path.error("`resource` and `runs-on` need each other"));
        }
        if let Some(FailureKind::Other(_)) = self.failure {
            return Err(path.key("failure").error("write node, split, start or stop"));
        }
        if self.restarts_only.is_some() && (self.failure.is_some() || self.days.is_some()) {
            return Err(path.error("`restarts-only` takes neither `failure` nor `days`"));
        }
        if matches!(self.failure, Some(FailureKind::Start | FailureKind::Stop))
            && (self.node_failures.is_some() || self.domain.is_some())
        {
            return Err(
                path.error("a failed start or stop takes neither `node-failures` nor `domain`")
            );
        }
        let failures = [
            ("node-failures", self.node_failures.is_some()),
            ("domain", self.domain.is_some()),
            ("restarts-only", self.restarts_only.is_some()),
        ];
        if failures.iter().any(|(_, is_given)| *is_given) {
            exactly_one(&failures, path)
        } else {
            Ok(())
        }
    }
}

impl Suppression {
    pub(super) fn check(&self, path: &KeyPath) -> Result<(), Error> {
        if self.code.is_none() || self.subject.is_none() {
            return Err(path.error("a suppression needs `code` and `subject`"));
        }
        Ok(())
    }
}
