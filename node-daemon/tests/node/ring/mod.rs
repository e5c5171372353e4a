//! What administrators order of the ring of running nodes: `node-daemon ring`.

mod change;
mod check;
mod classic;
mod control;
mod join;
mod log;
mod preflight;
mod reload;
mod secrets;
mod status;
mod votes;
