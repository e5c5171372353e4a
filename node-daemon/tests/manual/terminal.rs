//! Runs the manual's commands in a scratch directory. A CIB file stands in for the running cluster.

use std::cell::RefCell;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::pages::root;

const PROGRAM: &str = env!("CARGO_BIN_EXE_node-daemon");

/// The directory, and the name and text of the last policy file.
pub struct Terminal(tempfile::TempDir, RefCell<(String, String)>);

impl Terminal {
    pub fn new() -> Terminal {
        let home = tempfile::tempdir().unwrap();
        let path = home.path();
        for folder in ["bin", "etc", "node-daemon/examples"] {
            fs::create_dir_all(path.join(folder)).unwrap();
        }
        for tool in cluster_tools::TOOLS.iter().map(|tool| tool.name).chain([
            "crm_simulate",
            "node-daemon",
            "understudy",
        ]) {
            symlink(PROGRAM, path.join("bin").join(tool)).unwrap();
        }
        let offline = Path::new(PROGRAM).with_file_name("understudy-policy");
        symlink(offline, path.join("bin/understudy-policy")).unwrap();
        let example = Path::new(PROGRAM).with_file_name("examples").join("plan");
        symlink(example, path.join("bin/example-plan")).unwrap();
        for name in ["shop.xml", "cib.xml", "cluster.xml", "node-daemon/examples/shop.xml"] {
            fs::copy(root().join("node-daemon/examples/shop.xml"), path.join(name)).unwrap();
        }
        let policy = "node-daemon/examples/shop.toml";
        fs::copy(root().join(policy), path.join(policy)).unwrap();
        Terminal(home, RefCell::default())
    }

    pub fn save(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    /// Starts a policy file, or without a name continues the last one. Returns its name.
    pub fn save_policy(&self, name: Option<&str>, text: &str) -> String {
        let mut policy = self.1.borrow_mut();
        if let Some(name) = name {
            *policy = (name.to_owned(), String::new());
        }
        policy.1 += text;
        self.save(&policy.0, &policy.1);
        policy.0.clone()
    }

    /// The output of a command, or why it failed.
    pub fn run(&self, line: &str) -> Result<String, String> {
        let home = self.0.path();
        let output = Command::new("sh")
            .args(["-ec", line])
            .current_dir(home)
            .env_clear()
            .env("PATH", format!("{}/bin:/usr/bin:/bin", home.display()))
            .env("CIB_file", home.join("cluster.xml"))
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(format!("{}\n{text}", output.status)) }
    }

    /// Does to the CIB file what a running cluster would: its nodes are online, and the transition is executed.
    pub fn settle(&self) {
        self.run("node-daemon simulate -L -X -Q -u anna -u bert -u cleo").unwrap();
    }
}
