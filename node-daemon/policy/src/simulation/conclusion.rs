//! The verdict on a failure or a change. Predictions, surveys and the web UI all take it from here.

use policy_engine::forecast::{Affected, Basis, Condition, Impact};
use policy_engine::simulate::Ending;
use policy_engine::survey::Outcome;

use super::{Cause, Verdict};

/// Names in one list of a reason.
const SHOWN: usize = 4;

/// What a failure or a change does to the services that ran before it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Conclusion {
    /// Whether they are available at the end.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// The number of services that are down, without the losses that the user has accepted.
    pub down: usize,
    /// The number of services that are interrupted on healthy nodes.
    pub collateral: usize,
    /// Sentences on the harm and its cause.
    pub reason: String,
}

impl Conclusion {
    /// For a result of [`Surveyor::run`](policy_engine::survey::Surveyor::run).
    pub fn of(outcome: &Outcome, basis: &Basis) -> Conclusion {
        let evidence = Evidence {
            basis,
            ending: &outcome.ending,
            has_quorum: !outcome.scenario.quorum_lost,
            is_down: !outcome.lost.is_empty() || !outcome.unpromoted.is_empty(),
            blocked: outcome.uncertain.iter().map(String::as_str).collect(),
            overloaded: outcome.overloaded.iter().map(|it| it.node.as_str()).collect(),
            skipped: &outcome.skipped,
        };
        evidence.conclusion(&outcome.unclean)
    }
}

pub(super) struct Evidence<'e> {
    pub basis: &'e Basis,
    pub ending: &'e Ending,
    pub has_quorum: bool,
    /// Whether a resource is stopped or unpromoted.
    pub is_down: bool,
    /// The resources that may still run on a lost node.
    pub blocked: Vec<&'e str>,
    /// Nodes.
    pub overloaded: Vec<&'e str>,
    pub skipped: &'e [String],
}

impl Evidence<'_> {
    fn down(&self) -> impl Iterator<Item = &Affected> {
        self.basis.affected.iter().filter(|it| it.impact == Impact::Down && !it.accepted)
    }

    fn is_unstable(&self) -> bool {
        *self.ending != Ending::Stable && !self.ending.is_bound()
    }

    pub fn verdict(&self) -> Verdict {
        let is_unstable =
            self.is_unstable() || !self.blocked.is_empty() || !self.skipped.is_empty();
        let causes = [
            (Cause::Unsafe, self.basis.harm.is_some()),
            (Cause::NoQuorum, !self.has_quorum && (self.is_down || is_unstable)),
            (Cause::NotFenced, self.basis.unfenced.is_some()),
            (Cause::Placement, self.is_down),
            (Cause::Overload, !self.overloaded.is_empty()),
            (Cause::Unstable, is_unstable),
        ];
        match causes.into_iter().find(|(_, applies)| *applies) {
            Some((cause, _)) => Verdict::Fails(cause),
            None if self.basis.unknown.is_some() => Verdict::Unknown,
            None if self.basis.conditions.is_empty() => Verdict::Survives,
            None => Verdict::Conditional,
        }
    }

    /// `unclean` are the lost nodes that were not fenced.
    pub fn conclusion(mut self, unclean: &[String]) -> Conclusion {
        // A service may also run, and be unable to work.
        self.is_down |= self.down().count() > 0;
        let (basis, verdict) = (self.basis, self.verdict());
        // In maintenance the scheduler does not even ask for the fencing.
        let unfenced =
            unclean.first().filter(|_| self.has_quorum && !matches!(verdict, Verdict::Fails(_)));
        let verdict = unfenced.map_or(verdict, |_| Verdict::Fails(Cause::NotFenced));
        let collateral =
            basis.affected.iter().filter(|it| it.impact == Impact::Interrupted && it.collateral);
        let down = Vec::from_iter(self.down().map(|it| it.resource.as_str()));
        let interrupted = Vec::from_iter(collateral.map(|it| it.resource.as_str()));
        let cause = match verdict {
            Verdict::Survives => Some("Survives".to_owned()),
            Verdict::Conditional => {
                Some(format!("Survives, if {}", Condition::joined(&basis.conditions)))
            }
            Verdict::Unknown => basis.unknown.as_ref().map(|it| format!("Not checked: {it}")),
            Verdict::Fails(Cause::Unsafe) => basis.harm.as_ref().map(|it| format!("Unsafe: {it}")),
            Verdict::Fails(Cause::NoQuorum) => {
                basis.quorum_lost.as_ref().map(|it| format!("There is no quorum: {it}"))
            }
            Verdict::Fails(Cause::NotFenced) => basis
                .unfenced
                .clone()
                .or(unfenced.map(|node| format!("{node} is lost, and not fenced"))),
            // The reason of a dependent resource ends with that of the one that it needs.
            Verdict::Fails(Cause::Placement) => {
                self.down().map(|it| &it.reason).min_by_key(|it| it.len()).cloned()
            }
            Verdict::Fails(_) => self.skipped.first().map(|it| format!("Not simulated: {it}")),
        };
        let sentences = [
            (!self.has_quorum).then(|| "Quorum is lost".to_owned()),
            listed("Down", &down),
            listed("Blocked without fencing", &self.blocked).filter(|_| self.has_quorum),
            listed("Over capacity", &self.overloaded),
            listed("Interrupted on healthy nodes", &interrupted),
            (self.is_unstable() && self.has_quorum && basis.unfenced.is_none())
                .then(|| "The cluster does not become stable".to_owned()),
            cause.filter(|_| verdict != Verdict::Survives || interrupted.is_empty()),
        ];
        let reason = Vec::from_iter(
            sentences.iter().flatten().map(|it| format!("{}.", it.trim_end_matches('.'))),
        )
        .join(" ");
        Conclusion { verdict, down: down.len(), collateral: interrupted.len(), reason }
    }
}

fn listed(label: &str, names: &[&str]) -> Option<String> {
    let more =
        names.len().checked_sub(SHOWN).filter(|more| *more > 0).map(|more| format!("{more} more"));
    let shown = Vec::from_iter(names.iter().copied().take(SHOWN).chain(more.as_deref()));
    Some(match shown.split_last()? {
        (only, []) => format!("{label}: {only}"),
        (last, others) => format!("{label}: {} and {last}", others.join(", ")),
    })
}
