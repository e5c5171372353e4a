//! The units, the Debian package and the commands that manage hosts, on machines with systemd.
//!
//! The tests need root, and what `.ci/install` installs.

#[path = "../shared/init_defaults.rs"]
mod init_defaults;
mod setup;

mod adopt;
mod arbiter;
mod cluster;
mod dpkg;
mod drill;
mod fence_drill;
mod fresh;
mod gate;
mod monitoring;
mod names;
mod nodes;
mod package;
mod postgresql;
mod recipes;
mod remedies;
mod ring;
mod roll;
mod scripting;
mod service;
mod sick_hosts;
mod tutorial;
