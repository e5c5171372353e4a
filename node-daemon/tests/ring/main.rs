//! What administrators order of the ring of running nodes: `node-daemon ring`.

mod bed;
mod calls;
mod change;
mod check;
mod classic;
mod join;
mod log;
#[path = "../power/mod.rs"]
mod power;
mod preflight;
mod reload;
mod status;
mod votes;
