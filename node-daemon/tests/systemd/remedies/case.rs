//! Causes a finding of `status`, and runs its command as printed.

use std::time::{Duration, Instant};

use cluster_incident::event::{Entry, Event};
use cluster_incident::format;
use cluster_lab::{Fault, FenceMode, Lab, Signal, Stack, cib, poll};
use regex::Regex;
use serde_json::Value;

/// Shorter than the lab's timeout, because a run goes on after a failed case.
const DEADLINE: Duration = Duration::from_secs(60);

/// Scripts are actions of [`perform`], separated by `; `.
#[derive(Default)]
pub struct Case {
    /// The code and the subject.
    pub finding: &'static str,
    /// A part of the command, which selects among the remedies of one code.
    command: &'static str,
    cause: &'static str,
    status: &'static str,
    first: &'static str,
    node: &'static str,
    shows: Option<&'static str>,
    then: &'static str,
}

/// By default everything runs on n1, and the command must succeed and resolve the finding.
pub fn case(finding: &'static str, command: &'static str, cause: &'static str) -> Case {
    Case { finding, command, cause, status: "understudy status", node: "n1", ..Case::default() }
}

impl Case {
    /// Another action that prints the status.
    pub fn seen_by(self, status: &'static str) -> Case {
        Case { status, ..self }
    }

    /// The script that the advice asks for before the command.
    pub fn first(self, first: &'static str) -> Case {
        Case { first, ..self }
    }

    /// The node that the advice names for the command.
    pub fn on(self, node: &'static str) -> Case {
        Case { node, ..self }
    }

    /// The command only has to print the cause, which matches this pattern.
    pub fn shows(self, pattern: &'static str) -> Case {
        Case { shows: Some(pattern), ..self }
    }

    /// The script that cleans up, also after a failure.
    pub fn then(self, then: &'static str) -> Case {
        Case { then, ..self }
    }

    fn check(&self, lab: &Lab) -> Result<(), String> {
        let node = lab.machine(self.node);
        if self.command == "journalctl" {
            // The lines of earlier cases must not pass for the cause.
            perform(lab, &format!("@{} clear log", self.node));
        }
        perform(lab, self.cause);
        let command = self.until(lab, "not reported", |status| {
            let mut commands = self.among(status).filter_map(|it| it["fix"]["command"].as_str());
            commands.find(|command| command.contains(self.command)).map(str::to_owned)
        });
        perform(lab, self.first);
        let command = command?;
        let outcome = node.sh(&format!("timeout {} {command} <<<yes", DEADLINE.as_secs()));
        let report = format!("`{command}` exited with {:?}:\n{}", outcome.status, outcome.text());
        match self.shows {
            Some(cause) if Regex::new(cause).unwrap().is_match(&outcome.text()) => Ok(()),
            Some(cause) => Err(format!("/{cause}/ is not shown. {report}")),
            None if !outcome.succeeded() => Err(report),
            None => self.until(lab, &format!("not resolved. {report}"), |status| {
                // A finding also disappears if its area cannot be assessed.
                let is_assessed = status["not_checked"][0].is_null() || status["health"] == "ok";
                (is_assessed && self.among(status).next().is_none()).then_some(())
            }),
        }
    }

    fn among<'s>(&self, status: &'s Value) -> impl Iterator<Item = &'s Value> {
        let (code, subject) = self.finding.split_once(' ').unwrap();
        let all = status["findings"].as_array().unwrap().iter();
        all.filter(move |finding| finding["code"] == code && finding["subject"] == subject)
    }

    fn until<T>(
        &self,
        lab: &Lab,
        error: &str,
        select: impl Fn(&Value) -> Option<T>,
    ) -> Result<T, String> {
        let ((node, line), mut status) = (addressed(self.status), Value::Null);
        let found = poll(DEADLINE, || {
            let outcome = lab.machine(node).sh(&format!("{line} --json"));
            status = serde_json::from_str(&outcome.stdout).unwrap();
            let health = ["ok", "warning", "critical", "unknown"][outcome.status.unwrap() as usize];
            assert_eq!(status["health"], health);
            select(&status)
        });
        found.ok_or_else(|| format!("{error}\n{status}"))
    }
}

