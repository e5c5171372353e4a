//! From events to rest: plan, execute, and plan again until nothing is left to do.

use super::TicketChange;
use super::places::Places;
use super::rounds::{Run, read};
use super::working::Working;
use crate::report::step::Step;
use crate::report::summary::Summary;
use cib_model::{DateTime, Document};
use serde::Serialize;
use std::sync::Arc;

/// Something that happens to a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Event {
    /// A node becomes a full member.
    NodeUp(String),
    /// A node leaves in good order.
    NodeDown(String),
    /// A node is lost.
    NodeFails(String),
    /// Quorum is won or lost.
    Quorum(bool),
    /// A ticket is granted, withdrawn or put in standby, or leaves standby.
    Ticket {
        /// The id of the ticket.
        ticket: String,
        /// What happens to the ticket.
        change: TicketChange,
    },
    /// A result was recorded, like a failed monitor: `RESOURCE_TASK_INTERVALMS@NODE=RC`.
    Result(String),
    /// An operation will fail whenever it is executed: `RESOURCE_TASK_INTERVALMS@NODE=RC`.
    Fails(String),
}

/// Where a simulation stops though it has not come to rest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Bounds {
    /// How many transitions are executed at most.
    pub transitions: usize,
    /// Actions executed, in all transitions together.
    pub actions: usize,
}

impl Default for Bounds {
    /// 32 transitions, a million actions.
    fn default() -> Bounds {
        Bounds { transitions: 32, actions: 1_000_000 }
    }
}

/// How a simulation ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Ending {
    /// Nothing is left to do.
    Stable,
    /// The cluster is where it was before, and would do the same for ever.
    Loop {
        /// The round (from 0) at whose beginning it was there before.
        first: usize,
        /// Rounds until it is there again.
        length: usize,
    },
    /// So many transitions were executed.
    TransitionBound(usize),
    /// The next transition has more actions than may still be executed.
    ActionBound(usize),
    /// All that is left to do waits for what cannot be done, like the end of a resource on a lost node
    /// that nobody can fence.
    Stuck,
    /// An event or an action names what does not exist.
    Invalid(String),
}

/// One transition of a simulation.
#[derive(Debug, Clone, Serialize)]
pub struct Round {
    /// What was to change.
    pub summary: Summary,
    /// What was done, in order.
    pub steps: Vec<Step>,
    /// Actions of the transition, those of nobody (pseudo-actions) not counted.
    pub actions: usize,
}

/// What came of events.
#[derive(Debug, Clone)]
pub struct Simulation {
    /// Transitions that were executed.
    pub rounds: Vec<Round>,
    /// At rest, in a loop or at a bound.
    pub ending: Ending,
    /// What runs where before the first event.
    pub before: Places,
    /// What runs where at the end.
    pub after: Places,
    /// Results that could not be recorded, and operations that could not be executed, with the reason.
    pub skipped: Vec<String>,
    /// The CIB at the end.
    pub cib: Arc<Document>,
}

impl Simulation {
    /// The transitions that repeat for ever; none unless it ended in a loop.
    pub fn repeating(&self) -> &[Round] {
        match self.ending {
            Ending::Loop { first, .. } => self.rounds.get(first..).unwrap_or_default(),
            _ => &[],
        }
    }

    /// Nodes that were fenced, in order.
    pub(crate) fn fenced(&self) -> Vec<String> {
        let mut out: Vec<String> = Vec::new();
        for step in self.rounds.iter().flat_map(|round| &round.steps) {
            if let Step::Fencing { target, op } = step
                && op != "on"
                && !out.contains(target)
            {
                out.push(target.clone());
            }
        }
        out
    }
}

/// Lets events happen and the cluster react, until it comes to rest or a bound is hit.
///
/// Time stands still at `now`: no failure expires, no rule changes. When nodes come or go and no
/// event is an [`Event::Quorum`], quorum needs more than half of the cluster nodes, or one of two. The
/// document is a CIB of the current schema, with or without `status`.
///
/// [`forecast`](crate::forecast) has more kinds of events, and typed results.
///
/// ```
/// use cib_model::{DateTime, Document};
/// use policy_engine::simulate::{Bounds, Ending, Event};
/// use policy_engine::simulate;
///
/// let cib = Document::parse(r#"<cib have-quorum="1" dc-uuid="1"><configuration>
///   <crm_config/>
///   <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
///   <resources>
///     <primitive id="fence" class="stonith" type="fence_dummy"/>
///     <primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>
///   </resources><constraints/>
/// </configuration><status>
///   <node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member" expected="member"/>
///   <node_state id="2" uname="beta" in_ccm="true" crmd="online" join="member" expected="member"/>
/// </status></cib>"#)?;
/// let now = DateTime::from_epoch(1_700_000_000, 0);
///
/// let start = simulate(&cib, &[], now, &Bounds::default());
/// assert_eq!(start.ending, Ending::Stable);
/// assert_eq!(start.after.nodes_of("web"), ["beta"]);
///
/// let lost = simulate(&start.cib, &[Event::NodeFails("beta".into())], now, &Bounds::default());
/// assert_eq!(lost.ending, Ending::Stable);
/// assert_eq!(lost.after.nodes_of("web"), ["alpha"]);
/// assert_eq!(lost.rounds[0].summary.nodes[0].node, "beta");
/// # Ok::<(), cib_model::ParseError>(())
/// ```
pub fn simulate(
    document: &Document,
    events: &[Event],
    now: DateTime,
    bounds: &Bounds,
) -> Simulation {
    simulate_in(document.clone(), events, now, bounds)
}

/// As [`simulate`], for a document that the caller has no more use for: it is not copied first.
pub fn simulate_in(
    document: Document,
    events: &[Event],
    now: DateTime,
    bounds: &Bounds,
) -> Simulation {
    let document = Arc::new(document);
    let before = Places::of(&read(&document, &crate::cluster::input::generate(&document), now));
    let mut run = Run::new(Working::live(document, now.epoch()), now);
    let injected = run.inject(events).map(|()| run.recount_quorum());
    run.finish(injected, before, bounds, &mut |_| {})
}
