//! Two histories of the sweep on real processes.

use cluster_lab::Stack;
use cluster_lab::scenario::play_history;

#[test]
#[ignore = "needs root"]
fn a_node_lost_in_mid_operation_breaks_no_ordering() {
    let stack = &Stack::Understudy(env!("CARGO_BIN_EXE_node-daemon").into());
    std::thread::scope(|scope| {
        for name in [
            "drbd switchover dc=c hold=fs.stop@a lose:c",
            "primary restart dc=c hold=app.start@c lose:a",
        ] {
            scope.spawn(move || {
                let report = play_history(&name.parse().unwrap(), stack);
                assert!(report.passed(), "{name}: {report}");
            });
        }
    });
}
