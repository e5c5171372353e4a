//! Writes fencing operations to the node's event log. Unfencing is routine, and is left out.

use cluster_incident::event::Event;
use cluster_mailbox::{FenceVerb, FencingTask, Outputs};
use fencing::agent::Action;
use fencing::fencer::{Notification, Output};

pub(super) fn requested(client: &str, task: &FencingTask, out: &mut Outputs) {
    let target = match task {
        FencingTask::Fence { target, action, by_id: false, .. } if *action != FenceVerb::On => {
            target.clone()
        }
        FencingTask::Confirm { target } => target.clone(),
        _ => return,
    };
    let client = (!client.starts_with("controller.")).then(|| client.to_owned());
    Event::FenceRequested { target, client }.record(out);
}

pub(super) fn output(output: &Output) -> Option<Event> {
    match output {
        Output::Run(run) if matches!(run.action, Action::Off | Action::Reboot) => {
            Some(Event::FenceAgentStarted {
                target: run.parameters.get("nodename")?.to_owned(),
                device: run.device.as_str().to_owned(),
            })
        }
        Output::Notify(Notification::Fenced { result, .. }) if result.action != Action::On => {
            Some(Event::Fenced {
                target: result.target.as_str().to_owned(),
                operation: result.operation.to_string(),
                action: result.action.as_str().to_owned(),
                executor: result.delegate.as_ref().map(|name| name.as_str().to_owned()),
                ok: result.outcome.is_ok(),
            })
        }
        _ => None,
    }
}
