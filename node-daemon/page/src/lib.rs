//! A read-only web UI for a cluster: it shows its health and where resources run, explains why, and simulates changes.
//!
//! The caller updates a [`Board`] (the state cache) whenever the CIB changes; a [`Server`] answers browsers and API
//! clients from it. Nothing here can change a cluster: what-if simulations run on copies.
//!
//! In data flow order: the [`board`] holds the current state. [`picture`] is the view model of a CIB, [`why`] explains
//! one resource or node, and [`whatif`] applies [changes](change) to a copy. [`metrics`] exports the state for
//! monitoring. [`access`] authorises requests, [`http`] parses and writes messages, [`server`] owns the sockets, and
//! [`answers`] has the routes. An [`incident`] is a series of past states.
//!
//!
//! ```no_run
//! use cib_model::{DateTime, Document};
//! use cluster_page::{Access, Board, Server};
//! use std::sync::Arc;
//!
//! let board = Arc::new(Board::new("shop"));
//! let cib = Document::parse("<cib><configuration/><status/></cib>")?;
//! board.show(cib, DateTime::from_epoch(1_790_000_000, 0));
//! let server = Server::bind("127.0.0.1:7680".parse()?, Access::default(), board)?;
//! println!("{}", server.url());
//! server.run();
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod board;

pub mod picture;

pub mod why;

pub mod change;

pub mod whatif;

mod checks;

mod steps;

mod survival;

mod policy;

pub mod incident;

mod health;

mod timeline;

mod cache;

pub mod metrics;

use cluster_incident::secrets;

#[doc(hidden)]
pub mod credentials;

pub mod access;

pub mod http;

mod assets;

pub mod answers;

mod load_balancer;

mod drill;

mod slots;

pub mod server;

pub use access::Access;
pub use board::{Board, Contact};
pub use server::{ServeError, Server};

// Crates whose types appear in public signatures.
pub use {cib_model, policy_engine};
