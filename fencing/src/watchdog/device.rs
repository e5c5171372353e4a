//! The hardware watchdog driver, and immediate self-fencing of the local host.

#![allow(unsafe_code)]

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_types::log;
use rustix::ioctl::{Updater, ioctl};
use rustix::system::{RebootCommand, reboot};

/// An error from the watchdog device.
#[derive(Debug, thiserror::Error)]
pub enum WatchdogError {
    /// The device cannot be opened.
    #[error("{}: cannot open the watchdog: {error}", path.display())]
    Open {
        /// Path of the device.
        path: PathBuf,
        /// The underlying I/O error.
        error: io::Error,
    },
    /// The watchdog rejected the timeout.
    #[error("the watchdog refuses a timeout of {}s: {error}", timeout.as_secs_f64())]
    Timeout {
        /// The requested timeout.
        timeout: Duration,
        /// The underlying I/O error.
        error: io::Error,
    },
    /// The watchdog set a different timeout than requested.
    #[error("the watchdog set a timeout of {got}s instead of the requested {wanted}s")]
    Inexact {
        /// The requested timeout, in seconds.
        wanted: u64,
        /// The timeout that the watchdog device actually set, in seconds.
        got: u64,
    },
    /// Feeding the watchdog failed.
    #[error("cannot feed the watchdog: {0}")]
    Feed(io::Error),
    /// Disarming the watchdog failed, so it will reset the host.
    #[error("cannot disarm the watchdog: {0}")]
    Disarm(io::Error),
}

/// A timer that resets the host unless it is fed.
pub trait Watchdog {
    /// Feeds the watchdog, restarting its timeout.
    fn feed(&mut self) -> Result<(), WatchdogError>;

    /// Disarms the watchdog so that it will not reset the host. Dropping a watchdog without this call leaves it armed.
    fn disarm(self) -> Result<(), WatchdogError>
    where
        Self: Sized;
}

/// A Linux watchdog device such as `/dev/watchdog`. It is armed from the moment it is opened.
#[derive(Debug)]
pub struct HardwareWatchdog {
    file: File,
}

/// `WDIOC_GETSUPPORT`: what the driver can do.
const GET_SUPPORT: rustix::ioctl::Opcode = rustix::ioctl::opcode::read::<Support>(b'W', 0);
/// `WDIOC_SETOPTIONS`: takes `WDIOS_` flags.
const SET_OPTIONS: rustix::ioctl::Opcode = rustix::ioctl::opcode::read::<std::ffi::c_int>(b'W', 4);
/// `WDIOS_DISABLECARD`.
const DISABLE: std::ffi::c_int = 1;
/// `WDIOC_SETTIMEOUT`: sets the time in seconds and writes back the time that was set.
const SET_TIMEOUT: rustix::ioctl::Opcode =
    rustix::ioctl::opcode::read_write::<std::ffi::c_int>(b'W', 6);
/// `WDIOC_GETTIMEOUT`: the time in seconds.
const GET_TIMEOUT: rustix::ioctl::Opcode = rustix::ioctl::opcode::read::<std::ffi::c_int>(b'W', 7);

/// `WDIOC_SETPRETIMEOUT`: the seconds before the timeout at which the driver interrupts or panics; 0 for never.
const SET_PRETIMEOUT: rustix::ioctl::Opcode =
    rustix::ioctl::opcode::read_write::<std::ffi::c_int>(b'W', 8);
/// `WDIOC_GETPRETIMEOUT`.
const GET_PRETIMEOUT: rustix::ioctl::Opcode =
    rustix::ioctl::opcode::read::<std::ffi::c_int>(b'W', 9);

/// The kernel's `struct watchdog_info`.
#[repr(C)]
struct Support {
    options: u32,
    firmware_version: u32,
    identity: [u8; 32],
}

impl Support {
    /// `ipmi_watchdog` has magic close, but does not announce it.
    fn has_magic_close(&self) -> bool {
        self.options & MAGIC_CLOSE != 0 || self.identity.starts_with(b"IPMI\0")
    }
}

/// `WDIOF_MAGICCLOSE`: only the letter V before the close disarms.
const MAGIC_CLOSE: u32 = 0x100;

impl HardwareWatchdog {
    /// Opens and arms the device with a timeout in whole seconds. The device is disarmed again and an error returned if
    /// the timeout cannot be set exactly, or if its driver would disarm it on every close, including a crash of the
    /// process. A pretimeout is turned off; if it remains, it may be at most a third of the timeout.
    pub fn arm(path: &Path, timeout: Duration) -> Result<Self, WatchdogError> {
        let file = OpenOptions::new()
            .write(true)
            .open(path)
            .map_err(|error| WatchdogError::Open { path: path.to_owned(), error })?;
        let watchdog = Self { file };
        if !watchdog.outlives_its_program() {
            let text = "its driver disarms it when the process that feeds it crashes (it does not \
                        support magic close)";
            watchdog.disarm()?;
            let error = io::Error::new(io::ErrorKind::Unsupported, text);
            return Err(WatchdogError::Open { path: path.to_owned(), error });
        }
        match watchdog.set_timeout(timeout).and_then(|()| watchdog.clear_pretimeout(timeout)) {
            Ok(()) => Ok(watchdog),
            Err(error) => {
                watchdog.disarm()?;
                Err(error)
            }
        }
    }

