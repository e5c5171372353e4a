//! A migration in progress. It is recorded on disk until the cluster manages its resources again, so that either command
//! can finish an interrupted one.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use cib_model::Document;
use cib_model::scalar::is_true;
use cib_model::settings::{Editor, Scope};
use cluster_configuration::settings::default_state;
use cluster_types::files::AtomicFile;
use serde::{Deserialize, Serialize};

use super::hosts::{Host, for_all};
use super::snapshot::Snapshot;
use super::stacks::{Stack, Units};
use super::{Error, Event, MAINTENANCE, carried, cib, forecast, holds, snapshot, wait};
use crate::shell::quoted;

/// Seconds after which a node switches by itself, in case the command was interrupted.
const ALONE_AFTER: u32 = 60;
/// The transient unit for that.
const TIMER: &str = "understudy-move";

/// Stored as JSON. Earlier releases wrote only the first three fields.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Migration {
    /// What ran at the beginning.
    pub before: Snapshot,
    /// Node, name and value of the transient attributes.
    attributes: Vec<(String, String, String)>,
    /// The administrator's value of `maintenance-mode` at the beginning, apart from rules.
    maintenance: Option<String>,
    /// See [`carried::status`].
    #[serde(default)]
    status: Option<String>,
    /// The permanent attribute `standby`, by node. `PCMK_node_start_state` sets it at each start.
    #[serde(default)]
    standby: BTreeMap<String, Option<String>>,
    /// By host.
    #[serde(default)]
    pub units: BTreeMap<String, Units>,
}

pub fn file() -> PathBuf {
    default_state().join("move.json")
}

impl Migration {
    pub fn plan(before: Snapshot, cib: &Document, units: BTreeMap<String, Units>) -> Migration {
        let maintenance = own_value(cib, Scope::Cluster, MAINTENANCE);
        let mut planned = Migration { maintenance, units, ..Migration::default() };
        planned.record(before, cib);
        planned
    }

    fn record(&mut self, before: Snapshot, cib: &Document) {
        let standby = |node: &String| (node.clone(), own_value(cib, Scope::Node(node), "standby"));
        self.standby = before.online.iter().chain(&before.remote).map(standby).collect();
        self.attributes = carried::attributes(cib);
        self.status = carried::status(cib, |node| before.is_online(node));
        self.before = before;
    }

