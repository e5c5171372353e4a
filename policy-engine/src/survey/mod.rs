//! What-if analysis: simulates every single failure, and optionally every pair, from the current state until the
//! cluster is stable.
//!
//! A [`Survey`] selects the failures. Prepare a [`Surveyor`], and call [`Surveyor::run`] for each of its scenarios, from
//! any number of threads.
//!
//! [`Surveyor::prepare`] estimates quorum and fencing. `cluster_policy::Simulation::survey` uses the real ones.
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::forecast::Assumptions;
//! use policy_engine::simulate::Ending;
//! use policy_engine::survey::{Survey, Surveyor};
//!
//! let cib = Document::parse(r#"<cib have-quorum="1" dc-uuid="1"><configuration>
//!   <crm_config/>
//!   <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/><node id="3" uname="gamma"/></nodes>
//!   <resources>
//!     <primitive id="fence" class="stonith" type="fence_dummy"/>
//!     <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
//!   </resources>
//!   <constraints><rsc_location id="not-gamma" rsc="web" node="gamma" score="-INFINITY"/></constraints>
//! </configuration><status>
//!   <node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member" expected="member"/>
//!   <node_state id="2" uname="beta" in_ccm="true" crmd="online" join="member" expected="member"/>
//!   <node_state id="3" uname="gamma" in_ccm="true" crmd="online" join="member" expected="member"/>
//! </status></cib>"#)?;
//! let now = DateTime::from_epoch(1_700_000_000, 0);
//! let surveyor = Surveyor::prepare(&cib, now, &Survey::default(), &Assumptions::default());
//!
//! assert_eq!(surveyor.scenarios().len(), 6, "three nodes, three pairs");
//! for scenario in surveyor.scenarios() {
//!     let (outcome, _) = surveyor.run(scenario);
//!     let nodes = outcome.scenario.faults.len();
//!     assert_eq!(outcome.lost.contains(&"web".to_owned()), nodes == 2, "quorum is lost with two");
//!     assert_eq!(outcome.ending, Ending::Stable);
//! }
//! # Ok::<(), cib_model::ParseError>(())
//! ```

pub(crate) mod faults;
pub(crate) mod idle;
pub(crate) mod judge;
mod outcome;
pub(crate) mod replication;
pub(crate) mod scenario;
pub(crate) mod services;

pub use idle::Idle;
pub use outcome::{Fewer, Move, Outcome};
pub use scenario::{Depth, Fault, QuorumRule, Scenario, Survey, TooManyPairs, UnknownDomain};

use crate::cluster::input::generate;
use crate::cluster::presumed;
use crate::estimate;
use crate::lint::{Code, Suppression};
use crate::model::assumptions::Assumptions;
use crate::model::impact::{Damage, Impact};
use crate::model::infrastructure::{Basis, Model};
use crate::simulate::attributes;
use crate::simulate::{Ending, Places, Round, Run, Simulation, Working, play, read};
use cib_model::{DateTime, Document};
use judge::{Course, Judgement};
use serde::Serialize;
use services::Services;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Of one outcome.
const MAX_REASONS: usize = 4;

/// The results of a survey: the baseline state, and the outcome of each failure scenario.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// The placement that every scenario starts from: the current state, after any actions that were already due.
    pub baseline: Places,
    /// How the simulation of the baseline ended.
    pub baseline_ending: Ending,
    /// The number of actions needed to reach the baseline; 0 if the cluster is already stable.
    pub baseline_actions: usize,
    /// The outcome of every scenario, single failures first.
    pub outcomes: Vec<Outcome>,
}

/// A prepared survey, whose scenarios can be run from several threads.
#[derive(Debug)]
pub struct Surveyor {
    baseline: Simulation,
    /// The baseline's end, indexed: every scenario starts from a copy.
    working: Working,
    model: Arc<dyn Model>,
    services: Services,
    /// What every outcome rests on.
    common: Basis,
    /// At the end of the baseline.
    damage: Damage,
    /// The subjects of the conditions that the user has stated.
    confirmed: BTreeSet<String>,
    scenarios: Vec<Scenario>,
    too_many_pairs: Option<TooManyPairs>,
    idle: Vec<Idle>,
    unknown_domains: Vec<UnknownDomain>,
    survey: Survey,
    now: DateTime,
}

