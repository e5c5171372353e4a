//! Tests of the `understudy-policy` binary.

mod commands;