    /// The migration that was interrupted, if there is one.
    pub fn interrupted() -> io::Result<Option<Migration>> {
        match fs::read(file()) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            text => Ok(Some(serde_json::from_slice(&text?)?)),
        }
    }

    fn save(&self) -> io::Result<()> {
        fs::DirBuilder::new().recursive(true).mode(0o750).create(default_state())?;
        AtomicFile::new(&file()).write(&serde_json::to_vec(self)?)
    }

    /// Turns maintenance mode on, and records the state in which the cluster comes to rest.
    pub fn begin(&mut self, here: &Host, on_event: &mut dyn FnMut(Event)) -> Result<(), Error> {
        self.save()?;
        on_event(Event::EnteringMaintenance);
        let at_rest = freeze(here).and_then(|()| here.run("timeout 60 crm_resource --wait"));
        if let Err(error) = at_rest {
            self.finish(here)?;
            return Err(error);
        }
        self.record(snapshot(here)?, &cib(here)?);
        Ok(self.save()?)
    }

    /// Switches the stacks, and switches back if the new one does not work.
    pub fn execute(
        &self,
        hosts: &[Host],
        here: &Host,
        from: &Stack,
        to: &Stack,
        on_event: &mut dyn FnMut(Event),
    ) -> Result<(), Error> {
        let Err(error) = self.switch(hosts, here, from, to, on_event) else {
            return self.hand_over(here, to, on_event);
        };
        on_event(Event::RollingBack { stack: from.name, reason: error.to_string() });
        if let Err(rollback) = self.switch(hosts, here, to, from, on_event) {
            return Err(Error::RollbackFailed { error: error.into(), rollback: rollback.into() });
        }
        self.hand_over(here, from, on_event)?;
        Err(error)
    }

    /// Makes all nodes run `to`, in maintenance mode, with its fence devices and connections.
    fn switch(
        &self,
        hosts: &[Host],
        here: &Host,
        from: &Stack,
        to: &Stack,
        on_event: &mut dyn FnMut(Event),
    ) -> Result<(), Error> {
        // A stack that stops outside maintenance mode stops its resources.
        if cib(here).is_ok() {
            freeze(here)?;
        }
        let cancel = format!("systemctl stop {TIMER}.timer 2>/dev/null; true");
        let cancelled = for_all(hosts, |host| host.run(&cancel));
        let others: Vec<&Host> = hosts.iter().filter(|host| host.run(to.runs).is_err()).collect();
        cancelled?;
        let start =
            |host: &Host| to.start(&self.units.get(&host.name).cloned().unwrap_or_default());
        for_all(&others, |host| {
            let alone = format!("{} || {{ {}; {}; }}", to.runs, from.stop(), start(host));
            // In a file, because systemd corrupts a `;` in the command of a transient unit when it reloads.
            let arm = format!(
                "cat >/run/{TIMER}.sh && systemd-run --quiet --collect --unit {TIMER} \
                 --on-active {ALONE_AFTER} --timer-property AccuracySec=1s sh /run/{TIMER}.sh"
            );
            host.run_with_input(&arm, &alone)
        })?;
        on_event(Event::Stopping(from.name));
        for_all(&others, |host| host.run(&from.stop()))?;
        on_event(Event::Starting(to.name));
        for_all(&others, |host| host.run(&start(host)))?;
        for_all(&others, |host| host.run(&cancel))?;
        wait("all nodes are online", on_event, || {
            Ok(self.before.online.difference(&snapshot(here)?.online).cloned().collect())
        })?;
        self.restore(here, |node| !self.before.remote.contains(node))?;
        if let Some(status) = &self.status {
            here.run_with_input("cibadmin --modify --scope status --xml-pipe", status)?;
        }
        self.probe_missing(here);
        self.start_built_in(here, on_event)
    }

    /// Repeats the probes that failed or missed a resource. They may have run before the attributes were restored, and some
    /// agents depend on those. What stays missing is reported at the end.
    fn probe_missing(&self, here: &Host) {
        let _ = here.run("timeout 60 crm_resource --wait");
        let Ok(now) = snapshot(here) else { return };
        let has_failed = |id| now.failed.contains(id) && !self.before.failed.contains(id);
        let before = self.before.running.iter();
        let missing = before.filter(|it| !now.running.contains(it) || has_failed(&it.0));
        for (id, _, node) in missing.filter(|(_, _, node)| now.online.contains(node)) {
            let [id, node] = [id, node].map(|name| quoted(name));
            let _ =
                here.run(&format!("crm_resource --refresh --force --resource={id} --node={node}"));
        }
    }

    /// Restores the attributes of some nodes.
    fn restore(&self, here: &Host, on: impl Fn(&str) -> bool) -> Result<(), Error> {
        for (node, name, value) in self.attributes.iter().filter(|(node, _, _)| on(node)) {
            if self.before.is_online(node) {
                let [node, name, value] = [node, name, value].map(|word| quoted(word));
                here.run(&format!(
                    "crm_attribute --node={node} --lifetime=reboot --name={name} --update={value}"
                ))?;
            }
        }
        let mut standby = self.standby.iter().filter(|(node, _)| on(node));
        standby.try_for_each(|(node, value)| {
            write(here, Scope::Node(node), "standby", value.as_deref())
        })
    }

    /// Starts the fence devices and connections that ran before: see [`holds`].
    fn start_built_in(&self, here: &Host, on_event: &mut dyn FnMut(Event)) -> Result<(), Error> {
        let missing = || -> Result<Vec<String>, Error> {
            let now = snapshot(here)?;
            let devices = self.before.built_in_ids();
            let devices =
                devices.difference(&now.built_in_ids()).map(|id| (*id).to_owned()).collect();
            let nodes = self.before.remote.difference(&now.remote).cloned().collect();
            Ok(if self.before.remote.is_subset(&now.remote) { devices } else { nodes })
        };
        if missing()?.is_empty() {
            return Ok(());
        }
        let fragment = holds::add(&mut cib(here)?, &self.before);
        let started = here.run_with_input("cibadmin --modify --xml-pipe", &fragment.to_xml());
        let started = started.and_then(|_| {
            wait("the resources on cluster nodes are probed", on_event, || {
                // One that died meanwhile is reported at the end.
                here.run("timeout 60 crm_resource --wait")?;
                forecast::of_leaving_maintenance(cib(here)?, &self.before, cluster_client::now())
            })?;
            write(here, Scope::Cluster, MAINTENANCE, Some("false"))?;
            wait("fence devices and remote connections are started", on_event, missing)
        });
        started.and(freeze(here))
    }

    /// Lets the stack manage the resources, once it has found them all and would leave them alone.
    fn hand_over(
        &self,
        here: &Host,
        stack: &Stack,
        on_event: &mut dyn FnMut(Event),
    ) -> Result<(), Error> {
        let ready = wait("all resources are found running", on_event, || {
            Ok(self.before.missing_in(&snapshot(here)?))
        });
        let ready =
            ready.and_then(|()| self.restore(here, |node| self.before.remote.contains(node)));
        let stays = is_true(self.maintenance.as_deref());
        let ready = ready.and_then(|()| match stays {
            true => Ok(()),
            false => wait("the scheduler has nothing to change", on_event, || {
                forecast::of_leaving_maintenance(cib(here)?, &self.before, cluster_client::now())
            }),
        });
        ready
            .map_err(|error| Error::LeftInMaintenance { error: error.into(), stack: stack.name })?;
        self.finish(here)?;
        on_event(Event::Managed { stack: stack.name, resources: self.before.running.len() });
        Ok(())
    }

    fn finish(&self, here: &Host) -> Result<(), Error> {
        write(here, Scope::Cluster, MAINTENANCE, self.maintenance.as_deref())?;
        Ok(fs::remove_file(file())?)
    }
}

