//! The I/O of [calls between nodes](crate::calls). Each local caller and each answering process gets a
//! thread, so that neither can delay the ring.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::fd::AsRawFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use crate::calls::{
    Action, Answer, CallError, Here, MAX_MADE, MAX_PAYLOAD, MAX_TIMEOUT, Origin, Request,
    SUBCOMMAND, socket,
};
use agent_process::{Command, End, Launcher, LeftBehind, Process, Stream, Turn};
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Registry, Token, Waker};

use super::NodeSettings;
use crate::Messaging;

/// The memory of messaging is locked.
const STACK: usize = 256 << 10;
/// Most characters of a failed process's error output that are passed on.
const MAX_REASON: usize = 2000;

/// From a thread to the ring's loop.
enum Event {
    Call(u64, Request),
    CallerDone(u64),
    Finished(Origin, Answer),
}

#[derive(Clone)]
struct Reporter {
    events: Sender<Event>,
    waker: Arc<Waker>,
}

impl Reporter {
    /// Fails only when the loop has ended.
    fn send(&self, event: Event) {
        let _ = self.events.send(event);
        let _ = self.waker.wake();
    }
}

pub(super) struct CallHost {
    listener: UnixListener,
    path: PathBuf,
    reporter: Reporter,
    events: Receiver<Event>,
    callers: BTreeMap<u64, Sender<Answer>>,
    next_ticket: u64,
}

impl CallHost {
    pub fn open(
        state: &Path,
        registry: &Registry,
        token: Token,
        waker: Arc<Waker>,
    ) -> io::Result<CallHost> {
        let path = socket::path(state);
        // A stale socket. If it stays, `bind` says so.
        let _ = fs::remove_file(&path);
        let listener = UnixListener::bind(&path)?;
        listener.set_nonblocking(true)?;
        registry.register(&mut SourceFd(&listener.as_raw_fd()), token, Interest::READABLE)?;
        let (sender, events) = channel();
        let reporter = Reporter { events: sender, waker };
        // Answers to the calls of an earlier run may still arrive.
        let next_ticket = fastrand::u64(..u64::MAX / 2);
        Ok(CallHost { listener, path, reporter, events, callers: BTreeMap::new(), next_ticket })
    }

    pub fn accept(&mut self) {
        while let Ok((stream, _)) = self.listener.accept() {
            let refusal = match is_privileged(&stream) {
                false => Some(CallError::PermissionDenied),
                true => (self.callers.len() >= MAX_MADE).then_some(CallError::Busy),
            };
            if let Some(refusal) = refusal {
                // A few bytes into an empty buffer: this does not block.
                let _ = socket::send(&stream, &Answer::Err(refusal));
                continue;
            }
            let (ticket, reporter) = (self.next_ticket, self.reporter.clone());
            self.next_ticket += 1;
            let (answer, answers) = channel();
            match spawn(move || serve_caller(&stream, ticket, &reporter, &answers)) {
                Ok(()) => drop(self.callers.insert(ticket, answer)),
                Err(error) => log::warn!("messaging: failed to accept a call: {error}"),
            }
        }
    }

    /// Passes what the threads report to messaging, and does what messaging asks for.
    pub fn serve(&mut self, messaging: &mut Messaging, node: &NodeSettings) {
        for event in self.events.try_iter() {
            match event {
                Event::Call(ticket, request) => messaging.call(ticket, request),
                Event::CallerDone(ticket) => {
                    self.callers.remove(&ticket);
                    messaging.abandon_call(ticket);
                }
                Event::Finished(origin, answer) => messaging.answer_call(origin, answer),
            }
        }
        while let Some(action) = messaging.poll_call() {
            match action {
                Action::Answer(ticket, answer) => {
                    // Its slot is free before the caller can make its next call.
                    if let Some(caller) = self.callers.remove(&ticket) {
                        let _ = caller.send(answer);
                    }
                }
                Action::Run { origin, timeout, payload } => {
                    let (job, reporter) = (Job::new(node, payload, timeout), self.reporter.clone());
                    let run = move || {
                        let answer = job.run().unwrap_or_else(|error| Err(not_started(&error)));
                        reporter.send(Event::Finished(origin, answer));
                    };
                    if let Err(error) = spawn(run) {
                        messaging.answer_call(origin, Err(not_started(&error)));
                    }
                }
            }
        }
    }
}

