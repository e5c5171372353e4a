//! No file makes the reader panic. Seed the corpus with small reports, pcs commands and crmsh's text.

#![no_main]

use cluster_policy::cib_model::{schema, validate};
use cluster_policy::input::{Input, from_reader};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    match from_reader("-".as_ref(), bytes) {
        Ok(Input::Report(report)) => {
            assert!(!report.inputs.is_empty() && report.inputs.is_sorted_by_key(|it| it.time));
            let _ = report.cib.content();
        }
        Ok(Input::Commands(commands)) => {
            assert!(validate::conforms(&commands.cib, schema::claimed(&commands.cib).unwrap()));
        }
        _ => {}
    }
});
