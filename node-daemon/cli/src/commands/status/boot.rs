//! Which nodes would stay out of the cluster after a reboot.

use std::convert::Infallible;
use std::fs;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use cluster_admin::calls::{Call, Here, ask};
use cluster_admin::systemd;
use cluster_admin::systemd::UNIT;
use cluster_configuration::settings::default_state;
use cluster_policy::health::Membership;

/// For the answers of all other nodes together.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Each answer takes a process on its node, so `status --watch` reuses them for this long.
const MAX_AGE: Duration = Duration::from_secs(30);

/// Asks whether systemd runs the node, but does not start it at boot.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct IsDisabled;

impl Call for IsDisabled {
    const NAME: &'static str = "is-disabled";
    type Answer = bool;
    type Error = Infallible;

    fn answer(self, here: &Here) -> Result<bool, Infallible> {
        Ok(is_disabled(&here.state))
    }
}

fn is_disabled(state: &Path) -> bool {
    let directories = Vec::from_iter(fs::read_dir("/etc/systemd/system").into_iter().flatten());
    let is_wanted = |unit: &str| {
        directories.iter().flatten().any(|directory| directory.path().join(unit).is_symlink())
    };
    state == default_state()
        && systemd::is_booted()
        && !is_wanted(UNIT)
        && !(is_wanted("pacemaker.service") && systemd::runs("pacemaker.service"))
        && systemd::runs(UNIT)
}

/// The members that are known not to start at boot. Only root can ask the others.
pub fn disabled_nodes(state: &Path, membership: &Membership) -> Vec<String> {
    static OTHERS: Mutex<Option<(Instant, Vec<String>)>> = Mutex::new(None);
    if state != default_state() || !systemd::is_booted() {
        return Vec::new();
    }
    let mut others = OTHERS.lock().unwrap_or_else(PoisonError::into_inner);
    others.take_if(|(asked, _)| asked.elapsed() > MAX_AGE);
    let (_, others) = others.get_or_insert_with(|| {
        let began = Instant::now();
        let members = membership.nodes.iter().filter(|node| node.votes.is_some());
        let disabled = members.map(|node| node.name.clone()).filter(|name| {
            let left = TIMEOUT.saturating_sub(began.elapsed());
            *name != membership.local
                && !left.is_zero()
                && ask(state, name, &IsDisabled, left).unwrap_or(false)
        });
        (began, disabled.collect())
    });
    let own = is_disabled(state).then(|| membership.local.clone());
    own.into_iter().chain(others.iter().cloned()).collect()
}
