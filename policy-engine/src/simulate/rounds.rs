//! The loop of a simulation: schedule, execute, and schedule again.

use super::agents::Agents;
use super::healing::Healing;
use super::inject::{self, Injections};
use super::membership::Membership;
use super::places::Places;
use super::story::{Bounds, Ending, Event, Round, Simulation};
use super::working::{Working, WorkingError};
use super::{TicketChange, execute, faults, signature, unmatched_operations};
use crate::actions::Graph;
use crate::cluster::input::generate;
use crate::cluster::{Cluster, Switches};
use crate::model::infrastructure::Model;
use crate::report::step::Step;
use crate::report::summary::Summary;
use crate::transition::executor::Progress;
use crate::transition::{ActionKind, Transition};
use crate::{actions, ordering, placement, transition};
use cib_model::{DateTime, Document};
use foldhash::{HashMap, HashMapExt};
use std::cell::OnceCell;
use std::sync::Arc;

/// Reads the cluster state from a CIB, with the options that simulations use.
pub fn read<'d>(document: &'d Document, generated: &'d Document, now: DateTime) -> Cluster<'d> {
    Cluster::read(document, generated, now, Switches::for_document(document))
}

/// One scheduler run within a simulation, as passed to an observer callback.
pub(crate) struct Turn<'t, 'd> {
    pub graph: &'t Graph<'t, 'd>,
    /// The placement of resources at the start of this scheduler run.
    pub places: &'t Places,
    pub summary: &'t Summary,
    /// The actions executed for this scheduler run; `None` for the simulation's final run, whose transition is not
    /// executed.
    pub steps: Option<&'t [Step]>,
    /// The transition that was executed, if one was.
    pub transition: Option<Transition>,
}

/// A simulation in progress.
pub(crate) struct Run {
    pub working: Working,
    pub membership: Membership,
    pub agents: Agents,
    /// Keep the traces that explanations need.
    pub trace: bool,
    healing: Healing,
    rounds: Vec<Round>,
    skipped: Vec<String>,
    /// States seen, by signature: the round that began there.
    seen: HashMap<u64, usize>,
    /// The first state, whose signature is needed only if a second one has actions too.
    first: Option<Arc<Document>>,
    /// Operations that fail whenever they are executed.
    fails: Vec<String>,
    /// The status shows them as online for as long as no member takes over their connection.
    pub lost_remote_nodes: Vec<String>,
    actions: usize,
    /// The last transition could not be completed, or only announced what is blocked.
    stalled: bool,
    now: DateTime,
}

impl Run {
    pub fn new(working: Working, now: DateTime, model: Arc<dyn Model>) -> Run {
        Run {
            membership: Membership::new(working.document(), model),
            healing: Healing::new(working.document(), now),
            working,
            agents: Agents::default(),
            trace: false,
            rounds: Vec::new(),
            skipped: Vec::new(),
            seen: HashMap::new(),
            first: None,
            fails: Vec::new(),
            lost_remote_nodes: Vec::new(),
            actions: 0,
            stalled: false,
            now,
        }
    }

    pub fn inject(&mut self, events: &[Event]) -> Result<(), WorkingError> {
        // Keeping the start costs a copy of the document, and only results need it.
        let has_results = events.iter().any(|event| matches!(event, Event::Result(_)));
        let start = has_results.then(|| self.working.snapshot());
        let generated = OnceCell::new();
        let mut cluster = None;
        let known_fails = self.fails.len();
        for event in events {
            self.membership.basis.damage.note(event);
            if let Event::NodeFails(node) = event
                && faults::lose_remote_node(self, node, self.now)?
            {
                continue;
            }
            let one = self.injections(event);
            self.working.create_nodes = matches!(event, Event::NodeUp(_));
            let mut injected = inject::apply(&mut self.working, &one)?;
            self.working.create_nodes = false;
            if let Some(start) = start.as_ref().filter(|_| !one.operations.is_empty()) {
                let generated = generated.get_or_init(|| generate(start));
                let cluster = &*cluster.get_or_insert_with(|| read(start, generated, self.now));
                inject::apply_operations(&mut self.working, cluster, &one, &mut injected)?;
            }
            self.skipped.extend(injected.skipped);
        }
        let fails = &self.fails[known_fails..];
        self.skipped.extend(unmatched_operations(self.working.document(), self.now, fails));
        Ok(())
    }

    fn injections(&mut self, event: &Event) -> Injections {
        let mut one = Injections::default();
        match event {
            Event::NodeUp(node) => {
                self.lost_remote_nodes.retain(|it| it != node);
                one.node_up.push(node.clone());
            }
            Event::NodeDown(node) => one.node_down.push(node.clone()),
            Event::NodeFails(node) => one.node_fail.push(node.clone()),
            Event::Quorum(quorum) => {
                one.quorum = Some(u8::from(*quorum).to_string());
                self.membership.has_fixed_quorum = true;
            }
            Event::Ticket { ticket, change } => {
                let list = match change {
                    TicketChange::Grant => &mut one.ticket_grant,
                    TicketChange::Revoke => &mut one.ticket_revoke,
                    TicketChange::Standby => &mut one.ticket_standby,
                    TicketChange::Activate => &mut one.ticket_activate,
                };
                list.push(ticket.clone());
            }
            Event::Result(operation) => one.operations.push(operation.clone()),
            Event::Fails(operation) => self.fails.push(operation.clone()),
        }
        one
    }

