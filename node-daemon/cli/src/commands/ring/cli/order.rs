//! Sends the control requests of `ring` and prints the results in the wording of corosync's tools.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use cluster_client::control::{self, Answer, Code, Control, Order, Refused};

/// Exit status when it could not be done.
const FAILURE: u8 = 1;
/// How long an order that cannot be carried out now (a ring is forming) is given again.
const PERSISTENCE: Duration = Duration::from_secs(30);
/// How long to wait in between.
const PAUSE: Duration = Duration::from_millis(200);

/// Expected votes, from 1.
pub fn expected_votes(text: &str) -> Result<u32, String> {
    let wrong = "New expected votes value was not valid, try a positive number";
    text.parse().ok().filter(|votes| *votes > 0).ok_or_else(|| wrong.to_owned())
}

/// Votes of a node, from 0.
pub fn votes(text: &str) -> Result<u32, String> {
    let wrong = "New votes value was not valid, try a positive number or zero";
    text.parse().map_err(|_| wrong.to_owned())
}

/// A node by name or id; 0 is nobody.
pub fn node(text: &str) -> Result<String, String> {
    let wrong = "The nodeid was not valid, try a positive number";
    (text.parse() != Ok(0u32)).then(|| text.to_owned()).ok_or_else(|| wrong.to_owned())
}

/// A node by its id alone.
pub fn number_of_node(text: &str) -> Result<u32, String> {
    let wrong = "The nodeid was not valid, try a positive number";
    text.parse().ok().filter(|id| *id > 0).ok_or_else(|| wrong.to_owned())
}

/// Changes votes or shuts the node down, for corosync's tools. Returns the exit status.
pub fn run(state: &Path, order: &Order) -> u8 {
    carry_out(state, order).inspect_err(|reason| eprintln!("{reason}")).map_or(FAILURE, |()| 0)
}

/// Changes votes, or shuts the node down. The error is the text to print.
pub(super) fn carry_out(state: &Path, order: &Order) -> Result<(), String> {
    let answer = persistently(state, order).map_err(|error| error.to_string())?;
    let Some(Refused { code, reason }) = answer.refused else { return Ok(()) };
    let action = match order {
        Order::Expected(_) => "set expected votes".to_owned(),
        Order::Votes { node, votes } => format!("set votes {votes} for nodeid: {node}"),
        Order::CancelWaiting => "cancel wait_for_all".to_owned(),
        _ => "stop".to_owned(),
    };
    Err(format!("Unable to {action}: {code}\n{reason}"))
}

/// The answer. If there is none, the error is printed.
pub fn ask(state: &Path, order: &Order) -> Option<Answer> {
    let program = cluster_configuration::program::name();
    persistently(state, order).inspect_err(|error| eprintln!("{program} ring: {error}")).ok()
}

/// Repeats the request while a ring is forming.
pub(super) fn persistently(state: &Path, order: &Order) -> Result<Answer, control::Error> {
    let end = Instant::now() + PERSISTENCE;
    loop {
        let answer = Control::at(state).order(order)?;
        if answer.refused.as_ref().is_none_or(|it| it.code != Code::TryAgain)
            || Instant::now() >= end
        {
            return Ok(answer);
        }
        thread::sleep(PAUSE);
    }
}