impl Surveyor {
    /// Runs the cluster to its stable state and lists the failure scenarios. If the status section lists no nodes, all
    /// nodes are assumed to be online.
    pub fn prepare(
        document: &Document,
        now: DateTime,
        survey: &Survey,
        assumptions: &Assumptions,
    ) -> Surveyor {
        let mut start = Working::live(Arc::new(presumed::running(document)), now.epoch());
        // The simulation reports an inconsistent status itself.
        let _ = attributes::presume(
            &mut start,
            now,
            assumptions.presumes_agents(presumed::has_status(document)),
        );
        let running = Arc::unwrap_or_clone(start.into_document());
        let model = estimate::model(assumptions, &running, now);
        let (baseline, Basis { damage, .. }) =
            play(running, now, &survey.bounds, Arc::clone(&model));
        let (cib, generated) = (Arc::clone(&baseline.cib), generate(&baseline.cib));
        let model = if model.is_outdated_by(&cib) {
            estimate::model(assumptions, &cib, now)
        } else {
            model
        };
        let cluster = read(&cib, &generated, now).with_constraints();
        let up = Vec::from_iter(faults::nodes_up(&cluster));
        let (services, mut common) = (Services::of(&cluster), Basis::default());
        attributes::dependencies(&cluster)
            .into_iter()
            .for_each(|(_, condition)| common.add(condition));
        let domains = survey.domains.iter().map(|name| faults::domains(&cluster, &up, name));
        let idle = idle::all(&cluster, &services, &idle::working(&baseline.after, &damage));
        let (scenarios, too_many_pairs) = scenario::all(&cluster, survey, &*model);
        let working = Working::live(Arc::clone(&cib), now.epoch());
        let working = if baseline.ending == Ending::Stable {
            working.with_folded_probes(&cluster)
        } else {
            working.indexed()
        };
        Surveyor {
            unknown_domains: domains.filter_map(Result::err).collect(),
            scenarios,
            too_many_pairs,
            model,
            idle: idle::with_reasons(&cluster, &damage, idle),
            damage,
            confirmed: Suppression::subjects(&cib, Code::Unconfirmed),
            services,
            common,
            working,
            baseline,
            survey: survey.clone(),
            now,
        }
    }

    /// The attributes in [`Survey::domains`] that no online node has, and which therefore produce no scenario.
    pub fn unknown_domains(&self) -> &[UnknownDomain] {
        &self.unknown_domains
    }

    /// If there is one, the scenarios are only the single failures.
    pub fn too_many_pairs(&self) -> Option<TooManyPairs> {
        self.too_many_pairs
    }

    /// The resources that should be running or promoted, but are not, even without a failure.
    pub fn idle(&self) -> &[Idle] {
        &self.idle
    }

    /// The transitions that repeat forever after `scenario`, or in the baseline if it is `None`. Empty if there is no
    /// loop.
    pub fn repeating(&self, scenario: Option<&Scenario>) -> Vec<Round> {
        match scenario {
            Some(scenario) => self.simulate(scenario).0.repeating().to_vec(),
            None => self.baseline.repeating().to_vec(),
        }
    }

    /// The failure scenarios to simulate.
    pub fn scenarios(&self) -> &[Scenario] {
        &self.scenarios
    }

    /// The ids of the services that run before the failures, sorted. Each scenario has a result for each of them.
    pub fn services(&self) -> Vec<&str> {
        let places = idle::working(&self.baseline.after, &self.damage);
        let running = self
            .services
            .all(&self.baseline.after)
            .filter(|service| service.members.iter().any(|name| !places.nodes_of(name).is_empty()));
        let mut ids = Vec::from_iter(running.filter_map(|service| service.id));
        ids.sort_unstable();
        ids
    }

