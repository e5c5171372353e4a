//! The state machine under test: registers that start at 0.

use std::collections::BTreeMap;

use cluster_member::durable::StateMachine;
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Registers(BTreeMap<u64, u64>);

/// Sets a register and returns its previous value, which exposes a lost, repeated or reordered command.
#[derive(Serialize, Deserialize)]
pub struct Swap(pub u64, pub u64);

impl Registers {
    pub fn get(&self, key: u64) -> u64 {
        self.0.get(&key).copied().unwrap_or(0)
    }
}

impl StateMachine for Registers {
    type Command = Swap;
    type Output = u64;

    fn apply(&mut self, Swap(key, value): Swap) -> u64 {
        self.0.insert(key, value).unwrap_or(0)
    }
}