    /// Whether the device stays armed when it is closed without a word. A driver that does not say
    /// is taken to be like almost all.
    fn outlives_its_program(&self) -> bool {
        let mut support = Support { options: MAGIC_CLOSE, firmware_version: 0, identity: [0; 32] };
        // SAFETY: WDIOC_GETSUPPORT writes one `struct watchdog_info`, which is the type the updater
        // lends for the duration of the call.
        let asked =
            unsafe { ioctl(&self.file, Updater::<GET_SUPPORT, Support>::new(&mut support)) };
        asked.is_err() || support.has_magic_close()
    }

    /// In seconds. A driver that cannot be asked has none.
    fn pretimeout(&self) -> u64 {
        let mut seconds = 0;
        // SAFETY: WDIOC_GETPRETIMEOUT writes one C int, which the updater lends for the duration of the call.
        let _ = unsafe {
            ioctl(&self.file, Updater::<GET_PRETIMEOUT, std::ffi::c_int>::new(&mut seconds))
        };
        u64::try_from(seconds).unwrap_or(0)
    }

    /// `hpwdt` panics the host 9 s before its timeout, which can be before the next keepalive is due.
    fn clear_pretimeout(&self, timeout: Duration) -> Result<(), WatchdogError> {
        if self.pretimeout() > 0 {
            let mut off = 0;
            // SAFETY: WDIOC_SETPRETIMEOUT reads one C int, which the updater lends for the duration of the call.
            let _ = unsafe {
                ioctl(&self.file, Updater::<SET_PRETIMEOUT, std::ffi::c_int>::new(&mut off))
            };
        }
        check_pretimeout(self.pretimeout(), timeout)
    }

    fn set_timeout(&self, timeout: Duration) -> Result<(), WatchdogError> {
        let wanted = timeout.as_secs();
        let refuse = |error: io::Error| WatchdogError::Timeout { timeout, error };
        if wanted == 0 || timeout.subsec_nanos() != 0 {
            return Err(refuse(io::Error::other("expected a whole number of seconds, at least 1")));
        }
        let mut seconds = std::ffi::c_int::try_from(wanted)
            .map_err(|_| refuse(io::ErrorKind::InvalidInput.into()))?;
        // SAFETY: WDIOC_SETTIMEOUT reads and writes one C int, which is the type the updater lends
        // for the duration of the call; on a file that is no watchdog it fails without a write.
        unsafe {
            ioctl(&self.file, Updater::<SET_TIMEOUT, std::ffi::c_int>::new(&mut seconds))
                .map_err(|error| refuse(error.into()))?;
        }
        // SAFETY: as above. Not every driver writes back what it has set; one that cannot be asked
        // has taken what it was given.
        let _ = unsafe {
            ioctl(&self.file, Updater::<GET_TIMEOUT, std::ffi::c_int>::new(&mut seconds))
        };
        let got = u64::try_from(seconds).unwrap_or(0);
        if got == wanted { Ok(()) } else { Err(WatchdogError::Inexact { wanted, got }) }
    }
}

/// Keepalives are a third of the timeout apart, and may be late by as much again.
fn check_pretimeout(seconds: u64, timeout: Duration) -> Result<(), WatchdogError> {
    if Duration::from_secs(seconds) <= timeout / 3 {
        return Ok(());
    }
    let cause = format!(
        "its pretimeout of {seconds}s cannot be turned off, and would panic a healthy host"
    );
    Err(WatchdogError::Timeout { timeout, error: io::Error::other(cause) })
}

impl Watchdog for HardwareWatchdog {
    fn feed(&mut self) -> Result<(), WatchdogError> {
        self.file.write_all(b"\0").map_err(WatchdogError::Feed)
    }

    fn disarm(mut self) -> Result<(), WatchdogError> {
        // The letter V before the close is what tells an orderly end from a crash.
        self.file.write_all(b"V").map_err(WatchdogError::Disarm)?;
        // With `nowayout`, the write and the close succeed but stop nothing. Only this request reports that.
        let mut flags = DISABLE;
        // SAFETY: WDIOC_SETOPTIONS reads one C int, which the updater lends for the duration of the call.
        let stopped =
            unsafe { ioctl(&self.file, Updater::<SET_OPTIONS, std::ffi::c_int>::new(&mut flags)) };
        if stopped == Err(rustix::io::Errno::BUSY) {
            let cause = "its driver was loaded with nowayout";
            return Err(WatchdogError::Disarm(io::Error::new(io::ErrorKind::ResourceBusy, cause)));
        }
        Ok(())
    }
}

/// How the host self-fences (`PCMK_panic_action`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PanicAction {
    /// Reset the host at once.
    Reboot,
    /// Crash the kernel, to produce a dump.
    Crash,
    /// Switch the host off.
    Off,
}