/// Each case starts from the state that the previous one has left.
pub fn check_all(lab: &Lab, cases: &[Case]) {
    let mut failed = Vec::new();
    for case in cases {
        let (name, start) = (format!("{} ({})", case.finding, case.command), Instant::now());
        if let Err(error) = case.check(lab) {
            eprintln!("FAILED {name}: {error}");
            failed.push(name.clone());
        }
        perform(lab, case.then);
        eprintln!("{name}: {:.1?}", start.elapsed());
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

/// An action is for n1, unless it starts like `@n2 `.
fn addressed(action: &str) -> (&str, &str) {
    action.strip_prefix('@').and_then(|rest| rest.split_once(' ')).unwrap_or(("n1", action))
}

/// An action that is not listed here is a shell command.
pub fn perform(lab: &Lab, script: &str) {
    for (node, action) in script.split_terminator("; ").map(addressed) {
        let (node, agents) = (lab.machine(node), lab.agents());
        let run = |line: &str| drop(node.run(line));
        let add = |xml: &str| run(&format!("cibadmin -C -o resources -X '{xml}'"));
        match action.split(' ').collect::<Vec<_>>()[..] {
            ["option", name, value] => run(&format!("crm_attribute -n {name} -v {value}")),
            ["meta", id, name, value] => {
                run(&format!("crm_resource -r {id} -m -p {name} -v {value}"))
            }
            ["add", ref xml @ ..] => add(&xml.join(" ")),
            ["device", hosts] => {
                add(&cib::fence_device("power", hosts, &[("pcmk_delay_base", "n1:1s")]))
            }
            ["exclude", id, name] => run(&format!(
                r#"cibadmin -C -o constraints -X '<rsc_location id="not-{name}" rsc="{id}" node="{name}" score="-INFINITY"/>'"#
            )),
            ["delete", id] => {
                run(&format!(r#"cibadmin -D --xpath '//configuration//*[@id="{id}"]'"#))
            }
            ["agent", id, call] => {
                run(&format!("OCF_RESOURCE_INSTANCE={id} /usr/lib/ocf/resource.d/lab/App {call}"))
            }
            ["fail", operation, status] => {
                agents.inject(operation, Fault::Exit(status.parse().unwrap()))
            }
            ["hold", operation] => agents.inject(operation, Fault::Hold),
            ["repair", operation] => agents.clear(operation),
            ["fencing", "works"] => lab.fence_device().set_mode(FenceMode::Works),
            ["fencing", "fails"] => lab.fence_device().set_mode(FenceMode::Fails),
            ["fencing", "waits"] => lab.fence_device().set_mode(FenceMode::Waits),
            ["link", number, state] => node.set_link(number.parse().unwrap(), state == "up"),
            ["clear", "log"] => run("journalctl --rotate; rm -f /run/log/journal/*/*@*"),
            ["record", "late", "token"] => record_late_token(&node),
            ["firewall"] => node.filter("meta l4proto udp drop"),
            ["off"] => node.cut_power(),
            ["crash", name] => {
                Stack::Understudy("".into()).subsystem(&node, name)[0].signal(Signal::KILL);
            }
            ["supervisor", signal] => {
                run(&format!("systemctl kill --kill-whom=main -s {signal} understudy"))
            }
            ["start"] => run("systemctl reset-failed; systemctl start understudy"),
            ["stop"] => run("systemctl stop understudy-messaging"),
            ["settle"] => node.settle(),
            ["healthy"] => drop(node.until("understudy status --all")),
            ["until", ref words @ ..] => drop(node.until(&words.join(" "))),
            _ => run(action),
        }
    }
}

/// A real pause could outlast the token timeout on a busy host.
fn record_late_token(node: &cluster_lab::Machine) {
    let file = "/var/lib/understudy/events/incidents";
    let first = format::decode(&node.run(&format!("cat {file}"))).next().unwrap();
    let late = Entry { event: Event::Steady { longest_gap_ms: 1600, token_ms: 2000 }, ..first };
    node.write(format!("{file}.old"), format::header() + &format::encode(&late));
}
