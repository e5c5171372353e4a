//! What administrators order of the ring of running nodes: `node-daemon ring`.

mod calls;
mod change;
mod check;
mod classic;
mod join;
mod log;
mod preflight;
mod reload;
mod secrets;
mod status;
mod votes;
