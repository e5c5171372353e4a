//! Asks the scheduler for the next transition.

use std::sync::Arc;
use std::time::Duration;

use cib_model::nvpair::BOOTSTRAP_OPTIONS;
use cib_model::settings::ClusterOption;
use cib_model::{CibVersion, Document, Version};
use cluster_messages::recent::{Recent, WRITTEN_WITHIN};
use cluster_messages::{
    AttributesAnswer, CibOperation, CibUpdate, NodeId, PACEMAKER, ScheduleAnswer, ScheduleRequest,
    Scope, SharedDocument, SharedTransition, SubsystemId, recent,
};
use cluster_types::log;
use policy_engine::transition::Transition;
use policy_engine::unmanaged::Unmanaged;
use policy_engine::{StartRules, related_resources, start_rules};
use quorum::election::FeatureSet;

use super::independence::InFlight;
use super::passes::{self, InputFacts, redefined};
use super::retries::Retries;
use super::run::{Run, task};
use super::stage::{Planning, Stage};
use super::{Leader, Timer, projection, stale_history, unrecovered};
use crate::context::{Call, Context};
use crate::task::Task;

/// How long the scheduler may take.
pub(super) const WAIT_LIMIT: Duration = Duration::from_secs(120);
/// How long to wait after quorum came back, for more nodes to come.
pub(super) const QUORUM_GAINED: Duration = Duration::from_secs(5);
/// Least time between calculations in the long run: changes that come one after the other are planned for
/// together.
const PACE: Duration = Duration::from_millis(20);
/// How long the attribute manager may take to tell what has just changed.
pub(super) const TOLD_WITHIN: Duration = Duration::from_millis(100);
/// The same input may crash the scheduler again.
const PAUSE_AFTER_CRASH: Duration = Duration::from_secs(1);
/// So many may be made without a pause.
const BURST: u32 = 6;
/// How long cleanups may delay the scheduler, since a client may hang or die.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The lowest feature set that a node has told of its command lines.
fn understood_by_all(cib: &Document) -> Option<&str> {
    let states = cib.root().child("status")?.children_named("node_state");
    let own = states.filter_map(|state| state.child("transient_attributes"));
    let sets = own.flat_map(|attributes| attributes.children_named("instance_attributes"));
    sets.flat_map(|set| set.children_named("nvpair"))
        .filter(|pair| pair.attribute("name") == Some("#feature-set"))
        .filter_map(|pair| pair.attribute("value"))
        .filter(|value| value.parse::<FeatureSet>().is_ok())
        .min_by_key(|value| Version(value))
}

impl Leader {
    /// A new calculation, as soon as one may be made.
    pub(super) fn want_calculation(&mut self) {
        self.wanted = true;
        self.call_off_calculation();
    }

    /// Answers to the calculation in flight count no longer. False if there is none.
    pub(super) fn call_off_calculation(&mut self) -> bool {
        let Stage::Planning(planning) = &mut self.stage else { return false };
        self.timers.cancel(&Timer::Stage);
        !matches!(std::mem::replace(planning, Planning::Waiting), Planning::Waiting)
    }

    /// Repeats the request that a crashed scheduler has lost.
    pub fn scheduler_started(&mut self, cx: &Context) {
        self.abandon_review(cx);
        if matches!(
            self.stage,
            Stage::Planning(Planning::Reviewing { .. } | Planning::Calculating { .. })
        ) {
            self.want_calculation();
            self.timers.arm(Timer::Pace, cx.now.elapsed + PAUSE_AFTER_CRASH);
        }
    }

    /// Pauses scheduling during a cleanup. With the history erased but the fail count still set, the scheduler would
    /// start the resource on another node.
    pub fn cleanup(&mut self, cx: &Context, client: (NodeId, u64), is_complete: bool) {
        if is_complete {
            if self.cleanups.remove(&client) && self.cleanups.is_empty() {
                self.timers.cancel(&Timer::Cleanup);
            }
            return;
        }
        if !self.timers.is_armed(&Timer::Cleanup) {
            self.cleanups.clear();
            self.timers.arm(Timer::Cleanup, cx.now.elapsed + CLEANUP_TIMEOUT.max(cx.tolerance));
        }
        self.cleanups.insert(client);
        self.wanted |= self.call_off_calculation();
    }

