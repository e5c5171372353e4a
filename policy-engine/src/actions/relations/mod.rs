//! Declares the orderings between actions, mostly before those actions exist. The `ordering` module applies them later.

pub(super) mod anti_colocation;
pub(super) mod configured;
mod defer;
pub(super) mod implicit;

pub(crate) use defer::{Deferred, End};
