//! Which actions come before which others. The relations are declared here, mostly before their
//! actions exist; `ordering` applies them.

pub(super) mod anti_colocation;
pub(super) mod configured;
mod defer;
pub(super) mod implicit;

pub use defer::{Deferred, End};