fn own_value(cib: &Document, scope: Scope<'_>, name: &str) -> Option<String> {
    Editor::unconditional(cib).own_value(scope, name).map(str::to_owned)
}

/// Sets or removes the administrator's value with the tools of the running stack.
fn write(here: &Host, scope: Scope<'_>, name: &str, value: Option<&str>) -> Result<(), Error> {
    let mut editor = Editor::unconditional(&cib(here)?);
    let edited = match value {
        _ if editor.own_value(scope, name) == value => Ok(()),
        Some(value) => editor.set(scope, name, value),
        None => editor.unset(scope, name),
    };
    edited.map_err(io::Error::other)?;
    for line in editor.command_lines() {
        here.run(&Vec::from_iter(line.iter().map(|word| quoted(word))).join(" "))?;
    }
    Ok(())
}

/// Turns maintenance mode on, also during a maintenance window, which may end. Then removes the holds.
fn freeze(here: &Host) -> Result<(), Error> {
    write(here, Scope::Cluster, MAINTENANCE, Some("true"))?;
    // The running stack has the last word, because Pacemaker 2 orders sets with equal scores differently.
    if !snapshot(here)?.in_maintenance {
        return Err(Error::MaintenanceOverridden);
    }
    if holds::are_in(&cib(here)?) {
        here.run(&format!("cibadmin --delete-all --force --xpath {}", quoted(&holds::xpath())))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_of_an_earlier_release_is_read() {
        let text = r#"{"before":{"online":["a"],"running":[["web","Started","a"]]},
                       "attributes":[["a","master-db","10"]],"maintenance":null}"#;
        let read: Migration = serde_json::from_str(text).unwrap();
        assert_eq!((read.before.running.len(), read.attributes.len()), (1, 1));
    }
}