/// Parses `PCMK_panic_action`: `reboot`, `crash` or `off`, optionally prefixed with `sync-`. The second value is
/// whether to sync file systems first. Any other text means `reboot`.
pub fn parse_panic_action(text: Option<&str>) -> (PanicAction, bool) {
    let text = text.unwrap_or_default();
    let (name, sync) = match text.strip_prefix("sync-") {
        Some(name) => (name, true),
        None => (text, false),
    };
    match name {
        "crash" => (PanicAction::Crash, sync),
        "off" => (PanicAction::Off, sync),
        _ => (PanicAction::Reboot, sync),
    }
}

/// Self-fences the local host as fast as possible.
pub trait SelfReset {
    /// Resets or powers off the host. Does not return on success.
    fn reset(&mut self, reason: &str) -> io::Error;
}

/// Self-fences the host through the kernel: the sysrq trigger, then the reboot system call.
#[derive(Debug)]
pub struct HostReset {
    /// Whether to reboot, crash or power off the host.
    pub action: PanicAction,
    /// Whether to sync file systems first.
    pub sync: bool,
    /// The mount point of the proc file system, normally `/proc`.
    pub proc: PathBuf,
}

impl HostReset {
    fn trigger(&self) -> io::Result<()> {
        std::fs::write(self.proc.join("sys/kernel/sysrq"), "1\n")?;
        let key = match self.action {
            PanicAction::Reboot => "b\n",
            PanicAction::Crash => "c\n",
            PanicAction::Off => "o\n",
        };
        std::fs::write(self.proc.join("sysrq-trigger"), key)
    }
}

impl SelfReset for HostReset {
    fn reset(&mut self, reason: &str) -> io::Error {
        log::error!("Self-fencing this host now: {reason}");
        if self.sync {
            rustix::fs::sync();
        }
        if let Err(error) = self.trigger() {
            log::error!(
                "Failed to write to sysrq-trigger: {error}; falling back to the reboot system call"
            );
        }
        let command = match self.action {
            PanicAction::Off => RebootCommand::PowerOff,
            PanicAction::Reboot | PanicAction::Crash => RebootCommand::Restart,
        };
        match reboot(command) {
            Ok(()) => io::ErrorKind::Interrupted.into(),
            Err(error) => error.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_actions() {
        assert_eq!(parse_panic_action(None), (PanicAction::Reboot, false));
        assert_eq!(parse_panic_action(Some("sync-crash")), (PanicAction::Crash, true));
        assert_eq!(parse_panic_action(Some("off")), (PanicAction::Off, false));
        assert_eq!(parse_panic_action(Some("later")), (PanicAction::Reboot, false));
    }

    #[test]
    fn a_file_that_is_no_watchdog_is_disarmed_and_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("watchdog");
        let missing = HardwareWatchdog::arm(&path, Duration::from_secs(5)).unwrap_err();
        assert!(matches!(missing, WatchdogError::Open { .. }), "{missing}");
        std::fs::write(&path, "").unwrap();
        let refused = HardwareWatchdog::arm(&path, Duration::from_secs(5)).unwrap_err();
        assert!(matches!(refused, WatchdogError::Timeout { .. }), "{refused}");
        assert_eq!(std::fs::read(&path).unwrap(), b"V");
    }

    #[test]
    fn a_pretimeout_that_remains_must_leave_time_for_a_late_keepalive() {
        for (pretimeout, timeout, is_accepted) in
            [(0, 1, true), (9, 13, false), (9, 26, false), (9, 27, true)]
        {
            assert_eq!(
                check_pretimeout(pretimeout, Duration::from_secs(timeout)).is_ok(),
                is_accepted
            );
        }
    }

    #[test]
    fn only_the_ipmi_driver_need_not_announce_magic_close() {
        for (name, has_magic_close) in [("IPMI", true), ("IPMI2", false), ("Board", false)] {
            let mut support = Support { options: 0, firmware_version: 0, identity: [0; 32] };
            support.identity[..name.len()].copy_from_slice(name.as_bytes());
            assert_eq!(support.has_magic_close(), has_magic_close);
        }
    }

    #[test]
    fn a_time_that_is_no_whole_seconds_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("watchdog");
        std::fs::write(&path, "").unwrap();
        for milliseconds in [0, 500, 1500] {
            let refused = HardwareWatchdog::arm(&path, Duration::from_millis(milliseconds));
            let text = refused.unwrap_err().to_string();
            assert!(text.ends_with("expected a whole number of seconds, at least 1"), "{text}");
        }
    }

    #[test]
    fn the_sysrq_trigger_is_enabled_and_written() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(directory.path().join("sys/kernel")).unwrap();
        let reset = HostReset {
            action: PanicAction::Crash,
            sync: false,
            proc: directory.path().to_owned(),
        };
        reset.trigger().unwrap();
        let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
        assert_eq!(read("sys/kernel/sysrq"), "1\n");
        assert_eq!(read("sysrq-trigger"), "c\n");
    }
}
