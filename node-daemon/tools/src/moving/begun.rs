//! A move in progress. It is recorded on disk until the cluster manages its resources again, so that either command
//! can finish an interrupted one.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use anstream::println;
use cib_model::Document;
use cib_model::scalar::is_true;
use cluster_configuration::settings::default_state;
use serde::{Deserialize, Serialize};

use super::machines::{Machine, for_all, quoted};
use super::picture::Picture;
use super::stacks::{Stack, Units};
use super::{MAINTENANCE, carried, cib, forecast, holds, look, wait};
use crate::source;

/// Seconds after which a node switches by itself, in case the command was interrupted.
const ALONE_AFTER: u32 = 60;
/// The transient unit for that.
const TIMER: &str = "understudy-move";

/// Stored as JSON. Earlier releases wrote only the first three fields.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// What ran at the beginning.
    pub before: Picture,
    /// Node, name and value of the transient attributes.
    attributes: Vec<(String, String, String)>,
    /// The value of `maintenance-mode` at the beginning.
    maintenance: Option<String>,
    /// See [`carried::status`].
    #[serde(default)]
    status: Option<String>,
    /// The permanent attribute `standby`, by node.
    #[serde(default)]
    standby: BTreeMap<String, Option<String>>,
    /// By machine.
    #[serde(default)]
    pub units: BTreeMap<String, Units>,
}

fn place() -> PathBuf {
    default_state().join("move.json")
}

impl Move {
    pub fn plan(before: Picture, cib: &Document, units: BTreeMap<String, Units>) -> Move {
        let maintenance = carried::option(cib, MAINTENANCE).map(str::to_owned);
        let mut planned = Move { maintenance, units, ..Move::default() };
        planned.record(before, cib);
        planned
    }

    fn record(&mut self, before: Picture, cib: &Document) {
        let standby =
            |node: &String| (node.clone(), carried::standby(cib, node).map(str::to_owned));
        self.standby = before.online.iter().chain(&before.remote).map(standby).collect();
        self.attributes = carried::attributes(cib);
        self.status = carried::status(cib, |node| before.is_online(node));
        self.before = before;
    }