    /// Schedules and executes transitions until the simulation ends. `injected` is the result of applying the initial
    /// events.
    pub fn finish(
        mut self,
        injected: Result<(), WorkingError>,
        before: Places,
        bounds: &Bounds,
        observe: &mut dyn FnMut(Turn<'_, '_>),
    ) -> (Simulation, Membership) {
        self.membership.basis.damage.begin(&before);
        self.healing.begin(self.working.document(), &before);
        let (ending, mut after) = match injected {
            Err(error) => (Ending::Invalid(error.to_string()), before.clone()),
            Ok(()) => loop {
                self.membership.update(&mut self.working);
                if let Some(end) = self.round(bounds, observe) {
                    break end;
                }
            },
        };
        if let Some(id) = &self.healing.assumed_start {
            let reason =
                format!("{id} returns only if a retry starts it where its start has failed before");
            self.membership.basis.unknown.get_or_insert(reason);
        }
        if ending.is_bound() {
            let reason = "the simulation reached its limit before the cluster was stable";
            self.membership.basis.unknown = Some(reason.to_owned());
        }
        for places in after.running.values_mut() {
            places.retain(|place| !self.lost_remote_nodes.contains(&place.node));
        }
        if self.membership.is_reset {
            // The status still shows the resources of remote nodes, which the members may stop before their reset.
            after.running.values_mut().for_each(Vec::clear);
        }
        if self.membership.rivals.is_empty() {
            // In a split, that also depends on what the other side does.
            self.membership.basis.find_second_copies(&after);
        }
        let Run { rounds, skipped, working, membership, .. } = self;
        (
            Simulation { rounds, ending, before, after, skipped, cib: working.into_document() },
            membership,
        )
    }

    /// Schedules and executes once. Returns the end of the simulation, if this is it.
    fn round(
        &mut self,
        bounds: &Bounds,
        observe: &mut dyn FnMut(Turn<'_, '_>),
    ) -> Option<(Ending, Places)> {
        self.healing.before_scheduling(&mut self.working);
        let snapshot = self.working.snapshot();
        let generated = generate(&snapshot);
        let (trace, live) = (self.trace, self.working.is_live());
        let switches = Switches { trace, live, ..Switches::for_document(&snapshot) };
        let cluster = Cluster::read(&snapshot, &generated, self.now, switches);
        let places = Places::of(&cluster);
        let cluster = cluster.for_planning();
        let placement = placement::assign(&cluster);
        let selected = ordering::settle(actions::create(&placement)).select();
        let (transition, _) = transition::build(&selected, self.rounds.len() as u32 + 1);
        let (graph, actions) = (selected.graph(), real_actions(&transition));
        let summary = Summary::of(graph);
        if let Some(ending) = self.ending(&snapshot, actions, bounds) {
            let is_idle = matches!(ending, Ending::Stable | Ending::Stuck);
            if is_idle
                && cluster.options.self_healing
                && self.healing.wait(&mut self.working, &places)
            {
                return None;
            }
            observe(Turn {
                graph,
                places: &places,
                summary: &summary,
                steps: None,
                transition: None,
            });
            self.membership.basis.damage.end(&cluster);
            return Some((ending, places));
        }
        self.actions += actions;
        let Run { working, fails, membership, agents, .. } = self;
        agents.begin_transition(&cluster, &transition);
        let executed = execute::execute(
            working,
            &cluster,
            transition,
            fails,
            Some((membership, &mut *agents)),
        );
        agents.end_transition(working);
        membership.basis.damage.follow(&places, &executed.steps);
        for (node, isolation) in membership.isolated.drain(..) {
            membership.basis.damage.isolate(&cluster, &node, &isolation);
        }
        observe(Turn {
            graph,
            places: &places,
            summary: &summary,
            steps: Some(&executed.steps),
            transition: Some(executed.transition),
        });
        if cluster.resources.iter().any(|resource| resource.flags.start_pending) {
            self.working.remove_overtaken();
        }
        self.skipped.extend(executed.errors);
        self.stalled =
            executed.end != Progress::Complete || executed.steps.iter().all(changes_nothing);
        self.rounds.push(Round { summary, steps: executed.steps, actions });
        None
    }

    /// Why a transition with so many actions is not executed, if it is not.
    fn ending(&mut self, state: &Arc<Document>, actions: usize, bounds: &Bounds) -> Option<Ending> {
        let number = self.rounds.len();
        if actions == 0 {
            return Some(Ending::Stable);
        }
        self.seen.extend(self.first.take().map(|first| (signature::of(&first), 0)));
        self.first = (number == 0).then(|| Arc::clone(state));
        match (number > 0).then(|| self.seen.insert(signature::of(state), number)).flatten() {
            Some(first) if self.stalled && first + 1 == number => Some(Ending::Stuck),
            Some(first) => Some(Ending::Loop { first, length: number - first }),
            None if number >= bounds.transitions => Some(Ending::TransitionBound(number)),
            None if self.actions + actions > bounds.actions => {
                Some(Ending::ActionBound(self.actions))
            }
            None => None,
        }
    }
}

fn changes_nothing(step: &Step) -> bool {
    match step {
        Step::Resource { op, .. } => op == "notify",
        step => matches!(step, Step::Pseudo { .. }),
    }
}

/// Actions that a node executes.
fn real_actions(transition: &Transition) -> usize {
    transition.synapses().iter().filter(|s| s.action.head.kind != ActionKind::Pseudo).count()
}
