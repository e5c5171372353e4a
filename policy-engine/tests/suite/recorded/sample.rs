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

/// The names and contents of the XML files in the directories of `RECORDED_CASES` (separated by ':'), or of the
/// sample's inputs if that variable is not set.
#[allow(clippy::disallowed_methods, reason = "fixtures are files")]
pub fn cibs() -> Vec<(String, Vec<u8>)> {
    let Some(directories) = std::env::var_os("RECORDED_CASES") else {
        return inputs(&files()).into_iter().map(|(name, xml)| (name.into(), xml.into())).collect();
    };
    let mut cibs = Vec::new();
    for directory in std::env::split_paths(&directories) {
        let before = cibs.len();
        for entry in directory.read_dir().unwrap_or_else(|e| panic!("{directory:?}: {e}")) {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|extension| extension == "xml") {
                cibs.push((path.display().to_string(), std::fs::read(path).unwrap()));
            }
        }
        assert!(cibs.len() > before, "{directory:?} has no XML file");
    }
    cibs.sort();
    cibs
}
