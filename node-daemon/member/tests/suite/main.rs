//! Integration tests that share one executable, which builds and runs faster than several.

mod in_memory;
mod processes;
mod virtual_cluster;
