//! Scripted tests of the attribute table: inputs, and the outputs that they must cause.

mod attribute_table;
mod script;
