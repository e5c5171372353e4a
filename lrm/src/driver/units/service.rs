//! A unit together with the other units that make up its service, such as `postgresql.service` and its instances.

use std::time::Duration;

use super::systemctl::Unit;
use crate::outcome::{ExecStatus, OcfExit, Outcome};
use crate::systemd::ManagedUnits;

/// The units that a unit starts.
const PULLED: [&str; 3] = ["Wants", "Requires", "BindsTo"];
/// The units that stop with a unit.
const TIED: [&str; 3] = ["ConsistsOf", "BoundBy", "PropagatesStopTo"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// The unit that the resource names.
    Main,
    /// It starts and stops with the main unit.
    Part,
    /// The main unit is a socket, timer or path that starts it on demand.
    Triggered,
    /// It stops with the main unit, but something else starts it.
    Dependent,
}

/// The main unit comes first. A unit that has a resource of its own is left to that resource.
#[derive(Debug)]
pub(super) struct Service {
    pub(super) units: Vec<(Role, Unit)>,
    /// Whether the main unit only stands for others.
    pub(super) is_wrapper: bool,
}

impl Service {
    /// `None` if systemd does not answer.
    pub(super) fn read(name: &str, managed: &ManagedUnits, limit: Duration) -> Option<Service> {
        Service::around(Unit::show(&[name], limit)?.pop()?, managed, limit)
    }

    pub(super) fn around(main: Unit, managed: &ManagedUnits, limit: Duration) -> Option<Service> {
        let is_wrapper = main.does_nothing(limit)?;
        let (mut units, mut next) = (vec![(Role::Main, main)], 0);
        while let Some((role, unit)) = units.get(next) {
            let mut linked = linked_to(*role, unit);
            if *role == Role::Main && unit.get("Accept") == "yes" {
                // After a reload, the socket no longer lists the instances that serve its connections.
                let pattern = unit.id().replace(".socket", "@*.service");
                let ids = super::systemctl::run(
                    &["show", "--value", "--property=Id"],
                    &[&pattern],
                    limit,
                )?;
                linked.retain(|(_, role)| *role != Role::Triggered);
                linked.extend(ids.split_whitespace().map(|id| (id.to_owned(), Role::Triggered)));
            }
            linked.retain(|(name, _)| {
                !managed.contains(name) && units.iter().all(|(_, known)| known.id() != name)
            });
            let names = Vec::from_iter(linked.iter().map(|(name, _)| &**name));
            units.extend(linked.iter().map(|(_, role)| *role).zip(Unit::show(&names, limit)?));
            next += 1;
        }
        Some(Service { units, is_wrapper })
    }

    pub(super) fn main(&self) -> &Unit {
        &self.units[0].1
    }

    /// The units that must not run on two nodes.
    pub(super) fn own(&self) -> impl Iterator<Item = &Unit> {
        self.units.iter().filter(|(role, _)| *role != Role::Dependent).map(|(_, unit)| unit)
    }

    fn parts(&self) -> impl Iterator<Item = &Unit> {
        self.units.iter().filter(|(role, _)| *role == Role::Part).map(|(_, unit)| unit)
    }

    /// Whether the state of the main unit is all that a start or monitor needs.
    pub(super) fn is_single(&self) -> bool {
        self.parts().next().is_none()
            && !self.is_wrapper
            && self.main().get("TriggeredBy").is_empty()
    }

    pub(super) fn is_changing(&self) -> bool {
        self.parts().any(|part| part.is_changing() && !part.is_restarting())
    }

    /// Why the main unit cannot be a resource: it stands for units that it does not both start and stop.
    pub(super) fn refusal(&self, managed: &ManagedUnits, limit: Duration) -> Option<String> {
        let main = self.main();
        if !self.is_wrapper || self.parts().next().is_some() {
            return None;
        }
        let mut others = main.names(&[&PULLED[..], &TIED].concat());
        others.retain(|name| name.ends_with(".service"));
        if others.is_empty() {
            // systemd knows no instance of a template until something uses it.
            let instance = main.id().replace(".service", "@INSTANCE.service");
            let tied = super::systemctl::run(&["show", "--property=PartOf"], &[&instance], limit);
            others.extend(tied.filter(|it| it.contains(main.id())).map(|_| instance));
        }
        let other = others.iter().find(|name| !managed.contains(name))?;
        Some(format!(
            "{} only stands for other units, and cannot control them; use {other} instead",
            main.id()
        ))
    }