    /// Begins a calculation if one is wanted, nothing of ours is in flight and the ring is settled.
    pub(super) fn calculate_if_wanted(&mut self, cx: &mut Context) {
        let may = cx.is_ring_settled() && self.stage.is_joined() && self.join.has_cib;
        let is_running = self.run.as_ref().is_some_and(|run| !run.is_over());
        let busy = cx.calls.any_awaited() || is_running && !self.may_plan_tasks();
        let pauses = [
            Timer::TransitionDelay,
            Timer::Count,
            Timer::Pace,
            Timer::Written,
            Timer::Rewritten,
            Timer::Cleanup,
            Timer::ControllerReturn,
            Timer::Reviewing,
        ];
        if !self.wanted || !may || busy || pauses.iter().any(|pause| self.timers.is_armed(pause)) {
            return;
        }
        let due = self.paced.max(cx.now.elapsed);
        if due > cx.now.elapsed + PACE * BURST {
            return self.timers.arm(Timer::Pace, due - PACE * BURST);
        }
        self.paced = due + PACE;
        (self.wanted, self.tasks.is_planning) = (false, is_running);
        let token = cx.sync_tenures();
        self.enter(cx, Stage::Planning(Planning::Syncing { token }));
    }

    pub(super) fn gather(&mut self, cx: &mut Context) {
        let token = cx.token();
        self.enter(cx, Stage::Planning(Planning::Gathering { token, recent: Recent::default() }));
        cx.out.here(SubsystemId::Attributes, recent::question(token));
    }

    /// Handles the attribute manager's report of recently changed values.
    pub fn attributes_told(&mut self, cx: &mut Context, answer: AttributesAnswer) {
        let Stage::Planning(Planning::Gathering { token: asked, recent }) = &mut self.stage else {
            return self.scores.reported(cx, &mut self.timers, answer);
        };
        match answer {
            AttributesAnswer::Values { token, name: Some(name), values } if token == *asked => {
                recent.add(name, values);
            }
            AttributesAnswer::Accepted { token } | AttributesAnswer::Refused { token, .. }
                if token == *asked =>
            {
                self.timers.cancel(&Timer::Stage);
                query_cib(cx, token);
            }
            _ => {}
        }
    }

    /// Handles the CIB that was read for the next calculation.
    pub fn plan(&mut self, cx: &mut Context, number: u64, cib: Document) {
        let Stage::Planning(Planning::Gathering { token, recent }) = &self.stage else { return };
        if *token != number {
            return;
        }
        if !cx.is_ring_settled() {
            // Whether there is quorum is not known, and a plan without it would stop everything.
            return self.want_calculation();
        }
        if self.timers.is_armed(&Timer::Reviewing) {
            return self.want_calculation();
        }
        if !recent.are_in(&cib) {
            let until = *self.wait_limit.get_or_insert(cx.now.elapsed + WRITTEN_WITHIN);
            if cx.now.elapsed < until {
                log::debug!("controller: waiting for attributes to be written to the CIB");
                self.want_calculation();
                return self.timers.arm(Timer::Written, until);
            }
        }
        self.wait_limit = None;
        if self.tasks.is_planning {
            return self.plan_tasks(cx, cib);
        }
        if self.pause_for_trial(cx, &cib) {
            return;
        }
        self.review_input(cx, cib);
    }

    /// Adds state that only the controller knows to a copy of the CIB, and sends that copy to the scheduler.
    pub(super) fn plan_reviewed(&mut self, cx: &mut Context, mut cib: Document) {
        let rules = self.start_rules(cx, &cib);
        cx.tenures.startup_fencing = rules.startup_fencing();
        self.refusals.read_nodes(&cib);
        cx.project();
        claim_feature_set(cx, &cib);
        let remnants = self.removals.review(cx, &cib, &rules);
        let mut actions = self.failover.snapshot(cx);
        if let Some(due) = self.reprobes.prepare(cx, &mut cib, &actions) {
            projection::apply(cx, &mut cib);
            return self.calculate(
                cx,
                SharedDocument::new(cib),
                rules,
                InputFacts::for_reprobes(due),
            );
        }
        actions
            .iter_mut()
            .for_each(|work| work.is_retry = self.healing.is_part_of_retry(&work.action));
        self.deleted_history = stale_history::delete(cx, &mut cib, &actions);
        projection::apply(cx, &mut cib);
        redefined::probe_deleted(cx, &cib);
        unrecovered::restore(cx, &mut cib);
        self.failover.repeated_starts.request(cx, &mut cib);
        let retries =
            Retries::prepare(&mut cib, cx.date(), &actions, |it| self.healing.is_optional(it));
        let cib = SharedDocument::new(cib);
        let in_flight = (!actions.is_empty()).then(|| {
            let (sets, hides_member) =
                (related_resources(&cib, cx.date()), unrecovered::hides_member(cx));
            InFlight { actions, cib: cib.clone(), sets, retries, hides_member }
        });
        let input = InputFacts::read(cx, &cib, in_flight, remnants);
        self.calculate(cx, cib, rules, input);
    }

