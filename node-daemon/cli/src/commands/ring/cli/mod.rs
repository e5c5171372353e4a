//! `ring`: shows a running node's membership, counters and process groups, changes votes, and reloads or changes
//! the configuration.

pub(crate) mod change;
pub mod order;
mod runtime;

use std::fmt::Write;
use std::path::Path;
use std::process::ExitCode;

use anstream::{print, println};
use clap::{Args, Subcommand};
use cluster_client::control::{Control, RingReport};
use cluster_configuration::command_name;
use cluster_page::metrics::Ring;
use understudy_policy::change::ChangeArguments;

use crate::arguments::StateDirectory;

/// What to show or to do.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
enum Part {
    /// Show members, links and votes; exit with 2 if there is no quorum
    Status,
    /// Show ring and link counters
    Stats,
    /// Show process groups (CPG) and their members
    Groups,
    #[command(flatten)]
    Runtime(runtime::Command),
    #[command(flatten)]
    Change(change::Command),
}

/// Options of `ring`.
#[derive(Debug, Clone, Args)]
#[command(
    mut_arg("dry_run", |it| it.global(true)),
    mut_arg("json", |it| it.global(true).help("Print the whole report as JSON, or for a change its `outcome`, `changed` and `message`"))
)]
pub struct Arguments {
    /// What to show or to do
    #[command(subcommand)]
    part: Part,
    #[command(flatten)]
    state: StateDirectory,
    #[command(flatten)]
    change: ChangeArguments,
}

/// Status of `ring status` without quorum, as the classic quorum tool ends.
pub const NOT_QUORATE: u8 = 2;

/// Runs the `ring` subcommand.
pub fn run(arguments: &Arguments) -> ExitCode {
    let state = &arguments.state;
    let name = command_name!("ring");
    match arguments.part.clone() {
        Part::Status | Part::Stats | Part::Groups => show(arguments),
        Part::Runtime(command) => {
            arguments.change.run(name, |out| runtime::run(state, command, out))
        }
        Part::Change(command) => arguments.change.run(name, |out| change::run(state, command, out)),
    }
}

fn show(arguments: &Arguments) -> ExitCode {
    let report = match Control::at(&arguments.state).status() {
        Ok(report) => report,
        Err(error) => {
            eprintln!("{} ring: {error}", cluster_configuration::program::name());
            return ExitCode::FAILURE;
        }
    };
    if arguments.change.json {
        match serde_json::to_string_pretty(&report) {
            Ok(json) => println!("{json}"),
            Err(error) => {
                eprintln!("{} ring: {error}", cluster_configuration::program::name());
                return ExitCode::FAILURE;
            }
        }
    } else {
        print!("{}", text(&report, &arguments.part));
    }
    if arguments.part == Part::Status && !report.quorate {
        return ExitCode::from(NOT_QUORATE);
    }
    ExitCode::SUCCESS
}

fn text(report: &RingReport, part: &Part) -> String {
    let mut out = String::new();
    // Writing to a string does not fail.
    let _ = match part {
        Part::Status => status(report, &mut out),
        Part::Stats => {
            report.counters.iter().try_for_each(|(name, value)| writeln!(out, "{name} = {value}"))
        }
        Part::Groups => groups(report, &mut out),
        _ => Ok(()),
    };
    out
}

fn status(report: &RingReport, out: &mut String) -> std::fmt::Result {
    writeln!(out, "Node {}, {}", report.node, report.phase)?;
    match &report.ring {
        Some(ring) => {
            let members: Vec<String> = ring.members.iter().map(u32::to_string).collect();
            writeln!(
                out,
                "Ring {:x}.{:x}: members {}",
                ring.representative,
                ring.sequence,
                members.join(" ")
            )?;
        }
        None => writeln!(out, "No ring: a new membership is being formed")?,
    }
    if let Some(time) = report.holds_for_ms {
        writeln!(out, "The quorum state is valid for {time} ms; each token renews it")?;
    }
    for link in &report.links {
        let state = if link.connected { "connected" } else { "DISCONNECTED" };
        writeln!(
            out,
            "Link {} to node {} at {}: {state}, round trip {} us, largest datagram {} bytes",
            link.link, link.node, link.address, link.round_trip_us, link.mtu
        )?;
    }
    writeln!(out)?;
    out.push_str(&report.votes);
    Ok(())
}

fn groups(report: &RingReport, out: &mut String) -> std::fmt::Result {
    writeln!(out, "{:<24} {:>10} {:>10}", "Group", "Node", "Process")?;
    for group in &report.groups {
        for (node, process) in &group.members {
            writeln!(out, "{:<24} {node:>10} {process:>10}", group.name)?;
        }
    }
    Ok(())
}

/// The ring of a node as the metrics have it; none if it does not run.
pub(crate) fn metrics(state: &Path) -> Option<Ring> {
    Control::at(state).status().ok().map(|report| metrics_of(&report))
}

fn metrics_of(report: &RingReport) -> Ring {
    let name = |id: u32| {
        let node = report.nodes.iter().find(|node| node.node == id);
        node.map_or_else(|| id.to_string(), |node| node.name.clone())
    };
    let own = report.nodes.iter().find(|node| node.node == report.node);
    let links = own.into_iter().flat_map(|own| &own.addresses).map(|(number, address)| {
        // A link to a node that is down is not faulty.
        let is_member = |node| report.ring.as_ref().is_some_and(|ring| ring.members.contains(node));
        let mut others =
            report.links.iter().filter(|link| link.link == *number && is_member(&link.node));
        (*number, address.clone(), others.all(|link| link.connected))
    });
    let votes = report.quorum.as_ref();
    let members = votes.into_iter().flat_map(|votes| &votes.nodes);
    Ring {
        node: report.node,
        quorate: report.quorate,
        expected: votes.map_or(0, |votes| votes.expected),
        total: votes.map_or(0, |votes| votes.total),
        quorum: votes.map_or(0, |votes| votes.quorum),
        members: members
            .filter(|node| node.state == quorum::votes::NodeState::Member)
            .map(|node| (node.id.get(), name(node.id.get()), node.votes))
            .collect(),
        ring: report.ring.as_ref().map_or_else(String::new, |ring| {
            format!("{:x}.{:x}", ring.representative, ring.sequence)
        }),
        links: links.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_faulty_only_if_a_member_does_not_answer_on_it() {
        let link = |link: u8, connected: bool| {
            serde_json::json!({
                "node": 2, "link": link, "address": "b", "connected": connected, "round_trip_us": 0, "mtu": 0
            })
        };
        let healthy = |members: &[u32]| -> Vec<bool> {
            let mut report =
                serde_json::to_value(RingReport { node: 1, ..RingReport::default() }).unwrap();
            report["nodes"] =
                serde_json::json!([{"node": 1, "name": "a", "addresses": [[0, "a"], [1, "a"]]}]);
            report["links"] = serde_json::json!([link(0, true), link(1, false)]);
            report["ring"] =
                serde_json::json!({"representative": 1, "sequence": 1, "members": members});
            let ring = metrics_of(&serde_json::from_value(report).unwrap());
            ring.links.iter().map(|(.., healthy)| *healthy).collect()
        };
        assert_eq!(healthy(&[1, 2]), [true, false]);
        assert_eq!(healthy(&[1]), [true, true]);
    }
}
