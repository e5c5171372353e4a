#[cfg(feature = "toml")]
mod conversion;
mod json_schema;