    pub(super) fn calculate(
        &mut self,
        cx: &mut Context,
        cib: SharedDocument,
        rules: Arc<StartRules>,
        input: InputFacts,
    ) {
        let token = cx.token();
        self.enter(
            cx,
            Stage::Planning(Planning::Calculating { token, rules, input: Box::new(input) }),
        );
        cx.out.here(SubsystemId::Scheduler, ScheduleRequest { token, cib });
    }

    pub(super) fn start_rules(&mut self, cx: &mut Context, cib: &Document) -> Arc<StartRules> {
        let [admin_epoch, epoch, _] = CibVersion::of(cib.root(), -1).fields();
        self.rules.take_if(|(version, _)| *version != [admin_epoch, epoch]);
        let (_, rules) = self.rules.get_or_insert_with(|| {
            crate::recorder::configured(cx, cib);
            cx.handover.configured(cib);
            self.tasks.are_configured =
                cib.elements().any(|it| it.attribute("provider") == Some(cib_text::rust::TASK));
            let date = cx.date();
            ([admin_epoch, epoch], Arc::new(start_rules(cib, date)))
        });
        rules.clone()
    }

    pub fn scheduled(&mut self, cx: &mut Context, answer: ScheduleAnswer) {
        let (rules, input) = match &mut self.stage {
            Stage::Planning(Planning::Calculating { token, rules, input })
                if *token == answer.token =>
            {
                (rules.clone(), std::mem::take(input))
            }
            _ => return log::debug!("controller: discarding an outdated transition"),
        };
        let start_is_over = cx
            .first_quorum
            .map_or(Duration::ZERO, |at| at + QUORUM_GAINED)
            .max(cx.began + cx.options.dc_deadtime);
        let unseen = projection::unseen_nodes(cx);
        let regained = cx.quorate_since.filter(|_| cx.quorate_since != cx.first_quorum);
        let outage_is_over = regained.map_or(Duration::ZERO, |at| at + QUORUM_GAINED);
        let boot_is_over = regained.map_or(Duration::ZERO, |at| at + cx.options.dc_deadtime);
        let booting = booting_voters(cx);
        let absent = || {
            let absent = cx.peers.iter().filter(|(_, peer)| !peer.member || !peer.online);
            Vec::from_iter(absent.map(|(node, _)| cx.peers.name(node).to_owned()))
        };
        let transition = answer.transition.map(SharedTransition::into_transition);
        let postponed = [self.await_returning_nodes(cx), input.unfenced.clone()].concat();
        match transition.map(|plan| super::startup_fencing::postpone(plan, &postponed)) {
            Ok(transition) if self.tasks.is_planning => {
                self.run_tasks(cx, transition, answer.input, rules)
            }
            Ok(transition) if input.reprobes.is_some() => {
                let due = input.reprobes.unwrap_or_default();
                let mut probes = self.reprobes.select(transition, &due);
                passes::renumber(cx, &mut probes);
                let run = Run::new(probes, answer.input);
                log::info!("controller: transition {} probes what has become managed", run.id);
                self.reprobes.began(run.id);
                self.enter(cx, Stage::Executing);
                self.load(cx, run, rules);
                // The recovery of a lost node then overtakes slow probes.
                self.wanted = true;
            }
            // A node that is told to leave while it is alone leads at once, and may gain quorum before it is out.
            Ok(plan) if cx.now.elapsed < start_is_over && fences_any(&plan, &unseen) => {
                log::info!(
                    "controller: {} not seen since the cluster started; delaying startup fencing until dc-deadtime expires and quorum is 5 s old",
                    unseen.join(", ")
                );
                self.want_calculation();
                self.timers.arm(Timer::TransitionDelay, start_is_over);
            }
            // After a network outage, the nodes do not all reconnect at once.
            Ok(plan) if cx.now.elapsed < outage_is_over && fences_any(&plan, &absent()) => {
                log::info!(
                    "controller: quorum has just returned; delaying the fencing of absent nodes until it is 5 s old"
                );
                self.want_calculation();
                self.timers.arm(Timer::TransitionDelay, outage_is_over);
            }
            // A booting node votes before its controller runs. Fencing it could take quorum away again.
            Ok(plan) if cx.now.elapsed < boot_is_over && fences_any(&plan, &booting) => {
                log::info!(
                    "controller: quorum has just returned; waiting up to dc-deadtime for the controller of {} before fencing",
                    booting.join(", ")
                );
                self.want_calculation();
                self.timers.arm(Timer::ControllerReturn, boot_is_over);
            }
            Ok(transition)
                if unrecovered::drop_harmful(cx, &transition)
                    || self.failover.repeated_starts.drop_unsafe(&transition) =>
            {
                self.want_calculation()
            }
            Ok(transition) => {
                if self.probe_before_shutdown(cx, input.left_behind(&transition)) {
                    return;
                }
                self.enter(cx, Stage::Executing);
                self.failover.note_displaced(&transition);
                let transition = self.failover.start_waits.give_way(
                    cx,
                    transition,
                    input.in_flight.as_ref(),
                    &self.failover.overtaken,
                    &mut self.timers,
                );
                let (successors, failover) =
                    (input.remnants.waiting(&transition), &mut self.failover);
                let mut run =
                    passes::prepare(cx, transition, &input, &rules, answer.input, failover);
                // Their earlier probes may have found the services that are about to stop.
                if run.is_followed && !successors.is_empty() {
                    self.reprobes
                        .require(Unmanaged { resources: successors, ..Unmanaged::default() });
                }
                run.before_loss = self
                    .failover
                    .start_waits
                    .starts_that_give_way(run.executor.transition(), &self.healing);
                self.load(cx, run, rules);
            }
            Err(error) => {
                log::error!(
                    "controller: the scheduler failed: {error}; no resource is managed until the CIB is fixed"
                );
                self.enter(cx, Stage::Idle);
            }
        }
    }

