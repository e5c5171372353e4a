//! The build of the last release, which `.ci/previous-release` makes.

use std::path::PathBuf;

/// A released commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release(&'static str);

impl Release {
    pub fn previous() -> Release {
        Release(include_str!("../../../.ci/last-release").trim())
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
        let path = test.ancestors().nth(3).unwrap().join("releases").join(self.0).join(name);
        assert!(path.exists(), "{} is missing: run .ci/previous-release", path.display());
        path
    }
}
