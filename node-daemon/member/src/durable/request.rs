//! This node's requests in flight, and their results.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_channel::oneshot;

use super::RequestError;
use super::message::Operation;
use super::replicated::Outcome;
use super::roster::{Change, Roster};

const MAX_REQUESTS: usize = 4096;
const MAX_BYTES: usize = 64 << 20;
/// A batch ends with the command that exceeds this size.
const BATCH_BYTES: usize = 256 << 10;
/// While this many bytes are sent and not applied, further writes wait on their own node.
const WINDOW: usize = 2 << 20;

/// The future result of a request to a node. Poll it with [`Pending::take`], pass it to the node's `wait` method, or
/// `.await` it.
///
/// Dropping it does not cancel the request.
#[derive(Debug)]
#[must_use = "a request can fail"]
pub struct Pending<T>(Option<oneshot::Receiver<Result<T, RequestError>>>);

impl<T> Pending<T> {
    /// The result, or `None` while the request is in flight and after the result was taken.
    pub fn take(&mut self) -> Option<Result<T, RequestError>> {
        let result = self.0.as_mut()?.try_recv().unwrap_or(Some(Err(RequestError::Shutdown)))?;
        self.0 = None;
        Some(result)
    }

    pub(super) fn assert_not_taken(&self) {
        assert!(self.0.is_some(), "the result of this request was already taken");
    }

    pub(super) fn failed(error: RequestError) -> Pending<T> {
        let (reply, pending) = Reply::new();
        reply.send(Err(error));
        pending
    }
}

impl<T> Future for Pending<T> {
    type Output = Result<T, RequestError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let receiver = self.0.as_mut().expect("the result of this request was already taken");
        Pin::new(receiver).poll(context).map(|sent| sent.unwrap_or(Err(RequestError::Shutdown)))
    }
}

pub(super) struct Reply<T>(oneshot::Sender<Result<T, RequestError>>);

impl<T> Reply<T> {
    pub fn new() -> (Reply<T>, Pending<T>) {
        let (sender, receiver) = oneshot::channel();
        (Reply(sender), Pending(Some(receiver)))
    }

    pub fn send(self, result: Result<T, RequestError>) {
        // The requester may have lost interest.
        drop(self.0.send(result));
    }
}

pub(super) enum Request<T> {
    Command(Bytes, Reply<T>),
    Change(Change, Reply<()>),
    Barrier(Reply<()>),
}

impl<T> Request<T> {
    pub fn command(bytes: Bytes) -> (Request<T>, Pending<T>) {
        let (reply, pending) = Reply::new();
        (Request::Command(bytes, reply), pending)
    }

    pub fn change(change: Change) -> (Request<T>, Pending<()>) {
        let (reply, pending) = Reply::new();
        (Request::Change(change, reply), pending)
    }

    pub fn barrier() -> (Request<T>, Pending<()>) {
        let (reply, pending) = Reply::new();
        (Request::Barrier(reply), pending)
    }

    pub fn fail(self, error: RequestError) {
        match self {
            Request::Command(_, reply) => reply.send(Err(error)),
            Request::Change(_, reply) | Request::Barrier(reply) => reply.send(Err(error)),
        }
    }

    fn size(&self) -> usize {
        if let Request::Command(bytes, _) = self { bytes.len() } else { 0 }
    }

    fn operation(&self) -> Option<Operation> {
        match self {
            Request::Command(bytes, _) => Some(Operation::Command(bytes.clone())),
            Request::Change(change, _) => Some(Operation::Change(*change)),
            Request::Barrier(_) => None,
        }
    }
}

struct Write<T> {
    request: Request<T>,
    since: Duration,
    first_sent: Option<Duration>,
}

struct Barrier {
    reply: Reply<()>,
    since: Duration,
    /// The first read-index query that is sent after the barrier was requested.
    query: u64,
    index: Option<u64>,
}

