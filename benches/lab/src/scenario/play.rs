//! Plays a scenario on one stack, step by step.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::edit::Edit;
use super::observe::{UNSETTLED, place};
use super::record::Recorder;
use super::xml::Element;
use super::{Action, Observation, Scenario, Step};
use crate::order::{Event, Trace};
use crate::{Cluster, Fault, Machine, Outcome, Setup, Signal, Stack, Status};
use crate::{cib, now, poll, wait_until};

/// How long nothing may happen in a settled cluster: more than two intervals of the usual monitor.
const QUIET: Duration = Duration::from_millis(2500);
/// The same while a node is unclean, since a DC that has just gained quorum waits before it fences.
const QUIET_WHILE_UNCLEAN: Duration = Duration::from_secs(8);
/// For a command, a shutdown, an `expect`, and for the cluster to settle.
pub(super) const DEADLINE: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub struct Player {
    cluster: Cluster,
    partition: Vec<String>,
    faults: Vec<String>,
    recorder: Recorder,
}

impl Player {
    /// Starts the scenario's cluster, which has only the fence device `power`.
    pub fn new(scenario: &Scenario, stack: &Stack) -> Player {
        Player::with_setup(scenario, |nodes| Setup::new(stack.clone(), nodes))
    }

    /// The same on the setup that `setup` gives for the scenario's number of nodes.
    pub fn with_setup(scenario: &Scenario, setup: impl FnOnce(usize) -> Setup) -> Player {
        let player = Player::build(scenario, setup(scenario.shape.nodes));
        player.start(&scenario.shape.machines());
        player.cluster.settle();
        player
    }

    /// The same, with the last cluster node as DC. The election is otherwise arbitrary, and a transition that fences
    /// its own DC ends differently from one that does not.
    pub fn with_fixed_dc(scenario: &Scenario, stack: &Stack) -> Player {
        // Pacemaker would fence the nameless nodes that have not started yet.
        let setup =
            Setup::new(stack.clone(), scenario.shape.nodes).option("startup-fencing", "false");
        // The fence device must start on the same node under both stacks, because its place breaks ties.
        let setup = setup.option("stop-all-resources", "true");
        let (player, names) = (Player::build(scenario, setup), scenario.shape.machines());
        player.form_ring(&names);
        let dc = player.cluster.machine(&names[scenario.shape.nodes - 1]);
        player.cluster.start(dc.name());
        wait_until("the first node to start is DC", || {
            Status::of(&dc).is_some_and(|status| status.dc.is_some())
        });
        player.start(&names);
        player.cluster.settle();
        dc.run("for name in startup-fencing stop-all-resources; do crm_attribute --name $name --delete; done");
        player.cluster.settle();
        player
    }

    fn build(scenario: &Scenario, setup: Setup) -> Player {
        let (shape, names) = (&scenario.shape, scenario.shape.machines());
        let mut setup = setup
            .corosync("totem.token", 3000)
            .option("dc-deadtime", "5s")
            .option("stonith-max-attempts", "2")
            .option("node-action-limit", "32");
        if setup.stack == Stack::Pacemaker {
            // With the default of 30 rotations after each message, corosync takes a third of the CPU time.
            setup = setup.corosync("totem.seqno_unchanged_const", 3);
        }
        if shape.nameless {
            let names = (1..=shape.nodes).map(|id| format!("nodelist.node#{id}.name"));
            setup.corosync.extend(names.map(|path| (path, String::new())));
        }
        setup.corosync.extend(shape.corosync.iter().cloned());
        setup.resources = cib::fence_device("power", &names.join(","), &[]);
        let player = Player {
            cluster: setup.build(),
            partition: Vec::new(),
            faults: Vec::new(),
            recorder: Recorder::default(),
        };
        if shape.remote {
            player.cluster.add_node();
        }
        player
    }

    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Everything so far, for [`crate::order::check`].
    pub fn trace(&self) -> Trace {
        self.recorder.trace(&self.cluster)
    }

