//! `corosync-cfgtool`: shows links, reloads the configuration, and shuts down or kills a node.

use std::fmt::Write;

use cluster_cli::commands::ring::cli::order;
use cluster_client::control::{Order, RingReport};

use super::{Said, Words, failed, local_state, printed};

const NO_NODE: &str = "Could not initialize corosync configuration API error";

/// Runs it with these options; its exit status. `None` when they say nothing to do.
pub(super) fn run(words: &Words, report: impl Fn() -> Option<RingReport>) -> Option<Said> {
    // The last one counts, except that a question for addresses is answered first.
    let wish = words.last_of("snaRLHk")?;
    let id = match words.value(wish).map(order::number_of_node) {
        Some(Err(error)) => return Some(failed(&error)),
        Some(Ok(id)) => Some(id),
        None => None,
    };
    let begins = match (wish, id) {
        ('R', _) => "Reloading corosync.conf...\n".to_owned(),
        ('k', Some(id)) => format!("Killing node {id}\n"),
        _ => String::new(),
    };
    let Some(report) = report() else {
        let error = if wish == 'R' { "CS_ERR_LIBRARY" } else { "2" };
        return Some(Said { out: begins, ..failed(&format!("{NO_NODE} {error}")) });
    };
    Some(match (wish, id) {
        ('H', _) => {
            let code = order::run(&local_state(), &Order::ShutDown);
            Said { code, ..printed("Shutting down corosync\n".to_owned()) }
        }
        ('R', _) => reload(begins),
        ('L', _) => ordered(&Order::ReopenLogs, String::new(), |code| {
            format!("Could not reopen corosync logging files. Error {code}")
        }),
        ('k', Some(id)) => ordered(&Order::Kill(id), begins, |code| {
            format!("Could not kill node (error = {code})")
        }),
        (_, Some(id)) => addresses(&report, id),
        _ => look(&report, wish == 'n', words.has('b')),
    })
}

fn ordered(order: &Order, out: String, unable: impl Fn(&str) -> String) -> Said {
    match order::ask(&local_state(), order).map(|answer| answer.refused) {
        Some(None) => printed(out),
        Some(Some(refused)) => Said { out, ..failed(&unable(&refused.code.to_string())) },
        None => Said { out, ..failed(&unable("CS_ERR_LIBRARY")) },
    }
}

/// The classic tool does not tell what has changed; that is in the node's log.
fn reload(out: String) -> Said {
    let Some(answer) = order::ask(&local_state(), &Order::Reload) else {
        return Said { out, ..failed("Could not reload configuration. Error CS_ERR_LIBRARY") };
    };
    if let Some(refused) = answer.refused {
        let text =
            format!("Could not reload configuration. Error {}\n{}", refused.code, refused.reason);
        return Said { out, code: refused.code.number(), ..failed(&text) };
    }
    let mut text: String = answer.notices.iter().map(|text| format!("Warning: {text}\n")).collect();
    if answer.errors.is_empty() {
        return Said { error: text, ..printed(out + "Done\n") };
    }
    for error in answer.errors {
        // Writing to a string does not fail.
        let _ = writeln!(text, "ERROR from reload: {error} - see syslog for more information");
    }
    text += "Errors in applying config, corosync.conf might not match the running system";
    Said { out, ..failed(&text) }
}

fn addresses(report: &RingReport, id: u32) -> Said {
    let Some(node) = report.nodes.iter().find(|node| node.node == id) else {
        return failed(&format!("Could not get node address for nodeid {id}"));
    };
    let addresses: Vec<&str> = node.addresses.iter().map(|(_, ip)| ip.as_str()).collect();
    printed(addresses.join(" ") + "\n")
}

fn look(report: &RingReport, others: bool, brief: bool) -> Said {
    let head = format!("Local node ID {}, transport {}\n", report.node, report.transport);
    printed(head + &if others { nodes(report) } else { links(report, brief) })
}

fn own_addresses(report: &RingReport) -> &[(u8, String)] {
    let own = report.nodes.iter().find(|node| node.node == report.node);
    own.map_or(&[], |node| &node.addresses)
}

fn links(report: &RingReport, brief: bool) -> String {
    let mut out = String::new();
    for (link, address) in own_addresses(report) {
        // Writing to a string does not fail.
        let _ = write!(out, "LINK ID {link} udp\n\taddr\t= {address}\n");
        let mut states: Vec<(u32, &str, char)> = vec![(report.node, "localhost", 'n')];
        states.extend(report.links.iter().filter(|path| path.link == *link).map(|path| {
            match path.connected {
                true => (path.node, "connected", '3'),
                false => (path.node, "disconnected", '1'),
            }
        }));
        states.sort_unstable();
        if brief {
            let digits: String = states.iter().map(|(_, _, digit)| *digit).collect();
            let _ = writeln!(out, "\tstatus\t= {digits}");
        } else {
            out.push_str("\tstatus:\n");
            for (node, state, _) in states {
                let _ = writeln!(out, "\t\tnodeid: {node:>10}:\t{state}");
            }
        }
    }
    out
}

fn nodes(report: &RingReport) -> String {
    let mut out = String::new();
    for node in report.nodes.iter().filter(|node| node.node != report.node) {
        let paths: Vec<_> = report.links.iter().filter(|path| path.node == node.node).collect();
        if !paths.iter().any(|path| path.connected) {
            continue;
        }
        let _ = writeln!(out, "nodeid: {} reachable", node.node);
        for path in paths {
            let address = |all: &[(u8, String)]| {
                let found = all.iter().find(|(link, _)| *link == path.link);
                found.map(|(_, ip)| ip.clone()).unwrap_or_default()
            };
            let (from, to) = (address(own_addresses(report)), address(&node.addresses));
            let connected = if path.connected { " connected" } else { "" };
            let _ = writeln!(
                out,
                "   LINK: {} udp ({from}->{to}) enabled{connected} mtu: {}",
                path.link,
                cpg::link::data_mtu(path.mtu as usize)
            );
        }
        out.push('\n');
    }
    out
}
