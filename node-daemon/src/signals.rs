//! The signals of the long-running processes.

use std::sync::Arc;
use std::{io, thread};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM, SIGTRAP, SIGUSR1, SIGUSR2};
use signal_hook::iterator::Signals;

/// Makes the signals harmless that ask corosync or Pacemaker for diagnostics or to reopen their logs. Tools such as
/// `sos report` send them by process name. Agents would inherit `SIG_IGN`, so they get a handler.
pub(crate) fn survive_diagnostic_signals() {
    for signal in [SIGHUP, SIGUSR1, SIGUSR2, SIGTRAP] {
        if let Err(error) = signal_hook::flag::register(signal, Arc::default()) {
            eprintln!("node-daemon: failed to handle signal {signal}: {error}");
        }
    }
}

/// SIGTERM and SIGINT. Catch them before the node becomes visible to others, which take a killed node for crashed.
pub(crate) struct StopSignals(Signals);

impl StopSignals {
    pub(crate) fn catch() -> io::Result<StopSignals> {
        Signals::new([SIGTERM, SIGINT]).map(StopSignals)
    }

    /// Calls `stop` for each signal, including those that have arrived since [`StopSignals::catch`].
    pub(crate) fn forward(mut self, mut stop: impl FnMut() + Send + 'static) -> io::Result<()> {
        let thread = thread::Builder::new().name("signals".to_owned());
        thread.spawn(move || self.0.forever().for_each(|_| stop())).map(drop)
    }
}
