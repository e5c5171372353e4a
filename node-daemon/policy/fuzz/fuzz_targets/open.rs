//! No file makes the reader panic. Seed the corpus with small reports.

#![no_main]

use cluster_policy::input::{Input, from_reader};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(Input::Report(report)) = from_reader("-".as_ref(), bytes) {
        assert!(!report.inputs.is_empty() && report.inputs.is_sorted_by_key(|input| input.time));
        let _ = report.cib.content();
    }
});
