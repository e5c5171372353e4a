//! The example that runs the libraries' drivers in one event loop.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

#[test]
fn all_drivers_share_each_kind_of_event_loop() {
    let example = Path::new(env!("CARGO_BIN_EXE_node-daemon")).with_file_name("examples/loops");
    for kind in ["plain", "mio", "tokio"] {
        let began = Instant::now();
        let output = Command::new(&example).arg(kind).output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        for line in [
            "cpg: the ring is formed",
            "quorum: no vote",
            "lrm: start ended with 0",
            "fencing: the node is off",
        ] {
            assert!(printed.contains(line), "{kind}: {output:?}");
        }
        assert!(began.elapsed() < Duration::from_secs(20), "{kind} was woken only by timeouts");
    }
}
