//! The files of a container: busybox, our daemon with its libraries, and one agent.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::bed::Cluster;
use crate::bed::namespaces::output;

const FILES: &str = r#"mkdir -p bin dev etc/pacemaker proc run sys tmp usr/sbin var/lib var/log usr/lib/ocf/resource.d/bed
cp /bin/busybox bin/
for tool in $(bin/busybox --list); do [ -e "bin/$tool" ] || ln -s busybox "bin/$tool"; done
strip -o usr/sbin/node-daemon "$DAEMON"
ln -s node-daemon usr/sbin/pacemaker-remoted
gnutls=/lib/x86_64-linux-gnu/libgnutls.so.30
cp --parents $gnutls $(ldd "$DAEMON" $gnutls | grep -o '/[^ ]* (' | tr -d '(' | sort -u) .
cp "$AGENT" usr/lib/ocf/resource.d/bed/Service
echo root:x:0:0::/:/bin/sh >etc/passwd"#;

pub struct Image(PathBuf);

impl Image {
    /// In it `ocf:bed:Service` is the agent `Dummy`.
    pub fn new(cluster: &Cluster) -> Image {
        assert!(
            Path::new("/usr/bin/podman").exists(),
            "needs node-daemon/tests/live/machines/install.sh"
        );
        let image = Image(cluster.folder().join("image"));
        fs::create_dir(&image.0).unwrap();
        image.run(FILES);
        image
    }

    /// Runs a script at the top of the image, whose parent is the cluster's folder.
    pub fn run(&self, script: &str) {
        let agent =
            concat!(env!("CARGO_MANIFEST_DIR"), "/../lrm/agents/resource.d/understudy/Dummy");
        let mut shell = Command::new("sh");
        shell.envs([("DAEMON", env!("CARGO_BIN_EXE_node-daemon")), ("AGENT", agent)]);
        output(shell.args(["-ec", script]).current_dir(&self.0)).unwrap();
    }
}
