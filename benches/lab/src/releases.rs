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
        let path = profile_directory().with_file_name("releases").join(self.0).join(name);
        assert!(path.exists(), "{} is missing: run .ci/previous-release", path.display());
        path
    }
}

/// The directory of the build that the running test belongs to, such as `target/debug`.
fn profile_directory() -> PathBuf {
    let test = std::env::current_exe().unwrap();
    test.ancestors().find(|path| path.join(".cargo-lock").exists()).unwrap().to_owned()
}

/// The program of an example, which Cargo builds along with the tests.
pub fn example(name: &str) -> PathBuf {
    profile_directory().join("examples").join(name)
}
