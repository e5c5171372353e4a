//! Passes transition graphs between subsystems: by reference within a process, and as XML between processes.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use cib_model::Document;
use policy_engine::transition::Transition;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use policy_engine::transition::read;

/// A reference-counted transition, which is sent within a process without copying.
#[derive(Clone, PartialEq, Eq)]
pub struct SharedTransition(Arc<Transition>);

impl SharedTransition {
    /// Wraps a finished transition for sharing.
    pub fn new(transition: Transition) -> SharedTransition {
        SharedTransition(Arc::new(transition))
    }

    /// Unwraps the transition, cloning it only if other references exist.
    pub fn into_transition(self) -> Transition {
        Arc::unwrap_or_clone(self.0)
    }
}

impl Deref for SharedTransition {
    type Target = Transition;
    fn deref(&self) -> &Transition {
        &self.0
    }
}

impl fmt::Debug for SharedTransition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "<transition_graph> of {} bytes", self.0.to_xml().len())
    }
}

impl Serialize for SharedTransition {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0.to_xml())
    }
}

impl<'de> Deserialize<'de> for SharedTransition {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let document = Document::parse(&text).map_err(D::Error::custom)?;
        read::read(document.root()).map(SharedTransition::new).map_err(D::Error::custom)
    }
}
