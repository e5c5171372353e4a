//! A page on which people look at a cluster and ask it questions: what runs, why there, what if.
//!
//! Somebody shows a [`Board`] the cluster's CIB whenever it changes; a [`Server`] answers browsers and other programs
//! from what is on the board. Nothing here can change a cluster: questions of the kind "what if" are answered on copies.
//!
//! The modules in the order in which data flows: the [`board`] has the present state. [`picture`] is what people see of
//! a CIB, [`why`] explains one thing on it, and [`whatif`] lets [changes](change) happen to a copy. [`metrics`] are the
//! same facts for monitoring. [`access`] says who may ask, [`http`] reads and writes messages, and [`server`] has the
//! sockets. What answers to which path is in [`answers`]. An [`incident`] is a series of past states.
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
//! println!("http://{}/", server.address());
//! server.run();
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![forbid(unsafe_code)]

pub mod board;

pub mod picture;

pub mod why;

pub mod change;

pub mod whatif;

pub mod incident;

pub mod metrics;

#[doc(hidden)]
pub mod secrets;

#[doc(hidden)]
pub mod credentials;

pub mod access;

pub mod http;

pub mod answers;

mod slots;

pub mod server;

pub use access::Access;
pub use board::{Board, Contact};
pub use server::{ServeError, Server};

// Crates whose types appear in public signatures.
pub use {cib_model, policy_engine};
