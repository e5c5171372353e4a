#[cfg(feature = "toml")]
mod conversion;
mod json_schema;
#[cfg(feature = "toml")]
mod revert;
#[cfg(feature = "toml")]
mod run_time;
