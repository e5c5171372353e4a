//! Connects the watcher to the executor and to its event sources.

use std::time::Duration;

use super::Driver;
use crate::operation::ResourceId;
use crate::watch::Command;
#[cfg(feature = "dbus")]
use crate::watch::Target;

impl Driver {
    /// Whether a process, unit, address or mount of the resource is being [watched](crate::watch), so that its loss
    /// would run the resource's monitor early.
    #[must_use]
    pub fn is_watching(&self, resource: &ResourceId) -> bool {
        self.watcher.is_watching(resource)
    }

    /// Passes input to the watcher, and performs the resulting commands.
    pub(super) fn watch(&mut self, input: impl FnOnce(&mut Self, Duration)) {
        let now = self.began.elapsed();
        input(self, now);
        self.drain();
    }

    /// Performs one command of the watcher, or passes it one change. Returns false if there is neither.
    pub(super) fn step_watcher(&mut self) -> bool {
        if let Some(command) = self.watcher.poll_command() {
            self.execute_command(command);
        } else if let Some(id) = self.executor.poll_monitor_change() {
            self.watcher.update(self.began.elapsed(), &id, self.executor.monitored(&id));
        } else {
            return false;
        }
        true
    }

    fn execute_command(&mut self, command: Command) {
        let now = self.now();
        match command {
            Command::Monitor(resource) => self.executor.run_monitor_now(now, &resource),
            Command::Inspect(id, resource, target) => {
                let finding = match target {
                    #[cfg(feature = "dbus")]
                    Target::Unit(unit) => self.systemd.inspect(id, unit),
                    other => self.sources.inspect(id, &resource, other),
                };
                if let Some(finding) = finding {
                    self.watcher.inspected(now.monotonic, id, finding);
                }
            }
            Command::Release(id) => {
                #[cfg(feature = "dbus")]
                self.systemd.release(id);
                self.sources.release(id);
            }
        }
    }
}
