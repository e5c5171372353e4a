//! Explains the scheduler's decisions: the source of every score, why a node was chosen, and the cause of every action.
//!
//! Set [`Options::explain`](crate::Options) when planning, then call [`Plan::explain`](crate::Plan::explain) with a
//! resource id, an action key or an action number. The result can be serialized, or displayed as text that begins with
//! the one-sentence [`Explanation::reason`]. Explaining never changes the scheduler's results.
//!
//! ```
//! use cib_model::{DateTime, Document};
//! use policy_engine::{Options, explain::Outcome, plan};
//!
//! let cib = Document::parse(r#"<cib have-quorum="1" dc-uuid="1"><configuration>
//!   <crm_config><cluster_property_set id="o">
//!     <nvpair id="o1" name="fencing-enabled" value="false"/>
//!   </cluster_property_set></crm_config>
//!   <nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
//!   <resources><primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/></resources>
//!   <constraints><rsc_location id="likes-beta" rsc="web" node="beta" score="100"/></constraints>
//! </configuration><status>
//!   <node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member" expected="member"/>
//!   <node_state id="2" uname="beta" in_ccm="true" crmd="online" join="member" expected="member"/>
//! </status></cib>"#)?;
//! let options = Options { explain: true, ..Options::default() };
//! let plan = plan(&cib, DateTime::from_epoch(1_790_000_000, 0), &options);
//!
//! let why = plan.explain("web").expect("web is configured");
//! let beta = why.placements[0].nodes.iter().find(|n| n.node == "beta").unwrap();
//! assert_eq!(beta.outcome, Outcome::Chosen);
//! let by_constraint = beta.contributions.iter().find(|c| c.source.constraint.is_some()).unwrap();
//! assert_eq!(by_constraint.source.constraint.as_deref(), Some("likes-beta"));
//! assert_eq!(by_constraint.after.value(), 100);
//!
//! let why = plan.explain("web_start_0").expect("it has to be started");
//! assert!(why.to_string().contains("web is not active"));
//! # Ok::<(), cib_model::ParseError>(())
//! ```

pub mod advice;
mod causes;
mod chain;
pub(crate) mod checks;
mod deadlock;
mod find;
mod placement;
mod promotion;
mod reason;
mod remarks;
mod roots;
mod source;
mod text;
mod together;

pub use causes::{ActionStory, Because, Kind, Standing, Wait};
pub use chain::Contribution;
pub use find::{ExplainError, Explanation};
pub use placement::{Decision, Loss, NodeStory, Outcome, Placement};
pub use promotion::{Promotion, RankContribution, Verdict};
pub use source::Source;
pub use together::{Reason, Reasons};

pub(crate) use reason::Decider;

use crate::actions::{self, Graph};
use crate::cluster::input::generate;
use crate::cluster::{Cluster, Switches};
use crate::ordering;
use cib_model::{DateTime, Document};

/// The explanations for all resources and actions of a plan. It owns its data and does not borrow the CIB.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Record {
    /// The placement of every resource. Groups, clones and bundles precede their members.
    pub placements: Vec<Placement>,
    /// The explanation of every action, ordered by action number.
    pub actions: Vec<ActionStory>,
}

impl Record {
    /// Takes down what the traces of the stages tell.
    pub(crate) fn of(graph: &Graph<'_, '_>) -> Record {
        let decider = Decider::of(graph);
        Record { placements: placement::all(graph, &decider), actions: decider.actions }
    }

    /// Schedules a CIB for its record alone.
    pub(crate) fn of_document(document: &Document, now: DateTime) -> Record {
        with_graph(document, now, true, Record::of)
    }
}

/// A clone that has an unpromoted instance with the same score as a promoted one.
pub(crate) fn tie_for_promotion(document: &Document, now: DateTime) -> Option<String> {
    with_graph(document, now, true, |graph| {
        let choices = || graph.placement.trace.roles.iter().filter(|choice| choice.node.is_some());
        let clone = |instance| graph.cluster.resource(instance).parent;
        let winner = choices().filter(|it| it.outcome.is_ok()).find(|winner| {
            let rivals = choices().filter(|it| it.outcome.is_err() && it.node != winner.node);
            let mut equals = rivals.filter(|it| it.score == winner.score);
            equals.any(|it| clone(it.instance) == clone(winner.instance))
        })?;
        Some(graph.cluster.resource(clone(winner.instance)?).id.to_string())
    })
}

/// Schedules a CIB up to the settled graph; with `trace`, so that it can be explained.
fn with_graph<T>(
    document: &Document,
    now: DateTime,
    trace: bool,
    read: impl FnOnce(&Graph<'_, '_>) -> T,
) -> T {
    let generated = generate(document);
    let switches = Switches { trace, ..Switches::for_document(document) };
    let cluster = Cluster::read(document, &generated, now, switches).for_planning();
    let placement = crate::placement::assign(&cluster);
    read(ordering::settle(actions::create(&placement)).select().graph())
}

/// Scores as numbers, ±1000000 standing for ±INFINITY.
fn score_as_number<S: serde::Serializer>(
    score: &cib_model::Score,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_i32(score.value())
}

/// The same where there may be none.
fn optional_score_as_number<S: serde::Serializer>(
    score: &Option<cib_model::Score>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serde::Serialize::serialize(&score.map(cib_model::Score::value), serializer)
}
