//! Executes a transition on the simulated cluster's CIB.

use super::agents::Agents;
use super::membership::Membership;
use super::upkeep;
use super::working::{Agent, Recorded, Working};
use crate::cluster::Cluster;
use crate::report::step::Step;
use crate::transition::executor::{Driver, Outcome, Progress, TransitionExecutor};
use crate::transition::{ActionKind, ClusterTask, FenceTask, GraphAction, Transition};

#[derive(Debug)]
pub(crate) struct Executed {
    /// Executed actions, in order.
    pub steps: Vec<Step>,
    /// Lines for the standard error stream.
    pub errors: Vec<String>,
    /// Whether the transition was completed.
    pub end: Progress,
    /// The transition that was executed.
    pub transition: Transition,
}

/// Executes a transition. `op_fail` lists operations that fail if they are executed, as
/// `RESOURCE_TASK_INTERVALMS@NODE=RC`. Without a `forecast`, all fencing succeeds and no agent sets an attribute.
pub fn execute(
    working: &mut Working,
    cluster: &Cluster<'_>,
    transition: Transition,
    op_fail: &[String],
    forecast: Option<(&mut Membership, &mut Agents)>,
) -> Executed {
    let (membership, agents) = forecast.unzip();
    let mut driver = SimulatedNodes {
        working,
        cluster,
        op_fail,
        membership,
        agents,
        steps: Vec::new(),
        errors: Vec::new(),
    };
    let mut executor = TransitionExecutor::new(transition);
    executor.set_batch_limit(0);
    let end = loop {
        match executor.pass(&mut driver) {
            Progress::Active => {}
            end => break end,
        }
    };
    let (steps, errors) = (driver.steps, driver.errors);
    Executed { steps, errors, end, transition: executor.into_transition() }
}

struct SimulatedNodes<'a, 'd> {
    working: &'a mut Working,
    cluster: &'a Cluster<'d>,
    op_fail: &'a [String],
    membership: Option<&'a mut Membership>,
    agents: Option<&'a mut Agents>,
    steps: Vec<Step>,
    errors: Vec<String>,
}

impl Driver for SimulatedNodes<'_, '_> {
    fn fire(&mut self, action: &GraphAction) -> Outcome {
        let outcome = match action.head.kind {
            ActionKind::Pseudo => self.pseudo(action),
            ActionKind::Cluster => match action.cluster_task() {
                Some(ClusterTask::Fence(op)) => self.fence(action, op),
                Some(task) => self.cluster_action(action, task),
                None => Outcome::Refused,
            },
            ActionKind::Resource => self.resource_action(action),
        };
        if self.working.is_live() && outcome == Outcome::Confirmed {
            upkeep::record(self.working, self.cluster, action);
            if self
                .agents
                .as_mut()
                .is_some_and(|agents| agents.follow(self.working, self.cluster, action))
            {
                // The result is recorded, and the actions that wait for it are left to the next transition.
                return Outcome::Started;
            }
        }
        outcome
    }
}

impl SimulatedNodes<'_, '_> {
    fn pseudo(&mut self, action: &GraphAction) -> Outcome {
        let task = action.head.operation_key.to_string();
        let node = action.head.node.as_deref().map(|(name, _)| name.clone());
        self.steps.push(Step::Pseudo { task, node });
        Outcome::Confirmed
    }

    fn cluster_action(&mut self, action: &GraphAction, task: ClusterTask) -> Outcome {
        let node = action.head.node.as_deref().map(|(name, _)| name.clone()).unwrap_or_default();
        let resource = action.resource.as_ref().map(|r| r.id.clone());
        self.steps.push(Step::Cluster { task, node, resource });
        Outcome::Confirmed
    }

    fn fence(&mut self, action: &GraphAction, op: FenceTask) -> Outcome {
        let (node, id) = action.head.node.as_deref().cloned().unwrap_or_default();
        let delay =
            action.attributes.get("CRM_meta_priority_fencing_delay").and_then(|it| it.parse().ok());
        if op != FenceTask::On
            && let Some(membership) = &mut self.membership
            && !membership.fence(self.working.document(), &node, op.name(), delay.unwrap_or(0))
        {
            // It never completes: once the DC has given up, the actions that do not depend on it continue.
            return Outcome::Started;
        }
        self.steps.push(Step::Fencing { target: node.clone(), op });
        if op != FenceTask::On {
            match self.working.node_state(&node, Some(&id)) {
                Ok(state) => {
                    self.working.set_membership(state, ["false", "offline", "down", "down"]);
                    self.working.forget_node(state);
                    if self.membership.as_mut().is_some_and(|it| it.update(self.working)) {
                        // The loss of quorum aborts the transition.
                        return Outcome::Failed;
                    }
                }
                Err(error) => {
                    self.errors.push(error.to_string());
                    return Outcome::Refused;
                }
            }
        }
        Outcome::Confirmed
    }

