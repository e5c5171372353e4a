//! The agent's I/O.

pub mod cluster;
pub mod command;
pub mod data;
pub mod processes;
pub mod queries;
pub mod runtime;
pub mod server;
pub mod settings;
pub mod state;
pub mod wal;
