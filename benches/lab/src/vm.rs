//! Machines with their own kernel, under qemu's software emulation.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::lab::install_script;
use crate::launcher::Launcher;
use crate::{Lab, Machine, Outcome};

const SHARED_DISK_BYTES: u64 = 1 << 30;

/// A system disk with Debian 12 and our package.
#[derive(Debug, Clone)]
pub struct Image(PathBuf);

impl Image {
    /// Builds it in `cache`, unless that has it already. The first one needs Debian's mirror.
    /// The file of `understudy-compat` must be beside `package`.
    pub fn build(package: &Path, cache: &Path) -> Image {
        let mut build = Command::new("bash");
        build
            .args(["-c", include_str!("../files/vm-image.sh"), "vm-image.sh"])
            .args([cache, package]);
        Image(Outcome::of(&mut build).unwrap().trim().into())
    }
}

impl Lab {
    /// A lab that can also have machines of [`Kind::Vm`](crate::Kind::Vm).
    pub fn with_image(image: &Image) -> Lab {
        let lab = Lab::default();
        install_script(lab.folder(), ".scripts/vm-boot.sh", include_str!("../files/vm-boot.sh"));
        install_script(lab.folder(), ".scripts/vm-run.sh", include_str!("../files/vm-run.sh"));
        install_script(lab.folder(), ".scripts/vm-start.sh", include_str!("../files/vm-start.sh"));
        let folder = lab.folder().join(".vm");
        fs::create_dir(&folder).unwrap();
        std::os::unix::fs::symlink(&image.0, folder.join("image")).unwrap();
        File::create(folder.join("shared")).unwrap().set_len(SHARED_DISK_BYTES).unwrap();
        lab.switch().run(&format!(
            "ssh-keygen -qt ed25519 -N '' -f '{}/key'
             ip link add control address 02:00:00:00:ff:fe up type bridge
             ip address add 169.254.78.254/24 dev control",
            folder.display()
        ));
        lab
    }
}

impl Machine {
    fn script(&self, name: &str) -> Command {
        let mut command = self.switch().enter(&["--net", "--pid"], "setsid");
        command.arg(self.folder().with_file_name(".scripts").join(name));
        command
    }

    pub(crate) fn launch_vm(&self) -> Launcher {
        Launcher::start(self.script("vm-start.sh").args([self.name(), &self.number().to_string()]))
    }

    pub(crate) fn vm_command(&self, pid: i32, program: impl AsRef<OsStr>) -> Command {
        let mut command = self.script("vm-run.sh");
        command.args([self.number().to_string(), pid.to_string()]).arg(program);
        command
    }
}