    /// The resource's name for output and history: the first of both names that this run knows.
    fn display_name<'t>(&self, id: &'t str, long_id: Option<&'t str>) -> &'t str {
        if self.cluster.find_resource(id).is_some() {
            return id;
        }
        match long_id {
            Some(long) if self.cluster.find_resource(long).is_some() => long,
            _ => id,
        }
    }

    fn resource_action(&mut self, action: &GraphAction) -> Outcome {
        let head = &action.head;
        let task = &*head.operation;
        let Some(resource) = &action.resource else {
            return Outcome::Refused;
        };
        if task == "probe_again" {
            return Outcome::Confirmed;
        }
        let (node, node_id) = head.node.as_deref().cloned().unwrap_or_default();
        let name = self.display_name(&resource.id, resource.long_id.as_deref());
        let meta = |key: &str| action.attributes.get(key).and_then(|v| v.parse::<i64>().ok());
        let interval = meta("CRM_meta_interval").and_then(|i| u64::try_from(i).ok()).unwrap_or(0);
        let step = |interval_ms| Step::Resource {
            resource: name.to_owned(),
            op: task.to_owned(),
            node: node.clone(),
            interval_ms,
        };
        if matches!(task, "delete" | "meta-data") {
            self.steps.push(step(0));
            return Outcome::Confirmed;
        }
        let state_id = if head.router_node.is_some() { &node } else { &node_id };
        let agent = Agent {
            class: &resource.class,
            provider: resource.provider.as_deref(),
            agent: &resource.agent,
        };
        let found = self.working.node_state(&node, Some(state_id)).and_then(|state| {
            match self.working.ambiguous_history(state, &resource.id, resource.long_id.is_some()) {
                Some(history) => Ok((state, history)),
                None => Ok((state, self.working.history(state, name, &resource.id, Some(agent))?)),
            }
        });
        let (state, history) = match found {
            Ok(found) => found,
            Err(error) => {
                self.errors.push(error.to_string());
                return Outcome::Refused;
            }
        };
        self.steps.push(step(interval));
        let target_rc = meta("CRM_meta_op_target_rc").unwrap_or(0) as i32;
        let mut rc = target_rc;
        let mut outcome = Outcome::Confirmed;
        if let Some((matched, wanted)) = self.failure_for(name, &resource.id, task, interval, &node)
        {
            rc = wanted;
            outcome = Outcome::Failed;
            self.steps.push(Step::Pretended { action: head.id, rc });
            let infinity =
                task == "stop" || (task == "start" && self.cluster.options.start_failure_is_fatal);
            let counted = self.working.count_failure(state, &matched, task, interval, rc, infinity);
            let id = self.working.document().element(state).xml_id().unwrap_or_default().to_owned();
            self.steps.extend(counted.into_iter().map(|(name, value)| Step::Attribute {
                name,
                value,
                node_id: id.clone(),
            }));
        }
        let mut parameters: Vec<(&str, &str)> = action.attributes.iter().collect();
        if self.working.is_live() {
            parameters.extend(action.params.iter().map(|(name, value)| (&**name, &**value)));
        }
        self.working.record(
            history,
            &Recorded {
                resource: &resource.id,
                task,
                interval_ms: interval,
                rc,
                target_rc,
                exit_reason: "User-injected result",
                node: &node,
                parameters: Some(&parameters),
            },
        );
        self.working.commit();
        outcome
    }

    /// The first entry of `op_fail` that matches an action: the name in it and its exit code.
    fn failure_for(
        &mut self,
        name: &str,
        id: &str,
        task: &str,
        interval: u64,
        node: &str,
    ) -> Option<(String, i32)> {
        for spec in self.op_fail {
            for candidate in [name, id] {
                let prefix = format!("{candidate}_{task}_{interval}@{node}=");
                let starts = spec
                    .get(..prefix.len())
                    .is_some_and(|start| start.eq_ignore_ascii_case(&prefix));
                if !starts {
                    continue;
                }
                match spec.split_once('=').and_then(|(_, rc)| rc.parse().ok()) {
                    Some(rc) => return Some((candidate.to_owned(), rc)),
                    None => self.errors.push(format!(
                        "Invalid failed operation '{spec}' (result code must be integer)"
                    )),
                }
                break;
            }
        }
        None
    }
}
