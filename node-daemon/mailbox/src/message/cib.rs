//! The CIB manager's messages besides those of [`cib_model::manager`].

use serde::{Deserialize, Serialize};

/// The configuration has changed since it was asked for.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct CibOutdated;

/// More of what the CIB manager gave to its store is durable.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct CibKept;
