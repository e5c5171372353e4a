//! From a history to the steps that a player executes.

use std::time::Duration;

use super::layout::UNRELATED;
use super::{Fault, Held, History, Operation, Role, xml};
use crate::node_name;

/// Cluster options. A fenced node stays off, and a held call does not use up its node's job slots.
pub const OPTIONS: [(&str, &str); 3] =
    [("stonith-action", "off"), ("node-action-limit", "8"), ("placement-strategy", "utilization")];

/// Time for the cluster to react to a fault.
const REACT: Step = Step::Sleep(Duration::from_secs(2));

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// `cibadmin --modify --allow-create --scope configuration` with this XML.
    Modify(String),
    /// `cibadmin --delete-all --force` with this XPath, which may match nothing.
    Delete(String),
    /// Gives a transient attribute of a running node a new value.
    UpdateAttribute,
    /// Requests a clean shutdown without waiting for it.
    Shutdown(Role),
    PowerOff(Role),
    /// Waits for the fencing that follows `PowerOff`.
    AwaitFencing(Role),
    PowerOn(Role),
    Kill(Role, String),
    /// Crashes the resource's first instance in the order of the roles, if any, and waits one monitor interval.
    Crash(String),
    /// Suspends or resumes the remote node's daemon.
    Suspend(bool),
    /// Holds all such calls from now on.
    Hold(Held),
    AwaitHeld,
    Release,
    Sleep(Duration),
    Settle,
}

/// The player's nodes, by their numbers, and its agent.
#[derive(Debug, Clone)]
pub struct Names {
    /// `A`, `B`, `C`, then the nodes that only vote.
    members: Vec<usize>,
    remote: usize,
    agent: &'static str,
}

impl Names {
    /// `agent` is the attributes `class`, `provider` and `type`. It must migrate, and set no promotion scores.
    pub fn new(history: &History, dc: usize, remote: usize, agent: &'static str) -> Names {
        let mut members: Vec<_> = (1..=history.nodes()).filter(|node| *node != dc).collect();
        members.insert(history.dc as usize, dc);
        Names { members, remote, agent }
    }

    pub fn number(&self, role: Role) -> usize {
        if role == Role::Remote { self.remote } else { self.members[role as usize] }
    }

    pub fn node(&self, role: Role) -> String {
        node_name(self.number(role))
    }

    fn modify(&self, sections: &[(&str, &str)]) -> Step {
        let section = |(name, content): &(&str, &str)| format!("<{name}>{content}</{name}>");
        let mut xml =
            sections.iter().map(section).collect::<String>().replace("$agent", self.agent);
        for role in Role::ALL {
            xml = xml.replace(&format!("${role}$"), &self.node(role));
            xml = xml.replace(&format!("${role}-id$"), &self.number(role).to_string());
        }
        Step::Modify(format!("<configuration>{xml}</configuration>"))
    }

    fn set_attribute(&self, node: Role, value: &str) -> Step {
        self.modify(&[("nodes", &xml::node(node, "instance_attributes", value))])
    }

    fn relocate(&self, resource: &str, node: Role) -> Step {
        self.modify(&[("constraints", &xml::location(resource, node, "5000"))])
    }
}

impl History {
    /// The last step is `Release`. The [`History::expected`] resources must run soon after it.
    pub fn steps(&self, names: &Names) -> Vec<Step> {
        let mut steps = self.preparation(names);
        steps.extend(self.held.clone().map(Step::Hold));
        steps.push(self.trigger(names));
        steps.push(if self.held.is_some() { Step::AwaitHeld } else { Step::Settle });
        for fault in &self.faults {
            steps.extend(self.inject(fault, names));
            steps.push(REACT);
        }
        if self.held.is_some() {
            // Longer than the start gate refuses a start that needs no fencing.
            steps.push(Step::Sleep(Duration::from_secs(8)));
        }
        steps.push(Step::Release);
        steps
    }

    /// The steps before the operation.
    pub fn preparation(&self, names: &Names) -> Vec<Step> {
        let mut steps = vec![self.configure(names), Step::Settle];
        for fault in &self.old_failures {
            steps.extend(self.inject(fault, names));
            steps.push(Step::Settle);
        }
        // A remote daemon that is younger counts as restarted when its connection moves.
        steps.extend(self.layout.remote.map(|_| Step::Sleep(Duration::from_secs(3))));
        steps
    }

