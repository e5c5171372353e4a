//! The files of a bundle or a guest node: busybox, our daemon with its libraries, and one agent.
//!
//! `IMAGE_DAEMON` names another build for it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use cluster_lab::Outcome;

use crate::bed::Cluster;

/// Where `install.sh` puts Debian's kernel and the modules for the emulated devices.
pub const KERNEL: &str = "/usr/local/lib/understudy-tests/kernel";
/// Emulation on a busy host fails the kernel's check of the timer.
pub const KERNEL_OPTIONS: &str = "console=ttyS0 quiet no_timer_check";

const FILES: &str = r#"mkdir -p bin dev etc/pacemaker proc run sys tmp usr/sbin var/lib var/log usr/lib/ocf/resource.d/lab
cp /bin/busybox bin/
for tool in $(bin/busybox --list); do [ -e "bin/$tool" ] || ln -s busybox "bin/$tool"; done
strip -o usr/sbin/node-daemon "$DAEMON"
ln -s node-daemon usr/sbin/pacemaker-remoted
gnutls=/lib/x86_64-linux-gnu/libgnutls.so.30
cp --parents $gnutls $(ldd "$DAEMON" $gnutls | grep -o '/[^ ]* (' | tr -d '(' | sort -u) .
cp "$AGENT" usr/lib/ocf/resource.d/lab/Service
echo root:x:0:0::/:/bin/sh >etc/passwd"#;

const BOOT: &str = "#!/bin/sh
export PATH=/bin:/usr/sbin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir /dev/shm
insmod /e1000.ko*
ip link set lo up
ip link set eth0 up";

pub struct Image(PathBuf);

impl Image {
    /// In it `ocf:lab:Service` is the agent `Dummy`.
    pub fn new(cluster: &Cluster) -> Image {
        assert!(Path::new(KERNEL).exists(), "needs node-daemon/tests/live/machines/install.sh");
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
        let daemon = std::env::var("IMAGE_DAEMON");
        shell.envs([
            ("DAEMON", daemon.as_deref().unwrap_or(env!("CARGO_BIN_EXE_node-daemon"))),
            ("AGENT", agent),
        ]);
        Outcome::of(shell.args(["-ec", script]).current_dir(&self.0)).unwrap();
    }

    /// An initial RAM disk that takes this address, starts `daemon`, and has a shell on its console.
    pub fn bootable(self, address: &str, daemon: &str) -> PathBuf {
        let init = format!(
            "{BOOT}\nip addr add {address}/24 dev eth0\n{daemon} &\necho $! >/run/daemon.pid\nexec sh\n"
        );
        fs::write(self.0.join("init"), init).unwrap();
        self.run(&format!(
            "chmod +x init; cp {KERNEL}/*.ko* .; find . | busybox cpio -o -H newc >../initrd"
        ));
        self.0.with_file_name("initrd")
    }
}
