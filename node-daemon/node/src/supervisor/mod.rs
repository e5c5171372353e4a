//! What the supervisors share, and the one that runs all subsystems as [`threads`].

pub mod instance;
pub mod sbd;
pub mod threads;
pub mod watchdog;

use std::io;
use std::path::PathBuf;
use std::sync::mpsc::Sender;
use std::time::Duration;

use cluster_configuration::NodeSettings;
use cluster_configuration::sbd::Sbd;
use cluster_messages::{Address, Body, Ending, Envelope, NodeId, SubsystemId, Target};
use cluster_subsystems::fencer::BootMark;
use cluster_types::log;
use fencing::watchdog::{HostReset, SelfReset, parse_panic_action};

/// Subsystems in the order in which they are started, after messaging; they are stopped in reverse.
pub const ORDER: [SubsystemId; 7] = [
    SubsystemId::Cib,
    SubsystemId::Fencer,
    SubsystemId::Executor,
    SubsystemId::Attributes,
    SubsystemId::Scheduler,
    SubsystemId::Clients,
    SubsystemId::Controller,
];

/// Exit status of a node, or a subsystem, that must not be started again.
pub const FATAL: u8 = 100;
/// Exit status when the host must self-fence immediately.
pub const PANIC: u8 = 101;
/// Exit status when messaging is lost.
pub const DISCONNECTED: u8 = 102;

/// What happens to a supervisor.
pub enum News {
    /// A subsystem has ended.
    Ended(SubsystemId, Ending),
    /// A subsystem does not answer.
    Hangs(SubsystemId),
    /// A request to shut down cleanly, such as SIGTERM.
    Stop,
    /// A request to end at once, as in a crash.
    Abort,
    /// SIGHUP: the log follows the configuration anew.
    HangUp,
}

/// What a subsystem's process ends with.
pub fn status(ending: Ending) -> u8 {
    match ending {
        Ending::Done => 0,
        Ending::Failed => 1,
        Ending::Fatal => FATAL,
        Ending::Panic => PANIC,
    }
}

/// The error of a start during which a subsystem has exited.
pub fn failed_start(subsystem: SubsystemId, ending: Ending) -> io::Error {
    let is_fatal = ending == Ending::Fatal;
    let kind = if is_fatal { io::ErrorKind::Unsupported } else { io::ErrorKind::Other };
    io::Error::new(kind, format!("{subsystem} failed to start; aborting node startup"))
}

pub fn send_news(sender: &Sender<News>, news: News) {
    // With the receiver gone the process is about to end.
    let _ = sender.send(news);
}

/// The word by which a subsystem is told to end.
pub fn stop_envelope(me: NodeId, subsystem: SubsystemId) -> Envelope {
    let from = Address { node: me, subsystem: SubsystemId::Supervisor };
    Envelope { from, to: Target::Here(subsystem), body: Body::Stop }
}

/// Whether resources were started on this node, and it has not shut down cleanly since.
pub fn boot_mark(node: &NodeSettings) -> BootMark {
    BootMark::of(&cluster_configuration::directories::runtime(&node.state, &node.ipc))
}

/// How long a subsystem may take to end once it is told to. The executor waits for alerts that run, which have
/// timeouts of their own.
pub fn wait_limit(subsystem: SubsystemId) -> Duration {
    Duration::from_secs(if subsystem == SubsystemId::Executor { 120 } else { 10 })
}

/// Takes the machine down in the way that `PCMK_panic_action` says. Without it that is left to the watchdog,
/// or to whoever looks at the exit status: the nodes of a demonstration share a machine.
pub fn take_down(node: &NodeSettings) {
    if let Ok(wanted) = std::env::var("PCMK_panic_action") {
        let (action, sync) = parse_panic_action(Some(&wanted));
        let error = HostReset { action, sync, proc: PathBuf::from("/proc") }
            .reset("a subsystem requested immediate self-fencing");
        log::error!("supervisor: failed to self-fence this host with PCMK_panic_action: {error}");
    }
    if let Some(sbd) = Sbd::in_use(&node.ipc) {
        sbd::kill(&sbd);
    }
}
