//! sbd on a remote node.

use std::thread;
use std::time::{Duration, Instant};

use cluster_configuration::sbd::Sbd;
use cluster_ipc::Place;

/// sbd starts after this daemon, and the cluster may connect in between.
const START: Duration = Duration::from_secs(3);

/// The timeout of sbd's watchdog, if sbd watches this daemon. Blocks for up to [`START`] if sbd does not run.
pub(super) fn watchdog_timeout() -> Option<Duration> {
    let name = super::LINK_NAMES[0];
    if !std::env::current_exe().is_ok_and(|own| own.ends_with(name)) {
        log::warn!("remote: sbd cannot watch this daemon: it was not executed as /usr/sbin/{name}");
        return None;
    }
    let deadline = Instant::now() + START;
    loop {
        let sbd = Sbd::in_use(&Place::Namespace).filter(|sbd| sbd.pid().is_some());
        if sbd.is_some() || Instant::now() > deadline {
            return sbd.map(|sbd| sbd.watchdog().timeout);
        }
        thread::sleep(Duration::from_millis(50));
    }
}