    /// Writes the quorum state and the DC to the CIB when they change.
    pub fn tell_quorum(&mut self, cx: &mut Context) {
        let quorate = cx.is_quorate();
        if !cx.is_ring_settled() {
            return;
        }
        if self.told_quorum == Some(quorate) {
            return;
        }
        let before = self.told_quorum.replace(quorate);
        let mut content = Document::new("cib");
        let root = content.root_id();
        content.set_attribute(root, "have-quorum", if quorate { "1" } else { "0" });
        content.set_attribute(root, "dc-uuid", &cx.me.to_string());
        let update = CibUpdate::Modify {
            scope: Scope::All,
            content: SharedDocument::new(content),
            create: false,
            scores: false,
        };
        cx.write(vec![update], Call::Write { what: "quorum" });
        match before {
            Some(_) if quorate => {
                self.timers.arm(Timer::QuorumGained, cx.now.elapsed + QUORUM_GAINED)
            }
            Some(_) => {
                self.timers.cancel(&Timer::ControllerReturn);
                self.restart_transition(cx, "Quorum lost")
            }
            None => {}
        }
    }

    /// After how long to look again although nothing happened.
    pub(super) fn recheck_after(&self, cx: &Context) -> Option<Duration> {
        let interval = Some(cx.options.recheck_interval).filter(|time| !time.is_zero())?;
        let Some(at) = self.run.as_ref().and_then(Run::recheck_by) else { return Some(interval) };
        let wait = Duration::from_secs(u64::try_from(at - cx.now.epoch()).unwrap_or(0));
        Some(wait.max(Duration::from_millis(500)).min(interval))
    }
}

