//! Checks a watchdog device by its metadata and sysfs. Opening it would arm it.

use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use cluster_configuration::sbd::Sbd;
use rustix::fs::{major, minor};

/// The device number of `/dev/watchdog`, which is another name of `watchdog0`.
const FIRST_WATCHDOG: (u32, u32) = (10, 130);
pub(super) const SOFTDOG: &str = "softdog";
const TCO: &str = "iTCO_wdt";
const IPMI: &str = "ipmi_watchdog";
/// `WDIOF_MAGICCLOSE` in a watchdog's `options`.
const MAGIC_CLOSE: u64 = 0x100;

#[derive(Debug, thiserror::Error)]
pub enum Unusable {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("it is not a watchdog device")]
    NotAWatchdog,
    #[error("{0} has it open")]
    HeldBy(String),
    #[error("its driver disarms it when the node crashes (no magic close)")]
    NoMagicClose,
    #[error("its driver does not accept a timeout of {0} s")]
    Timeout(u64),
    #[error(
        "its driver was loaded with nowayout, so stopping the node would reset the host; load it with nowayout=0"
    )]
    NoWayOut,
    #[error("its driver has the option {0}, so it resets nothing")]
    NoReset(&'static str),
    #[error(
        "it is the iTCO watchdog of a VM, which resets nothing on QEMU's machine types before pc-q35-8.0; unload iTCO_wdt, and use `understudy watchdog on --softdog` or give the VM an i6300esb"
    )]
    VirtualTco,
    #[error(
        "it does not exist; load the driver of the host's watchdog, or use `understudy watchdog on --softdog`"
    )]
    Missing,
    #[error("`modprobe {module}` failed: {cause}")]
    Module { module: String, cause: String },
    #[error("a node with --ipc-directory shares its host, and never arms the host's watchdog")]
    SharedHost,
}

/// What sysfs reports of a watchdog. Older kernels report less.
#[derive(Debug, Default)]
pub struct Device {
    options: Option<u64>,
    min_timeout: Option<u64>,
    max_timeout: Option<u64>,
    has_no_way_out: bool,
}

impl Device {
    /// Fails unless the path is a watchdog that no other program has open.
    pub fn inspect(path: &Path, host: &Sbd) -> Result<Device, Unusable> {
        let file = path.metadata()?;
        let number = (major(file.rdev()), minor(file.rdev()));
        let directory = host.path(&sysfs_directory(number));
        let class = directory.join("subsystem").read_link().unwrap_or_default();
        let is_watchdog = number == FIRST_WATCHDOG || class.ends_with("watchdog");
        if !file.file_type().is_char_device() || !is_watchdog {
            return Err(Unusable::NotAWatchdog);
        }
        let read = |name| fs::read_to_string(directory.join(name)).unwrap_or_default();
        if read("state").trim() != "inactive"
            && let Some(holder) = holder(path, &host.path("/proc"))
        {
            return Err(Unusable::HeldBy(holder));
        }
        check_action(&directory, &host.path("/sys/module"), module_options)?;
        if read("identity").trim() == TCO && !has_working_tco(&host.path("/")) {
            return Err(Unusable::VirtualTco);
        }
        Ok(Device {
            options: u64::from_str_radix(read("options").trim().trim_start_matches("0x"), 16).ok(),
            min_timeout: read("min_timeout").trim().parse().ok(),
            max_timeout: read("max_timeout").trim().parse().ok().filter(|max| *max > 0),
            has_no_way_out: read("nowayout").trim() == "1",
        })
    }

    /// The conditions under which arming or disarming it would fail.
    pub fn accepts(&self, timeout: Duration) -> Result<(), Unusable> {
        let seconds = timeout.as_secs();
        if self.options.is_some_and(|options| options & MAGIC_CLOSE == 0) {
            return Err(Unusable::NoMagicClose);
        }
        if !(self.min_timeout.unwrap_or(1)..=self.max_timeout.unwrap_or(u64::MAX))
            .contains(&seconds)
        {
            return Err(Unusable::Timeout(seconds));
        }
        if self.has_no_way_out { Err(Unusable::NoWayOut) } else { Ok(()) }
    }
}

