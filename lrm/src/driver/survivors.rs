//! Finds the processes of a killed agent that do not exit. A shell dies at once, while its `dd` may wait for storage.
//!
//! They are only reported. As in Pacemaker, the resource's next operation does not wait for them.

use std::collections::BTreeMap;
use std::time::Duration;

use rustix::process::{Pid, test_kill_process_group};

use super::stat::{Stat, all_pids};
use crate::operation::{Action, ResourceId};

/// From the last signal to the first check, and between checks.
const INTERVAL: Duration = Duration::from_secs(3);
/// Each run of a monitor can leave another group.
const MAX_PER_RESOURCE: usize = 8;

#[derive(Debug)]
struct Group {
    resource: ResourceId,
    action: Action,
    next_check: Duration,
    survivor: Option<u32>,
}

/// The signalled process groups, by their ids.
#[derive(Debug, Default)]
pub(super) struct Survivors(BTreeMap<u32, Group>);

impl Survivors {
    pub(super) fn signalled(
        &mut self,
        now: Duration,
        id: u32,
        resource: &ResourceId,
        action: &Action,
    ) {
        if self.0.values().filter(|group| group.resource == *resource).count() < MAX_PER_RESOURCE {
            let (resource, action) = (resource.clone(), action.clone());
            self.0
                .insert(id, Group { resource, action, next_check: now + INTERVAL, survivor: None });
        }
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.0.values().map(|group| group.next_check).min()
    }

    pub(super) fn check(&mut self, now: Duration) {
        self.0.retain(|id, group| {
            if now < group.next_check {
                return true;
            }
            let is_member = |pid: &u32| Stat::of(*pid).is_some_and(|stat| stat.group == *id);
            let exists = i32::try_from(*id).ok().and_then(Pid::from_raw);
            let exists = exists.is_some_and(|id| test_kill_process_group(id).is_ok());
            let search = || exists.then(|| all_pids().find(is_member))?;
            group.survivor = group.survivor.filter(is_member).or_else(search);
            group.next_check = now + INTERVAL;
            group.survivor.is_some()
        });
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&ResourceId, &Action, u32)> {
        self.0.values().filter_map(|group| Some((&group.resource, &group.action, group.survivor?)))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;

    use super::*;

    #[test]
    fn a_member_of_the_group_is_reported_until_it_exits() {
        let mut child =
            std::process::Command::new("sleep").arg("60").process_group(0).spawn().unwrap();
        let (resource, action) = (ResourceId::new("db").unwrap(), Action::new("monitor").unwrap());
        let mut survivors = Survivors::default();
        survivors.signalled(Duration::ZERO, child.id(), &resource, &action);
        let mut found = |now| {
            survivors.check(now);
            Vec::from_iter(survivors.all().map(|(_, _, pid)| pid))
        };
        assert_eq!([found(INTERVAL / 2), found(INTERVAL)], [vec![], vec![child.id()]]);
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(found(INTERVAL * 2), [0; 0]);
    }
}
