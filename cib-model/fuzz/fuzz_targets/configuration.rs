#![no_main]
//! Any text is read as a policy file without a panic, and a valid one can be printed and read again.

use cib_model::configuration::Configuration;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|text: &str| {
    let Ok(configuration) = Configuration::from_toml(text) else { return };
    Configuration::from_toml(&configuration.to_toml()).unwrap();
    if let Ok(exported) = Configuration::from_cib(&configuration.to_cib().unwrap()) {
        exported.to_toml();
    }
});