    pub(super) fn record_configuration(&self, since: u128) {
        if let Some(xml) = run(&self.console(), "cibadmin --query --scope configuration").ok() {
            self.recorder.add(since, Event::Configured(xml));
        }
    }

    pub fn step(&mut self, step: &Step) -> Observation {
        let (begun, mut seen) = (now(), Observation::default());
        let (mut number, mut edited) = (1, None);
        for batch in
            step.0.chunk_by(|a, b| matches!((&a.1, &b.1), (Action::Edit(_), Action::Edit(_))))
        {
            match batch[0].1 {
                Action::Run { .. } => edited = Some(now()),
                Action::Edit(_) => edited = None,
                _ => {}
            }
            if let Some(status) = self.perform(batch, &mut seen) {
                seen.add(format!("exit {number} {status}"));
            }
            number += batch.len();
        }
        let settled = self.settle().unwrap_or_else(|| {
            seen.add(UNSETTLED.into());
            now()
        });
        // A command may have changed it. An earlier query would delay the step's next action.
        edited.into_iter().for_each(|since| self.record_configuration(since));

        let agents = self.cluster.agents();
        let mut calls = agents.calls();
        calls.retain(|call| call.at >= begun);
        for fencing in self.cluster.fence_device().history() {
            if fencing.worked && fencing.at >= begun {
                seen.add(format!("fenced {} {}", fencing.target, fencing.action));
            }
        }
        // How far a node gets before it is fenced is a race.
        calls.retain(|call| self.cluster.machine(&call.node).is_on());
        seen.add_calls(&calls, settled);
        for instance in agents.instances() {
            seen.add(format!("runs {} {}", place(&instance), instance.agent));
        }
        for overlap in agents.overlaps().iter().filter(|event| event.at >= begun) {
            seen.add(format!("error overlap of {}", overlap.resource));
        }
        for machine in self.cluster.machines().iter().filter(|machine| !is_up(machine)) {
            seen.add(format!("down {}", machine.name()));
        }
        seen
    }

    /// Performs one action or adjacent edits, and returns the exit status if there is one.
    pub(super) fn perform(
        &mut self,
        batch: &[(String, Action)],
        seen: &mut Observation,
    ) -> Option<String> {
        let (cluster, agents) = (&self.cluster, self.cluster.agents());
        match &batch[0].1 {
            Action::Edit(_) => {
                let status = self.commit(batch, seen);
                seen.has_rejected_edit |= status != "0";
                return Some(status);
            }
            Action::Run { node, command } => {
                let node =
                    node.as_ref().map_or_else(|| self.console(), |name| cluster.machine(name));
                return Some(report(&run(&node, command), seen));
            }
            Action::Start(names) => self.start(names),
            Action::Stop(name) => {
                for daemon in
                    ["node", "messaging"].map(|daemon| cluster.machine(name).daemon(daemon))
                {
                    daemon.signal(Signal::TERM);
                    if daemon.wait(DEADLINE).is_none() && daemon.is_running() {
                        return Some("timeout".into());
                    }
                }
            }
            Action::PowerOff(names) => {
                self.recorder.faults(names);
                let machines = names.iter().map(|name| cluster.machine(name));
                // The host's kernel would report closed ports, and a node could react before its own power is cut.
                let nodes = machines.clone().filter(|machine| !cluster.is_remote(machine));
                crate::in_parallel(nodes, |node| node.set_links(false));
                crate::in_parallel(machines, |machine| machine.power_off());
            }
            Action::Partition(names) => {
                self.recorder.faults(names);
                self.partition.clone_from(names);
                cluster.fence_device().set_unreachable_from(names);
                cluster
                    .machines()
                    .iter()
                    .for_each(|machine| machine.set_partition(self.side(machine)));
            }
            Action::Kill { node, subsystem } => {
                self.recorder.add(now(), Event::Faulted(node.clone()));
                let processes = cluster.stack().subsystem(&cluster.machine(node), subsystem);
                processes.iter().for_each(|process| process.signal(Signal::KILL));
            }
            Action::Crash { service, node } => {
                let nodes = node.clone().map_or_else(|| agents.places(service), |node| vec![node]);
                for node in nodes {
                    agents.crash(service, &cluster.machine(&node));
                    self.recorder.add(now(), Event::Crashed { node, resource: service.clone() });
                }
            }
            Action::Fail { operation, status } => {
                agents.inject(operation, Fault::ExitOnce(*status));
                self.faults.push(operation.clone());
            }
            Action::Linger(operation) => {
                agents.inject(operation, Fault::Linger);
                self.faults.push(operation.clone());
            }
            Action::Repair => self.faults.drain(..).for_each(|operation| agents.clear(&operation)),
            Action::Fencing(mode) => cluster.fence_device().set_mode(*mode),
            Action::Sleep(time) => sleep(*time),
            Action::Expect(expected) => {
                let holds = || {
                    let mut found: Vec<String> = agents.instances().iter().map(place).collect();
                    found.sort();
                    (found == *expected).then_some(())
                };
                if poll(DEADLINE, holds).is_none() {
                    seen.add(format!("error unmet: {}", batch[0].0));
                }
            }
        }
        None
    }

