//! `page`: collects the facts behind `/health/RESOURCE`.

pub mod cli;
mod credentials;

use std::path::{Path, PathBuf};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use cluster_client::control::{self, Control, RingReport};
use cluster_client::controller::{Controller, Request, payload};
use cluster_client::{ClientError, Cluster, Place, Status};
use cluster_policy::health::serving::{Answers, QuorumGrace};

/// Receives each change of the reason why all health checks fail.
type OnFault = fn(Option<&Fault>);

const CLIENT: &str = "page";

/// The node is asked at most this often, however many requests arrive.
const MAX_AGE: Duration = Duration::from_millis(100);
/// A node that takes longer to answer is down.
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Facts {
    /// The last status that the CIB manager reported.
    status: Option<Status>,
    is_connected: bool,
    /// When the node was last asked, and its name if it was quorate.
    sample: Option<(Instant, Option<String>)>,
    is_sample_wanted: bool,
}

#[derive(Default)]
struct Shared {
    facts: Mutex<Facts>,
    changed: Condvar,
    answers: Mutex<Answers>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Facts> {
        self.facts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the status under the lock of the answers, so that they never see an older one after a newer one.
    fn with_answers<T>(&self, then: impl FnOnce(&mut Answers, &Status) -> T) -> Option<T> {
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        let status = self.lock().status.clone()?;
        Some(then(&mut answers, &status))
    }

    /// This node's name, if its status is current and it was quorate a moment ago.
    fn current_node(&self) -> Option<String> {
        let asked = Instant::now();
        let is_old = |facts: &mut Facts| {
            let is_old = facts.sample.as_ref().is_none_or(|(at, _)| *at + MAX_AGE < asked);
            if is_old && !std::mem::replace(&mut facts.is_sample_wanted, true) {
                self.changed.notify_all();
            }
            is_old
        };
        let (facts, waited) = self.changed.wait_timeout_while(self.lock(), TIMEOUT, is_old).ok()?;
        let (_, name) = facts.sample.as_ref().filter(|_| !waited.timed_out())?;
        name.clone().filter(|_| facts.is_connected)
    }

    fn sample_on_demand(&self, state: &Path, on_fault: OnFault) {
        let (mut grace, start, mut logged) = (QuorumGrace::default(), Instant::now(), None);
        loop {
            drop(self.changed.wait_while(self.lock(), |facts| !facts.is_sample_wanted));
            let at = Instant::now();
            let name = quorate_name(state, &mut grace, at - start);
            let reason = name.as_ref().err().map(ToString::to_string);
            if logged != reason {
                on_fault(name.as_ref().err());
                logged = reason;
            }
            let mut facts = self.lock();
            (facts.sample, facts.is_sample_wanted) = (Some((at, name.ok())), false);
            self.changed.notify_all();
        }
    }
}

/// The local node, as health checks see it.
#[derive(Clone)]
pub struct LocalNode {
    shared: Arc<Shared>,
    start: Instant,
}

impl LocalNode {
    pub fn serves(&self, resource: &str, promoted: Option<bool>) -> bool {
        let node = self.shared.current_node();
        let answer = self.shared.with_answers(|answers, status| {
            answers.answer(
                self.start.elapsed(),
                status.typed(),
                node.as_deref(),
                resource,
                promoted,
            )
        });
        answer.unwrap_or(false)
    }

    pub fn attribute(&self, name: &str) -> Option<String> {
        let node = self.shared.current_node()?;
        let status = self.shared.lock().status.clone()?;
        status.node(&node)?.attributes.get(name).cloned()
    }
}

/// Starts following the local node.
pub fn follow(state: PathBuf, on_fault: OnFault) -> cluster_client::Result<LocalNode> {
    let shared = Arc::new(Shared::default());
    let watch = Cluster::local().with_name(CLIENT).watch()?;
    let [watcher, reviewer, sampler] = [(); 3].map(|()| Arc::clone(&shared));
    // Interpreting a large CIB is slow. The reviewer skips versions, so that the watch never falls behind.
    let (notify, changes) = sync_channel(1);
    thread::spawn(move || {
        for event in watch {
            let mut facts = watcher.lock();
            facts.is_connected = event.status().is_some();
            facts.status = event.status().cloned().or(facts.status.take());
            let _ = notify.try_send(());
        }
    });
    thread::spawn(move || {
        for () in changes {
            reviewer.with_answers(|answers, status| answers.review(status.typed()));
            thread::sleep(MAX_AGE);
        }
    });
    thread::spawn(move || sampler.sample_on_demand(&state, on_fault));
    Ok(LocalNode { shared, start: Instant::now() })
}

/// Why all health checks fail.
#[derive(Debug, thiserror::Error)]
pub enum Fault {
    #[error("this node has no quorum")]
    NoQuorum,
    #[error(transparent)]
    Control(#[from] control::Error),
    #[error("the cluster does not answer: {0}")]
    NoAnswer(#[from] ClientError),
    #[error("the cluster does not know this node")]
    UnknownNode,
    #[error("the node runs with another state directory; give it with --state")]
    OtherState,
}

fn quorate_name(state: &Path, grace: &mut QuorumGrace, now: Duration) -> Result<String, Fault> {
    match Control::at(state).status() {
        Ok(ring) => {
            let quorate = grace.sample(now, ring.quorate, is_settled(&ring), grace_period(&ring));
            // The CIB knows a node by its id too, even if corosync.conf has no name for it.
            quorate.then(|| ring.node.to_string()).ok_or(Fault::NoQuorum)
        }
        Err(control::Error::NotRunning { has_socket: false, .. }) => remote_name(),
        Err(error) => Err(error.into()),
    }
}

fn is_settled(ring: &RingReport) -> bool {
    let voted = ring.quorum.as_ref().and_then(|quorum| quorum.ring).map(|id| id.sequence);
    ring.holds_for_ms.is_some_and(|left| left > 0)
        && ring.ring.as_ref().is_some_and(|current| Some(current.sequence) == voted)
}

/// The longest time that an undisturbed membership change takes.
fn grace_period(ring: &RingReport) -> Duration {
    // The wait for a silent node, and as much again for the others to agree.
    ring.tolerance().unwrap_or_default() * 2
}

/// A remote node has no ring. The controller of the cluster node that it is connected to answers for it.
fn remote_name() -> Result<String, Fault> {
    let request = Request { system: "crmd", ..Request::default() };
    let controller = Controller::connect(&Place::from_environment(), CLIENT);
    let answer =
        controller.and_then(|it| it.with_wait_limit(TIMEOUT).ask("node-info", &request))?;
    let node = payload(&answer).ok_or(Fault::UnknownNode)?;
    let is = |name| node.attribute(name) == Some("true");
    match node.attribute("uname") {
        Some(name) if is("remote_node") && is("have-quorum") => Ok(name.to_owned()),
        _ if is("remote_node") => Err(Fault::NoQuorum),
        _ => Err(Fault::OtherState),
    }
}
