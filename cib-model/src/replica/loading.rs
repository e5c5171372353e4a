//! Loads the stored CIB, writes changes to disk, and notifies peers when the replica shuts down.

use std::time::Duration;

use super::command::Command;
use super::core::{Output, Replica};
use crate::digest;
use crate::document::Document;
use crate::manager::{prepare_stored, remove_status};
use crate::operation::OperationError;
use crate::schema::claimed;
use crate::validate::conforms;

/// How long to wait until another replica acknowledges that this one stops.
const LAST_WORD: Duration = Duration::from_secs(10);

impl Replica {
    /// Takes over the stored CIB. If it is not valid, the replica refuses all requests.
    pub(super) fn loaded(&mut self, document: Option<Document>) {
        self.fault = None;
        match document {
            None => log::warn!("no usable CIB found on disk; starting with an empty one"),
            Some(document) => self.cib = document,
        }
        if !self.settings.stand_alone {
            remove_status(&mut self.cib);
        }
        prepare_stored(&mut self.cib);
        self.digest = None;
        if !claimed(&self.cib).is_ok_and(|schema| conforms(&self.cib, schema)) {
            self.fault = Some(OperationError::Schema);
            return;
        }
        self.store();
    }

    /// Requests that the configuration is stored.
    pub(super) fn store(&mut self) {
        if !self.storing {
            return;
        }
        let mut document = self.cib.clone();
        let root = document.root_id();
        remove_status(&mut document);
        document.set_attribute(root, "num_updates", "0");
        document.set_attribute(root, "cib-last-written", &self.now.wall.ctime());
        let digest = digest::on_disk(document.root());
        self.emit(Output::Store { document, digest });
    }

    pub(super) fn shut_down(&mut self) {
        self.shutting_down = true;
        self.subscribers.clear();
        if self.settings.stand_alone || self.active_nodes < 2 {
            return self.emit(Output::Exit(0));
        }
        self.exit_at = Some(self.now.monotonic + LAST_WORD);
        let source = Some(self.settings.local.clone());
        self.emit(Output::Broadcast(Command { source, ..Command::new("cib_shutdown_req") }));
    }

    /// Another replica stops, or has acknowledged that this one does.
    pub(super) fn shutdown_notice(&mut self, from: &str, command: &Command) {
        let local = &self.settings.local;
        match &command.reply_to {
            Some(to) if to == local && self.exit_at.is_some() => {
                self.exit_at = None;
                self.emit(Output::Exit(0));
            }
            Some(_) => {}
            None if from == local => {}
            None => {
                let reply = Command {
                    source: Some(local.clone()),
                    reply_to: Some(from.to_owned()),
                    ..Command::new("cib_shutdown_req")
                };
                self.emit(Output::Send { to: from.to_owned(), command: reply });
            }
        }
    }
}
