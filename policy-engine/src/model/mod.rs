//! The working model: typed arenas that the stages read and fill.
//!
//! `input` and `history` build it, `placement` fills tables and assignments, `actions` and `ordering`
//! fill [`action::Actions`], `graph` turns that into the transition.

pub mod action;
pub mod ids;
pub mod merge_sort;
pub mod role;
pub mod score_line;
pub mod sweeps;
pub mod table;
pub mod task;
pub mod texts;
pub mod trace;
