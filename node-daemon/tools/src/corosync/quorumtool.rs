//! `corosync-quorumtool`: shows the quorum status and changes votes.

use cluster_cli::commands::ring::cli::{NOT_QUORATE, order};
use cluster_client::control::Order;
use std::io::{Write, stdout};
use std::net::IpAddr;
use std::time::Duration;

use anstream::{print, println};
use cluster_client::control::RingReport;
use quorum::NodeId;
use quorum::status::Report;

use super::{Words, local_state};

/// How often the state is looked at that is monitored.
const LOOK_AGAIN: Duration = Duration::from_millis(200);

/// Runs it with these options; its exit status.
pub(super) fn run(words: &Words, report: impl Fn() -> Option<RingReport>) -> u8 {
    if words.has('V') {
        println!("corosync-quorumtool version: {}", env!("CARGO_PKG_VERSION"));
        return 0;
    }
    let wrong = |text: String| {
        eprintln!("{text}");
        1
    };
    if let Some(text) = words.value('e') {
        return match order::expected_votes(text) {
            Ok(votes) => order::run(&local_state(), &Order::Expected(votes)),
            Err(error) => wrong(error),
        };
    }
    let Some(shown) = report() else { return wrong("Cannot initialize CMAP service".to_owned()) };
    if let Some(text) = words.value('v') {
        let own = shown.node.to_string();
        let node = order::node(words.value('n').unwrap_or(&own));
        return match (order::votes(text), node) {
            (Ok(votes), Ok(node)) => order::run(&local_state(), &Order::Votes { node, votes }),
            (Err(error), _) | (_, Err(error)) => wrong(error),
        };
    }
    if words.value('o').is_some_and(|order| !matches!(order, "a" | "n" | "i")) {
        return wrong(
            "Invalid ordering option. valid orders are a(address), i(node ID) or n(name)"
                .to_owned(),
        );
    }
    match words.last_of("slmW") {
        Some('l') => {
            print!("\n{}", text(&shown, words, true));
            0
        }
        Some('m') => monitor(shown, words, report),
        Some('W') => watch(shown.quorate, report),
        _ => {
            print!("{}", text(&shown, words, false));
            if shown.quorate { 0 } else { NOT_QUORATE }
        }
    }
}

/// The state, or its list of members alone, as the options want it.
fn text(shown: &RingReport, words: &Words, members_only: bool) -> String {
    let Some(mut status) = shown.quorum.clone() else { return String::new() };
    let node = |id: NodeId| shown.nodes.iter().find(|node| node.node == id.get());
    let name = |id: NodeId| {
        let Some(node) = node(id) else { return id.to_string() };
        let mut addresses = node.addresses.iter().map(|(_, address)| address.as_str());
        let first = if words.has('i') { addresses.next() } else { None }.unwrap_or(&node.name);
        // The first address stands for the name, which is known to be its own.
        let others = if words.has('a') { shown.nodes.len() } else { 0 };
        let others = addresses.skip(usize::from(!words.has('i'))).take(others);
        std::iter::once(first).chain(others).collect::<Vec<_>>().join(", ")
    };
    match words.value('o') {
        Some("n") => status.nodes.sort_by_cached_key(|node| name(node.id)),
        Some("a") => status.nodes.sort_by_cached_key(|known| {
            let first = node(known.id).and_then(|node| node.addresses.first());
            first.and_then(|(_, address)| address.parse::<IpAddr>().ok())
        }),
        _ => {}
    }
    Report {
        status: &status,
        date: &shown.date,
        name: &name,
        hex: words.has('H'),
        members_only,
        device_column: words.has('p'),
    }
    .to_string()
}

/// Prints the verdict, and again whenever it has changed, until the node is gone.
fn watch(mut quorate: bool, report: impl Fn() -> Option<RingReport>) -> u8 {
    println!("Watching for updates:");
    loop {
        if writeln!(stdout(), "{}", if quorate { "Quorate" } else { "Not quorate" }).is_err() {
            return 0; // Nobody reads any more.
        }
        let before = quorate;
        while quorate == before {
            std::thread::sleep(LOOK_AGAIN);
            match report() {
                Some(now) => quorate = now.quorate,
                None => return 1,
            }
        }
    }
}

/// Prints the state, and again whenever it has changed, until the node is gone.
fn monitor(mut shown: RingReport, words: &Words, report: impl Fn() -> Option<RingReport>) -> u8 {
    loop {
        if writeln!(stdout(), "{}", text(&shown, words, false)).is_err() {
            return 0; // Nobody reads any more.
        }
        let before = shown.quorum.clone();
        while shown.quorum == before {
            std::thread::sleep(LOOK_AGAIN);
            match report() {
                Some(now) => shown = now,
                None => return 1,
            }
        }
    }
}
