//! Health check of the messaging subsystem, which in turn checks the others.

use std::sync::mpsc::Sender;
use std::time::Duration;
use std::{io, thread};

use cluster_configuration::NodeSettings;
use cluster_messages::{Address, Body, Envelope, HealthQuestion, SubsystemId, Target};
use cluster_subsystems::transport::connection::Connection;
use cluster_subsystems::transport::incoming::Incoming;

use super::{News, send_news};

/// Time between questions.
const PACE: Duration = Duration::from_secs(2);
/// Questions that may go unanswered in addition to the tolerance, so the other nodes exclude this one first.
const WAIT_LIMIT: u32 = 5;

/// Whether an answer has come. The answers to all questions so far are taken.
fn has_answered(incoming: &mut Incoming) -> io::Result<bool> {
    let mut answered = false;
    while let Some(bytes) = incoming.next_frame()? {
        match Envelope::decode(bytes) {
            Ok(envelope) => answered |= matches!(envelope.body, Body::HealthAnswer(_)),
            Err(error) => log::warn!(
                "supervisor: failed to decode a health check reply from messaging: {error}"
            ),
        }
    }
    Ok(answered)
}

/// Watches messaging for as long as it runs.
///
/// # Errors
/// As the system says.
pub(super) fn watch(node: &NodeSettings, news: Sender<News>) -> io::Result<()> {
    let (mut incoming, outbox) = Connection::open(&node.state, SubsystemId::Supervisor)?.split()?;
    let node = node.clone();
    thread::Builder::new().name("pulse".to_owned()).spawn(move || {
        let from = Address { node: node.id, subsystem: SubsystemId::Supervisor };
        let (mut round, mut open) = (0, 0);
        // Answers wait for the next question, so that this process is woken only once for both.
        while let Ok(answered) = has_answered(&mut incoming) {
            open = if answered { 0 } else { open };
            if open > WAIT_LIMIT && PACE * (open - WAIT_LIMIT) >= node.tolerance_now() {
                send_news(&news, News::Hangs(SubsystemId::Messaging));
                open = 0;
            }
            (round, open) = (round + 1, open + 1);
            let body = HealthQuestion { round }.into();
            outbox.post(Envelope { from, to: Target::Here(SubsystemId::Messaging), body });
            thread::sleep(PACE);
        }
    })?;
    Ok(())
}
