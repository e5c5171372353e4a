//! Builds of earlier releases, which `.ci/previous-release` makes.

use std::path::PathBuf;

/// A released commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release(String);

impl Release {
    /// The last release, or the commit in `PREVIOUS_RELEASE`.
    pub fn previous() -> Release {
        let last = include_str!("../../.ci/last-release").trim();
        Release(std::env::var("PREVIOUS_RELEASE").unwrap_or_else(|_| last.to_owned()))
    }

    /// It has no start gate and no record of events.
    pub fn v0_1() -> Release {
        Release("3341f3f".to_owned())
    }

    /// It has other control sockets and package hooks.
    pub fn v0_2() -> Release {
        Release("3c70515".to_owned())
    }

    /// Its PostgreSQL agent is a shell script.
    pub fn v0_3() -> Release {
        Release("fa81fc42".to_owned())
    }

    /// Its PostgreSQL agent leaves slots that hold back VACUUM.
    pub fn v0_4() -> Release {
        Release("a371e72c".to_owned())
    }

    pub fn daemon(&self) -> PathBuf {
        self.file("debug/node-daemon")
    }

    pub fn example(&self, name: &str) -> PathBuf {
        self.file(&format!("debug/examples/{name}"))
    }

    pub fn source(&self) -> PathBuf {
        self.file("source")
    }

    fn file(&self, name: &str) -> PathBuf {
        // A test program is TARGET/PROFILE/deps/NAME.
        let test = std::env::current_exe().unwrap();
        let path = test.ancestors().nth(3).unwrap().join("releases").join(&self.0).join(name);
        assert!(
            path.exists(),
            "{} is missing: run .ci/previous-release {}",
            path.display(),
            self.0
        );
        path
    }
}
