//! A copy of the CIB that follows the node's notifications over one connection.

use std::time::{Duration, Instant};

use cib_model::operation::{CallOptions, Operation};
use cib_model::patch::{Patch, Versions};
use cib_model::{CibVersion, Document, acl};
use cluster_ipc::server::Authority;

use crate::cib::{Call, Changes, Cib};
use crate::{ClientError, Cluster, Result, Status};

/// After this much silence the versions are compared. A subscription outlives a restart of the CIB
/// manager, which does not notify of the changes in between.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How long a notification may lag behind a version that a check has seen.
const NOTIFICATION_LAG: Duration = Duration::from_millis(500);
/// Most notifications discarded before a reload, so that a busy cluster cannot delay it for ever.
const MAX_DISCARDED: usize = 1_000;

/// How the copy reached its new version.
pub(crate) enum Step {
    /// By one change.
    Next,
    /// Versions may have been skipped.
    Reloaded,
}

pub(crate) struct Replica {
    changes: Changes,
    cib: Cib,
    status: Status,
    /// No ACL restricts this user. Otherwise the copy may lack its version, and is queried again.
    is_unfiltered: bool,
    /// Notifications that the last query already covers may still arrive.
    is_catching_up: bool,
    /// The last check found another version.
    is_behind: bool,
    check_at: Instant,
}

impl Replica {
    pub fn open(cluster: &Cluster) -> Result<Replica> {
        // Subscribing first leaves no gap after the query.
        let changes = Changes::subscribe(&cluster.place, &cluster.name)?;
        let mut cib = cluster.connect_cib()?;
        let status = Status::from_cib(cib.query()?)?;
        let user = Authority::of_system().access_of_user(rustix::process::geteuid().as_raw());
        Ok(Replica {
            changes,
            cib,
            status,
            is_unfiltered: user.is_some_and(|access| acl::is_exempt(&access.user)),
            is_catching_up: true,
            is_behind: false,
            check_at: Instant::now() + CHECK_INTERVAL,
        })
    }

    pub fn status(&self) -> &Status {
        &self.status
    }

    /// Waits for the next version of the CIB; `None` if the deadline passes first. After an error, this copy of the CIB
    /// is unusable and a new one must be opened.
    pub fn advance(&mut self, deadline: Instant) -> Result<Option<Step>> {
        loop {
            let timeout = deadline.min(self.check_at).saturating_duration_since(Instant::now());
            let step = match self.changes.next(timeout) {
                Ok(notification) => self.apply(&notification)?,
                Err(ClientError::Timeout(_)) if Instant::now() >= self.check_at => self.check()?,
                Err(ClientError::Timeout(_)) => None,
                Err(error) => return Err(error.into()),
            };
            if step.is_some() || Instant::now() >= deadline {
                return Ok(step);
            }
        }
    }

    fn apply(&mut self, notification: &str) -> Result<Option<Step>> {
        let Some((patch, source, target)) = read_patch(notification) else { return self.reload() };
        let current = self.status.version();
        if self.is_catching_up && source < target && target <= current {
            return Ok(None);
        }
        if source != current {
            return self.reload();
        }
        if self.is_unfiltered
            && let Ok(cib) = patch.applied(self.status.cib())
        {
            self.status = Status::lazy(cib);
            self.is_catching_up = false;
            self.postpone_check();
            return Ok(Some(Step::Next));
        }
        let step = self.reload()?;
        Ok(step.map(|step| if self.status.version() == target { Step::Next } else { step }))
    }

    fn check(&mut self) -> Result<Option<Step>> {
        // ACLs may hide the version.
        if self.is_behind || !self.is_unfiltered {
            return self.reload();
        }
        let root_only = Call { options: CallOptions::NO_CHILDREN.0, ..Call::default() };
        let root = self.cib.call(Operation::Query, &root_only)?;
        self.postpone_check();
        if root.map(|root| CibVersion::of(root.root(), 0)) != Some(self.status.version()) {
            self.is_behind = true;
            self.check_at = Instant::now() + NOTIFICATION_LAG;
        }
        Ok(None)
    }

    fn postpone_check(&mut self) {
        self.is_behind = false;
        self.check_at = Instant::now() + CHECK_INTERVAL;
    }

    fn reload(&mut self) -> Result<Option<Step>> {
        for _ in 0..MAX_DISCARDED {
            if self.changes.next(Duration::ZERO).is_err() {
                break;
            }
        }
        let status = Status::lazy(self.cib.query()?);
        self.is_catching_up = true;
        self.postpone_check();
        let text = |status: &Status| status.cib().root().to_xml_compact();
        if status.version() == self.status.version() && text(&status) == text(&self.status) {
            return Ok(None);
        }
        self.status = status;
        Ok(Some(Step::Reloaded))
    }
}

/// The patch in a notification, with its source and target version.
fn read_patch(notification: &str) -> Option<(Patch, CibVersion, CibVersion)> {
    let notification = Document::parse(notification).ok()?;
    let root = notification.root();
    if root.attribute("cib_rc").is_some_and(|code| code != "0") {
        return None;
    }
    let patch = Patch::read(root.child("cib_update_result")?.child("diff")?).ok()?;
    let Versions { source, target } = patch.versions?;
    Some((patch, source?, target?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_node::Node;

    const LIMIT: Duration = Duration::from_secs(60);

    #[test]
    fn a_lost_notification_is_detected_with_or_without_a_later_change() {
        let node = Node::start("replica");
        let cluster = Cluster::at(node.place());
        let mut writer = cluster.connect_cib().unwrap();
        let mut replica = Replica::open(&cluster).unwrap();
        for has_later_change in [true, false] {
            writer.call(Operation::Bump, &Call::default()).unwrap();
            // A reload may have left the notification of the previous round.
            let lost = CibVersion::of(writer.query().unwrap().root(), 0);
            while read_patch(&replica.changes.next(LIMIT).unwrap()).unwrap().2 != lost {}
            match has_later_change {
                true => drop(writer.call(Operation::Bump, &Call::default()).unwrap()),
                false => replica.check_at = Instant::now(),
            }
            let step = replica.advance(Instant::now() + LIMIT).unwrap();
            assert!(matches!(step, Some(Step::Reloaded)));
            assert_eq!(replica.status().cib().to_xml(), writer.query().unwrap().to_xml());
        }
    }
}
