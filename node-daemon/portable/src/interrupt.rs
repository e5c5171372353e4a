//! Signals and questions that let an administrator call a change off.

use std::io::{self, BufRead, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use signal_hook::consts::{SIGINT, SIGTERM};

/// Whether one of [`signals`] has arrived since [`Interrupt::catch`].
#[derive(Default)]
pub struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// From now on the signals do not end the process, even if they repeat: a lost terminal sends SIGHUP twice.
    pub fn catch(&self) {
        for signal in signals() {
            // This fails only for an invalid signal.
            let _ = signal_hook::flag::register(signal, Arc::clone(&self.0));
        }
    }

    pub fn has_arrived(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// SIGINT, SIGTERM and, except under `nohup`, SIGHUP.
pub fn signals() -> impl Iterator<Item = i32> {
    const SIGHUP: i32 = 1;
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status
        .lines()
        .find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let is_handled = cfg!(unix) && ignored.is_none_or(|mask| mask >> (SIGHUP - 1) & 1 == 0);
    [SIGINT, SIGTERM].into_iter().chain(is_handled.then_some(SIGHUP))
}

/// Reads the answer from standard input. The end of the input means no.
pub fn confirm(question: &str) -> bool {
    let _ = write!(io::stderr(), "\n{question} [y/N] ");
    let mut answer = String::new();
    io::stdin().lock().take(16).read_line(&mut answer).is_ok()
        && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
}
