//! Runs the [calls](crate::messaging::calls) that this node receives. Each answering process gets a thread, so that it cannot
//! delay the ring.

use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};
use std::{io, thread};

use agent_process::{Command, End, Launcher, LeftBehind, Process, Stream, Turn};
use cluster_ipc::control::Response;
use cluster_ipc::control::calls::text;
use cluster_ipc::control::server::Caller;
use cluster_types::threads::inherit;
use mio::{Events, Poll, Token, Waker};

use super::{NodeSettings, RingLoop};
use crate::messaging::calls::{Action, Answer, CallError, Here, MAX_PAYLOAD, Origin, SUBCOMMAND};

/// The memory of messaging is locked.
const STACK: usize = 256 << 10;
const HANDLER_STACK: usize = 2 << 20;
/// Most characters of a failed process's error output that are passed on.
const MAX_REASON: usize = 2000;

/// Answers a request in this process, with what the answering process would print.
pub type CallHandler = Arc<dyn Fn(&Here, &[u8]) -> Vec<u8> + Send + Sync>;

pub(super) struct CallRunner {
    handler: Option<CallHandler>,
    waker: Arc<Waker>,
    sender: Sender<(Origin, Answer)>,
    finished: Receiver<(Origin, Answer)>,
}

impl CallRunner {
    pub fn new(waker: Arc<Waker>, handler: Option<CallHandler>) -> CallRunner {
        let (sender, finished) = channel();
        CallRunner { handler, waker, sender, finished }
    }

    fn start(&self, origin: Origin, job: Job) -> io::Result<()> {
        let (sender, waker) = (self.sender.clone(), self.waker.clone());
        let handler = self.handler.clone();
        let stack = if handler.is_some() { HANDLER_STACK } else { STACK };
        let run = move || {
            let answer = match handler {
                Some(handler) => Ok(handler(&job.here, &job.payload)),
                None => job.run().unwrap_or_else(|error| Err(not_started(&error))),
            };
            // These fail only when the loop has exited.
            let _ = sender.send((origin, answer));
            let _ = waker.wake();
        };
        thread::Builder::new()
            .name("call".to_owned())
            .stack_size(stack)
            .spawn(inherit(run))
            .map(drop)
    }
}

impl RingLoop {
    pub(super) fn serve_calls(&mut self) {
        for (origin, answer) in self.calls.finished.try_iter() {
            self.messaging.answer_call(origin, answer);
        }
        while let Some(action) = self.messaging.poll_call() {
            match action {
                Action::Answer(ticket, answer) => {
                    self.control.respond(Caller(ticket), &Response::Call(text(answer)));
                }
                Action::Run { origin, timeout, payload } => {
                    let job = Job::new(&self.running.node, payload, timeout);
                    if let Err(error) = self.calls.start(origin, job) {
                        self.messaging.answer_call(origin, Err(not_started(&error)));
                    }
                }
            }
        }
    }
}

fn not_started(error: &io::Error) -> CallError {
    CallError::Failed(format!("failed to run the request: {error}"))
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
        if let Some(end) = process.try_reap(LeftBehind::RunsOn)? {
            return Ok(Some(end));
        }
        let Some(left) = deadline.checked_duration_since(Instant::now()) else { return Ok(None) };
        match poll.poll(&mut events, Some(if has_more { Duration::ZERO } else { left })) {
            Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
            _ => {}
        }
    }
}