    fn side(&self, machine: &Machine) -> usize {
        self.partition.iter().any(|name| name == machine.name()).into()
    }

    /// The node on which commands run by default.
    pub(super) fn console(&self) -> Machine {
        let nodes = self.cluster.nodes().into_iter().filter(is_up);
        nodes.min_by_key(|node| self.side(node)).unwrap_or_else(|| self.cluster.machine("node1"))
    }

    /// The step without the edits that Understudy refuses, if the cluster has no quorum.
    pub(crate) fn without_refused_edits(&self, step: &Step) -> Step {
        let has_quorum = Status::of(&self.console()).is_none_or(|status| status.quorum);
        let is_accepted = |(_, action): &&(String, Action)| match action {
            Action::Edit(edit) => has_quorum || matches!(edit, Edit::Options(_)),
            _ => true,
        };
        Step(step.0.iter().filter(is_accepted).cloned().collect())
    }

    /// Forms the ring first, so that no node of those is fenced for starting late.
    fn start(&self, names: &[String]) {
        let powered = self.form_ring(names).into_iter().filter(Machine::is_on);
        crate::in_parallel(powered, |machine| self.cluster.start(machine.name()));
    }

    /// Returns those of the machines whose node daemon does not run.
    fn form_ring(&self, names: &[String]) -> Vec<Machine> {
        let machines = names.iter().map(|name| self.cluster.machine(name));
        let machines: Vec<Machine> = machines.filter(|machine| !is_up(machine)).collect();
        let has_messaging = |machine: &Machine| machine.daemon("messaging").is_running();
        crate::in_parallel(&machines, |machine| {
            machine.power_on();
            self.recorder.add(now(), Event::PoweredOn(machine.name().into()));
            machine.set_partition(self.side(machine));
            if !self.cluster.is_remote(machine) && !has_messaging(machine) {
                self.cluster.stack().start_messaging(machine);
            }
        });
        for machine in &machines {
            wait_until("the ring has formed", || {
                let peers = self.cluster.nodes().into_iter().filter(has_messaging);
                let peers = peers.filter(|peer| self.side(peer) == self.side(machine)).count();
                let formed =
                    format!("timeout 5 corosync-quorumtool -s | grep -qx 'Nodes: *{peers}'");
                !has_messaging(machine) || machine.sh(&formed).succeeded()
            });
        }
        machines
    }

