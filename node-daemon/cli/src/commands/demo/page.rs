//! The web UI of the demo cluster: a `page` process attached to the first node.

use std::io::{self, BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::{env, thread};

use cluster_ipc::endpoint::DIRECTORY_VARIABLE;

use super::{Cluster, MARK, private};

/// The process is killed when this is dropped.
pub struct WebUi {
    /// Its URL.
    pub address: String,
    child: Child,
}

impl WebUi {
    /// Returns when it listens.
    pub fn start(cluster: &Cluster) -> io::Result<WebUi> {
        // With a directory and a mark like a node's, the janitor kills it if the demo is killed.
        let (node, home) = (&cluster.nodes[0], cluster.directory.join("page"));
        private(&home)?;
        let mut child = Command::new(env::current_exe()?)
            // Its advice names the program as it was called.
            .arg0(cluster_configuration::program::name())
            .args(["page", "--listen", "127.0.0.1:0", "--state"])
            .arg(node.state())
            .arg("--config")
            .arg(node.home.join("etc"))
            .env(DIRECTORY_VARIABLE, node.state())
            .env(MARK, home)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()?;
        let address = child.stdout.take().and_then(|out| BufReader::new(out).lines().next()?.ok());
        match address {
            Some(address) => Ok(WebUi { address, child }),
            None => Err(io::Error::other(format!("the web UI failed to start: {}", child.wait()?))),
        }
    }

    /// Runs `$BROWSER`, or else `xdg-open`. Without a display, that could start a text browser in this terminal.
    pub fn open_in_browser(&self) -> io::Result<()> {
        let set = |name| env::var_os(name).filter(|value| !value.is_empty());
        let desktop = set("DISPLAY").or(set("WAYLAND_DISPLAY")).map(|_| "xdg-open".into());
        let program =
            set("BROWSER").or(desktop).ok_or_else(|| io::Error::other("there is no display"))?;
        let failed = |error| io::Error::other(format!("{}: {error}", program.display()));
        let mut browser = Command::new(&program)
            .arg(&self.address)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .map_err(failed)?;
        thread::spawn(move || browser.wait());
        Ok(())
    }
}

impl Drop for WebUi {
    fn drop(&mut self) {
        // These fail only if it has exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
