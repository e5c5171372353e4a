//! The two stacks as systemd units, and the commands that stop and start them on one host.

use serde::{Deserialize, Serialize};

use super::Error;
use super::hosts::Host;
use crate::shell::quoted;

/// Connects corosync to the quorum device. This stack has that built in.
const QDEVICE: &str = "corosync-qdevice.service";
/// Units that systemd starts with either stack, or that [`Stack::start`] takes care of.
const PARTS: [&str; 6] = [
    "corosync.service",
    "pacemaker.service",
    "understudy-messaging.service",
    "understudy.service",
    "sbd.service",
    QDEVICE,
];

#[derive(Debug, PartialEq, Eq)]
pub struct Stack {
    pub name: &'static str,
    /// The unit for messaging, and the one for the rest.
    units: [&'static str; 2],
    /// Succeeds where the stack runs.
    pub runs: &'static str,
    /// Succeeds where the stack could start, and prints a line for each warning.
    pub check: &'static str,
    /// Gives Pacemaker's unit names to this stack.
    take_names: &'static str,
}

pub const PACEMAKER: Stack = Stack {
    name: "Pacemaker",
    units: ["corosync.service", "pacemaker.service"],
    runs: "systemctl is-active --quiet pacemaker && ! systemctl is-active --quiet understudy",
    check: "for unit in corosync pacemaker; do \
              test -f /lib/systemd/system/$unit.service && test ! -L /lib/systemd/system/$unit.service || \
              { echo \"$unit is not installed\" >&2; exit 1; }; \
            done; /usr/sbin/corosync -t >&2",
    take_names: "node-daemon install --remove --only names",
};

pub const UNDERSTUDY: Stack = Stack {
    name: "Understudy",
    units: ["understudy-messaging.service", "understudy.service"],
    runs: "systemctl is-active --quiet understudy",
    check: "node-daemon check --only-warnings",
    take_names: "node-daemon install --only names",
};

/// What systemd does around the stack on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Units {
    /// Whether each of the stack's two units starts at boot.
    enabled: [bool; 2],
    /// Running units that systemd stops together with the stack.
    pub dependents: Vec<String>,
    has_quorum_device: bool,
}

impl Default for Units {
    /// For a migration that an earlier release began, which recorded none of this.
    fn default() -> Units {
        Units { enabled: [true; 2], dependents: Vec::new(), has_quorum_device: false }
    }
}

impl Stack {
    /// Reads the state of the units on a host that runs this stack.
    pub fn units_on(&self, host: &Host, has_quorum_device: bool) -> Result<Units, Error> {
        let is_enabled = |unit: &str| {
            let state = host.run(&format!("systemctl show --value -p UnitFileState {unit}"))?;
            Ok::<_, Error>(state.trim() == "enabled")
        };
        let enabled = [is_enabled(self.units[0])?, is_enabled(self.units[1])?];
        let listed = host.run(&format!(
            "systemctl show --value -p RequiredBy -p BoundBy -p ConsistsOf {} {}",
            self.units.join(" "),
            PACEMAKER.units.join(" ")
        ))?;
        let mut dependents: Vec<String> = (listed.split_whitespace())
            .filter(|unit| !PARTS.contains(unit))
            .filter(|unit| host.run(&format!("systemctl is-active -- {}", quoted(unit))).is_ok())
            .map(str::to_owned)
            .collect();
        dependents.sort();
        dependents.dedup();
        Ok(Units { enabled, dependents, has_quorum_device })
    }

    /// The command that stops the stack and keeps it from starting at boot.
    pub fn stop(&self) -> String {
        let [messaging, rest] = self.units;
        format!(
            "systemctl disable --quiet {rest} {messaging} 2>/dev/null; systemctl stop {rest} {messaging}"
        )
    }

    /// The command that starts the stack, with the same state at boot as the other one had.
    pub fn start(&self, units: &Units) -> String {
        let mut started = self.units.to_vec();
        let mut enabled: Vec<&str> = self
            .units
            .into_iter()
            .zip(units.enabled)
            .filter(|(_, on)| *on)
            .map(|(unit, _)| unit)
            .collect();
        if *self == PACEMAKER && units.has_quorum_device {
            started.push(QDEVICE);
            enabled.extend((!enabled.is_empty()).then_some(QDEVICE));
        }
        let mut steps = vec![format!("{} >/dev/null", self.take_names)];
        if !enabled.is_empty() {
            steps.push(format!("systemctl enable --quiet {}", enabled.join(" ")));
        }
        let dependents: Vec<String> = units.dependents.iter().map(|unit| quoted(unit)).collect();
        started.extend(dependents.iter().map(String::as_str));
        steps.push(format!("systemctl start -- {}", started.join(" ")));
        steps.join(" && ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stack_that_did_not_start_at_boot_is_not_enabled() {
        let units = Units { enabled: [false; 2], has_quorum_device: true, ..Units::default() };
        for stack in [PACEMAKER, UNDERSTUDY] {
            assert!(!stack.start(&units).contains("enable"), "{}", stack.name);
        }
    }

    #[test]
    fn only_corosync_needs_a_daemon_for_the_quorum_device() {
        let dependents = vec!["corosync-notifyd.service".to_owned()];
        let units = Units { enabled: [true; 2], dependents, has_quorum_device: true };
        assert!(PACEMAKER.start(&units).ends_with(
            "enable --quiet corosync.service pacemaker.service corosync-qdevice.service && systemctl start -- \
             corosync.service pacemaker.service corosync-qdevice.service corosync-notifyd.service"
        ));
        assert!(!UNDERSTUDY.start(&units).contains("qdevice"));
    }
}