impl Drop for CallHost {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

fn spawn(work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    thread::Builder::new().name("call".to_owned()).stack_size(STACK).spawn(work).map(drop)
}

fn not_started(error: &io::Error) -> CallError {
    CallError::Failed(format!("failed to run the request: {error}"))
}

/// A call runs with the rights of the other node's daemon, so the mode of the directory alone must not grant it.
fn is_privileged(stream: &UnixStream) -> bool {
    let peer = rustix::net::sockopt::socket_peercred(stream);
    peer.is_ok_and(|peer| peer.uid.is_root() || peer.uid == rustix::process::geteuid())
}

fn serve_caller(stream: &UnixStream, ticket: u64, reporter: &Reporter, answers: &Receiver<Answer>) {
    let answer = match socket::receive(stream) {
        Ok(request) => {
            let timeout = request.timeout.min(MAX_TIMEOUT) + socket::TRANSIT;
            reporter.send(Event::Call(ticket, request));
            answers.recv_timeout(timeout).unwrap_or_else(|error| match error {
                std::sync::mpsc::RecvTimeoutError::Timeout => Err(CallError::Timeout),
                std::sync::mpsc::RecvTimeoutError::Disconnected => Err(CallError::NoLocalNode),
            })
        }
        Err(error) => Err(CallError::Failed(format!("invalid request: {error}"))),
    };
    reporter.send(Event::CallerDone(ticket));
    // The caller may have been interrupted.
    let _ = socket::send(stream, &answer);
}

/// A process that answers a call.
struct Job {
    here: Here,
    environment: Vec<(String, Option<OsString>)>,
    payload: Vec<u8>,
    timeout: Duration,
}

impl Job {
    fn new(node: &NodeSettings, payload: Vec<u8>, timeout: Duration) -> Job {
        let here = Here {
            node: node.name.clone(),
            state: node.state.clone(),
            configuration: node.path().to_owned(),
            ocf_root: node.ocf_root.clone(),
            fence_agents: node.fence_agents.clone(),
        };
        let mut environment = node.environment.clone();
        environment.push(("NOTIFY_SOCKET".to_owned(), None));
        Job { here, environment, payload, timeout }
    }

    fn run(self) -> io::Result<Answer> {
        let input = [&serde_json::to_vec(&self.here)?, &b"\n"[..], &self.payload].concat();
        let command = Command {
            arguments: &[SUBCOMMAND.to_owned()],
            environment: &self.environment,
            input: &input,
            // Still this release after an upgrade has replaced the file.
            ..Command::new(Path::new("/proc/self/exe"))
        };
        // One byte more shows that the answer is too large.
        let mut process = Launcher::new()?.launch(&command, MAX_PAYLOAD + 1)?;
        let scratch = &mut vec![0; 16 << 10];
        let end = match wait(&mut process, Instant::now() + self.timeout, scratch) {
            Ok(Some(end)) => end,
            unfinished => {
                process.end();
                return unfinished.map(|_| Err(CallError::Timeout));
            }
        };
        let (output, errors) = process.into_output(scratch);
        let reason: String = String::from_utf8_lossy(&errors).chars().take(MAX_REASON).collect();
        let failed = |how: String| {
            let text = format!("the process that answers the request {how} {reason}");
            Err(CallError::Failed(text.trim_end().to_owned()))
        };
        Ok(match end {
            End::Exited(0) => Ok(output),
            End::Exited(status) => failed(format!("exited with status {status}.")),
            End::Signaled(signal) => failed(format!("was killed by signal {signal}.")),
        })
    }
}

/// Collects the output of a process until it exits; `None` at the deadline.
fn wait(process: &mut Process, deadline: Instant, scratch: &mut [u8]) -> io::Result<Option<End>> {
    const STREAMS: [Stream; 2] = [Stream::Output, Stream::Error];
    let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(4));
    process.watch_end(poll.registry(), Token(0))?;
    for stream in STREAMS {
        process.watch(stream, poll.registry(), Token(0))?;
    }
    loop {
        let has_more = STREAMS.map(|stream| process.read(stream, scratch)).contains(&Turn::More);
        if let Some(end) = process.reap(LeftBehind::RunsOn) {
            return Ok(Some(end));
        }
        let Some(left) = deadline.checked_duration_since(Instant::now()) else { return Ok(None) };
        match poll.poll(&mut events, Some(if has_more { Duration::ZERO } else { left })) {
            Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
            _ => {}
        }
    }
}
