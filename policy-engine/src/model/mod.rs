//! Types that all scheduler stages share: ids, roles, tasks, node tables and messages.
//!
//! Nothing here depends on a stage or holds the state of a run.

pub mod assumptions;
pub mod basis;
pub mod duration;
pub mod ids;
pub mod impact;
pub mod infrastructure;
pub mod merge_sort;
pub mod nearest;
pub mod notes;
pub mod on_fail;
pub mod role;
pub mod score_line;
pub mod score_trace;
pub mod table;
pub mod task;
pub mod texts;
