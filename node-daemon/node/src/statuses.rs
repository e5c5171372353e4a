//! The cluster's latest status, for code that must not block.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use cluster_client::Status;
use futures_util::{Stream, StreamExt};

#[derive(Debug, Default)]
pub(crate) struct Latest(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    status: Option<Status>,
    changes: u64,
    is_closed: bool,
    tasks: Vec<Waker>,
}

impl Latest {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, status: Option<Status>, is_closed: bool) {
        let mut state = self.state();
        (state.status, state.changes, state.is_closed) =
            (status, state.changes + 1, state.is_closed || is_closed);
        let tasks = std::mem::take(&mut state.tasks);
        drop(state);
        tasks.into_iter().for_each(Waker::wake);
    }

    pub fn set(&self, status: Option<Status>) {
        self.change(status, false);
    }

    pub fn close(&self) {
        self.change(None, true);
    }

    pub fn reader(self: &Arc<Latest>) -> Statuses {
        Statuses { latest: self.clone(), seen: 0 }
    }
}

/// The cluster's status, as a node sees it; see [`Node::statuses`](crate::Node::statuses). As a [`Stream`] it gives the
/// current status and then each newer one, and ends with the node. A slow reader gets only the latest.
#[derive(Debug, Clone)]
pub struct Statuses {
    latest: Arc<Latest>,
    seen: u64,
}

impl Statuses {
    /// The current status, without waiting. `None` before the first, and when the node has ended.
    pub fn latest(&self) -> Option<Status> {
        self.latest.state().status.clone()
    }

    /// The next item of the stream. It works with any asynchronous runtime, and can be cancelled.
    pub async fn recv(&mut self) -> Option<Status> {
        self.next().await
    }
}

impl Stream for Statuses {
    type Item = Status;

    fn poll_next(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Status>> {
        let Statuses { latest, seen } = self.get_mut();
        let mut state = latest.state();
        let is_new = std::mem::replace(seen, state.changes) != state.changes;
        if state.is_closed || is_new && state.status.is_some() {
            return Poll::Ready(state.status.clone());
        }
        if !state.tasks.iter().any(|known| known.will_wake(task.waker())) {
            state.tasks.push(task.waker().clone());
        }
        Poll::Pending
    }
}