    /// Commits edits as one patch, as pcs does.
    fn commit(&self, batch: &[(String, Action)], seen: &mut Observation) -> String {
        let node = self.console();
        let query = run(&node, "cibadmin --query");
        let Some(mut old) = Element::parse(&query.stdout) else { return report(&query, seen) };
        old.section("status").children.clear();
        let mut new = old.clone();
        for (text, action) in batch {
            if let Action::Edit(edit) = action
                && edit.apply(new.section("configuration")).is_none()
            {
                seen.output += &format!("`{text}` names an id that does not exist\n");
                return "unknown-id".into();
            }
        }
        let (begun, configuration) = (now(), new.section("configuration").to_string());
        for (name, cib) in [("old.xml", old), ("new.xml", new)] {
            std::fs::write(node.folder().join(name), cib.to_string()).unwrap();
        }
        let patch = r#"cd "$LAB_HOME"
            crm_diff --no-version --original old.xml --new new.xml >patch.xml || cibadmin --patch -x patch.xml"#;
        let outcome = run(&node, patch);
        if outcome.succeeded() {
            self.recorder.add(begun, Event::Configured(configuration));
        }
        report(&outcome, seen)
    }

    /// Waits until the cluster has been idle and unchanged for a while, and returns since when.
    pub(super) fn settle(&self) -> Option<u128> {
        let end = Instant::now() + DEADLINE;
        sleep(Duration::from_millis(500));
        let mut before = None;
        while Instant::now() < end {
            let current = self.idle_statuses().map(|statuses| (statuses, self.activity()));
            match (before, current) {
                (Some((state, since)), Some(current)) if state == current => {
                    self.recorder.settled(current.0.into_iter().find_map(|status| status.dc));
                    return Some(since);
                }
                (_, current) => before = current.map(|state| (state, now())),
            }
            sleep(match &before {
                None => Duration::from_millis(500),
                Some(((statuses, _), _))
                    if statuses.iter().all(|s| s.unclean.is_empty() || !s.quorum) =>
                {
                    QUIET
                }
                Some(_) => QUIET_WHILE_UNCLEAN,
            });
        }
        None
    }

    /// A number that grows with every call of an agent, except with monitors that repeat their result.
    fn activity(&self) -> usize {
        let mut results = BTreeMap::new();
        let calls = self.cluster.agents().calls().into_iter().filter(|call| {
            let interval = call.variables.get("CRM_meta_interval").cloned();
            let key = (call.node.clone(), call.resource.clone(), call.agent.clone(), interval);
            let mut is_new = |status| results.insert(key.clone(), status) != Some(status);
            !call.is_recurring() || call.status.is_some_and(&mut is_new)
        });
        calls.count() + self.cluster.fence_device().history().len()
    }

    /// The status of each side, if it has an idle DC that exactly its running nodes have joined.
    fn idle_statuses(&self) -> Option<Vec<Status>> {
        let mut statuses = Vec::new();
        let mut all = self.cluster.machines();
        all.retain(|machine| !self.cluster.is_remote(machine));
        for side in 0..2 {
            let is_member = |node: &&Machine| is_up(node) && self.side(node) == side;
            let Some(first) = all.iter().find(is_member) else { continue };
            let status = Status::of(first)?;
            let dc = all
                .iter()
                .filter(is_member)
                .find(|node| status.dc.as_deref() == Some(node.name()))?;
            let is_known = |node: &Machine| {
                status.online.contains(node.name()) == is_member(&node)
                    || status.unclean.contains(node.name()) && !is_member(&node)
            };
            if !all.iter().all(is_known) || dc.controller_state()? != "S_IDLE" {
                return None;
            }
            statuses.push(status);
        }
        Some(statuses)
    }
}

pub(super) fn is_up(machine: &Machine) -> bool {
    machine.daemon("node").is_running()
}

pub(super) fn run(node: &Machine, command: &str) -> Outcome {
    let seconds = DEADLINE.as_secs().to_string();
    Outcome::of(node.command("timeout").args(["--kill-after=1", &seconds, "sh", "-c", command]))
}

fn report(outcome: &Outcome, seen: &mut Observation) -> String {
    seen.output += &outcome.text();
    outcome.status.map_or("killed".into(), |status| status.to_string())
}
