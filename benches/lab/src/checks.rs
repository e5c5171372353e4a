//! Assertions and waits on a machine.

use regex::Regex;

use crate::{Machine, Status, TIMEOUT, in_parallel, poll, wait_until};

impl Machine {
    /// Repeats a script until it succeeds, and returns its standard output.
    #[track_caller]
    pub fn until(&self, script: &str) -> String {
        let mut last = String::new();
        let output = poll(TIMEOUT, || {
            let outcome = self.sh(script);
            last = outcome.text();
            outcome.ok()
        });
        let Some(output) = output else { panic!("timeout on {}: {script}\n{last}", self.name()) };
        output
    }

    /// Runs a script that must exit with this status and print a match of `pattern`. Returns its output.
    #[track_caller]
    pub fn exits(&self, status: i32, script: &str, pattern: &str) -> String {
        let outcome = self.sh(script);
        let (actual, text) = (outcome.status, outcome.text());
        assert!(
            actual == Some(status) && Regex::new(pattern).unwrap().is_match(&text),
            "{script}: expected status {status} and /{pattern}/, got {actual:?}:\n{text}"
        );
        text
    }

    /// Waits until exactly these nodes are online, and the cluster has nothing left to do.
    #[track_caller]
    pub fn until_online(&self, names: &str) {
        wait_until(&format!("exactly {names} are online"), || {
            Status::of(self).is_some_and(|status| {
                status.online.iter().eq(names.split(' ')) && status.unclean.is_empty()
            })
        });
        self.settle();
    }

    /// Waits until the cluster has nothing left to do.
    #[track_caller]
    pub fn settle(&self) {
        self.run(&format!("crm_resource --wait --timeout {}s", TIMEOUT.as_secs()));
    }
}

/// Runs a script on all of these machines at once. It must succeed.
pub fn run_on_all(machines: &[Machine], script: &str) {
    in_parallel(machines, |machine| machine.run(script));
}
