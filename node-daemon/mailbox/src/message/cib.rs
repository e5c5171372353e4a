//! The CIB manager's messages besides those of [`cib_model::manager`].

use serde::{Deserialize, Serialize};

/// Notifies a subscriber that the configuration has changed since its last query.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct CibOutdated;

/// Notifies the CIB manager that its store has made more changes durable.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct CibKept;
