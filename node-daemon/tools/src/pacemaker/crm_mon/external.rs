//! `--external-agent`: a program that is run for each operation and, with `--watch-fencing`, each fencing.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use cib_model::{Document, Element};
use clap::ArgMatches;
use cluster_cli::fencing_events::{FencingEvent, State};
use cluster_client::Event;
use lrm::outcome::{ExecStatus, alert_text};

use super::daemon::BACKGROUND;
use super::fencing::Fencing;
use crate::pacemaker::command_line::{given, text};

/// The `CRM_notify_*` variables of one run, without that prefix.
type Notice = Vec<(&'static str, String)>;

#[derive(Clone)]
pub struct Agent {
    program: String,
    recipient: Option<String>,
}

impl Agent {
    /// The agent of a command line, if it has one. The fencing history is polled at this interval.
    pub fn start(matches: &ArgMatches, interval: Duration) -> Option<Agent> {
        let agent = Agent {
            program: text(matches, "external-agent")?.to_owned(),
            recipient: text(matches, "external-recipient").map(str::to_owned),
        };
        if given(matches, "watch-fencing") {
            let agent = agent.clone();
            thread::spawn(move || agent.follow_fencing(interval));
        }
        Some(agent)
    }

    /// Runs the program for each operation that a change of the CIB records.
    pub fn notify(&self, event: &Event) {
        if let Event::Changed(update) | Event::Resynced(update) = event {
            recorded(update.before.cib(), update.after.cib()).into_iter().for_each(|n| self.run(n));
        }
    }

    fn follow_fencing(&self, interval: Duration) {
        let mut newest = i128::from(cluster_cli::source::now().epoch()) * 1_000_000_000;
        loop {
            let (history, since) = (Fencing::ask(), newest);
            for event in history.events().iter().rev().filter(|event| event.state != State::Pending)
            {
                if let Some(completed) = event.completed_ns.filter(|completed| *completed > since) {
                    newest = newest.max(completed);
                    self.run(fenced(event));
                }
            }
            thread::sleep(interval);
        }
    }

    /// One run at a time, so the program sees the events in order.
    fn run(&self, notice: Notice) {
        let variables =
            notice.into_iter().chain(self.recipient.clone().map(|to| ("recipient", to)));
        let ran = Command::new(&self.program)
            .envs(variables.map(|(name, value)| (format!("CRM_notify_{name}"), value)))
            .env_remove(BACKGROUND)
            .stdin(Stdio::null())
            .status();
        if let Err(error) = ran {
            eprintln!("crm_mon: cannot run {}: {error}", self.program);
        }
    }
}

/// The history entries of a CIB by node, resource and `transition-magic`.
fn history(cib: &Document) -> BTreeMap<(&str, &str, &str), Element<'_>> {
    let mut entries = BTreeMap::new();
    for state in cib.root().children_named("status").flat_map(|s| s.children_named("node_state")) {
        let node = state.attribute("uname").unwrap_or_default();
        for entry in state.descendants().filter(|element| element.name() == "lrm_rsc_op") {
            let resource = entry.parent().and_then(Element::xml_id).unwrap_or_default();
            let magic = entry.attribute("transition-magic").unwrap_or_default();
            entries.insert((node, resource, magic), entry);
        }
    }
    entries
}

/// The operations that are new in a CIB, as Pacemaker 2.1 describes them to the program.
fn recorded(before: &Document, after: &Document) -> Vec<Notice> {
    let known = history(before);
    let new = history(after).into_iter().filter(|(key, _)| !known.contains_key(key));
    new.map(|((node, resource, _), entry)| {
        let text = |name| entry.attribute(name).unwrap_or_default();
        let status = text("op-status").parse().ok().and_then(ExecStatus::from_code);
        let desc = alert_text(status, text("rc-code").parse().unwrap_or(1));
        let variables = [
            ("node", node),
            ("rsc", resource),
            ("task", text("operation")),
            ("desc", if desc == "ok" { "OK" } else { desc }),
            ("rc", text("rc-code")),
            ("target_rc", text("transition-key").split(':').nth(2).unwrap_or("0")),
            ("status", text("op-status")),
        ];
        variables.map(|(name, value)| (name, value.to_owned())).into()
    })
    .collect()
}

fn fenced(event: &FencingEvent) -> Notice {
    let FencingEvent { action, target, client, origin, .. } = event;
    let by = event.delegate.as_deref().unwrap_or("the cluster");
    // The history does not keep the error number; -201 is Pacemaker's generic one.
    let (how, rc) = if event.state == State::Success { ("OK", "0") } else { ("Error", "-201") };
    let desc = format!("Operation {action} of {target} by {by} for {client}@{origin}: {how}");
    let fixed = [("task", "st_notify_fence"), ("rc", rc), ("target_rc", "0"), ("status", "0")];
    let fixed = fixed.map(|(name, value)| (name, value.to_owned()));
    [("node", target.clone()), ("desc", desc)].into_iter().chain(fixed).collect()
}