/// The names of the booting nodes, unless the others are a majority without them. The controller does not know the
/// votes, so it counts nodes; a wrong count changes only when fencing begins.
fn booting_voters(cx: &Context) -> Vec<String> {
    let configured = cx.membership.as_ref().map_or(0, |membership| membership.configured.len());
    if cx.booting.is_empty() || 2 * cx.peers.active().len() > configured {
        return Vec::new();
    }
    cx.booting.keys().map(|node| cx.peers.name(*node).to_owned()).collect()
}

fn fences_any(transition: &Transition, nodes: &[String]) -> bool {
    let actions = transition.synapses().iter().map(|step| &step.action);
    actions
        .filter(|action| task(action) == Task::Fence)
        .any(|action| action.head.node.as_deref().is_some_and(|(name, _)| nodes.contains(name)))
}

/// Asks for the CIB to plan for.
pub(super) fn query_cib(cx: &mut Context, number: u64) {
    cx.cib(CibOperation::Query { scope: Scope::All, children: true }, Some(Call::Plan { number }));
}

/// Sees that the CIB claims what the command lines of all nodes understand: they refuse a later one.
fn claim_feature_set(cx: &mut Context, cib: &Document) {
    let claimed = cib.root().attribute("crm_feature_set");
    let Some(understood) = understood_by_all(cib) else { return };
    if claimed.is_none_or(|claimed| Version(claimed) == Version(understood)) {
        return;
    }
    let mut content = Document::new("cib");
    content.set_attribute(content.root_id(), "crm_feature_set", understood);
    let content = SharedDocument::new(content);
    let update = CibUpdate::Modify { scope: Scope::All, content, create: false, scores: false };
    cx.write(vec![update], Call::Write { what: "feature set" });
}

/// Writes the options that describe this cluster: the DC's version, the messaging layer, the
/// cluster's name, and whether there is a watchdog.
pub fn write_leader_options(cx: &mut Context) {
    let set = cx.options.set.clone().unwrap_or_else(|| BOOTSTRAP_OPTIONS.to_owned());
    let version = format!("{PACEMAKER}-understudy-{}", env!("CARGO_PKG_VERSION"));
    let mut content = Document::new("cluster_property_set");
    let root = content.root_id();
    content.set_attribute(root, "id", &set);
    let mut changed = false;
    let written = |name: &str| cx.options.written.iter().find(|(_, known, _)| known == name);
    // An administrator may have given it another name than messaging has.
    let name =
        cx.cluster_name.as_deref().filter(|_| written(ClusterOption::ClusterName.name()).is_none());
    let wanted = [
        ("have-watchdog", if cx.has_watchdog || cx.arms_watchdogs { "true" } else { "false" }),
        ("dc-version", version.as_str()),
        ("cluster-infrastructure", "corosync"),
    ];
    for (name, value) in wanted.into_iter().chain(name.map(|name| ("cluster-name", name))) {
        let known = written(name);
        match known {
            Some((_, _, old)) if old == value => continue,
            _ => changed = true,
        }
        let id = known.map_or_else(|| format!("{set}-{name}"), |(id, _, _)| id.clone());
        let pair = content.append_element(root, "nvpair");
        for (key, text) in [("id", id.as_str()), ("name", name), ("value", value)] {
            content.set_attribute(pair, key, text);
        }
    }
    if changed {
        let update = CibUpdate::Modify {
            scope: Scope::Section("crm_config".to_owned()),
            content: SharedDocument::new(content),
            create: true,
            scores: false,
        };
        cx.write(vec![update], Call::Write { what: "options" });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_with_the_oldest_command_lines_decides() {
        let node = |set: &str| {
            format!(
                "<node_state><transient_attributes><instance_attributes><nvpair name='#feature-set' value='{set}'/>\
                 </instance_attributes></transient_attributes></node_state>"
            )
        };
        let lowest = |sets: &[&str]| {
            let states: String = sets.iter().map(|set| node(set)).collect();
            let cib = Document::parse(&format!("<cib><status>{states}</status></cib>")).unwrap();
            understood_by_all(&cib).map(str::to_owned)
        };
        assert_eq!(lowest(&["3.20.5", "3.16.1", "3.19.0"]).as_deref(), Some("3.16.1"));
        assert_eq!(lowest(&["3.9.0", "none", "3.16.1"]).as_deref(), Some("3.9.0"));
        assert_eq!(lowest(&[]), None);
    }
}