    fn configure(&self, names: &Names) -> Step {
        let layout = self.layout;
        let (mut nodes, mut resources, mut constraints) = <(String, String, String)>::default();
        for (role, unrelated) in Role::MEMBERS.into_iter().zip(UNRELATED) {
            resources += &xml::plain(unrelated);
            constraints += &xml::prefers(unrelated, &[role]);
            if let Some(id) = layout.promotable {
                let score = format!("master-{id}={}", 90 - 10 * role as usize);
                nodes += &xml::node(role, "instance_attributes", &score);
            }
            if layout.has_capacity {
                nodes += &xml::node(role, "utilization", "memory=8");
            }
        }
        for voter in &names.members[Role::MEMBERS.len()..] {
            let standby = xml::set("instance_attributes", &format!("nodes-{voter}"), "standby=on");
            nodes += &format!("<node id='{voter}' uname='{}'>{standby}</node>", node_name(*voter));
        }
        if let Some(parameters) = layout.remote {
            resources += &xml::connection(parameters);
            constraints += &xml::prefers("$remote$", &[Role::A, Role::B]);
        }
        if self.operation != Operation::Start {
            resources += &layout.resources;
            constraints += &layout.constraints;
        }
        let defaults = xml::meta("op", &format!("timeout=300s {}", layout.op_defaults));
        names.modify(&[
            ("nodes", &nodes),
            ("resources", &resources),
            ("constraints", &constraints),
            ("op_defaults", &defaults),
        ])
    }

    fn trigger(&self, names: &Names) -> Step {
        let layout = self.layout;
        match self.operation {
            Operation::Start => names
                .modify(&[("resources", &layout.resources), ("constraints", &layout.constraints)]),
            Operation::Move => names.relocate(layout.movable.expect("a movable resource"), Role::B),
            Operation::Switchover => {
                let id = layout.promotable.expect("a promotable resource");
                names.set_attribute(Role::B, &format!("master-{id}=500"))
            }
            Operation::Shutdown => Step::Shutdown(Role::A),
            Operation::Restart => Step::Crash(layout.dependent.into()),
            Operation::Unrelated => Step::Crash(UNRELATED[Role::C as usize].into()),
        }
    }

    fn inject(&self, fault: &Fault, names: &Names) -> Vec<Step> {
        use Step::*;
        match fault.clone() {
            Fault::Lose(node) => vec![PowerOff(node), AwaitFencing(node)],
            Fault::LoseLate(node) => {
                let moment = Sleep(Duration::from_millis(500));
                let loss = [PowerOff(node), Suspend(true), AwaitFencing(node)];
                loss.into_iter().chain([moment, UpdateAttribute, REACT, Suspend(false)]).collect()
            }
            Fault::Rejoin(node) => vec![PowerOff(node), AwaitFencing(node), REACT, PowerOn(node)],
            Fault::Kill(node, subsystem) => vec![Kill(node, subsystem)],
            // A bundle monitors its container only once a minute.
            Fault::Crash(id) if self.layout.guests.iter().any(|guest| guest.resource == id) => {
                vec![Crash(id), Sleep(Duration::from_secs(50))]
            }
            Fault::Crash(resource) => vec![Crash(resource)],
            Fault::Attribute => vec![UpdateAttribute],
            Fault::Standby(node) => vec![names.set_attribute(node, "standby=on")],
            Fault::Reconnect(node) => vec![names.relocate("$remote$", node)],
            Fault::Edit(id) => {
                // A modification must repeat the path to the element.
                let start = format!("<primitive id='{id}' $agent>");
                let edited = start.clone() + &xml::set("instance_attributes", &id, "port=1");
                vec![
                    names.modify(&[("resources", &self.layout.resources.replace(&start, &edited))]),
                ]
            }
            Fault::Unconstrain => vec![Delete("//rsc_order|//rsc_colocation".into())],
            Fault::Delete => {
                let id = self.layout.dependent;
                let named =
                    ["id", "rsc", "then"].map(|name| format!("@{name}='{id}'")).join(" or ");
                vec![Delete(format!("//configuration//*[{named}]|//clone[primitive/@id='{id}']"))]
            }
        }
    }
}
