//! The result of a scheduler run.

use crate::cluster::{Cluster, Switches, is_native};
use crate::explain::{ExplainError, Explanation, Record};
use crate::model::notes::{Level, Message, Notes};
use crate::model::score_line::ScoreLine;
use crate::report::summary::Summary;
use crate::transition::Transition;
use crate::{actions, ordering, placement, transition};
use cib_model::{DateTime, Document};

/// Options for [`plan()`]: whose decisions to make, and which outputs to produce besides the transition.
#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// Decide as Understudy's DC does, which may then [delay](Summary::possible_delays) some of the actions. Otherwise
    /// the result is that of Pacemaker's scheduler, including a few of its faults.
    pub live: bool,
    /// The transition number. A controller increments it for each run; a one-off run uses 1.
    pub transition_id: u32,
    /// Collect allocation and promotion scores.
    pub scores: bool,
    /// Collect a line for each capacity and each assigned utilization.
    pub utilization: bool,
    /// Render the transition graph in Graphviz DOT format.
    pub dot: bool,
    /// Whether the input may have masked private parameters, as in `crm_report` output. A digest that differs only in
    /// private parameters then counts as unchanged.
    pub sanitized: bool,
    /// Record the reasons for all decisions, as [`Plan::explain`] requires.
    pub explain: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            live: false,
            transition_id: 1,
            scores: false,
            utilization: false,
            dot: false,
            sanitized: false,
            explain: false,
        }
    }
}

impl Options {
    /// The options of a running cluster. A daemon of your own should use these.
    pub fn live() -> Options {
        Options { live: true, ..Options::default() }
    }

    /// The options that repeat the decisions of this CIB's own DC, which runs Understudy or Pacemaker.
    pub fn of(cib: &Document) -> Options {
        Options { live: is_native(cib), ..Options::default() }
    }
}

/// The result of one scheduler run: the transition, its summary, and optional diagnostics.
///
/// It serializes `transition`, `summary` and `scores` as `simulate --output-as json` does. The transition has the
/// resources' parameters, including passwords.
#[derive(Debug, Clone, serde::Serialize)]
#[non_exhaustive]
pub struct Plan {
    /// The transition graph: the actions to execute and their ordering.
    pub transition: Transition,
    /// A human-readable summary of the transition, by node and resource.
    pub summary: Summary,
    /// The score and utilization lines requested in [`Options`], in the order in which they were produced.
    pub scores: Vec<ScoreLine>,
    /// Configuration and processing errors, warnings and notices, in order.
    pub messages: Vec<Message>,
    /// The time by which the scheduler must run again because the result may change, in seconds since the epoch.
    pub recheck_by: Option<i64>,
    /// The transition graph in Graphviz DOT format, if [`Options::dot`] was set.
    pub dot: Option<String>,
    /// The explanations for all resources and actions, if [`Options::explain`] was set.
    pub record: Option<Record>,
}

impl Plan {
    /// Explains a resource, an action key (`web_start_0`, `web_monitor_10000@node1`) or an action number
    /// (`#12`); needs [`Options::explain`]. See [`explain`](crate::explain).
    pub fn explain(&self, id: &str) -> Result<Explanation, ExplainError> {
        self.record.as_ref().ok_or(ExplainError::NotRecorded)?.explain(id)
    }

    /// The highest severity among the messages; `None` if there are none.
    pub fn worst(&self) -> Option<Level> {
        self.messages.iter().map(|m| m.level).max()
    }
}

/// Runs the scheduler: computes the transition that brings the cluster to its desired state.
///
/// The function is pure: the same document, time and options give the same plan, byte for byte. `document` must be a
/// CIB of the current major schema version (see [`cib_model::schema::upgrade`](cib_model::schema)). Invalid parts are
/// skipped and reported in [`Plan::messages`]; they never cause a panic. `now` is used for rules, expiry and timeouts,
/// and its UTC offset is the time zone of date rules.
///
/// ```
/// use cib_model::{DateTime, Document};
/// use policy_engine::{Options, plan};
///
/// let cib = Document::parse(r#"<cib validate-with="pacemaker-4.0" have-quorum="1" dc-uuid="1">
///   <configuration>
///     <crm_config><cluster_property_set id="o">
///       <nvpair id="o1" name="fencing-enabled" value="false"/>
///     </cluster_property_set></crm_config>
///     <nodes><node id="1" uname="alpha"/></nodes>
///     <resources><primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/></resources>
///     <constraints/>
///   </configuration>
///   <status><node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member" expected="member"/></status>
/// </cib>"#)?;
/// let plan = plan(&cib, DateTime::from_epoch(1_790_000_000, 0), &Options::default());
/// let line = &plan.summary.resources[0];
/// assert_eq!((line.verb, line.resource.as_str()), ("Start", "web"));
/// assert_eq!(line.destination.as_deref(), Some("alpha"));
/// # Ok::<(), cib_model::ParseError>(())
/// ```
#[doc(alias = "schedule")]
pub fn plan(document: &Document, now: DateTime, options: &Options) -> Plan {
    let generated = crate::cluster::input::generate(document);
    let switches = Switches {
        sanitized: options.sanitized,
        scores: options.scores,
        utilization: options.utilization,
        trace: options.explain,
        all_actions: options.explain || options.dot,
        live: options.live,
        replay: false,
    };
    let cluster = Cluster::read(document, &generated, now, switches).for_planning();
    let placement = placement::assign(&cluster);
    let selected = ordering::settle(actions::create(&placement)).select();
    let (transition, notes) = transition::build(&selected, options.transition_id);
    let summary = Summary::of(selected.graph());
    let record = options.explain.then(|| Record::of(selected.graph()));
    let dot = options.dot.then(|| transition::dot(&selected, false, false));
    let Notes { messages, recheck_by, .. } = notes;
    Plan { transition, summary, scores: placement.score_lines, messages, recheck_by, dot, record }
}

#[cfg(test)]
mod examples;
