//! Real agents as real processes.
#![allow(missing_docs, reason = "a test program has no users")]

mod controllers;
mod debian;
mod fence_device;
mod lone;
mod misbehaving;
mod plugins;
mod secrets;
