//! The durable replicated state machine: simulated, on sockets, and as processes in network namespaces.

mod history;
mod operations;
mod processes;
mod registers;
mod scenarios;
mod simulation;
mod singleton;
mod sockets;

/// A number from the environment, for longer runs.
fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect(name))
}
