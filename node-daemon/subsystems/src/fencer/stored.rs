//! The watchdog reports of each release, from `node-daemon/tests/stored`.

use std::time::Duration;

use cluster_mailbox::WatchdogState;

use super::reports::{ReportStore, Reports};

struct ReadOnly;

impl ReportStore for ReadOnly {
    fn store(&mut self, _: Vec<u8>) {
        panic!("restoring must not write");
    }

    fn flush(&mut self) -> bool {
        true
    }
}

#[test]
fn watchdog_reports_are_read_whole() {
    let stored = include_bytes!("../../../tests/stored/0.5.0/watchdog-reports");
    let reports = Reports::restore(stored, Box::new(ReadOnly));
    let read = reports.iter().map(|(node, it)| (node.get(), it.ring, it.state, it.is_final));
    let armed = Some(WatchdogState::Armed(Duration::from_secs(30)));
    let disarmed = Some(WatchdogState::Disarmed);
    assert_eq!(
        Vec::from_iter(read),
        [(1, 3999, armed, false), (2, 3999, armed, false), (3, 3995, disarmed, true)]
    );
}