fn sysfs_directory(number: (u32, u32)) -> String {
    match number {
        FIRST_WATCHDOG => "/sys/class/watchdog/watchdog0".to_owned(),
        (major, minor) => format!("/sys/dev/char/{major}:{minor}"),
    }
}

/// The kernel module behind a watchdog device, if it has one.
pub(super) fn module(path: &Path, host: &Sbd) -> Option<String> {
    let number = path.metadata().ok()?.rdev();
    let directory = host.path(&sysfs_directory((major(number), minor(number))));
    module_in(&directory, &host.path("/sys/module"))
}

/// `softdog` has no hardware in sysfs, and `ipmi_watchdog` has no directory there.
fn module_in(directory: &Path, modules: &Path) -> Option<String> {
    match fs::read_to_string(directory.join("identity")) {
        Ok(identity) if identity.trim() == "Software Watchdog" => Some(SOFTDOG.to_owned()),
        Err(_) if modules.join(IPMI).exists() => Some(IPMI.to_owned()),
        _ => Some(
            directory
                .join("device/driver/module")
                .read_link()
                .ok()?
                .file_name()?
                .to_str()?
                .to_owned(),
        ),
    }
}

/// Two drivers have an option for tests, with which an expiry does nothing. That of `softdog` is not shown in sysfs.
fn check_action(
    directory: &Path,
    modules: &Path,
    module_options: impl FnOnce() -> String,
) -> Result<(), Unusable> {
    let ipmi_action = || fs::read_to_string(modules.join(IPMI).join("parameters/action"));
    match module_in(directory, modules).as_deref() {
        Some(IPMI) if ipmi_action().is_ok_and(|action| action.trim() == "none") => {
            Err(Unusable::NoReset("action=none"))
        }
        Some(SOFTDOG) => {
            let options = module_options();
            let lines = options.lines().filter_map(|line| line.strip_prefix("options softdog "));
            let words = lines.flat_map(str::split_whitespace);
            match words.filter_map(|word| word.strip_prefix("soft_noboot=")).next_back() {
                None | Some("0") => Ok(()),
                Some(_) => Err(Unusable::NoReset("soft_noboot")),
            }
        }
        _ => Ok(()),
    }
}

/// QEMU shows its machine type as the product's version, as in `pc-q35-7.2`.
fn has_working_tco(root: &Path) -> bool {
    let read =
        |name| fs::read_to_string(root.join("sys/class/dmi/id").join(name)).unwrap_or_default();
    match read("product_version").strip_prefix("pc-q35-") {
        Some(version) => {
            version.split('.').next().and_then(|major| major.parse().ok()) >= Some(8_u32)
        }
        None => !read("sys_vendor").contains("QEMU") && !read("product_name").contains("Q35"),
    }
}

/// From `modprobe.d` and the kernel's command line.
fn module_options() -> String {
    let output = Command::new("modprobe").arg("--showconfig").output();
    output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default()
}

/// Intel's TCO timer resets at its second expiry, unless the firmware acts on the first.
pub(super) fn may_count_twice(path: &Path) -> bool {
    let Ok(number) = path.metadata().map(|file| file.rdev()) else { return false };
    let identity = sysfs_directory((major(number), minor(number))) + "/identity";
    fs::read_to_string(identity).is_ok_and(|name| name.trim() == TCO)
}

