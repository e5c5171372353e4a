//! Messages to and from the CIB manager, in addition to those that [`cib_model::manager`] defines.

use serde::{Deserialize, Serialize};

/// Notifies a subscriber of the CIB manager that the configuration has changed since the subscriber's last query.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct CibOutdated;

/// Notifies the CIB manager that its disk store has made further CIB changes durable.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct CibKept;