    /// The move that was interrupted, if there is one.
    pub fn interrupted() -> Result<Option<Move>, String> {
        let path = place();
        let named = |error: String| format!("{}: {error}", path.display());
        match fs::read(&path) {
            Ok(text) => serde_json::from_slice(&text).map(Some).map_err(|e| named(e.to_string())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(named(error.to_string())),
        }
    }

    fn save(&self) -> Result<(), String> {
        let text = serde_json::to_vec(self).map_err(|error| error.to_string())?;
        let directory = fs::DirBuilder::new().recursive(true).mode(0o750).create(default_state());
        let written = directory.and_then(|()| source::write(&place(), &text));
        written.map_err(|error| format!("{}: {error}", place().display()))
    }

    /// Turns maintenance mode on, and records the state in which the cluster comes to rest.
    pub fn begin(&mut self, here: &Machine) -> Result<(), String> {
        self.save()?;
        println!("Turning maintenance mode on.");
        let at_rest = freeze(here).and_then(|()| here.run("timeout 60 crm_resource --wait"));
        if let Err(error) = at_rest {
            self.finish(here)?;
            return Err(error);
        }
        self.record(look(here)?, &cib(here)?);
        self.save()
    }

    /// Switches the stacks, and switches back if the new one does not work.
    pub fn carry_out(
        &self,
        machines: &[Machine],
        here: &Machine,
        from: &Stack,
        to: &Stack,
    ) -> Result<(), String> {
        let Err(error) = self.switch(machines, here, from, to) else {
            return self.hand_over(here, to);
        };
        println!("{error}\nGoing back to {}.", from.name);
        self.switch(machines, here, to, from).map_err(|second| {
            format!(
                "{error}\n{second}\nThe resources keep running, but no cluster manages them. Fix the cause, then run \
                 `node-daemon adopt` or `node-daemon release` on this node"
            )
        })?;
        self.hand_over(here, from)?;
        Err(error)
    }

    /// Makes all nodes run `to`, in maintenance mode, with its fence devices and connections.
    fn switch(
        &self,
        machines: &[Machine],
        here: &Machine,
        from: &Stack,
        to: &Stack,
    ) -> Result<(), String> {
        // A stack that stops outside maintenance mode stops its resources.
        if cib(here).is_ok() {
            freeze(here)?;
        }
        let cancel = format!("systemctl stop {TIMER}.timer 2>/dev/null; true");
        let cancelled = for_all(machines, |machine| machine.run(&cancel));
        let others: Vec<&Machine> =
            machines.iter().filter(|machine| machine.run(to.runs).is_err()).collect();
        cancelled?;
        let start = |machine: &Machine| {
            to.start(&self.units.get(&machine.name).cloned().unwrap_or_default())
        };
        for_all(&others, |machine| {
            let alone = format!("{} || {{ {}; {}; }}", to.runs, from.stop(), start(machine));
            // In a file, because systemd corrupts a `;` in the command of a transient unit when it reloads.
            let arm = format!(
                "cat >/run/{TIMER}.sh && systemd-run --quiet --collect --unit {TIMER} \
                 --on-active {ALONE_AFTER} --timer-property AccuracySec=1s sh /run/{TIMER}.sh"
            );
            machine.run_with_input(&arm, &alone)
        })?;
        println!("Stopping {} on all nodes.", from.name);
        for_all(&others, |machine| machine.run(&from.stop()))?;
        println!("Starting {} on all nodes.", to.name);
        for_all(&others, |machine| machine.run(&start(machine)))?;
        for_all(&others, |machine| machine.run(&cancel))?;
        wait("all nodes are online", || {
            Ok(self.before.online.difference(&look(here)?.online).cloned().collect())
        })?;
        self.restore(here, |node| !self.before.remote.contains(node))?;
        if let Some(status) = &self.status {
            here.run_with_input("cibadmin --modify --scope status --xml-pipe", status)?;
        }
        self.probe_missing(here);
        self.start_built_in(here)
    }

    /// Repeats the probes that failed or missed a resource. They may have run before the attributes were restored, and some
    /// agents depend on those. What stays missing is reported at the end.
    fn probe_missing(&self, here: &Machine) {
        let _ = here.run("timeout 60 crm_resource --wait");
        let Ok(now) = look(here) else { return };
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
    fn restore(&self, here: &Machine, on: impl Fn(&str) -> bool) -> Result<(), String> {
        let set = |node: &str, lifetime: &str, name: &str, value: Option<&str>| {
            let change =
                value.map_or("--delete".into(), |value| format!("--update={}", quoted(value)));
            let [node, name] = [node, name].map(quoted);
            here.run(&format!(
                "crm_attribute --node={node} --lifetime={lifetime} --name={name} {change}"
            ))
        };
        for (node, name, value) in self.attributes.iter().filter(|(node, _, _)| on(node)) {
            if self.before.is_online(node) {
                set(node, "reboot", name, Some(value))?;
            }
        }
        let cib = cib(here)?;
        for (node, value) in self.standby.iter().filter(|(node, _)| on(node)) {
            if carried::standby(&cib, node) != value.as_deref() {
                set(node, "forever", "standby", value.as_deref())?;
            }
        }
        Ok(())
    }

    /// Starts the fence devices and connections that ran before: see [`holds`].
    fn start_built_in(&self, here: &Machine) -> Result<(), String> {
        let missing = || -> Result<Vec<String>, String> {
            let now = look(here)?;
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
            wait("the resources on cluster nodes are probed", || {
                // One that died meanwhile is reported at the end.
                here.run("timeout 60 crm_resource --wait")?;
                forecast::of_leaving_maintenance(cib(here)?, &self.before, source::now())
            })?;
            here.run(&format!("crm_attribute --name {MAINTENANCE} --update false"))?;
            wait("fence devices and remote connections are started", missing)
        });
        started.and(freeze(here))
    }

    /// Lets the stack manage the resources, once it has found them all and would leave them alone.
    fn hand_over(&self, here: &Machine, stack: &Stack) -> Result<(), String> {
        let ready =
            wait("all resources are found running", || Ok(self.before.missing_in(&look(here)?)));
        let ready =
            ready.and_then(|()| self.restore(here, |node| self.before.remote.contains(node)));
        let stays = is_true(self.maintenance.as_deref());
        let ready = ready.and_then(|()| match stays {
            true => Ok(()),
            false => wait("the scheduler has nothing to change", || {
                forecast::of_leaving_maintenance(cib(here)?, &self.before, source::now())
            }),
        });
        ready.map_err(|error| {
            format!(
                "{error}\nMaintenance mode stays on. To let {} act on this state:\n    \
                 crm_attribute --name {MAINTENANCE} --delete && rm {}",
                stack.name,
                place().display()
            )
        })?;
        self.finish(here)?;
        println!("{} now manages all {} resources.", stack.name, self.before.running.len());
        Ok(())
    }

    fn finish(&self, here: &Machine) -> Result<(), String> {
        here.run(&match &self.maintenance {
            Some(value) => format!("crm_attribute --name {MAINTENANCE} --update {}", quoted(value)),
            None => format!("crm_attribute --name {MAINTENANCE} --delete"),
        })?;
        fs::remove_file(place()).map_err(|error| format!("{}: {error}", place().display()))
    }
}

/// Turns maintenance mode on, and then removes the holds.
fn freeze(here: &Machine) -> Result<(), String> {
    let cib = cib(here)?;
    if !is_true(carried::option(&cib, MAINTENANCE)) {
        here.run(&format!("crm_attribute --name {MAINTENANCE} --update true"))?;
        if !look(here)?.in_maintenance {
            return Err(format!("{MAINTENANCE} cannot be turned on: another setting overrides it"));
        }
    }
    if holds::are_in(&cib) {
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
        let read: Move = serde_json::from_str(text).unwrap();
        assert_eq!((read.before.running.len(), read.attributes.len()), (1, 1));
    }
}