/// Requests are kept with the time of their submission.
pub(super) struct Requests<T> {
    /// Commands and changes that are not yet applied. They are numbered from `first`.
    writes: VecDeque<Write<T>>,
    first: u64,
    /// How many of `writes` the present leader was sent.
    sent: usize,
    sent_bytes: usize,
    bytes: usize,
    /// How long the last write took after it was sent, if the window was full. [`Requests::shed`] takes it.
    latency: Option<Duration>,
    /// Changes that were accepted, until the Raft configuration shows them.
    changes: Vec<(Duration, Change, Reply<()>)>,
    barriers: VecDeque<Barrier>,
    next_query: u64,
}

impl<T> Requests<T> {
    pub fn new() -> Requests<T> {
        let (writes, changes, barriers) = Default::default();
        Requests {
            writes,
            first: 1,
            sent: 0,
            sent_bytes: 0,
            bytes: 0,
            latency: None,
            changes,
            barriers,
            next_query: 1,
        }
    }

    pub fn push(&mut self, now: Duration, request: Request<T>) {
        let count = self.writes.len() + self.changes.len() + self.barriers.len();
        if count >= MAX_REQUESTS || self.bytes + request.size() > MAX_BYTES {
            return request.fail(RequestError::Busy);
        }
        if let Request::Barrier(reply) = request {
            let query = self.next_query;
            return self.barriers.push_back(Barrier { reply, since: now, query, index: None });
        }
        self.bytes += request.size();
        self.writes.push_back(Write { request, since: now, first_sent: None });
    }

    /// The sequence number of this node's oldest write request that has not completed.
    pub fn floor(&self) -> u64 {
        self.first
    }

    pub fn has_sent_writes(&self) -> bool {
        self.sent > 0
    }

    pub fn sent_bytes(&self) -> usize {
        self.sent_bytes
    }

    pub fn resend(&mut self) {
        (self.sent, self.sent_bytes) = (0, 0);
    }

    /// Refuses the waiting writes that would time out if they were sent now. Under lasting overload each write would
    /// otherwise be sent just before its timeout, and none would succeed.
    pub fn shed(&mut self, now: Duration, timeout: Duration) {
        let Some(latency) = self.latency.take() else { return };
        let is_late = |write: &Write<T>| {
            write.first_sent.is_none()
                && now.saturating_sub(write.since) + latency * 3 / 2 > timeout
        };
        while self.writes.get(self.sent).is_some_and(is_late)
            && let Some(Write { request, .. }) = self.writes.remove(self.sent)
        {
            self.bytes -= request.size();
            request.fail(RequestError::Busy);
        }
    }

    /// The next batch of operations to send to the leader, with the sequence number of the first.
    pub fn next_batch(&mut self, now: Duration) -> Option<(u64, Vec<Operation>)> {
        let (mut operations, limit) = (Vec::new(), WINDOW.min(self.sent_bytes + BATCH_BYTES));
        for write in self.writes.range_mut(self.sent..) {
            if self.sent_bytes >= limit {
                break;
            }
            operations.extend(write.request.operation());
            write.first_sent.get_or_insert(now);
            self.sent_bytes += write.request.size();
        }
        let first = self.first + self.sent as u64;
        self.sent += operations.len();
        (!operations.is_empty()).then_some((first, operations))
    }

    fn pop_write(&mut self) -> Option<(Duration, Request<T>)> {
        let Write { request, since, .. } = self.writes.pop_front()?;
        self.first += 1;
        self.sent = self.sent.saturating_sub(1);
        self.sent_bytes = self.sent_bytes.saturating_sub(request.size());
        self.bytes -= request.size();
        Some((since, request))
    }

    fn measure_latency(&mut self, now: Duration) {
        if let Some(sent) = self.writes.front().and_then(|write| write.first_sent)
            && self.sent_bytes >= WINDOW
        {
            self.latency = Some(now.saturating_sub(sent));
        }
    }

