//! Gets the findings of `status` for the controller's alerts. They are collected by a call to this node, so that the
//! work has a process of its own, without real-time priority.

use std::sync::mpsc::channel;
use std::time::Duration;
use std::{io, thread};

use cluster_admin::calls::FINDINGS;
use cluster_client::control::Control;
use cluster_controller::Controller;
use cluster_messages::{Address, Envelope, SubsystemId, Target, ToController};
use cluster_types::threads::inherit;

use super::event_loop::EventLoop;
use super::{Mail, NodeSettings};

const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn attach(
    controller: Controller,
    node: &NodeSettings,
    inside: &EventLoop,
) -> io::Result<Controller> {
    let (control, id, mailbox) = (Control::at(&node.state), node.id, inside.mailbox());
    let (sender, requests) = channel();
    thread::Builder::new().name("assessments".to_owned()).spawn(inherit(move || {
        for () in requests {
            let findings = control.ask(&id.to_string(), (FINDINGS, &()), false, TIMEOUT);
            let body = ToController::Assessed(findings.map_err(|error| error.to_string())).into();
            let subsystem = SubsystemId::Controller;
            let (from, to) = (Address { node: id, subsystem }, Target::Here(subsystem));
            mailbox.put(Mail::Envelope(Box::new(Envelope { from, to, body })));
        }
    }))?;
    Ok(controller.with_assessments(move || _ = sender.send(())))
}
