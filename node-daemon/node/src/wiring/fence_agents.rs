//! Runs the fence agents of a node: programs, and the [`FenceDevice`]s of a program that embeds it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;

use cluster_messages::Now;
use cluster_subsystems::fencer::{FenceAgents, RealAgents};
use cluster_types::threads::inherit;
use fencing::agent::{Action, Metadata};
use fencing::executor::{AgentRun, RunId};
use fencing::name::{AgentName, DeviceId};
use fencing::outcome::{ExecutionStatus, Outcome, exit};
use fencing::process::{Finished, SecretStore, redactor};
use lrm::in_process::call;
use mio::event::Event;
use mio::unix::pipe;
use mio::{Interest, Registry, Token};

use crate::{Context, FenceDevice};

/// Above the tokens of agent processes.
const RETURNED: Token = Token(usize::MAX - 1);
pub(crate) const METADATA: &str = "<resource-agent name='rust'><parameters><parameter name='plug'/></parameters><actions>\
    <action name='on'/><action name='off'/><action name='reboot'/><action name='monitor'/></actions></resource-agent>";

/// A device and the target of a call, if it has one.
type Subject = (DeviceId, Option<String>);
type Returned = (RunId, Subject, Outcome);

pub(super) struct AllAgents {
    node: String,
    programs: RealAgents,
    devices: BTreeMap<String, Arc<dyn FenceDevice>>,
    secrets: SecretStore,
    /// A call cannot be interrupted, so this limits the threads that hang.
    busy: BTreeSet<Subject>,
    /// The calls that have neither returned nor timed out.
    deadlines: BTreeMap<RunId, Duration>,
    returned: (Sender<Returned>, Receiver<Returned>),
    /// A poll has only one waker, and the mailbox has that.
    wake: (Arc<pipe::Sender>, Arc<pipe::Receiver>),
    finished: Vec<Finished>,
}

fn failed(reason: String) -> Outcome {
    Outcome::failed(ExecutionStatus::Done, exit::ERROR, reason)
}

impl AllAgents {
    pub fn new(
        node: &str,
        programs: RealAgents,
        devices: BTreeMap<String, Arc<dyn FenceDevice>>,
        secrets: SecretStore,
        registry: &Registry,
    ) -> io::Result<AllAgents> {
        let (sender, mut receiver) = pipe::new()?;
        registry.register(&mut receiver, RETURNED, Interest::READABLE)?;
        let (busy, deadlines, finished) = Default::default();
        let (node, returned, wake) = (node.to_owned(), channel(), (sender.into(), receiver.into()));
        Ok(AllAgents {
            node,
            programs,
            devices,
            secrets,
            busy,
            deadlines,
            returned,
            wake,
            finished,
        })
    }

    pub fn ready(&mut self, event: &Event) {
        if event.token() == RETURNED {
            while (&*self.wake.1).read(&mut [0; 64]).is_ok_and(|count| count > 0) {}
        } else {
            self.programs.ready(event);
        }
    }

    fn begin(&mut self, device: Arc<dyn FenceDevice>, run: &AgentRun) -> Result<(), Outcome> {
        let (parameters, revealed) =
            self.secrets.reveal(&run.device, &run.parameters).map_err(|error| {
                Outcome::failed(ExecutionStatus::NoSecrets, exit::ERROR, error.to_string())
            })?;
        let mut context = Context::new(run.device.as_str(), &self.node);
        for (name, value) in parameters.iter() {
            context = context.with_parameter(name, value.expose());
        }
        let target = ["plug", "nodename"].into_iter().find_map(|name| parameters.get(name));
        let target = target.filter(|_| run.action != Action::Monitor).map(str::to_owned);
        let subject = (run.device.clone(), target);
        if self.busy.contains(&subject) {
            return Err(failed("an earlier call of the device has not returned".to_owned()));
        }
        let (id, action, own) = (run.run, run.action, subject.clone());
        // With both ends, a late write raises no SIGPIPE.
        let (returned, wake) = (self.returned.0.clone(), self.wake.clone());
        let work = move || {
            let result = call("fence device", || match (action, own.1.as_deref()) {
                (Action::Off, Some(target)) => device.off(target, &context),
                (Action::Reboot, Some(target)) => device.reboot(target, &context),
                (Action::On, Some(target)) => device.on(target, &context),
                (Action::Monitor, _) => device.monitor(&context),
                _ => Err(format!("a Rust fence device cannot run this {}", action.as_str()).into()),
            });
            let result = result.map_err(|reason| redactor(&parameters, &revealed).apply(reason));
            let _ = returned.send((id, own, result.map_or_else(failed, |()| Outcome::ok())));
            let _ = (&*wake.0).write(&[0]);
            drop(wake);
        };
        let thread = thread::Builder::new().name("fence-device".to_owned()).spawn(inherit(work));
        thread.map_err(|error| failed(format!("failed to start a thread: {error}")))?;
        self.busy.insert(subject);
        Ok(())
    }
}

impl FenceAgents for AllAgents {
    fn run(&mut self, now: Now, run: AgentRun) {
        let Some(device) = self.devices.get(run.agent.as_str()).cloned() else {
            return self.programs.run(now, run);
        };
        match self.begin(device, &run) {
            Ok(()) => _ = self.deadlines.insert(run.run, now.elapsed + run.timeout.duration()),
            Err(outcome) => self.finished.push(Finished::Run(run.run, outcome.into())),
        }
    }

    fn read_metadata(&mut self, now: Now, agent: AgentName) {
        if self.devices.contains_key(agent.as_str()) {
            let metadata = Metadata::parse(METADATA).map_err(|error| error.to_string());
            self.finished.push(Finished::Metadata(agent, metadata));
        } else {
            self.programs.read_metadata(now, agent);
        }
    }

    fn turn(&mut self, now: Now) {
        self.programs.turn(now);
        for (run, subject, outcome) in self.returned.1.try_iter() {
            self.busy.remove(&subject);
            if self.deadlines.remove(&run).is_some() {
                self.finished.push(Finished::Run(run, outcome.into()));
            }
        }
        self.deadlines.retain(|run, deadline| {
            if *deadline <= now.elapsed {
                let outcome =
                    Outcome::timeout("the fence device did not return within its timeout");
                self.finished.push(Finished::Run(*run, outcome.into()));
            }
            *deadline > now.elapsed
        });
    }

    fn take_finished(&mut self) -> Vec<Finished> {
        self.finished.append(&mut self.programs.take_finished());
        std::mem::take(&mut self.finished)
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.deadlines.values().copied().chain(self.programs.poll_timeout()).min()
    }
}