    pub fn applied(&mut self, now: Duration, number: u64, outcome: Outcome<T>) {
        // A lower number has timed out.
        if number != self.first {
            return;
        }
        self.measure_latency(now);
        match (self.pop_write(), outcome) {
            (Some((_, Request::Command(_, reply))), Outcome::Command(output)) => {
                reply.send(Ok(output));
            }
            (Some((since, Request::Change(change, reply))), Outcome::Change(_, result)) => {
                match result {
                    Ok(()) => self.changes.push((since, change, reply)),
                    Err(reason) => reply.send(Err(RequestError::Refused(reason))),
                }
            }
            _ => {}
        }
    }

    /// Fails this node's write requests up to sequence number `last` with `ResultLost`: their effects arrived in a
    /// snapshot, so their results are unavailable.
    pub fn skipped(&mut self, last: u64) {
        while self.first <= last
            && let Some((_, request)) = self.pop_write()
        {
            request.fail(RequestError::ResultLost);
        }
    }

    /// The id of the next Raft read-index query to send, if one is due: for new read barriers, or with `repeat` for all
    /// unanswered ones.
    ///
    /// A repeated query gets a new id, because Raft would otherwise count late confirmations of the old query towards
    /// it.
    pub fn next_query(&mut self, repeat: bool) -> Option<u64> {
        let last = self.barriers.back().filter(|last| last.index.is_none())?;
        if !repeat && last.query < self.next_query {
            return None;
        }
        self.next_query += 1;
        Some(self.next_query - 1)
    }

    pub fn answered(&mut self, query: u64, index: u64) {
        for barrier in self.barriers.iter_mut().take_while(|barrier| barrier.query <= query) {
            barrier.index.get_or_insert(index);
        }
    }

    /// Completes the pending read barriers and membership changes that are satisfied now that the log is applied up to
    /// `applied`.
    pub fn complete(&mut self, applied: u64, roster: &Roster) {
        while self.barriers.front().and_then(|first| first.index).is_some_and(|at| at <= applied)
            && let Some(barrier) = self.barriers.pop_front()
        {
            barrier.reply.send(Ok(()));
        }
        for (.., reply) in self.changes.extract_if(.., |(_, change, _)| roster.is_complete(*change))
        {
            reply.send(Ok(()));
        }
    }

    /// Fails the requests for a replacement that was cancelled, which would otherwise count as complete.
    pub fn cancelled(&mut self, node: u32) {
        let is_meant =
            |change| matches!(change, Change::Add(id, _) | Change::Replace(id, _) if id == node);
        for (.., reply) in self.changes.extract_if(.., |(_, change, _)| is_meant(*change)) {
            reply.send(Err(RequestError::Refused("the replacement was cancelled".to_owned())));
        }
    }

    /// Completes the requests to remove `node`, for a node that learns of its own removal from a peer.
    pub fn complete_removal(&mut self, node: u32) {
        let removal = Change::Remove(node);
        for (.., reply) in self.changes.extract_if(.., |(_, change, _)| *change == removal) {
            reply.send(Ok(()));
        }
    }

    /// Fails all pending requests that were submitted at or before `cutoff`. `error` builds each error; its argument is
    /// the membership change, if the request is one that the cluster has accepted.
    pub fn fail_until(&mut self, cutoff: Duration, error: impl Fn(Option<Change>) -> RequestError) {
        while self.writes.front().is_some_and(|write| write.since <= cutoff)
            && let Some((_, request)) = self.pop_write()
        {
            request.fail(error(None));
        }
        while self.barriers.front().is_some_and(|barrier| barrier.since <= cutoff)
            && let Some(barrier) = self.barriers.pop_front()
        {
            barrier.reply.send(Err(error(None)));
        }
        for (_, change, reply) in self.changes.extract_if(.., |(since, ..)| *since <= cutoff) {
            reply.send(Err(error(Some(change))));
        }
    }
}
