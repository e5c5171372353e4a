//! Dispatches the controller's incoming messages to their handlers.

use cib_model::Document;
use cib_model::settings::ClusterOption;
use cluster_messages::tenure::Terms;
use cluster_messages::{
    ActionRequest, Address, AttributesAnswer, Body, CibAnswer, ControllerPeer, ControllerRequest,
    Ending, Envelope, ExecutorEvent, ExecutorPlace, NodeId, RemoteState, SubsystemId, ToController,
    ToExecutor,
};
use cluster_types::log;

use super::Controller;
use crate::context::Call;
use crate::options::Options;
use crate::recorder::refusals;
use crate::remote::Presence;
use crate::resources::Confirmation;
use crate::role::Role;
use crate::task::Task;
use crate::{alerts, joiner, remote, reports, requests, summary};

impl Controller {
    pub(super) fn input(&mut self, Envelope { from, body, .. }: Envelope) {
        match body {
            Body::ToController(message) => self.message(from, message),
            Body::ControllerPeer(message) => self.peer_message(from.node, *message),
            Body::CibChanged(changed) => {
                if changed.touches_options() || changed.patch.touches_configuration() {
                    self.cx.ask_options();
                }
                self.as_leader(|leader, cx| leader.cib_changed(cx, &changed));
            }
            Body::CibAnswer(answer) => self.cib_answer(answer),
            Body::ExecutorEvent(ExecutorEvent::Echo(round)) => self.confirm_join(round),
            Body::ExecutorEvent(event) => self.executor_event(event),
            Body::RemoteEvent(event) => self.resources.remote_event(&mut self.cx, event),
            Body::ScheduleAnswer(answer) => {
                self.as_leader(|leader, cx| leader.scheduled(cx, answer))
            }
            Body::FenceAnswer(answer) => {
                self.as_leader(|leader, cx| leader.fence_answer(cx, answer))
            }
            Body::FencerNotice(notice) => self.fencing_notice(&notice),
            Body::Membership(membership) => self.ring_changed(membership),
            Body::GroupView(view) => {
                self.clients.controllers_left(&mut self.cx, &view.left);
                self.group_changed(view);
            }
            Body::ControllerRequest(request) => self.client_request(from, request),
            Body::ControllerAnswer(answer) => self.clients.answered_elsewhere(&mut self.cx, answer),
            Body::AttributesAnswer(AttributesAnswer::Written(values)) => {
                alerts::attributes(&mut self.cx, &values)
            }
            Body::AttributesAnswer(answer) => {
                self.as_leader(|leader, cx| leader.attributes_told(cx, answer))
            }
            Body::Stop => self.shut_down(),
            other => log::warn!("controller: ignoring an unexpected message: {other:?}"),
        }
    }

    fn message(&mut self, from: Address, message: ToController) {
        let state = self.role.state();
        match message {
            ToController::Tenures(summary) => {
                self.cx.take_tenures(summary);
                self.expectations_changed();
            }
            ToController::Synced(token) => {
                self.as_leader(|leader, cx| leader.tenures_synced(cx, token));
                self.tenure_closed(token);
            }
            ToController::ClaimsRevoked(_) => {
                self.as_leader(|leader, cx| leader.restart_transition(cx, "Claim released"));
            }
            ToController::OperationRefused { place, operation, refusal } => {
                self.resources.refused(&mut self.cx, &place, *operation, refusal);
            }
            ToController::Invoke { action, terms } => {
                self.invoked(from.node, *action, terms);
            }
            ToController::ActionRefused { key, refusal } => {
                self.as_leader(|_, cx| refusals::publish(cx, &key, &refusal));
                self.as_leader(|leader, cx| leader.action_refused(cx, &key, refusal));
            }
            ToController::Reprobe { probe, may_run } => {
                self.resources.reprobe(&mut self.cx, from.node, *probe, may_run, state);
            }
            ToController::RemoteDefinition { node, resource, definition } => {
                if from.node != self.cx.me && self.cx.remotes.host(&node) == Some(from.node) {
                    let place = ExecutorPlace::Remote(node);
                    self.resources.definitions.store(&place, &resource, definition);
                }
            }
            cleanup @ ToController::Cleanup { .. } if from.subsystem == SubsystemId::Clients => {
                // To all, so that the ring orders it with the CIB updates of the cleanup.
                self.cx.out.broadcast(cleanup);
            }
            ToController::Cleanup { session, is_complete } => {
                self.as_leader(|leader, cx| leader.cleanup(cx, (from.node, session), is_complete));
            }
            ToController::DcState(state) => {
                if !self.leads() && self.cx.dc.is_none_or(|dc| dc == from.node) {
                    self.cx.handover.received(state);
                }
            }
            ToController::DeadLinks(links) => reports::links_changed(&mut self.cx, links),
            ToController::StuckAgents(agents) => reports::agents_changed(&mut self.cx, agents),
            ToController::TaskEnded { resource, agent, failure: Some(reason) } => self
                .resources
                .fail_resource(&mut self.cx, &ExecutorPlace::Here, &resource, agent, &reason),
            ToController::TaskOverdue => self.resources.leave_tasks_behind(&mut self.cx),
            // The scheduler then probes it, and finds it stopped.
            ToController::TaskEnded { resource, failure: None, .. } => {
                self.resources.delete_resource(&mut self.cx, &ExecutorPlace::Here, &resource)
            }
            ToController::DiskFailing(is_failing) => {
                reports::disk_changed(&mut self.cx, is_failing)
            }
            ToController::Alerted(delivery) => alerts::delivered(&mut self.cx, delivery),
            ToController::Assessed(report) => {
                self.as_leader(|leader, cx| leader.assessed(cx, report))
            }
            ToController::TestAlerts(id) => reports::test_alerts(&mut self.cx, id),
            ToController::DcTerminates => crate::recorder::dc_terminates(&mut self.cx, from.node),
            ToController::Tolerance(time) => self.cx.tolerance = time,
            ToController::Reviewed(answer) => {
                self.as_leader(|leader, cx| leader.reviewed(cx, *answer))
            }
            ToController::SchedulerStarted => {
                self.as_leader(|leader, cx| leader.scheduler_started(cx))
            }
            ToController::FencerReady => {
                self.as_leader(|leader, cx| leader.fencer_restarted(cx));
                if self.cx.dc.is_some() {
                    self.share_fencing_history();
                }
            }
            ToController::CancelWait(resource) => {
                if self.cx.dc == Some(from.node) {
                    self.cx.out.send(ToExecutor::CancelWait(resource));
                }
            }
            ToController::ProbeDeleted(resource) => {
                self.resources.probe_deleted(&mut self.cx, from.node, resource, state);
            }
        }
    }

