//! Restores a base backup from the archive on the client's machine, with PostgreSQL's defaults.

use std::collections::BTreeSet;

use super::{Soak, sql};
use crate::postgresql::binaries;
use crate::{Machine, run_on_all};

const BACKUP: &str = "/var/lib/postgresql/backup";
const RESTORED: &str = "/var/lib/postgresql/restored";
/// The server does not archive, and accepts connections only when the restore has ended.
const CONFIGURATION: &str =
    "restore_command = 'test -e /share/archive/%f && gunzip </share/archive/%f >%p'
    hot_standby = off\nfsync = off\nlisten_addresses = ''";

impl<const N: usize> Soak<'_, N> {
    fn as_postgres(&self, script: &str) -> String {
        let path = binaries();
        self.site.client.write("/opt/script", format!("PATH={}:$PATH\n{script}", path.display()));
        self.site.client.run("cd /; runuser -u postgres -- sh -e /opt/script")
    }

    /// Also deletes the segments that only the previous backup has needed.
    pub(super) fn back_up(&self, primary: &Machine) {
        self.as_postgres(&format!(
            "rm -rf {BACKUP}; PGPASSWORD=CHANGE-ME pg_basebackup -h {} -U replicator -c fast -N -D {BACKUP}
             cd {BACKUP}; rm postgresql.auto.conf; touch recovery.signal; echo 'local all all trust' >pg_hba.conf
             find /share/archive -mmin +10 -name '????????????????????????' ! -newer backup_label -delete",
            primary.address()
        ));
        self.site.client.write(format!("{BACKUP}/postgresql.conf"), CONFIGURATION);
    }

    /// Waits until the nodes have archived all that they have, and returns the number of rows that were restored.
    pub(super) fn check_restore(&self, primary: &Machine) -> usize {
        let expected = self.database.rows();
        let last = sql(primary, "select pg_walfile_name(pg_switch_wal() - 1)").unwrap();
        self.site.client.until(&format!("test -e /share/archive/{}", last.trim()));
        primary.until("test ! -e /run/postgresql-db/gaps");
        let restored = self.as_postgres(&format!(
            "rm -rf {RESTORED}; cp -a {BACKUP} {RESTORED}; pg_ctl -s -D {RESTORED} -l {RESTORED}/log start
             until pg_isready -q; do pg_ctl -s -D {RESTORED} status >/dev/null || tail {RESTORED}/log /none >&2; sleep 0.2; done
             psql -XAtc 'select number from soak.rows'; pg_ctl -s -D {RESTORED} -m immediate stop"
        ));
        let restored = BTreeSet::from_iter(restored.lines().map(|row| row.parse::<u64>().unwrap()));
        let missing = expected.difference(&restored).count();
        let log = || self.site.client.run(&format!("ls /share/archive; tail -20 {RESTORED}/log"));
        assert!(missing == 0, "the restore lacks {missing} archived rows:\n{}", log());
        run_on_all(&self.site.nodes, "! grep 'differ: ' /var/log/postgresql/db.log");
        restored.len()
    }
}
