//! Serves [`cluster_ipc::check`] on the executor's IPC endpoint.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use cluster_ipc::check;
use cluster_messages::{HiddenText, Now, Outputs, RelayAnswer, RelayedClient, SubsystemId};
use lrm::executor::RunId;
use lrm::invocation::CommandLine;
use lrm::operation::ResourceId;

use super::LocalExecutor;

#[derive(Default)]
pub(super) struct Checks {
    /// The binary that has the subcommand.
    pub program: Option<PathBuf>,
    privileged: BTreeSet<u64>,
    /// The client and the number of its request; `None` once it has disconnected.
    running: BTreeMap<RunId, Option<(u64, i32)>>,
}

impl Checks {
    /// Returns whether the message was a request for a check.
    pub fn handle(
        &mut self,
        now: Now,
        local: &mut impl LocalExecutor,
        message: &RelayedClient,
        out: &mut Outputs,
    ) -> bool {
        match message {
            RelayedClient::Connected { client, privileged, .. } => {
                self.privileged.extend(privileged.then_some(client));
            }
            RelayedClient::Began => self.disconnect(now, local, |_| true),
            RelayedClient::Gone { client } => self.disconnect(now, local, |it| it == *client),
            RelayedClient::Said { client, number, text, .. } => {
                let program = self.program.as_ref().filter(|_| self.privileged.contains(client));
                let Some((program, (resource, input))) = program.zip(check::parse(&text.0)) else {
                    return false;
                };
                local.speak(now, &mut |core, _| {
                    let command = CommandLine {
                        path: program.clone(),
                        arguments: vec![check::SUBCOMMAND.to_owned()],
                        environment: vec![("NOTIFY_SOCKET".to_owned(), None)],
                        input: input.into(),
                    };
                    match core.start_check(ResourceId::new(resource).ok(), command) {
                        Some(run) => drop(self.running.insert(run, Some((*client, *number)))),
                        None => respond((*client, *number), check::BUSY.to_owned(), out),
                    }
                });
                return true;
            }
        }
        false
    }

    fn disconnect(
        &mut self,
        now: Now,
        local: &mut impl LocalExecutor,
        is_gone: impl Fn(u64) -> bool,
    ) {
        self.privileged.retain(|client| !is_gone(*client));
        for (run, request) in &mut self.running {
            if request.take_if(|(client, _)| is_gone(*client)).is_some() {
                local.speak(now, &mut |core, now| core.cancel_check(now, *run));
            }
        }
    }

    /// Sends the results of finished checks.
    pub fn answer(&mut self, now: Now, local: &mut impl LocalExecutor, out: &mut Outputs) {
        if self.running.is_empty() {
            return;
        }
        local.speak(now, &mut |core, _| {
            while let Some((run, result)) = core.poll_check() {
                if let Some(request) = self.running.remove(&run).flatten() {
                    let failed = |reason| format!("{}{reason}", check::FAILED);
                    respond(request, result.unwrap_or_else(failed), out);
                }
            }
        });
    }
}

fn respond((client, number): (u64, i32), text: String, out: &mut Outputs) {
    out.here(SubsystemId::Clients, RelayAnswer::Respond { client, number, text: HiddenText(text) });
}
