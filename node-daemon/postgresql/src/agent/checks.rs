//! Names what is outside the supported range: at the start, and at each monitor.

use std::fs;

use super::{Agent, GRACE, attempt};
use crate::error::{Context, Exit, Result};
use crate::host::cluster::Attribute;
use crate::host::command::{Run, SECOND};
use crate::host::data::{fstab_points, is_empty, mount_points};
use crate::host::server::RECOVERY_TARGETS;
use crate::parameters::{Parameters, names_a_node};
use crate::rules::facts::Facts;
use crate::rules::standby_names::StandbyNames;
use crate::rules::{MIB, System};

pub const JOB: &str = "peers";
/// The result of that job, if it is an error.
pub const ACCESS: &str = "access";
/// A promotion creates a WAL segment at once.
const MINIMUM_SPACE: u64 = 48 * MIB;

impl Agent<'_> {
    pub(super) fn validate_host(&self) -> Result {
        let Parameters { bindir, pgdata, config, logfile, user, .. } = self.parameters;
        let require = |holds, reason: String| Exit::NotInstalled.unless(holds, reason);
        let directory = pgdata.display();
        require(
            bindir.join("postgres").exists(),
            format!("{}/postgres is not installed", bindir.display()),
        )?;
        require(self.parameters.group().is_some(), format!("user {user} does not exist"))?;
        let can_log = self.parameters.as_user("touch").arg(logfile).run().is_ok();
        require(can_log, format!("{user} cannot write {}", logfile.display()))?;
        if let Some(problem) = self.start_at_boot().or_else(|| self.missing_mount()) {
            return require(false, problem);
        }
        require(
            self.data.is_empty() || self.data.has("PG_VERSION"),
            format!("{directory} is neither empty nor a database"),
        )?;
        let is_fixed = pgdata.is_symlink()
            || self
                .data
                .mount_point()
                .is_some_and(|point| pgdata.canonicalize().ok() == Some(point));
        require(
            !(self.parameters.rejoin && is_fixed),
            format!(
                "rejoin cannot rename {directory}, which is a link or a mount point: use a directory below it"
            ),
        )?;
        if config.starts_with(pgdata) && !self.data.is_complete() {
            return Ok(());
        }
        let configured = |name| {
            self.settings.value(name).map_err(|error| Exit::NotInstalled.because(error.reason))
        };
        for target in RECOVERY_TARGETS.into_iter().filter(|_| self.data.has("recovery.signal")) {
            let reason = format!(
                "{directory} has recovery.signal and {target}: complete that recovery by hand"
            );
            require(configured(target)?.is_empty(), reason)?;
        }
        let names = StandbyNames::from(configured("synchronous_standby_names")?);
        names_a_node("synchronous_standby_names", |node| names.count == 0 || names.lists(node))
            .or_else(|reason| require(false, format!("{reason}, so every commit would wait")))
    }

    pub(super) fn check_system(&self, own: System, expected: System) -> Result {
        let directory = self.parameters.pgdata.display();
        Exit::Failed.unless(
            own == expected,
            format!("{directory} has database system {own}, but the cluster's is {expected}"),
        )
    }

    fn start_at_boot(&self) -> Option<String> {
        let path = self.parameters.config.with_file_name("start.conf");
        let is_automatic = fs::read_to_string(&path)
            .ok()?
            .lines()
            .any(|line| line.trim_start().starts_with("auto"));
        is_automatic
            .then(|| format!("{} starts PostgreSQL at boot: set it to manual", path.display()))
    }

    /// Otherwise the primary would be cloned onto the file system below.
    pub(super) fn missing_mount(&self) -> Option<String> {
        if !self.data.is_empty() {
            let mut volumes = self.data.volumes().into_iter().map(|name| self.data.path(&name));
            let is_whole = self.data.is_complete() && !self.data.has("backup_label");
            let link = volumes.find(|path| is_whole && path.is_symlink() && is_empty(path))?;
            return Some(format!(
                "{} is empty, so its disk is not mounted or was replaced",
                link.display()
            ));
        }
        let mounted = mount_points();
        let listed =
            fstab_points().into_iter().filter(|point| self.parameters.pgdata.starts_with(point));
        let former = self.state.load().and_then(|state| state.mount_point);
        let (point, source) = listed
            .map(|point| (point, "/etc/fstab".into()))
            .chain(former.map(|point| (point, self.state.path("json"))))
            .find(|(point, _)| !point.canonicalize().is_ok_and(|point| mounted.contains(&point)))?;
        Some(format!(
            "{} is not mounted, but holds the data according to {}",
            point.display(),
            source.display()
        ))
    }

    pub(super) fn lack_of_space(&self) -> Option<String> {
        let full = self
            .data
            .volumes()
            .into_iter()
            .find(|name| self.data.free_space(name) < MINIMUM_SPACE)?;
        Some(format!(
            "less than {} MiB of disk space are free for {}",
            MINIMUM_SPACE / MIB,
            self.data.path(&full).display()
        ))
    }

    pub(super) fn warnings(&self, facts: Option<&Facts>) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.lack_of_space());
        let Some(facts) = facts else { return warnings };
        warnings.extend(self.watch_settings(facts).err().map(|error| error.reason));
        warnings.extend(facts.asynchrony().filter(|_| !self.parameters.asynchronous));
        warnings.extend(facts.unsupported(self.parameters.copies));
        let (names, started) = (&facts.standby_names, self.cluster.values(Attribute::Summary));
        let listed =
            started.keys().filter(|node| **node != self.parameters.node && names.lists(node));
        if started.len() >= self.parameters.copies && listed.count() < names.count {
            warnings.push("synchronous_standby_names lists too few of the other copies".to_owned());
        }
        warnings.extend(self.runtime.get(ACCESS));
        warnings.extend(self.start_at_boot());
        warnings.extend(self.watch_archive(facts));
        if self.runtime.has(ACCESS) || self.runtime.is_due(JOB, GRACE) {
            attempt(self.runtime.spawn(JOB, &[]));
        }
        warnings
    }

    /// Keeps the last valid settings, and lets the server use them for as long as the files have an error.
    pub(super) fn watch_settings(&self, facts: &Facts) -> Result {
        if facts.errors.is_empty() && !self.settings.uses_last_valid() {
            attempt(self.settings.keep_hba(facts.setting("hba_file").as_ref()));
            return self.settings.keep(&facts.configured);
        }
        if self.settings.choose()? {
            self.server.reload();
        }
        let problem =
            "it runs with its last valid settings, because a configuration file has an error";
        Exit::Failed.unless(!self.settings.uses_last_valid(), problem)
    }

    /// An open connection hides a changed password or rule until the next failover. This is a job, because a monitor
    /// that waits for a dead host would delay that failover.
    pub(super) fn check_access(&self) -> Result {
        let check = || {
            let mut peers = self
                .cluster
                .values(Attribute::Score)
                .into_keys()
                .filter(|node| *node != self.parameters.node);
            peers.try_for_each(|node| {
                self.server
                    .check_access(&node)
                    .context(format!("cannot connect to {node} for replication"))
            })
        };
        let again = |_| {
            // The other server may just be changing its role.
            std::thread::sleep(3 * SECOND);
            check()
        };
        match check().or_else(again) {
            Ok(()) => self.runtime.clear(ACCESS),
            Err(error) => self.runtime.set(ACCESS, &error.reason)?,
        }
        Ok(())
    }
}
