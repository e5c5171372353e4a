//! What a step has caused, as lines of text that can be compared between stacks.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Call, Instance};

pub(super) const UNSETTLED: &str = "error the cluster does not settle";

/// The first word of a fact is its kind; `benches/lab/README.md` lists them.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    pub facts: BTreeSet<String>,
    /// What the commands have printed, which is not compared.
    pub output: String,
    pub has_rejected_edit: bool,
}

impl Observation {
    pub(super) fn add(&mut self, fact: String) {
        self.facts.insert(fact);
    }

    pub fn has_settled(&self) -> bool {
        !self.facts.contains(UNSETTLED)
    }

    pub fn errors(&self) -> impl Iterator<Item = &String> {
        self.facts.iter().filter(|fact| fact.starts_with("error "))
    }

    /// Recurring monitors count if they ran since `settled`; earlier ones race with the step.
    pub(super) fn add_calls(&mut self, calls: &[Call], settled: u128) {
        let mut sequences = BTreeMap::<(&str, String), Vec<String>>::new();
        for call in calls {
            let place = format!("{}@{}", call.resource, call.node);
            let status = call.status.map_or("killed".into(), |status| status.to_string());
            let label = if !call.is_recurring() {
                let kind = if call.action == "notify" { "notified" } else { "calls" };
                let (sequence, action) =
                    (sequences.entry((kind, place.clone())).or_default(), action(call));
                sequence.push(format!("{}.{action}={status}", call.agent));
                let same = sequence.iter().filter(|call| call.contains(&format!(".{action}=")));
                format!("{}.{action}", same.count())
            } else if call.at >= settled && call.status.is_some() {
                let interval = &call.variables["CRM_meta_interval"];
                self.add(format!("monitor {place} {}.{interval}={status}", call.agent));
                format!("{interval}.monitor")
            } else {
                continue;
            };
            for (name, value) in variables(call) {
                self.add(format!("variable {place} {label} {name}={value}"));
            }
        }
        for ((kind, place), sequence) in sequences {
            self.add(format!("{kind} {place} {}", sequence.join(" ")));
        }
    }
}

pub(super) fn place(instance: &Instance) -> String {
    format!("{}@{}{}", instance.service, instance.node, if instance.promoted { "*" } else { "" })
}

fn action(call: &Call) -> String {
    let meta = |name| call.variables.get(name).map_or("", String::as_str);
    match &*call.action {
        "monitor" => "probe".into(),
        "notify" => {
            format!("{}-{}", meta("CRM_meta_notify_type"), meta("CRM_meta_notify_operation"))
        }
        other => other.into(),
    }
}

/// The instance numbers of an anonymous clone, and so the order of its notify lists, depend on the order in which
/// the nodes have joined.
fn variables(call: &Call) -> BTreeMap<String, String> {
    let mut variables = call.variables.clone();
    let anonymous = !call.resource.contains(':');
    if anonymous {
        variables.remove("CRM_meta_clone");
    }
    for (name, list) in
        variables.iter_mut().filter(|(name, _)| name.starts_with("CRM_meta_notify_"))
    {
        if anonymous || name.ends_with("_all_uname") || name.ends_with("_available_uname") {
            let words = list.split_whitespace().map(|word| word.split(':').next().unwrap());
            let mut words: Vec<&str> = words.collect();
            words.sort_unstable();
            *list = words.join(" ");
        }
    }
    variables
}
