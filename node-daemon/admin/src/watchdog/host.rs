//! The watchdog that the CIB has a node arm, on that node's host.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use cib_model::configuration::watchdog::Setting;
use cluster_configuration::environment::Environment;
use cluster_configuration::sbd::Sbd;
use cluster_configuration::{WatchdogSettings, directories};
use cluster_ipc::Place;
use cluster_types::files::AtomicFile;
use fencing::watchdog::FeedingPlan;
use serde::{Deserialize, Serialize};

use super::device::{self, Device, SOFTDOG, Unusable};

/// The supervisor's state, for its successor and for the tools. It lasts until the host reboots.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    armed: Option<(PathBuf, Duration)>,
    /// Why the watchdog is not as the CIB wants it.
    pub failure: Option<String>,
}

impl Record {
    pub fn new(armed: Option<&WatchdogSettings>, failure: Option<String>) -> Record {
        Record { armed: armed.map(|armed| (armed.device.clone(), armed.timeout)), failure }
    }

    /// Those of the armed watchdog.
    pub fn settings(&self) -> Option<WatchdogSettings> {
        self.armed.clone().map(|(device, timeout)| WatchdogSettings { device, timeout })
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot use the watchdog {device}: {cause}")]
pub struct DeviceError {
    device: String,
    cause: Unusable,
}

#[derive(Debug, Clone)]
pub struct Host {
    record: PathBuf,
    /// Names the kernel module of the device that was last armed. Many are not loaded at boot.
    module: PathBuf,
    /// Exists after `watchdog off` on a node that was not running.
    exemption: PathBuf,
    /// A node that shares its host is a test or a demonstration. This file stands in for its device.
    simulated: Option<PathBuf>,
}

impl Host {
    pub fn new(state: &Path, place: &Place) -> Host {
        Host {
            record: directories::runtime_path(state, place).join("watchdog.json"),
            module: state.join("watchdog-module"),
            exemption: state.join("watchdog-off"),
            simulated: (*place != Place::Namespace).then(|| state.join("simulated-watchdog")),
        }
    }

    pub fn record(&self) -> Record {
        let bytes = fs::read(&self.record).unwrap_or_default();
        serde_json::from_slice(&bytes).unwrap_or_default()
    }

    pub fn store(&self, record: &Record) -> io::Result<()> {
        if self.record() == *record {
            return Ok(());
        }
        AtomicFile::new(&self.record).no_sync().write(&serde_json::to_vec(record)?)
    }

    pub fn settings(&self, wanted: &Setting) -> WatchdogSettings {
        let device = self.simulated.clone().unwrap_or_else(|| wanted.device.clone().into());
        WatchdogSettings { device, timeout: wanted.timeout }
    }

    /// Whether the device can be armed and disarmed. Changes nothing.
    pub fn check(&self, wanted: &Setting) -> Result<(), DeviceError> {
        let checked = match self.inspect(wanted) {
            Err(Unusable::Missing) if wanted.softdog => load(SOFTDOG, &["--dry-run"]),
            checked => checked,
        };
        checked.map_err(|cause| DeviceError { device: wanted.device.clone(), cause })
    }

    /// Makes sure that the path is a watchdog before it is opened.
    pub fn prepare(&self, wanted: &Setting) -> Result<WatchdogSettings, DeviceError> {
        let mut prepared = self.inspect(wanted);
        if matches!(prepared, Err(Unusable::Missing)) {
            let last = fs::read_to_string(&self.module).ok();
            for module in last.as_deref().into_iter().chain(wanted.softdog.then_some(SOFTDOG)) {
                prepared = load(module.trim(), &[]).and_then(|()| self.inspect(wanted));
                if !matches!(prepared, Err(Unusable::Missing | Unusable::Module { .. })) {
                    break;
                }
            }
        }
        match prepared {
            // Such a device fences as well as any other, which is better than losing the node.
            Ok(()) | Err(Unusable::NoWayOut) => Ok(self.settings(wanted)),
            Err(cause) => Err(DeviceError { device: wanted.device.clone(), cause }),
        }
    }

    /// Half of the longest time until the armed device resets the host. That time includes two device timeouts.
    pub fn guaranteed_timeout(armed: &WatchdogSettings) -> Duration {
        let is_late = device::may_count_twice(&armed.device);
        armed.timeout + FeedingPlan::new(armed.timeout).device * u32::from(is_late)
    }

    /// Whether this node runs unarmed, whatever the CIB says. It waits for the disk.
    pub fn is_exempt(&self) -> bool {
        self.exemption.exists()
    }

    pub fn set_exempt(&self, is_exempt: bool) -> io::Result<()> {
        if is_exempt {
            AtomicFile::new(&self.exemption).write(b"")
        } else {
            fs::remove_file(&self.exemption)
        }
    }

    /// Lets [`Host::prepare`] load the device's driver after a reboot. It waits for the disk.
    pub fn remember_driver(&self, device: &Path) -> io::Result<()> {
        let host = Sbd::below(Path::new("/"), &Environment::of_process());
        match device::module(device, &host).filter(|_| self.simulated.is_none()) {
            Some(module) => AtomicFile::new(&self.module).write(module.as_bytes()),
            None => Ok(()),
        }
    }

    fn inspect(&self, wanted: &Setting) -> Result<(), Unusable> {
        let path = Path::new(&wanted.device);
        match &self.simulated {
            Some(file) if file.is_file() => Ok(()),
            Some(_) => Err(Unusable::SharedHost),
            None if !path.exists() => Err(Unusable::Missing),
            None => {
                let host = Sbd::below(Path::new("/"), &Environment::of_process());
                Device::inspect(path, &host)?.accepts(FeedingPlan::new(wanted.timeout).device)
            }
        }
    }
}

fn load(module: &str, options: &[&str]) -> Result<(), Unusable> {
    let failed = |cause| Unusable::Module { module: module.to_owned(), cause };
    let output = Command::new("modprobe").args(options).args(["--", module, "nowayout=0"]).output();
    match output.map_err(|error| failed(error.to_string()))? {
        output if output.status.success() => Ok(()),
        output => Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned())),
    }
}