/// The name of a process that has the device open, other than a node's supervisor.
fn holder(device: &Path, processes: &Path) -> Option<String> {
    let device = device.canonicalize().ok()?;
    let is_first = |path: &Path| ["/dev/watchdog", "/dev/watchdog0"].map(Path::new).contains(&path);
    let is_same = |path: &Path| path == device || is_first(path) && is_first(&device);
    fs::read_dir(processes).ok()?.flatten().find_map(|process| {
        // This also skips `thread-self`, which has the name of the calling thread.
        process.file_name().to_str()?.parse::<u32>().ok().filter(|id| *id != std::process::id())?;
        let mut open = fs::read_dir(process.path().join("fd")).ok()?.flatten();
        open.find(|file| file.path().read_link().is_ok_and(|target| is_same(&target)))?;
        let name = fs::read_to_string(process.path().join("comm")).ok()?.trim().to_owned();
        Some(name)
            .filter(|name| !["pacemakerd", "node-daemon", "understudy"].contains(&name.as_str()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_process_counts_as_a_holder() {
        let device = tempfile::NamedTempFile::new().unwrap();
        let processes = tempfile::tempdir().unwrap();
        for (entry, is_holder) in [("thread-self", false), ("0", true)] {
            std::os::unix::fs::symlink("/proc/thread-self", processes.path().join(entry)).unwrap();
            assert_eq!(holder(device.path(), processes.path()).is_some(), is_holder);
        }
    }

    #[test]
    fn the_module_is_found_with_or_without_hardware_in_sysfs() {
        let root = tempfile::tempdir().unwrap();
        let (directory, found) = (root.path().join("watchdog0"), || {
            module_in(&root.path().join("watchdog0"), root.path())
        });
        assert_eq!(found(), None);
        fs::create_dir(root.path().join("ipmi_watchdog")).unwrap();
        assert_eq!(found().unwrap(), "ipmi_watchdog");
        fs::create_dir_all(directory.join("device/driver")).unwrap();
        fs::write(directory.join("identity"), "Software Watchdog\n").unwrap();
        assert_eq!(found().unwrap(), "softdog");
        fs::write(directory.join("identity"), "iTCO_wdt\n").unwrap();
        std::os::unix::fs::symlink("../../module/iTCO_wdt", directory.join("device/driver/module"))
            .unwrap();
        assert_eq!(found().unwrap(), "iTCO_wdt");
    }

    #[test]
    fn a_driver_that_is_set_to_reset_nothing_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let (directory, parameters) =
            (root.path().join("watchdog0"), root.path().join("ipmi_watchdog/parameters"));
        let resets =
            |options: &str| check_action(&directory, root.path(), || options.into()).is_ok();
        fs::create_dir_all(&parameters).unwrap();
        for (action, is_accepted) in [("reset\n", true), ("power_off\n", true), ("none\n", false)] {
            fs::write(parameters.join("action"), action).unwrap();
            assert_eq!(resets(""), is_accepted, "{action}");
        }
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join("identity"), "Software Watchdog\n").unwrap();
        assert!(resets("options other soft_noboot=1\noptions softdog soft_margin=9\n"));
        assert!(!resets("options softdog soft_margin=9 soft_noboot=1\n"));
        assert!(resets("options softdog soft_noboot=1\noptions softdog soft_noboot=0\n"));
    }

    #[test]
    fn the_tco_timer_of_older_qemu_machines_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let dmi = root.path().join("sys/class/dmi/id");
        fs::create_dir_all(&dmi).unwrap();
        for (vendor, version, works) in [
            ("Dell Inc.", "", true),
            ("QEMU", "pc-q35-7.2", false),
            ("QEMU", "pc-q35-rhel8.6.0", false),
            ("QEMU", "", false),
            ("QEMU", "pc-q35-10.0", true),
        ] {
            fs::write(dmi.join("sys_vendor"), vendor).unwrap();
            fs::write(dmi.join("product_version"), version).unwrap();
            assert_eq!(has_working_tco(root.path()), works, "{vendor} {version}");
        }
    }

    #[test]
    fn a_driver_must_accept_the_timeout_and_stop_only_on_request() {
        let four = Duration::from_secs(4);
        Device::default().accepts(four).unwrap();
        assert!(Device { options: Some(0x8080), ..Device::default() }.accepts(four).is_err());
        assert!(Device { min_timeout: Some(10), ..Device::default() }.accepts(four).is_err());
        assert!(Device { has_no_way_out: true, ..Device::default() }.accepts(four).is_err());
    }
}
