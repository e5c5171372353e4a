//! Integration tests that share one executable, which builds and runs faster than several.

mod document_properties;
mod recorded_configurations;
mod scalar_properties;
mod scripts;