    fn peer_message(&mut self, from: NodeId, message: ControllerPeer) {
        match message {
            ControllerPeer::Hello { dc, pending, .. } => self.greeted(from, dc, pending),
            ControllerPeer::Ballot(ballot) => self.ballot(from, &ballot),
            ControllerPeer::JoinAnnounce => self.as_leader(|leader, cx| leader.announced(cx, from)),
            ControllerPeer::JoinOffer { round, feature_set, .. } => {
                self.offered(from, round, &feature_set);
            }
            ControllerPeer::JoinRequest { round, feature_set, generation } => {
                self.as_leader(|leader, cx| {
                    leader.requested(cx, from, round, &feature_set, generation)
                });
            }
            ControllerPeer::JoinResult { round, accepted, .. } => {
                if let Some(joiner) = self.role.joiner() {
                    joiner.join_result(&mut self.cx, from, round, accepted);
                }
            }
            ControllerPeer::JoinConfirm { round, state, remote, connected } => {
                let confirmation = Confirmation { state, remote, connected };
                self.as_leader(|leader, cx| leader.confirmed(cx, from, round, confirmation));
            }
            ControllerPeer::Retired => {}
            ControllerPeer::Acknowledge(record) => {
                self.as_leader(|leader, cx| leader.acknowledged(cx, &record))
            }
            ControllerPeer::ShutdownRequest => self.shutdown_requested(from),
            ControllerPeer::DoShutdown => self.told_to_stop(from),
            ControllerPeer::RemoteState { node, state } => {
                self.remote_told(from, &node, state);
            }
            ControllerPeer::RemoteMaintenance(nodes) => {
                for (node, in_maintenance) in nodes {
                    self.cx.remotes.entry(&node).in_maintenance = in_maintenance;
                }
            }
            ControllerPeer::Request(request) => {
                let from = Address { node: from, subsystem: SubsystemId::Controller };
                self.client_request(from, *request);
            }
            ControllerPeer::Forget { id, name } => {
                requests::forget_node(&mut self.cx, id, name.as_deref())
            }
            ControllerPeer::Load { strain, limit } => self.cx.load.take_report(from, strain, limit),
        }
    }

    fn invoked(&mut self, from: NodeId, action: ActionRequest, terms: Terms) {
        let starts = self.cx.dc == Some(from) && Task::named(&action.operation) == Task::Start;
        if starts && self.cx.shutting_down {
            self.as_leader(|leader, cx| leader.await_own_wish(cx));
        }
        self.resources.invoked(&mut self.cx, from, action, terms, self.role.state());
    }

    fn remote_told(&mut self, from: NodeId, node: &str, state: RemoteState) {
        let presence = remote::told(&mut self.cx, from, node, state);
        if self.cx.remotes.host(node) == Some(from) {
            self.resources.definitions.connection_announced(&mut self.cx, node);
        }
        let Some(presence) = presence else { return };
        self.as_leader(|leader, cx| match presence {
            Presence::Came => leader.restart_transition(cx, "Pacemaker Remote node integrated"),
            Presence::Lost => leader.remote_lost(cx, node),
        });
    }

    fn executor_event(&mut self, event: ExecutorEvent) {
        let recalled = matches!(event, ExecutorEvent::Recalled { .. });
        self.resources.executor_event(&mut self.cx, &ExecutorPlace::Here, event);
        if recalled && let Role::Starting(starting) = &mut self.role {
            starting.recalled = true;
            self.begin();
        }
    }