    /// Simulates one scenario from the baseline. Also returns [the result for each service](Basis::affected), the
    /// assumptions and the conditions. What is [idle](Surveyor::idle) before the failure does not count.
    pub fn run(&self, scenario: &Scenario) -> (Outcome, Basis) {
        let (outcome, mut basis) = self.outcome(scenario);
        basis.confirm(&self.confirmed);
        if scenario.faults.len() == 1 {
            basis.reasons = reasons(&basis);
        }
        (outcome, basis)
    }

    /// Makes every outcome rest on the steps that led to the surveyed state.
    #[must_use]
    pub fn after(mut self, earlier: &Basis) -> Surveyor {
        self.common.inherit(earlier);
        self.damage.dead.clone_from(&earlier.damage.dead);
        self
    }

    fn outcome(&self, scenario: &Scenario) -> (Outcome, Basis) {
        let (simulation, mut basis) = self.simulate(scenario);
        basis.inherit(&self.common);
        let Simulation { before, after, rounds, ending, cib, .. } = &simulation;
        let (earlier, end) = (&self.damage, Some((&**cib, self.now)));
        let judgement = self.services.judge(&Course {
            before,
            earlier,
            rounds,
            ending,
            after,
            basis: &basis,
            end,
        });
        let mut outcome = Outcome::of(scenario.clone(), &simulation);
        Judgement {
            affected: basis.affected,
            lost: outcome.lost,
            unpromoted: outcome.unpromoted,
            pinned: basis.pinned,
        } = judgement;
        outcome.fewer.extend(self.services.fewer(before, after));
        outcome.scenario.quorum_lost |= basis.quorum_lost.is_some();
        (outcome, basis)
    }

    fn simulate(&self, scenario: &Scenario) -> (Simulation, Basis) {
        let mut run = Run::new(self.working.clone(), self.now, Arc::clone(&self.model));
        run.membership.has_fixed_quorum = self.survey.quorum == QuorumRule::Keep;
        let (damage, mut noticed) = (&mut run.membership.basis.damage, Vec::new());
        damage.dead.clone_from(&self.damage.dead);
        for fault in &scenario.faults {
            match fault {
                // Without a monitor, the cluster never learns of the failure.
                Fault::Resource { shown, node, interval_ms: 0, .. } => {
                    damage.killed.insert((shown.clone(), node.clone()));
                }
                _ => noticed.push(fault.clone()),
            }
        }
        let injected = run.inject(&Scenario { faults: noticed, quorum_lost: false }.events());
        // The model goes first, because it also knows what else a loss of quorum causes.
        if scenario.quorum_lost && !run.membership.update(&mut run.working) {
            run.working.set_quorum("0");
        }
        let (simulation, membership) =
            run.finish(injected, self.baseline.after.clone(), &self.survey.bounds, &mut |_| {});
        (simulation, membership.basis)
    }

    /// Combines outcomes into a report. They must be in the order of [`scenarios`](Self::scenarios).
    pub fn report(&self, outcomes: Vec<Outcome>) -> Report {
        Report {
            baseline: self.baseline.after.clone(),
            baseline_ending: self.baseline.ending.clone(),
            baseline_actions: self.baseline.rounds.iter().map(|r| r.actions).sum(),
            outcomes,
        }
    }
}

/// The first few causes of the losses. The reason of a dependent resource ends with that of the one that it needs.
fn reasons(basis: &Basis) -> Vec<String> {
    let down = basis.affected.iter().filter(|it| it.impact == Impact::Down && !it.accepted);
    let mut all = Vec::from_iter(down.map(|it| &it.reason));
    match (&basis.quorum_lost, &basis.unfenced) {
        _ if all.is_empty() => Vec::new(),
        (Some(reason), _) => vec![format!("There is no quorum: {reason}.")],
        (None, Some(_)) => Vec::new(),
        (None, None) => {
            all.sort_by_key(|reason| reason.len());
            let mut reasons: Vec<String> = Vec::new();
            for reason in all {
                if reasons.len() < MAX_REASONS && !reasons.iter().any(|old| reason.ends_with(old)) {
                    reasons.push(reason.clone());
                }
            }
            reasons
        }
    }
}
