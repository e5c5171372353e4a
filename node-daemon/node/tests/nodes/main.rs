//! Embedded nodes in one process, on loopback.

mod bed;
mod failover;
mod guest;
mod operating;
mod settings;
mod tasks;
mod tutorial;
mod versions;