    /// The result for an active main unit, unless its parts are well. A part that never came up is no failure while
    /// others run, because a restart would not help it.
    pub(super) fn fault(&self) -> Option<Outcome> {
        let stays = |part: &&Unit| {
            part.get("LoadState") == "loaded"
                && (part.get("Type") != "oneshot" || part.get("RemainAfterExit") == "yes")
        };
        let was_skipped = |part: &Unit| {
            part.time_of("Condition") > 0 && part.get("ConditionResult") == "no"
                || part.get("Result") == "exec-condition"
        };
        let (up, mut down): (Vec<_>, Vec<_>) = self
            .parts()
            .filter(stays)
            .partition(|part| part.is_active() || part.is_changing() && !part.is_restarting());
        down.retain(|part| !was_skipped(part) || up.is_empty() && self.is_wrapper);
        let required = self.main().names(&["Requires", "BindsTo"]);
        let fatal = down.iter().find(|part| {
            let has_crashed = part.get("ActiveState") == "failed"
                && part.time_of("ActiveEnter") >= part.time_of("InactiveExit");
            has_crashed
                || part.is_restarting() && part.time_of("ActiveEnter") > 0
                || required.iter().any(|name| name == part.id())
                || up.is_empty() && self.main().get("Type") == "oneshot"
        });
        let part = fatal.or(down.first())?;
        let exit = if fatal.is_some() { OcfExit::Error } else { OcfExit::Degraded };
        let state = if part.is_restarting() { "restarting" } else { part.get("ActiveState") };
        let reason = format!("its part {} is {state}", part.id());
        Some(Outcome::new(exit, ExecStatus::Done, reason))
    }

    /// What still runs although the main unit is stopped.
    pub(super) fn remainder(&self) -> Option<String> {
        self.own().find_map(|unit| match unit.is_active() || unit.is_changing() {
            true => Some(format!("{} is {}", unit.id(), unit.get("ActiveState"))),
            false => unit.has_processes().then(|| format!("{} has left processes", unit.id())),
        })
    }
}

fn linked_to(role: Role, unit: &Unit) -> Vec<(String, Role)> {
    let pulled = unit.names(&PULLED);
    let tied = unit.names(&TIED).into_iter().map(|name| match (role, pulled.contains(&name)) {
        (Role::Main, true) => (name, Role::Part),
        (role, true) => (name, role),
        (_, false) => (name, Role::Dependent),
    });
    let triggered = if role == Role::Main { unit.names(&["Triggers"]) } else { Vec::new() };
    let mut linked =
        Vec::from_iter(triggered.into_iter().map(|name| (name, Role::Triggered)).chain(tied));
    linked.sort_by(|one, other| one.0.cmp(&other.0));
    linked.dedup_by(|one, other| one.0 == other.0);
    linked
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRAPPER: &str = "Id=wrapper\nType=oneshot";
    const UP: &str = "ActiveState=active";
    const STOPPED: &str = "ActiveState=inactive";
    const CRASHED: &str =
        "ActiveState=failed\nInactiveExitTimestampMonotonic=1\nActiveEnterTimestampMonotonic=2";
    const BROKEN: &str = "ActiveState=failed\nInactiveExitTimestampMonotonic=1";
    const SKIPPED: &str = "ActiveState=inactive\nConditionResult=no\nConditionTimestampMonotonic=1";

    #[test]
    fn a_part_fails_the_resource_only_if_a_restart_may_help() {
        let (error, degraded) = (Some(OcfExit::Error), Some(OcfExit::Degraded));
        for (main, parts, expected) in [
            (WRAPPER, &[UP, SKIPPED][..], None),
            (WRAPPER, &["ActiveState=inactive\nJob=7"], None),
            (WRAPPER, &[UP, "ActiveState=inactive\nType=oneshot"], None),
            (WRAPPER, &[UP, CRASHED], error),
            (WRAPPER, &[UP, BROKEN], degraded),
            (WRAPPER, &[UP, STOPPED], degraded),
            (WRAPPER, &[BROKEN], error),
            (WRAPPER, &["ActiveState=activating\nSubState=auto-restart"], error),
            (WRAPPER, &[STOPPED], error),
            (WRAPPER, &[SKIPPED], error),
            ("Type=oneshot", &[SKIPPED], None),
            ("Type=simple", &[STOPPED], degraded),
            ("Type=simple\nRequires=1", &[UP, STOPPED], error),
        ] {
            let units = parts.iter().enumerate().map(|(number, text)| {
                (Role::Part, Unit(format!("Id={number}\nLoadState=loaded\n{text}")))
            });
            let all = [(Role::Main, Unit(main.into()))].into_iter().chain(units).collect();
            let service = Service { units: all, is_wrapper: main == WRAPPER };
            assert_eq!(service.fault().map(|it| it.exit), expected, "{main} {parts:?}");
        }
    }

    #[test]
    fn a_part_is_both_started_and_stopped_by_its_unit() {
        let unit =
            Unit("Wants=a b\nRequires=\"c\\\\x2d\"\nConsistsOf=a d\nBoundBy=a \"c\\\\x2d\"".into());
        let linked = |role| format!("{:?}", linked_to(role, &unit));
        assert_eq!(linked(Role::Main), r#"[("a", Part), ("c\\x2d", Part), ("d", Dependent)]"#);
        assert!(!linked(Role::Dependent).contains("Part"));
    }
}
