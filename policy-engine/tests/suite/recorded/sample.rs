//! Reads `generated.tar.bz2`. Each case has an input CIB (`NAME.xml`), and the transition graph (`NAME.exp`) and
//! report (`NAME.summary`) that `crm_simulate -S` produced for it. The tests of `cib-model` use the inputs too.

use std::collections::BTreeMap;
use std::io::read_to_string;

const CASES: usize = 329;

/// The contents by file name.
pub fn files() -> BTreeMap<String, String> {
    let packed: &[u8] = include_bytes!("generated.tar.bz2");
    let mut archive = tar::Archive::new(bzip2::read::BzDecoder::new(packed));
    let entries = archive.entries().unwrap().map(|entry| {
        let entry = entry.unwrap();
        (entry.path().unwrap().display().to_string(), read_to_string(entry).unwrap())
    });
    entries.collect()
}

/// The name and the input CIB of each case.
pub fn inputs(files: &BTreeMap<String, String>) -> Vec<(&str, &str)> {
    let inputs: Vec<_> = files
        .iter()
        .filter_map(|(file, text)| Some((file.strip_suffix(".xml")?, text.as_str())))
        .collect();
    assert_eq!(inputs.len(), CASES, "the sample is incomplete");
    inputs
}
