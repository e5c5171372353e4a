//! Runs inspections in batches on a thread of their own, because reading a pid file can block on failed storage, and
//! the cost of the kernel's tables grows with the host. The thread sleeps until it is sent a batch.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use cluster_types::log;
use cluster_types::threads::inherit;
use mio::Waker;

use super::Degradation;
use super::survey::{Answer, Question, Survey};
use crate::watch::WatchId;

/// Under constant churn, the thread rests this many times as long as it works.
const REST_FACTOR: u32 = 4;
const SHORTEST_REST: Duration = Duration::from_millis(5);
const LONGEST_REST: Duration = Duration::from_millis(100);
/// A batch that takes longer is reported.
const STALL: Duration = Duration::from_secs(10);
/// The daemon locks its memory, so the default stack would be wasteful.
const STACK: usize = 256 * 1024;

type Batch = BTreeMap<WatchId, Question>;
type Answers = Vec<(WatchId, Answer)>;

#[derive(Debug, Clone, Copy)]
enum Phase {
    Resting { until: Duration },
    Working { since: Duration },
    Stalled,
}

#[derive(Debug)]
pub(super) struct Inspector {
    waker: Arc<Waker>,
    /// Started on first use. It exits when these are dropped.
    thread: Option<(Sender<Batch>, Receiver<Answers>)>,
    waiting: Batch,
    in_flight: BTreeSet<WatchId>,
    phase: Phase,
    degradation: Degradation,
}

impl Inspector {
    pub(super) fn new(waker: Arc<Waker>) -> Self {
        Self {
            waker,
            thread: None,
            waiting: Batch::new(),
            in_flight: BTreeSet::new(),
            phase: Phase::Resting { until: Duration::ZERO },
            degradation: Degradation::default(),
        }
    }

    /// Queues a question. Returns false if the thread cannot be started.
    pub(super) fn ask(&mut self, id: WatchId, question: Question) -> bool {
        if self.thread.is_none() {
            match spawn(self.waker.clone()) {
                Ok(thread) => self.thread = Some(thread),
                Err(error) => {
                    let cause = format_args!("failed to start a thread: {error}");
                    self.degradation.report("processes, addresses and mounts", &cause);
                    return false;
                }
            }
        }
        self.waiting.insert(id, question);
        true
    }

    pub(super) fn cancel(&mut self, id: WatchId) {
        self.waiting.remove(&id);
        self.in_flight.remove(&id);
    }

    pub(super) fn flush(&mut self, now: Duration) {
        let Some((batches, _)) = &self.thread else { return };
        match self.phase {
            Phase::Resting { until } if until <= now && !self.waiting.is_empty() => {
                self.in_flight = self.waiting.keys().copied().collect();
                // If the thread is gone, the stall is reported.
                let _ = batches.send(std::mem::take(&mut self.waiting));
                self.phase = Phase::Working { since: now };
            }
            Phase::Working { since } if since + STALL <= now => {
                log::warn!(
                    "reading a pid file or mount point has blocked for {} s; until it returns, processes, addresses and mounts are monitored at their intervals only",
                    STALL.as_secs()
                );
                self.phase = Phase::Stalled;
            }
            _ => {}
        }
    }

    /// The answers of a completed batch, without those that were cancelled.
    pub(super) fn take_answers(&mut self, now: Duration) -> Answers {
        let received = self.thread.as_ref().and_then(|(_, answers)| answers.try_recv().ok());
        let Some(mut answers) = received else { return Answers::new() };
        let rest = match self.phase {
            Phase::Working { since } => now.saturating_sub(since) * REST_FACTOR,
            _ => LONGEST_REST,
        };
        self.phase = Phase::Resting { until: now + rest.clamp(SHORTEST_REST, LONGEST_REST) };
        answers.retain(|(id, _)| self.in_flight.remove(id));
        answers
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        match self.phase {
            Phase::Resting { until } => (!self.waiting.is_empty()).then_some(until),
            Phase::Working { since } => Some(since + STALL),
            Phase::Stalled => None,
        }
    }
}

fn spawn(waker: Arc<Waker>) -> io::Result<(Sender<Batch>, Receiver<Answers>)> {
    let (batches, to_answer) = channel::<Batch>();
    let (answered, answers) = channel();
    std::thread::Builder::new().name("watch".into()).stack_size(STACK).spawn(inherit(
        move || {
            let mut survey = Survey::default();
            for batch in to_answer {
                if answered.send(survey.answer_all(batch)).is_err() {
                    return;
                }
                let _ = waker.wake();
            }
        },
    ))?;
    Ok((batches, answers))
}