    fn client_request(&mut self, from: Address, request: ControllerRequest) {
        if matches!(request, ControllerRequest::Shutdown) {
            return self.shut_down();
        }
        self.clients.request(&mut self.cx, &mut self.resources, self.role.state(), from, request);
    }

    fn cib_answer(&mut self, answer: CibAnswer) {
        let Some(call) = self.cx.calls.answered(answer.token) else { return };
        match (call, answer.result) {
            (Call::Options, Ok(Some(document))) => self.configure(&document),
            (Call::Options, other) => {
                log::error!(
                    "controller: failed to read the cluster options from the CIB: {other:?}"
                );
                if let Role::Starting(starting) = &mut self.role {
                    starting.options_refused(&self.cx);
                }
            }
            (Call::Generation { dc, round }, Ok(Some(root))) => {
                joiner::send_join_request(&mut self.cx, dc, round, &root)
            }
            (Call::Generation { .. }, _) => {}
            (Call::Synchronised { round, from }, result) => {
                self.as_leader(|leader, cx| leader.synchronised(cx, round, from, result.err()));
            }
            (Call::Confirmed { nodes, round }, result) => {
                self.cx.write_gathered();
                self.as_leader(|leader, cx| {
                    leader.confirm_written(cx, &nodes, round, result.err())
                });
            }
            (Call::Compared { node, round, summary }, result) => {
                if !result.ok().flatten().is_some_and(|state| summary::fits(&summary, &state)) {
                    self.as_leader(|leader, cx| leader.summary_differs(cx, node, round));
                }
            }
            (Call::Plan { number }, Ok(Some(cib))) => {
                let cib = cib.into_document();
                self.as_leader(|_, cx| refusals::remove_inherited(cx, &cib));
                self.as_leader(|leader, cx| leader.plan(cx, number, cib));
            }
            (Call::Trial, Ok(Some(cib))) => {
                self.as_leader(|leader, cx| leader.trial_polled(cx, &cib))
            }
            (Call::Review, result) => {
                let cib =
                    result.ok().flatten().map(cluster_messages::SharedDocument::into_document);
                self.as_leader(|leader, cx| leader.review(cx, cib));
            }
            (Call::Scores { number }, Ok(Some(cib))) => {
                self.as_leader(|leader, cx| leader.scores_read(cx, number, &cib))
            }
            (Call::Plan { .. } | Call::Scores { .. } | Call::Trial, _) => {}
            (Call::Write { what }, Err(error)) => {
                log::error!("controller: failed to write to the CIB ({what}): {error}")
            }
            (Call::Fenced, Err(error)) => {
                log::error!(
                    "controller: failed to record the fencing of a node in the CIB: {error}; restarting the controller"
                );
                self.cx.out.end(Ending::Failed);
            }
            (Call::Write { .. } | Call::Fenced, Ok(_)) => {}
        }
    }

    fn configure(&mut self, configuration: &Document) {
        let date = self.cx.date();
        let former = std::mem::replace(&mut self.cx.options, Options::read(configuration, date));
        reports::configured(&mut self.cx, &former.alerts);
        if self.cx.reports.health_checks.configured(configuration) {
            reports::write(&mut self.cx);
        }
        let values = cib_model::settings::Settings::at(configuration, date).options();
        let is_on = values.flag(ClusterOption::SelfHealing);
        // The executor may have the value of an earlier controller.
        if std::mem::replace(&mut self.cx.self_healing, is_on) != is_on
            || matches!(self.role, Role::Starting(_))
        {
            self.cx.out.send(ToExecutor::SelfHealing(is_on));
        }
        let limit = values.configured(ClusterOption::FencingMaxAttempts.name());
        self.cx.fencing_limit = limit.map_or(u32::MAX, |_| self.cx.options.fencing_max_attempts);
        self.cx.arms_watchdogs = cib_model::configuration::watchdog::is_on(configuration);
        let timeout = cluster_infrastructure::fence_config::watchdog_option(configuration);
        if std::mem::replace(&mut self.has_watchdog_option, timeout.is_some()) || timeout.is_some()
        {
            let remotes = cluster_infrastructure::fence_config::remotes_with_watchdog(
                configuration,
                &self.cx.name,
            );
            let required =
                remotes.into_iter().filter_map(|node| Some((node.to_owned(), timeout?.to_owned())));
            self.cx.out.send(ToExecutor::RemoteWatchdogs(required.collect()));
        }
        // A later change of the options does not take this back while the controller runs.
        self.panics_without_quorum |= self.cx.has_watchdog && self.cx.options.panic_without_quorum;
        if let Role::Starting(starting) = &mut self.role {
            starting.configured = true;
            self.begin();
        }
        self.configure_units(configuration);
        self.resources.configure_default_monitors(&mut self.cx, configuration);
        if self.role.state().may_act() {
            self.resources.probe_abandoned(&mut self.cx, configuration);
        }
        self.as_leader(|leader, cx| leader.configured(cx, configuration));
    }
}
